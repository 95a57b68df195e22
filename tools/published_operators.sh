#!/usr/bin/env bash
# Put the operators of docs/trust/operators.md into .tools, as their makers publish them, for `make soak`.
# Each gets a program .tools/bin/NAME-VERSION, and its own definitions and roles in .tools/operators/NAME-VERSION.
set -euo pipefail
cd "$(dirname "$0")/.."
bin="$PWD/.tools/bin"
operators="$PWD/.tools/operators"
mkdir -p "$bin" "$operators"
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT

lacks() {
  echo "not installed: $1" >&2
  exit 1
}

dask() { # VERSION. The program is the kopf of an environment that has this version.
  local name="dask-kubernetes-$1"
  local home="$operators/$name"
  [ ! -x "$bin/$name" ] || return 0
  .venv/bin/python -m venv --clear "$home"
  # It imports pkg_resources, which newer setuptools lack.
  "$home/bin/python" -m pip install --quiet --disable-pip-version-check "dask-kubernetes==$1" \
    kopf==1.45.2 kr8s==0.20.15 dask==2026.11.0 distributed==2026.11.0 'setuptools<81' || lacks "$name (pip failed)"
  ln -sfn "$home"/lib/*/site-packages/dask_kubernetes/operator/deployment/helm/dask-kubernetes-operator "$home/chart"
  ln -sf "../operators/$name/bin/kopf" "$bin/$name"
  echo "installed: $name"
}

kuberay() { # VERSION
  local name="kuberay-$1" module=github.com/ray-project/kuberay/ray-operator
  local home="$operators/$name"
  [ ! -x "$bin/$name" ] || return 0
  command -v go >/dev/null || lacks "$name (needs Go)"
  echo "building $name; this takes some minutes"
  # It is asked little, so a quick build counts for more than optimised code.
  GOBIN="$work" CGO_ENABLED=0 go install -trimpath -gcflags="all=-N -l -dwarf=false" -ldflags="-s -w" "$module@v$1" \
    || lacks "$name (the Go build failed)"
  rm -rf "$home"
  cp -R "$(go env GOMODCACHE)/$module@v$1/config" "$home"
  chmod -R u+w "$home"
  mv -f "$work/ray-operator" "$bin/$name"
  echo "installed: $name"
}

dask 2025.4.0
dask 2025.4.1
kuberay 1.4.0
kuberay 1.5.0
