#!/usr/bin/env bash
# Build the sample operators in Go as .tools/bin/sample-operators. Says what it lacks, and exits 1, where it can't.
set -euo pipefail
cd "$(dirname "$0")/.."
source=fixtures/operators/go
mkdir -p .tools/bin

# A quick build counts for more than optimised code. GOGC saves the compiler a third of its time.
if ! command -v go >/dev/null || ! GOGC=400 CGO_ENABLED=0 go build -C "$source" -mod=readonly -trimpath -buildvcs=false \
  -gcflags="all=-N -l -dwarf=false" -ldflags="-s -w" -o "$PWD/.tools/bin/sample-operators" .; then
  echo "not installed: sample-operators (needs Go $(sed -n 's/^go //p' "$source/go.mod") or newer)" >&2
  exit 1
fi
