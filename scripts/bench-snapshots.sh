#!/usr/bin/env bash
# Measures what snapshots of a large state cost a cluster of three kvservers on this machine: tail latency and memory.
#
# Usage: scripts/bench-snapshots.sh [--binary FILE] [--keys N] [--rate N] [--rounds N] [--seconds N] [--order NAME]
#                                   [--json FILE]
#   --binary FILE  the kvserver; default: the release build
#   --keys N       the number of keys, each with a value of 256 bytes; default 1000000, which is a snapshot of 280 MB
#   --rate N       puts a second to random keys, open-loop; default 5000
#   --rounds N     how often the latency is measured with and without snapshots, in turn, and how often the memory;
#                  default 5. With 0, only the memory is measured, once.
#   --seconds N    the length of one measurement; default 10. It lasts longer if its snapshots do.
#   --order NAME   the nodes take their snapshots "together" or "in-turn"; default together
#   --json FILE    also write the results of all latency measurements to this file
#
# The nodes use KV_STORAGE=wal and KV_TRANSPORT=tcp. In a measurement with snapshots, each node takes one, on request.
# Prints the medians of the latencies and their ratios. Then prints the peak memory of a follower that receives a
# snapshot while it has a full map, and of one that restarts, from the round with the median ratio. Needs Linux. Run
# nothing else at the same time.
set -u
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/http.sh
. "$project_root/scripts/lib/http.sh"
# shellcheck source=scripts/lib/nodes.sh
. "$project_root/scripts/lib/nodes.sh"
# shellcheck source=scripts/lib/build.sh
. "$project_root/scripts/lib/build.sh"

binary=${KVSERVER:-}
keys=1000000
rate=5000
rounds=5
seconds=10
order=together
json=
while [ $# -gt 0 ]; do
  case "$1" in
    -h | --help)
      print_usage
      exit 0
      ;;
    --binary | --keys | --rate | --rounds | --seconds | --order | --json)
      [ $# -gt 1 ] || die "$1 needs a value"
      printf -v "${1#--}" %s "$2"
      shift 2
      ;;
    *) die "unknown option '$1' (see --help)" ;;
  esac
done
[[ "$keys" =~ ^[1-9][0-9]{0,7}$ ]] || die "--keys needs a number from 1 to 99999999"
[[ "$rate" =~ ^[1-9][0-9]{2,4}$ ]] || die "--rate needs a number from 100 to 99999"
[[ "$rounds" =~ ^(0|[1-9][0-9]?)$ ]] || die "--rounds needs a number from 0 to 99"
[[ "$seconds" =~ ^[1-9][0-9]?$ ]] || die "--seconds needs a number from 1 to 99"
[[ "$order" =~ ^(together|in-turn)$ ]] || die "--order needs together or in-turn"

KVSERVER=$binary
ensure_kvserver
need_programs curl jq python3
catch_exit
make_scratch bench
results=$scratch/results.jsonl
: >"$results"

put_load() { python3 -B "$project_root/scripts/lib/put_load.py" "$(node_url "$LEADER")" "$@"; }

# has_snapshot I INDEX: requests a snapshot, unless the newest one of the node covers this entry.
has_snapshot() {
  [ "$(node_status "$1" .snapshotIndex)" -lt "$2" ] || return 0
  HTTP_TIMEOUT=60 http POST "$(node_raft_url "$1")/raft/snapshot"
  [ "$(field snapshotIndex)" -ge "$2" ] 2>/dev/null
}
take_snapshot() { wait_until 120 has_snapshot "$1" "$(node_status "$1" .lastApplied)" || fail "n$1 takes no snapshot"; }

# --- The latency -----------------------------------------------------------------------------------------------------

snapshot_indexes() { for i in 1 2 3; do node_status "$i" .snapshotIndex; done; }

measure_latency() { # round with|without
  local i line before options=()
  if [ "$2" = with ]; then
    for i in 1 2 3; do
      [[ $i -gt 1 && $order = together ]] || options+=(--snapshot)
      options+=("$(node_raft_url "$i")")
    done
  fi
  sync -f "$scratch" # so that the disk has no work left from the step before
  before=$(snapshot_indexes)
  line=$(put_load --keys "$keys" --rate "$rate" --seconds "$seconds" "${options[@]}") || fail "round $1 failed"
  [[ $2 = with || $before = "$(snapshot_indexes)" ]] || note "a node took a snapshot by itself; use more keys"
  jq -c --argjson round "$1" --arg snapshots "$2" '{round: $round, snapshots: $snapshots} + .' <<<"$line" |
    tee -a "$results"
}

print_latencies() {
  printf '\n%-13s %18s %15s %8s\n' 'latency in ms' 'without snapshots' 'with snapshots' ratio
  jq -rs '
    def median($snapshots; $name): map(select(.snapshots == $snapshots)[$name]) | sort | .[length / 2 | floor];
    (["p50", "p50_ms"], ["p99", "p99_ms"], ["p99.9", "p999_ms"], ["max", "max_ms"]) as [$title, $name]
    | [$title, median("without"; $name), median("with"; $name)] | @tsv' "$results" |
    awk '{ printf "%-13s %18.1f %15.1f %8.2f\n", $1, $2, $3, $3 / $2 }'
}

# --- The memory ------------------------------------------------------------------------------------------------------

memory_kib() { awk -v name="$2:" '$1 == name { print $2 }' "/proc/${node_pids[$1]}/status"; } # node VmRSS|VmHWM

# note_memory CASE I [KIB]: the steady memory is that of the node now, or KIB if that is less.
note_memory() {
  local steady
  steady=$(memory_kib "$2" VmRSS)
  ((steady <= ${3:-$steady})) || steady=$3
  awk -v steady="$steady" -v peak="$(memory_kib "$2" VmHWM)" \
    'BEGIN { printf "%8.0f %8.0f %8.2f\n", steady / 1024, peak / 1024, peak / steady }' >>"$scratch/memory-$1"
}

print_memory() { # case title
  LC_ALL=C sort -n -k 3 "$scratch/memory-$1" |
    awk -v title="$2" '{ rounds[NR] = $0 } END { printf "%-25s %s\n", title, rounds[int(NR / 2) + 1] }'
}

# leave_behind I: pauses a follower until the leader no longer has the entries that it needs.
leave_behind() {
  local last filler_mib
  last=$(node_status "$1" .lastLogIndex)
  node_pause "$1"
  # The leader keeps log up to half the size of its snapshot, and the socket buffers of the follower take some more.
  filler_mib=$((keys * 150 / 1048576 + 32))
  for ((; filler_mib > 0; filler_mib -= 16)); do
    put_load --keys 64 --value-bytes 262144 || fail "the large puts failed"
  done
  put_load --keys 64 || fail "the puts that replace the large values failed"
  sleep 1.5 # the leader also keeps the entries of a follower that answered within an election timeout
  take_snapshot "$LEADER"
  wait_until 10 has_compacted_to "$LEADER" $((last + 1)) || fail "the leader has not compacted its log"
}

measure_memory() {
  local follower before installed
  follower=$(followers | head -n 1)
  installed=$(node_status "$follower" .snapshotsInstalled)
  before=$(memory_kib "$follower" VmRSS)
  leave_behind "$follower"
  echo 5 >"/proc/${node_pids[follower]}/clear_refs" || fail "cannot reset the peak memory of n$follower"
  node_resume "$follower"
  wait_converged 120
  [ "$(node_status "$follower" .snapshotsInstalled)" -gt "$installed" ] || fail "n$follower needed no snapshot"
  note_memory running "$follower" "$before"

  node_kill "$follower"
  node_start "$follower"
  node_wait_up "$follower"
  wait_converged 120
  note_memory start "$follower" "$before"
}

# --- The run ---------------------------------------------------------------------------------------------------------

# With this threshold, only the size of the log makes a snapshot due.
start_cluster 3 KV_STORAGE=wal KV_TRANSPORT=tcp KV_LOG_LEVEL=warning RAFT_SNAPSHOT_THRESHOLD=1000000000
put_load --keys "$keys" || fail "the keys could not be loaded"
wait_converged
# Each later snapshot then replaces one of the full size, and none is due by itself.
for node in 1 2 3; do take_snapshot "$node"; done
note "loaded $keys keys after $SECONDS s"

for ((round = 1; round <= rounds; round++)); do
  kinds="without with"
  [ $((round % 2)) -eq 1 ] || kinds="with without"
  for kind in $kinds; do measure_latency "$round" "$kind"; done
done
[ -z "$json" ] || cp "$results" "$json" || die "cannot write $json"
[ "$rounds" -eq 0 ] || print_latencies
for ((round = 1; round == 1 || round <= rounds; round++)); do
  wait_converged
  measure_memory
done
printf '\n%-25s %8s %8s %8s\n' 'memory in MiB' steady peak ratio
print_memory running 'restore in a running node'
print_memory start 'restore at the start'
