# shellcheck shell=bash
# Runs named stages and adds up their results. Sourced by .ci/run and tools/nightly.
set -uo pipefail
stage_logs=$(mktemp -d)
trap 'rm -rf "$stage_logs"' EXIT
passed=0 failed=0

# stage NAME COMMAND...: counts the totals on the command's last line, or else one test.
# The output of a failed stage is kept in build/failed.
stage() {
  local name=$1 start=$SECONDS status
  echo "== $name"
  "${@:2}" 2>&1 | tee "$stage_logs/output"
  status=$?
  if [[ $(tail -n 1 "$stage_logs/output") =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed ]]; then
    passed=$((passed + BASH_REMATCH[1]))
    failed=$((failed + (BASH_REMATCH[2] > 0 ? BASH_REMATCH[2] : status != 0)))
  else
    passed=$((passed + (status == 0))) failed=$((failed + (status != 0)))
  fi
  echo "== $name: $((SECONDS - start)) s"
  if [ "$status" -ne 0 ]; then
    { echo "== failed: $name" && grep -a -m 12 FAILED "$stage_logs/output"; } >>"$stage_logs/failures"
    mkdir -p build/failed && cp "$stage_logs/output" "build/failed/${name// /-}.log"
  fi
  return "$status"
}

# Repeats the failures, prints the totals and exits.
finish() {
  cat "$stage_logs/failures" 2>/dev/null
  echo "total: $SECONDS s"
  echo "$passed passed, $failed failed"
  exit $((failed != 0))
}
