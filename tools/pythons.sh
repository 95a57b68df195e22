#!/usr/bin/env bash
# Run `make demo` and the tests that depend most on libraries on the oldest and the newest supported Python here, each
# in its own clone. The oldest gets the lowest library versions that pyproject.toml allows, the newest the pinned ones.
# With --extras, only the oldest runs, and tests the lowest versions of the extras. That needs `make tools`.
set -euo pipefail
cd "$(dirname "$0")/.."
TESTS=(
  tests/engine/campaign/test_random_scenarios.py::test_a_seed_generates_the_same_everywhere
  tests/engine/campaign/test_random_scenarios.py::test_every_random_scenario_is_valid
  tests/engine/modes/statemachine/test_machine.py::test_nothing_is_found_where_nothing_is_wrong
  tests/engine/modes/statemachine/test_machine.py::test_ci_profile_is_ignored
  tests/up/test_command.py::test_it_is_ready_when_it_says_so_and_leaves_nothing
  tests/up/http/test_bodies.py::test_bad_json_has_the_words_of_go
)
OPTIONS=(--noconftest)
EXTRAS=(pytest)
MODE="$*"
case "$MODE" in
  "") ;;
  --extras)
    export PATH="$PWD/.tools/bin:$PATH" KCHAOS_REQUIRE=all
    OPTIONS=(-W ignore::DeprecationWarning)
    EXTRAS+=(cel dask etcd)
    TESTS=(
      tests/models/cel/test_programs.py
      tests/harness/dask/test_pool.py::test_an_object_is_sent_once_and_short_jobs_share_tasks
      tests/harness/dask/test_pool.py::test_a_job_that_kills_each_worker_is_given_up
      tests/etcd/cluster/test_docker_daemon.py::test_no_daemon_is_one_sentence
      tests/etcd/cluster/test_etcd_client.py::test_every_request_is_answered_as_etcd_defines_it
      tests/etcd/cluster/test_toxiproxy.py::test_latency_is_observed_changed_and_removed
      tests/etcd/wal/test_command.py::test_lost_writes_are_named
    ) ;;
  *) echo "usage: tools/pythons.sh [--extras]" >&2; exit 2 ;;
esac

candidates=("${PYTHON:-python3}" /usr/bin/python3 python3.{11..20} {"$HOME"/.pyenv,/opt/pyenv}/versions/3.*/bin/python)
found="$(for python in "${candidates[@]}"; do
  "$python" -c 'import sys, ensurepip
sys.version_info >= (3, 11) and print("%d.%d.%d" % sys.version_info[:3], sys.executable)' 2>/dev/null || true
done | sort -V)"
[ -n "$found" ] ||
  { echo "needs Python 3.11 or newer with ensurepip (Debian and Ubuntu: the package python3-venv)" >&2; exit 1; }
oldest="$(head -n 1 <<<"$found" | cut -d " " -f 2-)"
newest="$(tail -n 1 <<<"$found" | cut -d " " -f 2-)"
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT

try() { # NAME PYTHON REQUIREMENT...
  local name="$1" python="$2"
  shift 2
  git -c advice.detachedHead=false clone --quiet . "$work/$name"
  cd "$work/$name"
  "$python" --version
  if [ -z "$MODE" ]; then time make PYTHON="$python" demo; else "$python" -m venv .venv; fi
  .venv/bin/python -m pip install --quiet --disable-pip-version-check "$@"
  .venv/bin/python -m pip list --disable-pip-version-check
  time .venv/bin/python -m pytest "${OPTIONS[@]}" "${TESTS[@]}"
}

lowest="$("$oldest" -c '
import sys, tomllib
project = tomllib.load(open("pyproject.toml", "rb"))["project"]
extras = [one for name in sys.argv[1:] for one in project["optional-dependencies"][name]]
print(*(one.replace(">=", "==") for one in project["dependencies"] + extras))' "${EXTRAS[@]}")"
# shellcheck disable=SC2086  # one word for each requirement
try oldest "$oldest" $lowest >"$work/oldest.log" 2>&1 &
running=("$!")
if [ -z "$MODE" ] && [ "$newest" != "$oldest" ]; then
  try newest "$newest" -c constraints.txt pytest >"$work/newest.log" 2>&1 &
  running+=("$!")
fi
failed=0
for one in "${running[@]}"; do wait "$one" || failed=1; done
cat "$work"/*.log
exit "$failed"
