#!/usr/bin/env bash
# Put programs of a real Kubernetes into .tools/kubernetes/MINOR: `kubernetes.sh 1.37 kube-apiserver kubelet e2e.test`.
# They come from conda-forge if it has that version, else they are built from the Go module, which takes many minutes.
set -euo pipefail
cd "$(dirname "$0")/.."
minor="$1"
shift
case "$minor" in
  1.34) version=1.34.4 packaged=1.34.3 ;;
  1.37) version=1.37.2 packaged= ;;
  *) echo "kubernetes.sh: no release of $minor is listed in this script" >&2 && exit 2 ;;
esac
bin="$PWD/.tools/kubernetes/$minor"
mkdir -p "$bin"
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT

missing=()
for program in "$@"; do [ -x "$bin/$program" ] || missing+=("$program"); done
if [ ${#missing[@]} -gt 0 ] && [ -n "$packaged" ] && command -v micromamba >/dev/null; then
  micromamba create -yq -p "$work/env" -c conda-forge kubernetes-{server,node,client}="$packaged" || true
fi

# k8s.io/kubernetes names its own libraries by paths, so a module that needs it must say which releases they are.
new_module() {
  command -v go >/dev/null || { echo "not installed: $program $minor (needs Go)" >&2 && exit 1; }
  echo "building Kubernetes $version; this takes many minutes"
  theirs="$(go -C "$work" mod download -json "k8s.io/kubernetes@v$version" | sed -n 's/.*"GoMod": "\(.*\)",/\1/p')"
  {
    printf 'module build\n%s\nrequire k8s.io/kubernetes v%s\n' "$(grep '^go ' "$theirs")" "$version"
    awk -v to="v0${version#1}" '$3 ~ /^\.\/staging/ { print "replace", $1, "=>", $1, to }' "$theirs"
  } >"$work/go.mod"
}

stamp="-s -w"
for package in k8s.io/component-base/version k8s.io/client-go/pkg/version; do
  stamp+=" -X $package.gitVersion=v$version -X $package.gitMajor=1 -X $package.gitMinor=${minor#1.}"
done
for program in "${missing[@]}"; do
  if [ -x "$work/env/bin/$program" ]; then
    cp "$work/env/bin/$program" "$work/$program"
  else
    [ -f "$work/go.mod" ] || new_module
    case "$program" in
      e2e.test) verb=(test -c -vet=off) package=k8s.io/kubernetes/test/e2e ;;
      ginkgo) verb=(build) package=github.com/onsi/ginkgo/v2/ginkgo ;;
      *) verb=(build) package="k8s.io/kubernetes/cmd/$program" ;;
    esac
    # The tests ask little of these programs, so a quick build counts for more than optimised code.
    CGO_ENABLED=0 go -C "$work" "${verb[@]}" -mod=mod -trimpath -gcflags="all=-N -l -dwarf=false" -ldflags="$stamp" \
      -o "$program" "$package" || { echo "not installed: $program $minor (the Go build failed)" >&2 && exit 1; }
  fi
  mv "$work/$program" "$bin/$program"
  echo "installed: $program $minor"
done
