# shellcheck shell=bash disable=SC2153,SC2154  # SEED, mode, jobs, logs and is_strict come from test.sh
# The stages of scripts/test.sh. The function of the stage "build-asan" is stage_build_asan.

combinations=("json http" "wal tcp" "json tcp" "wal http") # of KV_STORAGE and KV_TRANSPORT

# install_for STAGE...: installs the packages of these stages.
install_for() {
  local name purposes=(--test)
  ! "$is_strict" || purposes+=(--cache)
  for name in "$@"; do
    case "$name" in
      build-release | mutants) purposes+=(--all-programs) ;;
      test-release | upgrade) purposes+=(--all-tests) ;;
      *-asan | *-tsan | process-sanitized | fuzz | compile-alone) purposes+=(--sanitizers) ;;
      docs | rocksdb) purposes+=("--$name") ;;
      portability) purposes+=(--cross --cache) ;;
      lint) purposes+=(--lint --cross --rocksdb) ;; # for the headers of Windows and of RocksDB
      build-old | old-programs) purposes+=(--old-releases) ;;
      packages | other-release) purposes+=(--containers) ;;
      package-managers) purposes+=(--containers --all-programs) ;;
    esac
  done
  bash scripts/setup.sh "${purposes[@]}"
}

# builds_for STAGE: the stages that build what it tests. If one of them failed in this run, the stage fails as well.
builds_for() {
  case "$1" in
    test | seeds | failover) echo build ;;
    test-release | simulate | explore | mutants | combinations | old-programs | platforms) echo build-release ;;
    test-asan | fuzz) echo build-asan ;;
    test-tsan) echo build-tsan ;;
    process-sanitized) echo "build-asan build-tsan" ;;
    upgrade) echo "build-release build-old" ;;
  esac
}

# use_combination "STORAGE TRANSPORT": applies to the kvservers that the scripts of this stage start.
use_combination() {
  read -r KV_STORAGE KV_TRANSPORT <<<"$1"
  export KV_STORAGE KV_TRANSPORT
  echo "kvservers with KV_STORAGE=$KV_STORAGE and KV_TRANSPORT=$KV_TRANSPORT"
}

configure() { # preset, options
  local options=("$@")
  ! "$is_strict" || options+=(-DLIBRAFT_WERROR=ON)
  configure_preset "${options[@]}" >"$logs/configure-$1.log" 2>&1 || {
    cat "$logs/configure-$1.log"
    return 1
  }
}

build() { build_targets "build/$1" "$logs/ninja-$1.log" "${@:2}"; } # preset, targets

targets_of() { # preset, pattern
  ninja -C "build/$1" -t targets all 2>/dev/null | sed -n 's/^\([a-z_0-9]*\): phony$/\1/p' | grep -E "^($2)$" | sort -u
}

stage_setup() { echo "the packages for the first tests are installed"; } # by install_for, as for each stage

# The tests of the library and the kvserver. Those of the testkit, the tools and the scripts wait for test-release.
first_programs=(unit_{base,codec,core,node,runtime,storage,transport,http,readable,admin,kvserver} paper scenario conformance)
first_tests="^($(IFS='|' && echo "${first_programs[*]}")):"

stage_build() { configure default -DLIBRAFT_BUILD_TESTS=ON && build release kvserver raft_sim "${first_programs[@]}"; }

# Shows each failure, and each hundredth test that passes.
stage_test() {
  [ "$mode" = full ] || echo "only the full run searches the crash states of the JSON storage after three operations"
  run_ctest test release -R "$first_tests" |
    grep --line-buffered -vE '^ +Start +[0-9]+: |^ *[0-9]*[1-9]0?/[0-9]+ Test .* Passed '
}

stage_seeds() {
  use_huge_pages
  build/release/bin/raft_sim --seeds 20 --jobs "$jobs" &&
    build/release/bin/raft_sim --hosts --seeds 20 --jobs "$jobs"
}

stage_failover() { bash scripts/validate.sh --binary build/release/bin/kvserver H1; }

stage_build_release() { configure release && build release; }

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

stage_compile_alone() { use_huge_pages && python3 scripts/compile-alone.py; }

stage_lint() { use_huge_pages && python3 scripts/lint.py; }

run_ctest() { # stage, preset, options
  local report=$logs/$1.xml preset=$2 at_once=$jobs timeout_s=900 # the longest tests take minutes with a sanitizer
  [ "$preset" != release ] || at_once=$((jobs + 1)) timeout_s=600 # tests of real clusters mostly wait for timers
  shift 2
  ctest --test-dir "build/$preset" -j "$at_once" --no-tests=error --timeout "$timeout_s" --output-junit "$report" "$@"
}

stage_test_release() {
  local options
  [ "$mode" = full ] || echo "only the full run compiles each header alone with clang++ too"
  case "$mode" in
    quick) options=(-LE 'cluster|install') ;;
    full) options=(-LE upgrade) ;;
    *) options=(-LE full) ;;
  esac
  [ -z "$(outcome_of test)" ] || options+=(-E "$first_tests")
  run_ctest test-release release "${options[@]}"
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
  for seed in 962000411 962000644; do # these failed once
    "$sim" --faults members.address,request.membership,process.crash --seconds 5 --seed "$seed" || failed=1
  done
  "$sim" --faults members.address,request.membership,process.crash --seconds 5 --seeds $((count / 4)) --first "$first" \
    --jobs "$jobs" || failed=1
  echo "voters with priorities whose entries do not arrive"
  "$sim" --faults network.large_loss,request.priorities --nodes 7 --seconds 2 --seeds $((count / 10)) --first "$first" \
    --jobs "$jobs" || failed=1
  echo "hosts of several groups, half of them with a placement"
  # These failed once.
  for seed in 1709 2731 7907 8348 9461 803008401 851004523 851005315 871006547 891000475 891003176 896003703 \
    904006314 906009297 927008862 927013220 933005838 967000320 968008332; do
    "$sim" --hosts --no-placement --seed "$seed" --no-shrink || failed=1
  done
  for seed in 914001457 917000564 917002661 917003466 917005095 921000339 923001621 923001727 \
    924001693 924001753 927004327 927011253 927013081 927016105 927017373 930002743 931000585 931003719 \
    931006225 944000935 945003383 945005709 954001713 959001861 960005465 960007809 962000209 \
    965100215 965100292 965100447 966000859 967002629 968003191 984000853 987001029; do
    "$sim" --placement --seed "$seed" || failed=1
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
    bash -c 'build/release/bin/raft_explore --bound "$1" --minutes 45 --memory 14000 >"$0/explore-$1.log" 2>&1' \
    "$logs" || failed=1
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
  configure release && build release rocksdb_test shared_store_test && build/release/bin/shared_store_test &&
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
