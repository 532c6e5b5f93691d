# shellcheck shell=bash disable=SC2153,SC2154  # SEED, mode, jobs, logs and is_strict come from test.sh
# The stages of scripts/test.sh. The function of the stage "build-asan" is stage_build_asan.

# In the order in which they run.
all_stages=(setup build test seeds failover build-release test-release combinations rocksdb soak simulate explore
  build-tsan test-tsan build-asan test-asan process-sanitized calls lint docs build-old upgrade old-programs
  portability newest-libraries compile-alone mutants simulate-asan fuzz packages package-managers platforms other-release)

# stages_of MODE: prints its stages. No mode has the last four, which build libraft again with other toolchains.
stages_of() {
  case "$1" in
    quick) echo setup build test seeds ;;
    default) echo "$(stages_of quick)" failover ;;
    ci) echo "$(stages_of default)" {build,test}-{release,asan} simulate lint ;;
    full) echo "${all_stages[@]:0:${#all_stages[@]}-4}" ;;
  esac
}

# The processor minutes that each search of the full run gets. A faster machine searches further.
declare -A budgets=([nodes]=12 [hosts]=10 [rare-faults]=1 [bound]=1 [sanitized]=2 [calls]=5 [fuzzer]=1)

# minutes_for SEARCH: the time in which all jobs together use its budget.
minutes_for() { awk "BEGIN { print ${budgets[$1]} / $jobs }"; }

# only_computes STAGE: succeeds if no timer or budget decides what the stage does.
only_computes() {
  case "$1" in
    docs | build-asan | build-tsan | build-old | portability | compile-alone | lint) ;;
    simulate) [ "$mode" != full ] ;;
    *) return 1 ;;
  esac
}

combinations=("json http" "wal tcp" "json tcp" "wal http") # of KV_STORAGE and KV_TRANSPORT

# install_for STAGE...: installs the packages of these stages.
install_for() {
  local name purposes=(--test)
  ! "$is_strict" || purposes+=(--cache)
  for name in "$@"; do
    case "$name" in
      build-release | mutants | build-old | old-programs) purposes+=(--all-programs) ;;
      test-release | upgrade) purposes+=(--all-tests) ;;
      *-asan | *-tsan | process-sanitized | calls | fuzz | compile-alone | newest-libraries) purposes+=(--sanitizers) ;;
      docs | rocksdb) purposes+=("--$name") ;;
      portability) purposes+=(--cross) ;;
      lint) purposes+=(--lint --rocksdb) ;; # for the headers of RocksDB
      packages | other-release) purposes+=(--containers) ;;
      package-managers) purposes+=(--containers --all-programs) ;;
    esac
  done
  bash scripts/setup.sh "${purposes[@]}"
}

# builds_for STAGE: the stages that build what it tests. They run before it, and if one fails, the stage fails as well.
builds_for() {
  case "$1" in
    test | seeds | failover) echo build ;;
    test-release | simulate | explore | combinations | old-programs | platforms) echo build-release ;;
    test-asan | simulate-asan) echo build-asan ;;
    test-tsan) echo build-tsan ;;
    process-sanitized | calls) echo "build-asan build-tsan" ;;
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
first_programs=(unit_{base,codec,core,node,runtime,hosts,storage,transport,http,readable,admin,kvserver} paper scenario conformance)
first_tests="^($(IFS='|' && echo "${first_programs[*]}")):"

stage_build() { configure default -DLIBRAFT_BUILD_TESTS=ON && build release kvserver raft_sim "${first_programs[@]}"; }

# Shows each failure, and each hundredth test that passes.
stage_test() {
  [ "$mode" = full ] || echo "the full run searches more crash states of the storages"
  run_ctest test release -R "$first_tests" |
    grep --line-buffered -vE '^ +Start +[0-9]+: |^ *[0-9]*[1-9]0?/[0-9]+ Test .* Passed '
}

stage_seeds() {
  use_huge_pages
  build/release/bin/raft_sim --seeds 20 --jobs "$jobs" &&
    build/release/bin/raft_sim --hosts --seeds 20 --jobs "$jobs"
}

stage_failover() { bash scripts/validate.sh --binary build/release/bin/kvserver H1; }

stage_build_release() {
  local options=()
  [ "$mode" = full ] || options=(-DLIBRAFT_BUILD_BENCHMARKS=OFF) # no test runs them
  configure release "${options[@]}" && build release
}

# build_programs PRESET PATTERN: builds only these programs.
build_programs() {
  configure "$1" || return 1
  local targets
  mapfile -t targets < <(targets_of "$1" "libraft|kvserver|$2")
  echo "targets: ${targets[*]}"
  build "$1" "${targets[@]}"
}

# The code with real threads.
tsan_programs='unit_(runtime|hosts|storage|transport|http|readable|admin|kvserver)|conformance|calls'
# The lifetimes of calls and connections, and the code that parses bytes from other machines.
asan_programs='unit_(runtime|transport|http|codec)|calls|http_echo|fuzz_(codec|tcp_frame|wal_storage|message_json|client_api)'
# The full run adds the other code with real threads, the protocol on virtual time, the samples and the tools.
more_asan_programs="$tsan_programs|unit_base|unit_core|unit_node|unit_raftctl|paper|scenario|fuzz_schedule|fuzz_json_storage"
more_asan_programs+='|sample_[a-z_]*|storage_crash|raft_[a-z_]*'

stage_build_asan() {
  [ "$mode" != full ] || asan_programs+="|$more_asan_programs"
  build_programs asan "$asan_programs"
}

stage_build_tsan() { build_programs tsan "$tsan_programs"; }

stage_docs() { bash scripts/docs.sh; }

stage_portability() { use_huge_pages && bash scripts/platforms.sh headers; }

# Debian's libraries are years old, and its Asio has no cancel_after. The faults of such a token show only with a sanitizer.
stage_newest_libraries() {
  local prefix=$project_root/build/tools/newest
  from_conda_forge create "$prefix" 'asio>=1.36' 'catch2>=3' cli11 'fmt>=12' 'openssl>=4' rapidjson xxhash zstd
  from_conda_forge install "$prefix" --no-deps cpp-httplib # a header, whose package would hold OpenSSL back
  configure asan -B build/newest-libraries -DCMAKE_PREFIX_PATH="$prefix" && build newest-libraries || return 1
  unset LIBRAFT_FULL_RUN
  ctest --test-dir build/newest-libraries -N -R cancel_after | grep -q 'Test *#' || die "no test of cancel_after was built"
  PATH=$prefix/bin:$PATH run_ctest newest-libraries newest-libraries -E "$searches" \
    -R "^($tsan_programs|unit_base|unit_raftctl):|^docs: (local_cluster|fmt prints)|test_failover|strict_client"
}

stage_compile_alone() {
  use_huge_pages
  bash tests/house/headers_compile.sh "$project_root" g++ build/headers-alone && python3 scripts/compile-alone.py
}

stage_lint() { use_huge_pages && python3 scripts/lint.py; }

run_ctest() { # stage, preset, options
  local report=$logs/$1.xml preset=$2 at_once=$jobs timeout_s=900 # the longest tests take minutes with a sanitizer
  [ "$preset" != release ] || at_once=$((jobs + 1)) timeout_s=600 # tests of real clusters mostly wait for timers
  [ "$mode" != full ] || timeout_s=1800                           # the longest search of crash states takes five minutes
  shift 2
  ctest --test-dir "build/$preset" -j "$at_once" --no-tests=error --timeout "$timeout_s" --output-junit "$report" "$@"
}

stage_test_release() {
  local options
  case "$mode" in
    quick) options=(-LE 'cluster|install') ;;
    full) options=(-LE upgrade) ;;
    *) options=(-LE full) ;;
  esac
  run_ctest test-release release "${options[@]}" -E "$first_tests"
}

# These tests search in one thread. Most of them repeat a few writes with a fault at each call or byte.
searches='^(unit_storage|unit_readable|conformance): .*(power|crash|at (each|any) call|disk that fails|changed byte anywhere)'
searches+='|power failure at any call of adding a folder|json storage: read finds every entry|a CopyOnWriteMap behaves like'

# Tests that run a whole program have names such as "fuzz: codec runs its corpus". ctest takes nine groups in a pattern.
stage_test_asan() {
  local tests="^($asan_programs):|^fuzz: (codec|tcp_frame|wal_storage|message_json|client_api) runs"
  tests+='|test_http_framing.*\[3000\]|^unit: pytest collects'
  unset LIBRAFT_FULL_RUN # the longest forms of the tests would take hours
  if [ "$mode" = full ]; then
    tests+="|^($more_asan_programs):|^docs: [a-z_]* runs|^fuzz: (schedule|json_storage) runs|: test_(tools|storage_crash)\.py::"
    run_ctest test-asan asan -R "$tests" -E '^sample_programs:|json storage: .*(power failure|at each call)'
  else
    echo "only the full run has ThreadSanitizer, and with this sanitizer, the programs that match: $more_asan_programs"
    run_ctest test-asan asan -R "$tests"
  fi
}

stage_test_tsan() {
  local left_out="$searches|^unit_readable: (json storage:|randomly damaged)"
  unset LIBRAFT_FULL_RUN
  echo "these tests have one thread, and do not run with this sanitizer: $left_out"
  run_ctest test-tsan tsan -R "^($tsan_programs):" -E "$left_out"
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

# The rounds mostly wait, so both sanitizers run side by side, each for the whole budget.
stage_calls() {
  export CALLS_SECONDS=$((60 * budgets[calls]))
  # shellcheck disable=SC2016  # the inner shell expands these
  printf '%s\n' asan $((SEED * 10000)) tsan $((SEED * 10000 + 5000)) |
    xargs -P 2 -n 2 bash -c 'CALLS_FIRST=$1 "build/$0/bin/calls" "[search]"'
}

# simulate PRESET SEEDS SEARCH OPTION...: runs this number of seeds, or in the full run, fresh ones for the search's budget.
simulate() {
  local extent=(--first 21 --seeds "$2") # the stage seeds has the first 20
  [ "$mode" != full ] || extent=(--first $((SEED * 10000 + 1)) --minutes "$(minutes_for "$3")")
  echo "raft_sim ${*:4} ${extent[*]}"
  "build/$1/bin/raft_sim" "${@:4}" "${extent[@]}" --jobs "$jobs"
}

# The default mix, faults that it lacks or seldom combines, and hosts.
stage_simulate() {
  local failed=0
  use_huge_pages
  simulate release 50 nodes || failed=1
  simulate release 10 rare-faults --faults disk.lost_entries || failed=1
  simulate release 20 rare-faults --faults members.address,request.membership,process.crash --seconds 5 || failed=1
  simulate release 10 rare-faults --faults network.large_loss,request.priorities --nodes 7 --seconds 2 || failed=1
  simulate release 10 rare-faults --faults clock.wall,options.sleep --seconds 2 || failed=1
  simulate release 10 rare-faults --placement --faults disk.image_of_survivor || failed=1
  simulate release 200 hosts --hosts || failed=1
  # These seeds have shown faults that no other test reaches.
  build/release/bin/raft_sim --seed 999301086 || failed=1
  build/release/bin/raft_sim --seed 999914690 || failed=1
  return "$failed"
}

stage_simulate_asan() { simulate asan 2 sanitized && simulate asan 2 sanitized --hosts; }

# Every state that small clusters can reach. The search of a quick bound must be complete, and the others get a budget.
stage_explore() {
  local bound bounds=() log failed=0
  for bound in $(build/release/bin/raft_explore --list | awk '/^[a-z]/ { print $1 }'); do
    if [[ $bound == *-quick || $bound == disks ]]; then
      bounds+=("$bound" 45)
    elif [ "$mode" = full ]; then
      bounds+=("$bound" "${budgets[bound]}")
    fi
  done
  use_huge_pages
  # shellcheck disable=SC2016  # the inner shell expands these
  printf '%s\n' "${bounds[@]}" | xargs -P "$((jobs < 2 ? 1 : 2))" -n 2 bash -c \
    'build/release/bin/raft_explore --bound "$1" --minutes "$2" --memory 7000 >"$0/explore-$1.log" 2>&1' "$logs" || failed=1
  while read -r bound minutes; do
    log=$logs/explore-$bound.log
    cat "$log"
    [ "$minutes" -eq "${budgets[bound]}" ] || [ "$(tail -n 1 "$log" | jq -r .complete)" = true ] || {
      echo "$bound: the search found a violation or is not complete"
      failed=1
    }
  done < <(printf '%s %s\n' "${bounds[@]}")
  return "$failed"
}

stage_mutants() { bash scripts/mutants.sh all; }

# The fuzzer of the simulation would spend its whole budget on its stored inputs.
stage_fuzz() {
  bash scripts/fuzz.sh --list | grep -vx simulation | xargs bash scripts/fuzz.sh --seconds $((60 * budgets[fuzzer]))
}

# In test-release, these scripts use the first combination, which is the default.
stage_combinations() {
  local combination failed=0
  for combination in "${combinations[@]:1}"; do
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

stage_soak() {
  configure release && build release soak && GLIBC_TUNABLES=glibc.malloc.tcache_count=0 build/release/bin/soak
}

stage_build_old() { bash scripts/old-release.sh servers; }

stage_old_programs() { bash scripts/old-release.sh programs --output-junit "$logs/old-programs.xml"; }

stage_upgrade() { OLD_RELEASES=${OLD_RELEASES:-$project_root/build/old} run_ctest upgrade release -L upgrade; }

stage_packages() { bash scripts/package.sh --test; }

stage_package_managers() { bash tests/install/package_managers_test.sh fetch conan docker; }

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
