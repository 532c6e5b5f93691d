#!/usr/bin/env bash
# Measures reads, snapshots, large commands and TLS, each relative to a baseline from the same round.
#
# Usage: scripts/bench-ratios.sh [--rounds N] [--seconds N] [--in-flight-mib N] [--json FILE] [CASE...]
#   --rounds N         how often each case is measured; default 5
#   --seconds N        the length of one measurement; default 2
#   --in-flight-mib N  the size of all commands in flight in the disk cases; default 8, which is two full writes
#   --json FILE        also write the results of all runs of raft_bench to this file
#
# Cases:
#   follower-read  p50 of a lone read on a follower, relative to that on the leader
#   distant-read   p99 of 1000 reads a second on the leader, relative to the round trip of 20 ms
#   transfer       the speed of a snapshot of 256 MiB across 20 ms, relative to that without delay
#   disk-4k, disk-64k, disk-1m
#                  the throughput with commands of this size, relative to the disk's rate for three syncing writers
#   replicator     the throughput with 1024 commands of 256 bytes in flight, relative to the bare replicator
#   tls            that throughput with TLS, relative to that without
# These take longer, and run only if you name them:
#   slow-link      the speed of a snapshot of 4 MiB over 2 Mbit/s, relative to that of the link
#   snapshots      p99.9 of 5000 commands a second with a snapshot of 280 MiB every 5 s, relative to that with none
#
# Prints the medians of the rounds, and the range of the ratios. Every second round runs in reverse order. The logs are
# in the folder TMPDIR. RAFT_BENCH names another program than that of the release build. Run nothing else at the same
# time.
set -uo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/build.sh
. "$project_root/scripts/lib/build.sh"

rounds=5
seconds=2
in_flight_mib=8
json=
cases=()
while [ $# -gt 0 ]; do
  case "$1" in
    -h | --help)
      print_usage
      exit 0
      ;;
    --rounds | --seconds | --in-flight-mib | --json)
      [ $# -gt 1 ] || die "$1 needs a value"
      name=${1#--}
      printf -v "${name//-/_}" %s "$2"
      shift 2
      ;;
    -* | '') die "unknown option '$1' (see --help)" ;;
    *)
      cases+=("$1")
      shift
      ;;
  esac
done
[[ "$rounds" =~ ^[1-9][0-9]?$ && "$seconds" =~ ^[1-9][0-9]?$ ]] || die "--rounds and --seconds need numbers from 1 to 99"
[[ "$in_flight_mib" =~ ^[1-9][0-9]?$ && "$in_flight_mib" -le 64 ]] || die "--in-flight-mib needs a number from 1 to 64"
[ "${#cases[@]}" -gt 0 ] || cases=(follower-read distant-read transfer disk-4k disk-64k disk-1m replicator tls)

# The options of raft_bench for each run.
declare -A options=(
  [read_leader]="--reads 100 --window 1"
  [read_follower]="--reads 100 --window 1 --node follower"
  [read_distant]="--reads 100 --rate 1000 --round-trip-ms 20"
  [transfer_near]="--transfer --state-mib 256"
  [transfer_distant]="--transfer --state-mib 256 --round-trip-ms 20"
  [transfer_slow]="--transfer --state-mib 4 --link-mbit 2"
  [disk_4k]="--limit disk --bytes 4096 --window $((in_flight_mib * 256))"
  [disk_64k]="--limit disk --bytes 65536 --window $((in_flight_mib * 16))"
  [disk_1m]="--limit disk --bytes 1048576 --window $in_flight_mib"
  [plain]="--window 1024 --limit replicator"
  [tls]="--window 1024 --tls"
  [snapshots_off]="--rate 5000 --state-mib 280 --snapshot-entries 0 --seconds 12"
  [snapshots_on]="--rate 5000 --state-mib 280 --snapshot-seconds 5 --seconds 12"
)
# For each case: the unit, then the figure and its baseline as filters of jq, which name the runs that they need.
declare -A formulas=(
  [follower-read]="us .read_follower.p50_us .read_leader.p50_us"
  [distant-read]="ms .read_distant.p99_us/1e3 20"
  [transfer]="MB/s .transfer_distant.transfer_bytes_per_s/1e6 .transfer_near.transfer_bytes_per_s/1e6"
  [disk-4k]="MB/s .disk_4k.bytes_per_s/1e6 .disk_4k.disk_bytes_per_s/1e6"
  [disk-64k]="MB/s .disk_64k.bytes_per_s/1e6 .disk_64k.disk_bytes_per_s/1e6"
  [disk-1m]="MB/s .disk_1m.bytes_per_s/1e6 .disk_1m.disk_bytes_per_s/1e6"
  [replicator]="1000/s .plain.ops_per_s/1e3 .plain.replicator_per_s/1e3"
  [tls]="1000/s .tls.ops_per_s/1e3 .plain.ops_per_s/1e3"
  [slow-link]="kB/s .transfer_slow.transfer_bytes_per_s/1e3 250"
  [snapshots]="ms .snapshots_on.p999_us/1e3 .snapshots_off.p999_us/1e3"
)

runs=()
for name in "${cases[@]}"; do
  [ -n "${formulas[$name]:-}" ] || die "unknown case '$name' (see --help)"
  for filter in ${formulas[$name]}; do
    [[ $filter =~ ^\.([a-z0-9_]+) ]] || continue
    [[ " ${runs[*]} " == *" ${BASH_REMATCH[1]} "* ]] || runs+=("${BASH_REMATCH[1]}")
  done
done
[ -z "$json" ] || : >"$json" || die "cannot write $json"

ensure_raft_bench
need_programs jq

results=
for ((round = 1; round <= rounds; round++)); do
  note "round $round of $rounds"
  for run in "${runs[@]}"; do
    read -ra arguments <<<"${options[$run]}"
    [[ ${options[$run]} == *--seconds* ]] || arguments+=(--seconds "$seconds")
    line=$("$RAFT_BENCH" "${arguments[@]}" | tail -n 1 | jq -c "{run: \"$run\", round: $round} + .") ||
      fail "raft_bench ${arguments[*]}"
    results+=$line
    [ -z "$json" ] || printf '%s\n' "$line" >>"$json"
  done
  mapfile -t runs < <(printf '%s\n' "${runs[@]}" | tac)
done

note
printf '%-14s %9s %9s %-7s %6s  %s\n' case figure baseline unit ratio range
for name in "${cases[@]}"; do
  read -r unit figure baseline <<<"${formulas[$name]}"
  jq -rs --arg name "$name" --arg unit "$unit" "
    def median(f): map(f) | sort | .[length / 2 | floor];
    group_by(.round) | map(INDEX(.run) | {figure: ($figure), baseline: ($baseline)} | .ratio = .figure / .baseline)
    | [\$name, median(.figure), median(.baseline), \$unit, median(.ratio), (map(.ratio) | min, max)] | @tsv" \
    <<<"$results" | xargs -r env LC_ALL=C printf '%-14s %9.1f %9.1f %-7s %6.2f  %.2f to %.2f\n' ||
    fail "cannot read the results"
done
