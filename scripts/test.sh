#!/usr/bin/env bash
# Builds everything and runs the tests.
#
# Usage: scripts/test.sh [--quick | --ci | --full] [--stage NAME]...
#   (no option)   a release build, its tests, and short searches; must pass before each change
#   --quick       a release build and the tests that need no kvserver processes
#   --ci          the default run, then both sanitizers, headers for other platforms and the linters
#   --full        all that with a fresh seed, long searches, mutants, fuzzers, upgrades from old releases, packages,
#                 other platforms and the other Debian release; hours
#   --stage NAME  only this stage, with the programs that are already built; can be repeated
#   --list        list the stages
#
# Without --full, each run does the same work with the same seeds. The variable SEED repeats the seed that a full run
# printed. The last line counts the tests. Logs are in build/logs/.
#
# shellcheck disable=SC2317  # stages are called by name
set -uo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
cd "$project_root" || exit 1

quick_stages=(setup build-release test-release)
default_stages=("${quick_stages[@]}" docs simulate explore)
ci_stages=("${default_stages[@]}" build-tsan test-tsan build-asan test-asan process-sanitized portability lint)
full_stages=("${ci_stages[@]}" combinations rocksdb build-old old-programs upgrade mutants fuzz packages
  package-managers platforms other-release)
combinations=("json http" "wal tcp" "json tcp" "wal http") # of KV_STORAGE and KV_TRANSPORT
stages=()
mode=default

while [ $# -gt 0 ]; do
  case "$1" in
    --quick) mode=quick ;;
    --ci) mode=ci ;;
    --full) mode=full ;;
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
# All builds, including the one in build/mutants, share one compiler cache. In depend mode ccache compares the headers
# themselves. Comparing preprocessed text would miss changed comments, after which g++ rejects its precompiled header.
export CCACHE_BASEDIR=$project_root CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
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

# builds_for STAGE: the stages that build what it tests. If one of them failed in this run, the stage fails as well.
builds_for() {
  case "$1" in
    test-release | simulate | explore | mutants | combinations | old-programs | platforms) echo build-release ;;
    test-asan | fuzz) echo build-asan ;;
    test-tsan) echo build-tsan ;;
    process-sanitized) echo "build-asan build-tsan" ;;
    upgrade) echo "build-release build-old" ;;
  esac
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
    "stage_${name//-/_}" 2>&1 </dev/null | tee "$logs/$name.log" # a subshell, so its exports end with the stage
    [ "${PIPESTATUS[0]}" -eq 0 ] || outcome=FAILED
  fi
  results+=("$name|$((SECONDS - begin))|$outcome")
}

# Tests of threads and processes often wait for timers. So from test-release on, the stages that only compute run beside
# them, one after the other and with the lowest priority.
background=()
background_process=''
begin_background() { # the stages that follow
  local name computing='docs build-asan build-tsan portability lint' pipe=$logs/background.$$
  [ "$mode" = full ] || computing+=' simulate explore' # the long searches have time limits
  for name in "$@"; do
    [[ " $computing " != *" $name "* ]] || background+=("$name")
  done
  [ "${#background[@]}" -gt 0 ] || return 0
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

# use_combination "STORAGE TRANSPORT": applies to the kvservers that the scripts of this stage start.
use_combination() {
  read -r KV_STORAGE KV_TRANSPORT <<<"$1"
  export KV_STORAGE KV_TRANSPORT
  echo "kvservers with KV_STORAGE=$KV_STORAGE and KV_TRANSPORT=$KV_TRANSPORT"
}

# Speeds up compilers and searches by up to a tenth. Not for tests of processes, some of which measure their memory.
use_huge_pages() { export GLIBC_TUNABLES=${GLIBC_TUNABLES:-glibc.malloc.hugetlb=1}; }

# An installation in the background would stall the disk under tests with real timers.
stage_setup() { bash scripts/setup.sh && { [[ " ${stages[*]} " != *' portability '* ]] || bash scripts/setup.sh --cross; }; }

configure() { # preset, options
  local preset=$1 cache="bash;$project_root/scripts/lib/cached_compiler.sh" launcher=()
  shift
  command -v ccache >/dev/null && launcher=("-DCMAKE_CXX_COMPILER_LAUNCHER=$cache")
  cmake --preset "$preset" "${launcher[@]}" "$@" >"$logs/configure-$preset.log" 2>&1 || {
    cat "$logs/configure-$preset.log"
    return 1
  }
}

build() { # preset, targets; prints compiler messages only if the build fails
  local preset=$1
  shift
  use_huge_pages
  if ! ninja -C "build/$preset" -j "$jobs" -k 0 "$@" >"$logs/ninja-$preset.log" 2>&1; then
    grep -v '^\[[0-9]*/[0-9]*\] \(Building\|Linking\|Generating\)' "$logs/ninja-$preset.log" | tail -n 150
    return 1
  fi
  tail -n 1 "$logs/ninja-$preset.log"
}

targets_of() { # preset, pattern
  ninja -C "build/$1" -t targets all 2>/dev/null | sed -n 's/^\([a-z_0-9]*\): phony$/\1/p' | grep -E "^($2)$" | sort -u
}

# With the parameter, g++ collects its garbage less often. The code stays the same. CXXFLAGS applies to a new folder only.
stage_build_release() { CXXFLAGS="${CXXFLAGS:-} --param=ggc-min-heapsize=524288" configure release && build release; }

# build_programs PRESET PATTERN: builds only these programs.
build_programs() {
  configure "$1" || return 1
  local targets
  mapfile -t targets < <(targets_of "$1" "libraft|kvserver|$2")
  echo "targets: ${targets[*]}"
  build "$1" "${targets[@]}"
}

asan_programs='unit_[a-z_]*|conformance|storage_crash|paper|scenario|simulation|sample_[a-z_]*|fuzz_[a-z_]*|raft_[a-z_]*|http_echo'
stage_build_asan() { build_programs asan "$asan_programs"; }

tsan_programs='unit_node|unit_runtime|unit_storage|unit_transport|unit_http|unit_readable|unit_admin|unit_kvserver'
stage_build_tsan() { build_programs tsan "$tsan_programs"; }

stage_docs() { bash scripts/docs.sh; }

stage_portability() { use_huge_pages && bash scripts/platforms.sh headers; }

# The sources for Windows need its headers.
stage_lint() { bash scripts/setup.sh --cross && use_huge_pages && python3 scripts/lint.py; }

run_ctest() { # stage, preset, options
  local report=$logs/$1.xml preset=$2 at_once=$jobs timeout_s=900 # the longest tests take minutes with a sanitizer
  [ "$preset" != release ] || at_once=$((jobs + 1)) timeout_s=600 # tests of real clusters mostly wait for timers
  shift 2
  ctest --test-dir "build/$preset" -j "$at_once" --no-tests=error --timeout "$timeout_s" --output-junit "$report" "$@"
}

stage_test_release() {
  [ "$mode" = full ] || echo "only the full run searches the crash states of the JSON storage after three operations," \
    "and compiles each header alone with clang++ too"
  case "$mode" in
    quick) run_ctest test-release release -LE 'cluster|install' ;;
    full) run_ctest test-release release -LE upgrade ;;
    *) run_ctest test-release release -LE full ;;
  esac
}

# run_sanitized PRESET TESTS LONG_TESTS: without --full, the long tests run in the release build only.
run_sanitized() {
  local options=(-R "$2")
  if [ "$mode" != full ]; then
    echo "with this sanitizer, only the full run has the tests that match: $3"
    echo "long simulations and searches run a sample of their cases (see docs/internals/testing.md)"
    options+=(-E "$3")
  fi
  run_ctest "test-$1" "$1" "${options[@]}"
}

# Tests that run a whole program have names such as "fuzz: codec runs its corpus". The long tests try our own checks on
# storages and cores with deliberate bugs, or repeat the code of shorter tests many times.
stage_test_asan() {
  local tools=': test_(tools|storage_crash)\.py::|test_http_framing.*\[3000\]|^unit: pytest collects'
  local long='crash states: .* is caught$|the specification refuses a step (of a real core|that changes members)'
  long+='|json storage: .*(power failure|at each call)|the first start of a recovered|durable storage recovers from every'
  long+='|^simulation: (each fault that destroys|a correct service|a correct durable state machine survives errors'
  long+='|a node whose log lost|all groups of a host recover|iL5|a state without a stored copy survives power'
  long+='|a cluster that cannot tell|the number of jobs|test_tools)'
  run_sanitized asan "^($asan_programs):|^(docs|fuzz): [a-z_]* runs|$tools" "$long"
}

# The long tests search crash states in a single thread.
stage_test_tsan() {
  local long='json storage: .*(power failure|at (each|any) call)|a changed byte anywhere'
  run_sanitized tsan "^($tsan_programs):" "$long|a power failure at any moment of the first start"
}

# Real clusters of the kvservers with sanitizers. Without --full, a killed leader and a snapshot with each storage and
# each transport.
stage_process_sanitized() {
  local preset combination chosen=(H1 S1) failed=0
  [ "$mode" != full ] || chosen=()
  for preset in asan tsan; do
    for combination in "${combinations[@]:0:2}"; do
      use_combination "$combination"
      bash scripts/validate.sh --binary "build/$preset/bin/kvserver" "${chosen[@]}" || failed=1
    done
  done
  return "$failed"
}

# Simulated clusters with faults: first the seeds that once failed, then a range of seeds.
stage_simulate() {
  local sim=build/release/bin/raft_sim seed seeds first=1 count=200 hosts=600 failed=0
  [ "$mode" != full ] || first=$((SEED * 10000 + 1)) count=4000 hosts=10000
  mapfile -t seeds < <(awk 'NF > 0 && $1 !~ /^#/ && !seen[$1]++ { print $1 }' tests/simulation/seeds.txt)
  # shellcheck disable=SC2016  # the inner shell expands these
  printf '%s\n' "${seeds[@]}" | xargs -P "$jobs" -n 1 bash -c \
    '"$0" --seed "$2" --no-shrink >"$1/seed-$2.log" 2>&1 || { tail -n 20 "$1/seed-$2.log" && exit 1; }' "$sim" "$logs" ||
    failed=1
  for seed in "${seeds[@]}"; do
    echo "seed $seed (failed once): $(tail -n 1 "$logs/seed-$seed.log")"
  done
  echo "$count seeds, starting at $first"
  "$sim" --seeds "$count" --first "$first" --jobs "$jobs" || failed=1
  echo "disks that lose entries"
  "$sim" --faults disk.lost_entries --seeds 50 --first "$first" --jobs "$jobs" || failed=1
  echo "addresses that change"
  "$sim" --faults members.address,request.membership,process.crash --seconds 5 --seeds $((count / 4)) --first "$first" \
    --jobs "$jobs" || failed=1
  echo "hosts of several groups, half of them with a placement"
  # These failed once.
  for seed in 1709 2731 7907 8348 9461 803008401 851004523 851005315 871006547 891000475 891003176 896003703 \
    904006314 906009297; do
    "$sim" --hosts --no-placement --seed "$seed" --no-shrink || failed=1
  done
  "$sim" --hosts --seeds "$hosts" --first "$first" --jobs "$jobs" || failed=1
  return "$failed"
}

# Every state that small clusters can reach. The search must be complete.
stage_explore() {
  local bound bounds=(two-terms-quick elected-quick members-quick disks) at_once=$jobs failed=0
  [ "$mode" != full ] || bounds=(two-terms elected members disks) at_once=1 # these need much memory
  for bound in torn-writes patience repair rollback connections quiescence; do
    [ "$mode" = full ] || bound+=-quick
    bounds+=("$bound")
  done
  use_huge_pages
  # shellcheck disable=SC2016  # the inner shell expands these
  printf '%s\n' "${bounds[@]}" | xargs -P "$at_once" -n 1 \
    bash -c 'build/release/bin/raft_explore --bound "$1" --minutes 20 >"$0/explore-$1.log" 2>&1' "$logs" || failed=1
  for bound in "${bounds[@]}"; do
    cat "$logs/explore-$bound.log"
    [ "$(tail -n 1 "$logs/explore-$bound.log" | jq -r .complete)" = true ] || {
      echo "$bound: the search found a violation or is not complete"
      failed=1
    }
  done
  if [ "$mode" = full ]; then
    build/release/bin/raft_explore --bound three-terms --minutes 3 || failed=1
  fi
  return "$failed"
}

stage_mutants() { bash scripts/mutants.sh all; }

stage_fuzz() { bash scripts/fuzz.sh --seconds 60; }

# In test-release, these scripts use the default storage and transport.
stage_combinations() {
  local combination failed=0
  for combination in "${combinations[@]}"; do
    use_combination "$combination"
    bash scripts/validate.sh || failed=1
    bash scripts/chaos.sh || failed=1
  done
  return "$failed"
}

# Without RocksDB, the target does not exist, and the stage fails.
stage_rocksdb() {
  build release rocksdb_test shared_store_test && build/release/bin/shared_store_test &&
    build/release/bin/rocksdb_test build/rocksdb-data 5120
}

stage_build_old() { bash scripts/old-release.sh servers; }

stage_old_programs() { bash scripts/old-release.sh programs --output-junit "$logs/old-programs.xml"; }

stage_upgrade() { OLD_RELEASES=${OLD_RELEASES:-$project_root/build/old} run_ctest upgrade release -L upgrade; }

stage_packages() { bash scripts/package.sh --test; }

stage_package_managers() { bash tests/install/package_managers_test.sh fetch conan newest docker; }

stage_platforms() {
  local report failed=0
  rm -f build/platforms/*.xml
  bash scripts/platforms.sh || failed=1
  for report in build/platforms/*.xml; do
    sed "s|<testcase name=\"|&$(basename "$report" .xml): |" "$report"
  done >"$logs/platforms.xml"
  return "$failed"
}

stage_other_release() {
  bash scripts/other-release.sh bash tests/install/documents_test.sh && bash scripts/other-release.sh
}

# explain_failures LOG: prints the beginning of what each failed test has said.
explain_failures() {
  awk '/^ *[0-9]+\/[0-9]+ Test +#/ { lines = /\*\*\*/ ? 40 : 0 } /^ +Start +[0-9]+: / { lines = 0 }
    lines > 0 && NF > 0 { print; --lines }' "$1" 2>/dev/null
}

catch_exit
on_exit end_background
for at in "${!stages[@]}"; do
  run_stage "${stages[@]:at}"
done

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
printf '%-20s %8d  %s\n' total "$SECONDS" "$([ "$failed" -eq 0 ] && echo passed || echo FAILED)"
echo
grep -E '^(failed|skipped)' <<<"$outcomes" | sort -u | sed 's/\t/: /; s/\t/ - /'
count_tests <<<"$outcomes"
exit "$failed"
