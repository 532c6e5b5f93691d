#!/usr/bin/env bash
# Installs what is missing, builds the tests and runs them.
#
# Usage: scripts/test.sh [--quick | --ci | --full] [--strict] [--continue] [--stage NAME]...
#   (no option)   the tests of the library and the kvserver, some simulations, and a cluster that loses its leader
#   --quick       leave out the tests that need kvserver processes
#   --ci          the gate: also all other tests, more simulations, AddressSanitizer and linters; must pass before each change
#   --full        all that with a fresh seed, longer searches, ThreadSanitizer, mutants, fuzzers and upgrades
#   --strict      treat the compiler's warnings as errors. Without another mode, this is the first part of --ci
#   --continue    count the stages that have passed on this commit and in this mode, instead of repeating them
#   --stage NAME  only this stage, and the build that it needs; can be repeated
#   --list        list the stages
#
# Without --full, each run does the same work with the same seeds. The variable SEED repeats the seed that a full run
# printed, and --continue keeps it. The last line counts the tests. Logs are in build/logs/.
#
# shellcheck disable=SC2317  # exit actions are called by name
set -uo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/compilers.sh
. "$project_root/scripts/lib/compilers.sh"
# shellcheck source=scripts/lib/build.sh
. "$project_root/scripts/lib/build.sh"
# shellcheck source=scripts/lib/test_results.sh
. "$project_root/scripts/lib/test_results.sh"
# shellcheck source=scripts/lib/test_stages.sh
. "$project_root/scripts/lib/test_stages.sh"
cd "$project_root" || exit 1

named_stages=()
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
      [[ $# -gt 1 && " ${all_stages[*]} " == *" $2 "* ]] || die "--stage needs one of these names: ${all_stages[*]}"
      named_stages+=("$2")
      shift
      ;;
    --list)
      printf '%s\n' "${all_stages[@]}"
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
wanted=${named_stages[*]:-$(stages_of "$mode")}
# These stages then do exactly what they do in the gate.
if "$is_strict" && [ "$mode" = default ]; then mode=ci; fi
if "$is_strict" && [ "$mode" = quick ]; then open_results quick-strict; else open_results "$mode"; fi

jobs=${LIBRAFT_JOBS:-$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)}
logs=$project_root/build/logs
mkdir -p "$logs"
export CCACHE_BASEDIR=$project_root CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1 # for the tests that call a compiler
export CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime
export CTEST_OUTPUT_ON_FAILURE=1
# Recording deep stacks for each allocation is slow. To see them in a report, run the failed test without this script.
asan_options=detect_leaks=1:abort_on_error=0:malloc_context_size=4
[ "$mode" = full ] || asan_options+=:detect_stack_use_after_return=0 # which allocates a frame for each unoptimised call
export ASAN_OPTIONS=${ASAN_OPTIONS:-$asan_options}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1}
export TSAN_OPTIONS=${TSAN_OPTIONS:-suppressions=$project_root/cmake/tsan.supp:halt_on_error=1}
unset KV_STORAGE KV_TRANSPORT # each stage chooses them

if [ "$mode" = full ]; then
  ! "$continues" || SEED=${SEED:-$(recorded_seed)}
  choose_seed
  echo "seed $SEED. Repeat a stage with: SEED=$SEED scripts/test.sh --full --stage NAME"
  export LIBRAFT_FULL_RUN=1
else
  SEED=1
  unset LIBRAFT_FULL_RUN
fi
export SEED

# choose_stages: sets `stages` to those that run, and `reported` to those in the summary. A build runs again if a stage
# needs it, because its folder may have the programs of another commit by now.
choose_stages() {
  local name due=''
  for name in $wanted; do
    if ! "$continues" || [ "$(outcome_of "$name")" != passed ]; then due+=" $name $(builds_for "$name")"; fi
  done
  stages=() reported=()
  for name in "${all_stages[@]}"; do
    [[ " $due " != *" $name "* ]] || stages+=("$name")
    [[ " $due $wanted " != *" $name "* ]] || reported+=("$name")
    "$continues" || [[ " $due " != *" $name "* ]] || forget_result "$name"
  done
}

# execute_stage NAME: prints and logs its output, and records its result.
execute_stage() {
  local name=$1 begin=$SECONDS outcome=passed need
  rm -f "$logs/$name".{log,xml,times}
  record_result "$name" interrupted 0 0
  for need in $(builds_for "$name"); do
    if [ "$(outcome_of "$need")" != passed ]; then
      echo "not run, because $need failed" | tee "$logs/$name.log"
      outcome=FAILED
    fi
  done
  if [ "$outcome" = passed ]; then
    # A subshell, so its exports end with the stage.
    (
      (install_for "$name" && "stage_${name//-/_}")
      status=$?
      times >"$logs/$name.times"
      exit "$status"
    ) 2>&1 </dev/null | tee "$logs/$name.log"
    [ "${PIPESTATUS[0]}" -eq 0 ] || outcome=FAILED
  fi
  [[ $outcome != passed || $(current_commit) == "$commit" ]] || outcome=outdated # the sources have changed meanwhile
  record_tests "$name" "$logs/$name.xml"
  record_result "$name" "$outcome" $((SECONDS - begin)) "$(cpu_seconds_of "$logs/$name.times")"
}

# cpu_seconds_of FILE: adds what the builtin `times` has printed, such as "1m2.5s 0m0.3s".
cpu_seconds_of() {
  tr ', ' '.\n' 2>/dev/null <"$1" | awk -F '[ms]' '{ sum += 60 * $1 + $2 } END { printf "%.0f\n", sum }'
}

# Tests of threads and processes often wait for timers. So from test-release on, the stages that only compute run beside
# them, one after the other and with the lowest priority.
background=()
background_process=''
begin_background() { # the stages that follow
  local name pipe=$logs/background.$$
  for name in "$@"; do
    ! only_computes "$name" || background+=("$name")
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
      echo "$name"
    done
  ) >"$pipe" </dev/null &
  background_process=$!
  set +m
  exec {background_results}<"$pipe"
  rm "$pipe"
}
end_background() { [ -z "$background_process" ] || kill -- "-$background_process" 2>/dev/null; }

# await_stage NAME: waits for the next stage of the background, and prints its output.
await_stage() {
  echo "in the background, with the log $logs/$1.log"
  if read -r -u "$background_results"; then
    cat "$logs/$1.log"
  else
    echo "the background ended before this stage did"
    record_result "$1" FAILED 0 0
  fi
  background=("${background[@]:1}")
  [ "${#background[@]}" -gt 0 ] || background_process=''
}

run_stage() { # name, the stages that follow
  local name=$1 outcome seconds
  echo
  echo "=== $name"
  [[ $name != test-release || -n $background_process ]] || begin_background "${@:2}"
  if [ "$name" = "${background[0]:-}" ]; then await_stage "$name"; else execute_stage "$name"; fi
  read_result "$name"
  echo "=== $name: $outcome after $seconds s"
}

# explain_failures LOG: prints the beginning of what each failed test has said.
explain_failures() {
  awk '/^ *[0-9]+\/[0-9]+ Test +#/ { lines = /\*\*\*/ ? 40 : 0 } /^ +Start +[0-9]+: / { lines = 0 }
    lines > 0 && NF > 0 { print; --lines }' "$1" 2>/dev/null
}

bash scripts/setup.sh --check-tools || exit
choose_stages
catch_exit
on_exit end_background
for at in "${!stages[@]}"; do
  run_stage "${stages[@]:at}"
done

# Again at the end, where everybody looks first.
for name in "${stages[@]}"; do
  [ "$(outcome_of "$name")" != FAILED ] || explain_failures "$logs/$name.log"
done

echo
print_table "${reported[@]}"
failed=$?
echo "this call took $SECONDS s"
for name in quick default ci full; do print_progress "$name" "$(stages_of "$name")"; done
echo
tests=$(for name in "${reported[@]}"; do tests_of "$name"; done)
grep -E '^(failed|skipped)' <<<"$tests" | sort -u | sed 's/\t/: /; s/\t/ - /'
count_tests <<<"$tests"
exit "$failed"
