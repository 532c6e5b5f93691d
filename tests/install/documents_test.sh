#!/usr/bin/env bash
# Runs the commands of the documents that install, build or measure something. The measurements are shorter than in the
# documents. The commands change the system, so run this test only where that does no harm:
#
#   scripts/other-release.sh bash tests/install/documents_test.sh
#
# That system has only GCC, CMake and the base packages of Debian at first. So the test also shows that the commands install everything
# they need.
set -u
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/common.sh"
# shellcheck source=tests/install/documents.sh
. "$project_root/tests/install/documents.sh"
cd "$project_root" || exit 1
[ "$(id -u)" -eq 0 ] || die "needs root"
catch_exit
make_scratch documents

export DEBIAN_FRONTEND=noninteractive APT_CONFIG=$scratch/apt.conf
echo 'APT::Get::Assume-Yes "true"; APT::Install-Recommends "false";' >"$APT_CONFIG"
mkdir "$scratch/bin"
printf '#!/bin/sh\nexec "$@"\n' >"$scratch/bin/sudo" # the test is root already
chmod +x "$scratch/bin/sudo"
PATH=$scratch/bin:$PATH

runs=0
run() { # COMMANDS
  runs=$((runs + 1))
  note "--- ${1%$'\n'}"
  bash -euc "$1" </dev/null >"$scratch/output" 2>&1 || fail "this ended with $?: $(tail -n 30 "$scratch/output")"
}

# until_ctrl_c COMMAND: runs the command until it says that Ctrl-C ends it, and ends it.
until_ctrl_c() {
  local script
  runs=$((runs + 1))
  note "--- $1"
  bash -c "exec $1" </dev/null >"$scratch/output" 2>&1 &
  script=$!
  wait_until 1800 grep -q 'Ctrl-C' "$scratch/output" || fail "$1 does not start a cluster: $(cat "$scratch/output")"
  kill "$script"
  wait "$script"
}

# Other tests run the remaining commands, which need a running cluster.
run_block() {
  case $1 in
    scripts/demo.sh* | scripts/run-cluster.sh*) until_ctrl_c "${1%$'\n'}" ;;
    *scripts/setup.sh* | *cmake* | *ctest* | *raft_bench* | scripts/bench-* | *scripts/kill-leader-test.sh*) run "$1" ;;
  esac
}

# block_of DOCUMENT PATTERN: prints the first block of the document that contains this text.
block_of() {
  awk -v pattern="$2" '/^```/ { if (inside && index(block, pattern)) { printf "%s", block; exit }
    inside = !inside; block = ""; next } inside { block = block $0 "\n" }' "$1"
}

run_document ../README.md
run_document ../CONTRIBUTING.md
run_document operating/kvserver.md
run_document using/examples.md
run 'cmake --preset release && cmake --build build/release' # the guides leave out the tests
# scripts/test.sh runs the fuzzers, the mutants and the platforms.
run_document ../tests/README.md 's/ -L unit / -L conformance /; s/--minutes 5/--minutes 0.1/; s/--rounds 30/--rounds 2/
  /^scripts.fuzz.sh/d; /^scripts.mutants.sh/d; /^scripts.platforms.sh/d'
run_document operating/performance.md "s,results.jsonl,$scratch/results.jsonl,; s,picture.svg,$scratch/picture.svg,
  s,--rounds 3,--rounds 1,; s,--rounds 10,--rounds 2,; s,--seconds 60,--seconds 2,"

# make_project NAME DOCUMENT PATTERN: creates a project with the program of the README and this block for CMake.
make_project() {
  mkdir "$scratch/$1"
  {
    printf 'cmake_minimum_required(VERSION 4.4)\nproject(%s LANGUAGES CXX)\n' "$1"
    printf 'add_executable(my_service %s)\n' "$project_root/examples/counter/main.cpp"
    block_of "$2" "$3"
  } >"$scratch/$1/CMakeLists.txt"
}
make_project installed README.md find_package
run "cd $scratch/installed && cmake -B build && cmake --build build"
make_project contained docs/reference/packages.md add_subdirectory
mkdir "$scratch/contained/third_party"
ln -s "$project_root" "$scratch/contained/third_party/libraft"
run "cd $scratch/contained && cmake -B build && cmake --build build"

note "--- the firewall rules"
rules=$(block_of docs/operating/kvserver.md 'tcp dport')
[ -n "$rules" ] || fail "there are no firewall rules in docs/operating/kvserver.md"
run "apt-get install nftables"
printf 'table inet test { chain input { type filter hook input priority 0;\n%s\n}\n}\n' "$rules" |
  unshare --net nft --check --file - || fail "nft refuses the rules"

[ "$runs" -ge 16 ] || fail "only $runs blocks of commands were found"
note "PASS: $runs blocks of commands"
