#!/usr/bin/env bash
# Compares libraft with the Raft library of dqlite: durable commands of 256 bytes to the leader of three processes.
#
# Usage: scripts/bench-vs-dqlite.sh [--rounds N] [--seconds N] [--windows LIST] [--json FILE]
#   --rounds N      how often each library is measured, in turn; default 7
#   --seconds N     the length of one measurement; default 5
#   --windows LIST  the numbers of commands in flight; default "1 64 1024"
#   --json FILE     also write the results of all measurements to this file
#
# Prints the medians and their ratios. libraft uses submit, which applies each command exactly once. The other library
# has no sessions. It gets all commands that fit into the window in one call, and takes snapshots only rarely.
#
# The logs are in the folder TMPDIR. RAFT_BENCH names another program than that of the release build, and
# DQLITE_RAFT_BENCH another one than that from scripts/lib/dqlite_raft_bench.c. To build that, the script installs the
# packages libraft-dev (which is not this project) and libuv1-dev if they are missing. Run nothing else at the same time.
set -uo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/http.sh
. "$project_root/scripts/lib/http.sh"
# shellcheck source=scripts/lib/nodes.sh
. "$project_root/scripts/lib/nodes.sh"
# shellcheck source=scripts/lib/build.sh
. "$project_root/scripts/lib/build.sh"

rounds=7
seconds=5
windows="1 64 1024"
json=
while [ $# -gt 0 ]; do
  case "$1" in
    -h | --help)
      print_usage
      exit 0
      ;;
    --rounds | --seconds | --windows | --json)
      [ $# -gt 1 ] || die "$1 needs a value"
      printf -v "${1#--}" %s "$2"
      shift 2
      ;;
    *) die "unknown option '$1' (see --help)" ;;
  esac
done
[[ "$rounds" =~ ^[1-9][0-9]?$ && "$seconds" =~ ^[1-9][0-9]?$ ]] || die "--rounds and --seconds need numbers from 1 to 99"
[[ "$windows" =~ ^[1-9][0-9]{0,3}(\ [1-9][0-9]{0,3})*$ ]] || die "--windows needs numbers such as \"1 64\""
[ -z "$json" ] || : >>"$json" || die "cannot write $json"

build_peer() {
  need_programs pkg-config
  if ! pkg-config --exists raft libuv; then
    [ "$(id -u)" -eq 0 ] || die "packages are missing. Install them with: sudo apt-get install libraft-dev libuv1-dev"
    note "installing libraft-dev libuv1-dev"
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends libraft-dev libuv1-dev >/dev/null ||
      die "cannot install libraft-dev and libuv1-dev"
  fi
  local flags
  read -ra flags < <(pkg-config --cflags --libs raft libuv)
  ! grep -qE '^ +int version;' "$(pkg-config --variable=includedir raft)/raft/uv.h" || flags+=(-DTRANSPORT_HAS_VERSION)
  DQLITE_RAFT_BENCH=$scratch/dqlite_raft_bench
  "${CC:-gcc}" -std=gnu23 -O2 -Wall -Wextra -o "$DQLITE_RAFT_BENCH" "$project_root/scripts/lib/dqlite_raft_bench.c" \
    "${flags[@]}" || fail "cannot build the benchmark of the other library. It needs GCC 16; CC names the compiler"
  note "the Raft library of dqlite has version $(pkg-config --modversion raft)"
}

ensure_raft_bench
need_programs jq timeout
catch_exit
make_scratch bench
results=$scratch/results.jsonl
[ -n "${DQLITE_RAFT_BENCH:-}" ] || build_peer
cluster_size=3
choose_address
addresses=()
for i in 1 2 3; do addresses+=("$cluster_address:$((cluster_raft_base + i))"); done

# Both print a line of JSON last.
measure_libraft() { "$RAFT_BENCH" --call submit --window "$1" --bytes 256 --seconds "$seconds"; }
measure_dqlite() {
  rm -rf "$scratch/data"
  mkdir "$scratch/data"
  timeout $((seconds + 60)) "$DQLITE_RAFT_BENCH" "$scratch/data" "$1" 256 "$seconds" "${addresses[@]}"
}

for ((round = 1; round <= rounds; round++)); do
  note "round $round of $rounds"
  order="libraft dqlite"
  [ $((round % 2)) -eq 1 ] || order="dqlite libraft"
  for window in $windows; do
    for system in $order; do
      "measure_$system" "$window" | tail -n 1 |
        jq -ec --arg system "$system" --argjson round "$round" --argjson window "$window" \
          '{$system, $round, $window} + .' >>"$results" || fail "$system failed with $window commands in flight"
    done
  done
done

[ -z "$json" ] || cp "$results" "$json" || die "cannot write $json"
note
printf '%9s %11s %10s %6s %18s %17s\n' 'in flight' libraft/s dqlite/s ratio 'libraft p99 in ms' 'dqlite p99 in ms'
jq -rs '
  def median(f): map(f) | sort | .[length / 2 | floor];
  group_by(.window)[]
  | map(select(.system == "libraft")) as $ours
  | map(select(.system == "dqlite"))
  | [ .[0].window, ($ours | median(.ops_per_s)), median(.ops_per_s),
      median($ours[.round - 1].ops_per_s / .ops_per_s), ($ours | median(.p99_us)) / 1000, median(.p99_us) / 1000 ]
  | @tsv' "$results" | xargs -r env LC_ALL=C printf '%9d %11.0f %10.0f %6.2f %18.1f %17.1f\n'
