#!/usr/bin/env bash
# Put real deployers into .tools/bin, and their CRDs into .tools/deployers: `deployers.sh flux|argo-cd`.
# Flux is built from its Go modules, which takes many minutes. Says what it lacks, and exits 1, where it can't.
set -euo pipefail
cd "$(dirname "$0")/.."
kustomize=1.10.3 helm=1.7.3 argo=3.4.3
bin="$PWD/.tools/bin" home="$PWD/.tools/deployers"
mkdir -p "$bin" "$home"
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
cd "$work"
export GOTOOLCHAIN=go1.27.3 # Flux needs it; the go command fetches it like a module

lacks() {
  echo "not installed: $1" >&2
  exit 1
}

source_of() { go mod download -json "github.com/$1" | sed -n 's/.*"Dir": "\(.*\)",/\1/p'; }

case "$1" in
  flux) wanted="kustomize-controller $kustomize, helm-controller $helm" ;;
  argo-cd) wanted="Argo CD $argo" ;;
  *) echo "deployers.sh: no deployer is called $1" >&2 && exit 2 ;;
esac
[ "$(cat "$home/$1.version" 2>/dev/null)" != "$wanted" ] || exit 0
command -v go >/dev/null || lacks "$wanted (needs Go)"

if [ "$1" = flux ]; then
  # One module for both, so that their libraries are compiled once. The replacements are helm-controller's own.
  cat >go.mod <<END
module build
go 1.27.0
require github.com/fluxcd/kustomize-controller v$kustomize
require github.com/fluxcd/helm-controller v$helm
replace github.com/opencontainers/go-digest => github.com/opencontainers/go-digest v1.0.1-0.20231025023718-d50d2fec9c98
replace sigs.k8s.io/kustomize/api => sigs.k8s.io/kustomize/api v0.21.1
replace sigs.k8s.io/kustomize/kyaml => sigs.k8s.io/kustomize/kyaml v0.21.1
END
  CGO_ENABLED=0 GOGC=400 go build -mod=mod -trimpath -gcflags="all=-l -dwarf=false" -ldflags="-s -w" -o "$bin/" \
    github.com/fluxcd/{kustomize,helm}-controller || lacks "$wanted (the Go build failed)"
  for module in "kustomize-controller@v$kustomize" "helm-controller@v$helm"; do
    install -m 644 "$(source_of "fluxcd/$module")"/config/crd/bases/*.yaml "$home"
  done
else
  # The command-line program holds the controller and the repository server too.
  command -v micromamba >/dev/null || lacks "$wanted (needs micromamba)"
  micromamba create -yq -p "$home/env" -c conda-forge "argocd-cli=$argo" redis-server || lacks "$wanted (micromamba failed)"
  for program in argocd redis-server; do ln -sfn "../deployers/env/bin/$program" "$bin/$program"; done
  install -m 644 "$(source_of "argoproj/argo-cd/v3@v$argo")"/manifests/crds/app{lication,project}-crd.yaml "$home"
fi
echo "$wanted" >"$home/$1.version"
echo "installed: $wanted"
