#!/usr/bin/env bash
# Installs what is missing, builds the tests and runs them.
#
# Usage: scripts/test.sh [--quick | --ci | --full] [--strict] [--continue] [--stage NAME]...
#   (no option)   the tests of the library and the kvserver, some simulations, and a cluster that loses its leader
#   --quick       leave out the tests that need kvserver processes
#   --ci          also all other tests, the website, searches, sanitizers and linters; must pass before each change
#   --full        all that with a fresh seed, long searches, mutants, fuzzers, upgrades from old releases, packages,
#                 other platforms and the other Debian release; hours
#   --strict      treat the compiler's warnings as errors, as --ci and --full do
#   --continue    count the stages that passed in the previous run, instead of repeating them
#   --stage NAME  only this stage, with the programs that are already built; can be repeated
#   --list        list the stages
#
# Without --full, each run does the same work with the same seeds. The variable SEED repeats the seed that a full run
# printed. The last line counts the tests. Logs are in build/logs/.
#
# shellcheck disable=SC2317  # exit actions are called by name
set -uo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/build.sh
. "$project_root/scripts/lib/build.sh"
# shellcheck source=scripts/lib/test_stages.sh
. "$project_root/scripts/lib/test_stages.sh"
cd "$project_root" || exit 1

quick_stages=(setup build test seeds)
default_stages=("${quick_stages[@]}" failover)
ci_stages=("${default_stages[@]}" build-release test-release docs simulate explore build-tsan test-tsan build-asan
  test-asan process-sanitized portability compile-alone lint)
full_stages=("${ci_stages[@]}" combinations rocksdb build-old old-programs upgrade mutants fuzz packages
  package-managers platforms other-release)
stages=()
mode=default
is_strict=false
continues=false

while [ $# -gt 0 ]; do
  case "$1" in
    --quick) mode=quick ;;
    --ci) mode=ci is_strict=true ;;
    --full) mode=full is_strict=true ;;
    --strict) is_strict=true ;;
    --continue) continues=true ;;
    --stage)
      [[ $# -gt 1 && " ${full_stages[*]} " == *" $2 "* ]] || die "--stage needs one of these names: ${full_stages[*]}"
      stages+=("$2")
      shift
      ;;
    --list)
      printf '%s\n' "${full_stages[@]}"
      exit 0
      ;;
    -h | --help)
      print_usage
      exit 0
      ;;
    *) die "unknown option '$1' (see --help)" ;;
  esac
  shift
done
if [ "${#stages[@]}" -eq 0 ]; then
  case "$mode" in
    quick) stages=("${quick_stages[@]}") ;;
    default) stages=("${default_stages[@]}") ;;
    ci) stages=("${ci_stages[@]}") ;;
    full) stages=("${full_stages[@]}") ;;
  esac
fi

jobs=${LIBRAFT_JOBS:-$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)}
logs=$project_root/build/logs
mkdir -p "$logs"
export CCACHE_BASEDIR=$project_root CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1 # for the tests that call a compiler
export CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime
export CTEST_OUTPUT_ON_FAILURE=1
# Recording deep stacks for each allocation is slow. To see them in a report, run the failed test without this script.
export ASAN_OPTIONS=${ASAN_OPTIONS:-detect_leaks=1:abort_on_error=0:malloc_context_size=4}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1}
export TSAN_OPTIONS=${TSAN_OPTIONS:-suppressions=$project_root/cmake/tsan.supp:halt_on_error=1}
unset KV_STORAGE KV_TRANSPORT # each stage chooses them

if [ "$mode" = full ]; then
  SEED=${SEED:-$((SRANDOM % 1000000))}
  [[ $SEED =~ ^(0|[1-9][0-9]{0,8})$ ]] || die "SEED must be a whole number with at most nine digits"
  echo "seed $SEED. Repeat a stage with: SEED=$SEED scripts/test.sh --full --stage NAME"
  export LIBRAFT_FULL_RUN=1
else
  SEED=1
  unset LIBRAFT_FULL_RUN
fi
export SEED

results=() # "name|seconds|outcome"
outcome_of() {
  local result
  for result in "${results[@]}"; do
    [ "${result%%|*}" != "$1" ] || echo "${result##*|}"
  done
}

# execute_stage NAME: prints and logs its output, and adds its result.
execute_stage() {
  local name=$1 begin=$SECONDS outcome=passed need
  rm -f "$logs/$name.log" "$logs/$name.xml"
  for need in $(builds_for "$name"); do
    if [ "$(outcome_of "$need")" = FAILED ]; then
      echo "not run, because $need failed" | tee "$logs/$name.log"
      outcome=FAILED
    fi
  done
  if [ "$outcome" = passed ]; then
    # A subshell, so its exports end with the stage.
    { install_for "$name" && "stage_${name//-/_}"; } 2>&1 </dev/null | tee "$logs/$name.log"
    [ "${PIPESTATUS[0]}" -eq 0 ] || outcome=FAILED
  fi
  results+=("$name|$((SECONDS - begin))|$outcome")
}

# Tests of threads and processes often wait for timers. So from test-release on, the stages that only compute run beside
# them, one after the other and with the lowest priority.
background=()
background_process=''
begin_background() { # the stages that follow
  local name computing='docs build-asan build-tsan portability compile-alone lint' pipe=$logs/background.$$
  [ "$mode" = full ] || computing+=' simulate explore' # the long searches have time limits
  for name in "$@"; do
    [[ " $computing " != *" $name "* ]] || background+=("$name")
  done
  [ "${#background[@]}" -gt 0 ] || return 0
  install_for "${background[@]}" # in the background, this would stall the disk under tests with real timers
  mkfifo "$pipe" || die "cannot create $pipe"
  set -m # a process group of its own, so that it can be ended as a whole
  (
    set +m
    renice -n 19 -p "$BASHPID" >/dev/null
    for name in "${background[@]}"; do
      execute_stage "$name" >/dev/null
      echo "${results[-1]}"
    done
  ) >"$pipe" </dev/null &
  background_process=$!
  set +m
  exec {background_results}<"$pipe"
  rm "$pipe"
}
end_background() { [ -z "$background_process" ] || kill -- "-$background_process" 2>/dev/null; }

# await_stage NAME: waits for the next stage of the background, prints its output, and adds its result.
await_stage() {
  local result
  echo "in the background, with the log $logs/$1.log"
  if read -r -u "$background_results" result; then
    cat "$logs/$1.log"
  else
    echo "the background ended before this stage did"
    result="$1|0|FAILED"
  fi
  results+=("$result")
  background=("${background[@]:1}")
  [ "${#background[@]}" -gt 0 ] || background_process=''
}

run_stage() { # name, the stages that follow
  local name=$1 seconds outcome
  echo
  echo "=== $name"
  [[ $name != test-release || -n $background_process ]] || begin_background "${@:2}"
  if [ "$name" = "${background[0]:-}" ]; then await_stage "$name"; else execute_stage "$name"; fi
  IFS='|' read -r name seconds outcome <<<"${results[-1]}"
  echo "=== $name: $outcome after $seconds s"
}

# explain_failures LOG: prints the beginning of what each failed test has said.
explain_failures() {
  awk '/^ *[0-9]+\/[0-9]+ Test +#/ { lines = /\*\*\*/ ? 40 : 0 } /^ +Start +[0-9]+: / { lines = 0 }
    lines > 0 && NF > 0 { print; --lines }' "$1" 2>/dev/null
}

# continue_run: takes over the results of the stages that passed in the previous run.
continue_run() {
  local name remaining=()
  [ -e "$logs/results" ] || die "--continue needs a previous run"
  mapfile -t results < <(grep '|passed$' "$logs/results")
  for name in "${stages[@]}"; do
    [ -n "$(outcome_of "$name")" ] || remaining+=("$name")
  done
  stages=("${remaining[@]}")
}

! "$continues" || continue_run
: >"$logs/results"
catch_exit
on_exit end_background
for at in "${!stages[@]}"; do
  run_stage "${stages[@]:at}"
done
printf '%s\n' "${results[@]}" >"$logs/results"

# Again at the end, where everybody looks first.
for result in "${results[@]}"; do
  [[ $result != *'|FAILED' ]] || explain_failures "$logs/${result%%|*}.log"
done

# outcomes_of STAGE OUTCOME: prints "outcome<TAB>test" for each test of the stage. A stage that failed without a failed
# test counts as one, so that the last line never looks better than the run was.
outcomes_of() {
  local tests=''
  [ ! -e "$logs/$1.xml" ] || tests=$(awk -f scripts/lib/test_outcomes.awk "$logs/$1.xml")
  [ -z "$tests" ] || printf '%s\n' "$tests"
  [ "$2" = passed ] || grep -q '^failed' <<<"$tests" || printf 'failed\tthe stage %s\n' "$1"
}

# count_tests: reads outcomes. A test that ran in several builds counts once, with its worst outcome.
count_tests() {
  awk -F '\t' '
    $1 == "failed" || ($1 == "skipped" && worst[$2] != "failed") || ($1 == "passed" && worst[$2] == "") { worst[$2] = $1 }
    END {
      for (test in worst) ++count[worst[test]]
      printf "%d passed, %d failed, %d skipped\n", count["passed"], count["failed"], count["skipped"]
    }'
}

failed=0 outcomes=''
echo
echo "stage                 seconds  outcome"
for result in "${results[@]}"; do
  IFS='|' read -r name seconds outcome <<<"$result"
  tests=$(outcomes_of "$name" "$outcome")
  outcomes+=$tests$'\n'
  [ "$outcome" = passed ] || failed=1
  [ ! -e "$logs/$name.xml" ] || outcome+=" ($(count_tests <<<"$tests"))"
  printf '%-20s %8d  %s\n' "$name" "$seconds" "$outcome"
done
printf '%-20s %8d  %s\n' "$("$continues" && echo 'since --continue' || echo total)" "$SECONDS" \
  "$([ "$failed" -eq 0 ] && echo passed || echo FAILED)"
echo
grep -E '^(failed|skipped)' <<<"$outcomes" | sort -u | sed 's/\t/: /; s/\t/ - /'
count_tests <<<"$outcomes"
exit "$failed"
