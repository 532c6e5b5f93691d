#!/usr/bin/env bash
# Compares the kvserver with etcd: writes over HTTP to the leader of three nodes on this machine.
#
# Usage: scripts/bench-vs-etcd.sh [--rounds N] [--seconds N] [--connections LIST] [--storage NAME] [--transport NAME]
#                                 [--json FILE]
#   --rounds N          how often each cluster is measured, in turn; default 7
#   --seconds N         the length of one measurement; default 5
#   --connections LIST  the numbers of clients; default "1 16 64 256"
#   --storage NAME      the storage of the kvserver, wal or json; default wal
#   --transport NAME    its transport, tcp or http; default tcp
#   --json FILE         also write the results of all measurements to this file
#
# Prints the medians and their ratios. The ratios depend less on the machine. There are 10000 keys, and each value has 256
# bytes. Both systems sync each write on a majority of the nodes before they answer.
#
# Installs the packages etcd-server and wrk if they are missing. Run nothing else at the same time.
set -u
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
connections="1 16 64 256"
storage=wal
transport=tcp
json=
while [ $# -gt 0 ]; do
  case "$1" in
    -h | --help)
      print_usage
      exit 0
      ;;
    --rounds | --seconds | --connections | --storage | --transport | --json)
      [ $# -gt 1 ] || die "$1 needs a value"
      printf -v "${1#--}" %s "$2"
      shift 2
      ;;
    *) die "unknown option '$1' (see --help)" ;;
  esac
done
[[ "$rounds" =~ ^[1-9][0-9]?$ && "$seconds" =~ ^[1-9][0-9]?$ ]] || die "--rounds and --seconds need numbers from 1 to 99"
[[ "$connections" =~ ^[1-9][0-9]{0,3}(\ [1-9][0-9]{0,3})*$ ]] || die "--connections needs numbers such as \"1 16\""

if ! command -v etcd >/dev/null || ! command -v wrk >/dev/null; then
  [ "$(id -u)" -eq 0 ] || die "needs etcd and wrk. Install them with: sudo apt-get install etcd-server wrk"
  note "installing etcd-server and wrk"
  # The package starts etcd as a service. This comparison starts its own.
  DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends etcd-server wrk >/dev/null ||
    die "cannot install etcd-server and wrk"
  ! command -v systemctl >/dev/null || systemctl disable --now etcd 2>/dev/null
fi
ensure_kvserver
need_programs curl jq wrk
catch_exit
make_scratch bench
results=$scratch/results.jsonl

# --- The clusters ----------------------------------------------------------------------------------------------------

start_kvserver() {
  new_cluster 3
  cluster_environment=("KV_STORAGE=$storage" "KV_TRANSPORT=$transport" KV_LOG_LEVEL=error)
  local i
  for i in 1 2 3; do node_start "$i"; done
  for i in 1 2 3; do node_wait_up "$i"; done
  wait_leader
  url=$(node_url "$LEADER")
}
stop_kvserver() {
  local i
  for i in 1 2 3; do awk '/^VmHWM/ { print $2 }' "/proc/${node_pids[i]}/status"; done >>"$scratch/memory"
  kill_cluster
}

etcd_pids=()
start_etcd() {
  local i members='' folder
  folder=$(mktemp -d "$scratch/etcd.XXXX")
  for i in 1 2 3; do members+=${members:+,}e$i=http://127.0.0.1:2380$i; done
  for i in 1 2 3; do
    etcd --name "e$i" --data-dir "$folder/$i" --log-level error --initial-cluster "$members" \
      --listen-peer-urls "http://127.0.0.1:2380$i" --initial-advertise-peer-urls "http://127.0.0.1:2380$i" \
      --listen-client-urls "http://127.0.0.1:2379$i" --advertise-client-urls "http://127.0.0.1:2379$i" \
      >"$folder/$i.log" 2>&1 &
    etcd_pids+=($!)
  done
  wait_until 30 find_etcd_leader || fail "etcd elects no leader; its logs are in $folder"
}
find_etcd_leader() {
  local i status
  for i in 1 2 3; do
    url=http://127.0.0.1:2379$i
    status=$(curl -s --noproxy '*' -m 1 -X POST "$url/v3/maintenance/status" -d '{}') || continue
    [ "$(jq -r '.leader != null and .leader == .header.member_id' <<<"$status")" != true ] || return 0
  done
  return 1
}
stop_etcd() {
  [ "${#etcd_pids[@]}" -gt 0 ] || return 0
  kill -KILL "${etcd_pids[@]}" 2>/dev/null
  wait "${etcd_pids[@]}" 2>/dev/null
  etcd_pids=()
}
on_exit stop_etcd

# --- The load --------------------------------------------------------------------------------------------------------

# All requests are made before the measurement, so that the load generator costs little.
cat >"$scratch/put.lua" <<'END'
local base64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
local function encode(text)
  return (text:gsub("..?.?", function(part)
    local a, b, c = part:byte(1, 3)
    local bits = a * 65536 + (b or 0) * 256 + (c or 0)
    local out = ""
    for i = 0, 3 do
      local digit = math.floor(bits / 64 ^ (3 - i)) % 64 + 1
      out = out .. (i > #part and "=" or base64:sub(digit, digit))
    end
    return out
  end))
end

local requests = {}
function init(arguments)
  local is_etcd = arguments[1] == "etcd"
  local value = string.rep("v", 256)
  for i = 1, 10000 do
    local key = string.format("key-%012d", i)
    if is_etcd then
      requests[i] = wrk.format("POST", "/v3/kv/put", nil, '{"key":"' .. encode(key) .. '","value":"' .. encode(value) .. '"}')
    else
      requests[i] = wrk.format("PUT", "/set", nil, '{"key":"' .. key .. '","value":"' .. value .. '"}')
    end
  end
end
function request() return requests[math.random(#requests)] end
function done(summary, latency)
  local e = summary.errors
  io.write(string.format('{"requests_per_s":%.0f,"p50_us":%d,"p99_us":%d,"errors":%d}\n',
    summary.requests / summary.duration * 1e6, latency:percentile(50), latency:percentile(99),
    e.connect + e.read + e.write + e.status + e.timeout))
end
END

load() { # connections seconds
  wrk -t1 -c"$1" -d"$2s" -s "$scratch/put.lua" "$url" -- "$system" 2>&1 | tail -n 1
}

measure() { # round
  "start_$system"
  load 16 2 >/dev/null # fills the cluster with all keys
  local count line
  for count in $connections; do
    line=$(load "$count" "$seconds")
    [ "$(jq -r .errors <<<"$line" 2>/dev/null)" = 0 ] || fail "requests to $system failed: $line"
    jq -c --arg system "$system" --argjson round "$1" --argjson connections "$count" \
      '{system: $system, round: $round, connections: $connections} + .' <<<"$line" >>"$results"
  done
  "stop_$system"
}

for ((round = 1; round <= rounds; round++)); do
  note "round $round of $rounds"
  order="kvserver etcd"
  [ $((round % 2)) -eq 1 ] || order="etcd kvserver"
  for system in $order; do measure "$round"; done
done

# --- The results -----------------------------------------------------------------------------------------------------

[ -z "$json" ] || cp "$results" "$json" || die "cannot write $json"
note
printf '%11s %17s %13s %8s %19s %15s\n' connections 'kvserver writes/s' 'etcd writes/s' ratio 'kvserver p99 in ms' 'etcd p99 in ms'
jq -rs '
  def median: sort | .[length / 2 | floor];
  def of($system): map(select(.system == $system));
  group_by(.connections)[]
  | [ .[0].connections, (of("kvserver") | map(.requests_per_s) | median), (of("etcd") | map(.requests_per_s) | median),
      (group_by(.round) | map((of("kvserver")[0].requests_per_s) / (of("etcd")[0].requests_per_s)) | median),
      (of("kvserver") | map(.p99_us) | median) / 1000, (of("etcd") | map(.p99_us) | median) / 1000 ]
  | @tsv' "$results" |
  while IFS=$'\t' read -r count ours theirs ratio our_p99 their_p99; do
    printf '%11d %17.0f %13.0f %8.2f %19.1f %15.1f\n' "$count" "$ours" "$theirs" "$ratio" "$our_p99" "$their_p99"
  done
sort -n "$scratch/memory" | awk 'NR == 1 { least = $1 } END { printf "peak memory of a kvserver: %.0f to %.0f MiB\n", least / 1024, $1 / 1024 }'
