#!/usr/bin/env bash
# Compares the kvserver with etcd: writes to the leader of three nodes on this machine.
#
# Usage: scripts/bench-vs-etcd.sh [--rounds N] [--seconds N] [--connections LIST] [--storage NAME] [--transport NAME]
#                                 [--etcd PATH] [--apis LIST] [--json FILE]
#   --rounds N          how often each cluster is measured, in turn; default 7
#   --seconds N         the length of one measurement; default 5
#   --connections LIST  the numbers of clients; default "1 16 64 256"
#   --storage NAME      the storage of the kvserver, wal or json; default wal
#   --transport NAME    its transport, tcp or http; default tcp
#   --etcd PATH         the etcd program, of version 3.4 or newer; default: the one on PATH
#   --apis LIST         how the clients reach etcd; default "gateway grpc grpc-shared"
#                         gateway      JSON over HTTP/1.1, as they reach the kvserver
#                         grpc         gRPC, with one connection for each client
#                         grpc-shared  gRPC, with all clients on one connection, as in one process with etcd's library
#   --json FILE         also write the results of all measurements to this file
#
# Prints the medians and their ratios. The ratios depend less on the machine. Both systems sync each write on a majority
# of the nodes before they answer. Each client waits for its reply before it sends the next write.
#
# There are 10000 keys of 16 bytes, and each value has 256 bytes. HTTP clients write to random keys. gRPC clients all
# write to one of these keys, because h2load repeats one request; etcd stores a new revision for each write either way.
# etcd's revision must confirm each write that the clients count.
#
# Installs the packages etcd-server, wrk and nghttp2-client if they are missing. Run nothing else at the same time.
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
etcd=
apis="gateway grpc grpc-shared"
json=
while [ $# -gt 0 ]; do
  case "$1" in
    -h | --help)
      print_usage
      exit 0
      ;;
    --rounds | --seconds | --connections | --storage | --transport | --etcd | --apis | --json)
      [ $# -gt 1 ] || die "$1 needs a value"
      printf -v "${1#--}" %s "$2"
      shift 2
      ;;
    *) die "unknown option '$1' (see --help)" ;;
  esac
done
[[ "$rounds" =~ ^[1-9][0-9]?$ && "$seconds" =~ ^[1-9][0-9]?$ ]] || die "--rounds and --seconds need numbers from 1 to 99"
[[ "$connections" =~ ^[1-9][0-9]{0,3}(\ [1-9][0-9]{0,3})*$ ]] || die "--connections needs numbers such as \"1 16\""
api_pattern='(gateway|grpc|grpc-shared)'
[[ "$apis" =~ ^$api_pattern(\ $api_pattern)*$ ]] || die "--apis needs some of \"gateway grpc grpc-shared\""
[ -z "$etcd" ] || command -v "$etcd" >/dev/null || die "'$etcd' is not a program"
[ -z "$json" ] || : >>"$json" || die "cannot write $json"

missing=()
command -v "${etcd:=etcd}" >/dev/null || missing+=(etcd-server)
command -v wrk >/dev/null || missing+=(wrk)
[[ $apis != *grpc* ]] || command -v h2load >/dev/null || missing+=(nghttp2-client)
if [ "${#missing[@]}" -gt 0 ]; then
  [ "$(id -u)" -eq 0 ] || die "packages are missing. Install them with: sudo apt-get install ${missing[*]}"
  note "installing ${missing[*]}"
  DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends "${missing[@]}" >/dev/null ||
    die "cannot install ${missing[*]}"
  # The package starts etcd as a service. This comparison starts its own.
  [ "${missing[0]}" != etcd-server ] || ! command -v systemctl >/dev/null || systemctl disable --now etcd 2>/dev/null
fi
etcd_version=$("$etcd" --version 2>/dev/null | sed -n 's/^etcd Version: //p')
[ -n "$etcd_version" ] || die "'$etcd --version' names no version of etcd"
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

start_etcd() {
  new_cluster 3
  local i members=''
  for i in 1 2 3; do members+=${members:+,}e$i=$(node_raft_url "$i"); done
  for i in 1 2 3; do
    "${launcher[@]}" "$etcd" --name "e$i" --data-dir "$(node_dir "$i")" --log-level error --initial-cluster "$members" \
      --listen-peer-urls "$(node_raft_url "$i")" --initial-advertise-peer-urls "$(node_raft_url "$i")" \
      --listen-client-urls "$(node_url "$i")" --advertise-client-urls "$(node_url "$i")" >"$(node_log "$i")" 2>&1 &
    node_pids[i]=$!
  done
  wait_until 30 find_etcd_leader || fail "etcd elects no leader; its logs are in $cluster_dir"
}
find_etcd_leader() {
  local i status
  for i in 1 2 3; do
    url=$(node_url "$i")
    status=$(curl -s --noproxy '*' -m 1 -X POST "$url/v3/maintenance/status" -d '{}') || continue
    [ "$(jq -r '.leader != null and .leader == .header.member_id' <<<"$status")" != true ] || return 0
  done
  return 1
}
stop_etcd() {
  kill_cluster
  rm -rf "$cluster_dir/data"
}

# read_etcd FILTER: reads the key of the gRPC clients, and prints what this filter of jq makes from the reply.
read_etcd() {
  curl -s --noproxy '*' -m 10 -X POST "$url/v3/kv/range" -d "{\"key\":\"$(printf %s "$grpc_key" | base64)\"}" | jq -r "$1"
}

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
  io.write(string.format('{"requests":%d,"requests_per_s":%.0f,"p50_us":%d,"p99_us":%d,"errors":%d}\n',
    summary.requests, summary.requests / summary.duration * 1e6, latency:percentile(50), latency:percentile(99),
    e.connect + e.read + e.write + e.status + e.timeout))
end
END

# A gRPC frame of 277 bytes with a PutRequest: field 1 is the key, and field 2 the value.
grpc_key="key-000000000001"
printf -v grpc_value '%256s' ''
grpc_value=${grpc_value// /g}
printf '\x00\x00\x00\x01\x15\x0a\x10%s\x12\x80\x02%s' "$grpc_key" "$grpc_value" >"$scratch/put.grpc"

load_http() { # clients seconds
  wrk -t1 -c"$1" -d"$2s" -s "$scratch/put.lua" "$url" -- "$system" 2>&1 | tail -n 1
}

load_grpc() { # connections streams seconds
  local log=$scratch/h2load.tsv
  rm -f "$log" # h2load appends
  h2load -t1 -c"$1" -m"$2" -D"$3" -d "$scratch/put.grpc" -H 'content-type: application/grpc' -H 'te: trailers' \
    --log-file "$log" "$url/etcdserverpb.KV/Put" >"$scratch/h2load.log" 2>&1
  sort -n -k3 "$log" | awk -v seconds="$3" '
    $2 == 200 { us[count++] = $3; next }
    { errors++ }
    END { printf "{\"requests\":%d,\"requests_per_s\":%.0f,\"p50_us\":%d,\"p99_us\":%d,\"errors\":%d}\n",
            count, count / seconds, us[int(count * 0.5)], us[int(count * 0.99)], errors }'
}

# measure ROUND API CLIENTS: adds a line to the results.
measure() {
  local line before stored name=$system
  [ "$system" != etcd ] || before=$(read_etcd .header.revision)
  case $2 in
    grpc) line=$(load_grpc "$3" 1 "$seconds") name=etcd-$2 ;;
    grpc-shared) line=$(load_grpc 1 "$3" "$seconds") name=etcd-$2 ;;
    *) line=$(load_http "$3" "$seconds") ;;
  esac
  [ "$(jq '.errors == 0 and .requests > 0' <<<"$line" 2>/dev/null)" = true ] || fail "requests to $name failed: $line"
  if [ "$system" = etcd ]; then
    # A failed gRPC call has the HTTP status 200 too.
    stored=$(($(read_etcd .header.revision) - before))
    [ "$stored" -ge "$(jq .requests <<<"$line")" ] || fail "$name stored only $stored writes: $line"
    [[ $2 != grpc* || $(read_etcd '.kvs[0].value | @base64d') == "$grpc_value" ]] || fail "$name stored another value"
    line=$(jq -c --arg version "$etcd_version" --argjson stored "$stored" '. + {$version, $stored}' <<<"$line")
  fi
  jq -c --arg system "$name" --argjson round "$1" --argjson connections "$3" \
    '{system: $system, round: $round, connections: $connections} + .' <<<"$line" >>"$results"
}

for ((round = 1; round <= rounds; round++)); do
  note "round $round of $rounds"
  order="kvserver etcd"
  [ $((round % 2)) -eq 1 ] || order="etcd kvserver"
  for system in $order; do
    "start_$system"
    load_http 16 2 >/dev/null # fills the cluster with keys
    for count in $connections; do
      [ "$system" = etcd ] || measure "$round" http "$count"
      [ "$system" != etcd ] || for api in $apis; do measure "$round" "$api" "$count"; done
    done
    "stop_$system"
  done
  apis=$(tr ' ' '\n' <<<"$apis" | tac | xargs) # no API always meets the smallest database
done

# --- The results -----------------------------------------------------------------------------------------------------

[ -z "$json" ] || cp "$results" "$json" || die "cannot write $json"
note
note "etcd $etcd_version; the ratio is the throughput of the kvserver relative to that of etcd"
printf '%7s %-12s %17s %13s %6s %18s %14s\n' clients "etcd's API" 'kvserver writes/s' 'etcd writes/s' ratio \
  'kvserver p99 in ms' 'etcd p99 in ms'
jq -rs '
  def median(f): map(f) | sort | .[length / 2 | floor];
  group_by(.connections)[]
  | map(select(.system == "kvserver")) as $ours
  | map(select(.system != "kvserver")) | group_by(.system)[]
  | [ .[0].connections, (.[0].system | if . == "etcd" then "gateway" else ltrimstr("etcd-") end),
      ($ours | median(.requests_per_s)), median(.requests_per_s),
      median(.round as $round | ($ours | map(select(.round == $round)))[0].requests_per_s / .requests_per_s),
      ($ours | median(.p99_us)) / 1000, median(.p99_us) / 1000 ]
  | @tsv' "$results" | xargs -r env LC_ALL=C printf '%7d %-12s %17.0f %13.0f %6.2f %18.1f %14.1f\n'
sort -n "$scratch/memory" | awk 'NR == 1 { least = $1 } END { printf "peak memory of a kvserver: %.0f to %.0f MiB\n", least / 1024, $1 / 1024 }'
