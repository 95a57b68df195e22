#!/usr/bin/env bash
# Put Schemathesis into .tools/bin, for `make soak`. It gets its own environment: in .venv its pytest plugin would
# load into every run of pytest, also those that test kchaos's own plugin.
set -euo pipefail
cd "$(dirname "$0")/.."
VERSION=4.32.5
home="$PWD/.tools/schemathesis"

[ -x "$home/bin/python" ] || .venv/bin/python -m venv "$home"
"$home/bin/python" -m pip install --quiet --disable-pip-version-check -c constraints.txt "schemathesis==$VERSION"
mkdir -p .tools/bin
ln -sf ../schemathesis/bin/schemathesis .tools/bin/schemathesis
echo "installed: schemathesis"
