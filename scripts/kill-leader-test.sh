#!/usr/bin/env bash
# Kills the leader several times, or replaces it in another way, and measures how long it takes until another node accepts
# a write.
#
# Usage: scripts/kill-leader-test.sh [--rounds N] [--event NAME] [--priorities] [--binary FILE]
#   --rounds N     default 5
#   --event NAME   what happens to the leader: kill (default), pause (its process hangs), or transfer (it hands
#                  leadership over)
#   --priorities   give n3, n2 and n1 the priorities 3, 2 and 1, and count how often the highest survivor is elected
#   --binary FILE  the kvserver to run; default: the variable KVSERVER, or a release build
#
# The nodes inherit the environment. With KV_TRANSPORT=tcp, they notice at once that a process has ended.
#
# Fails if there is no new leader after a round, or if an acknowledged write is missing at the end.
set -u
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/http.sh
. "$project_root/scripts/lib/http.sh"
# shellcheck source=scripts/lib/nodes.sh
. "$project_root/scripts/lib/nodes.sh"
# shellcheck source=scripts/lib/build.sh
. "$project_root/scripts/lib/build.sh"

rounds=5
event='kill'
has_priorities=false
while [ $# -gt 0 ]; do
  case "$1" in
    -h | --help)
      print_usage
      exit 0
      ;;
    --priorities)
      has_priorities=true
      shift
      continue
      ;;
    --rounds | --event | --binary) [ $# -gt 1 ] || die "$1 needs a value" ;;
    *) die "unknown option '$1' (see --help)" ;;
  esac
  case "$1" in
    --rounds) rounds=$2 ;;
    --event) event=$2 ;;
    --binary) KVSERVER=$2 ;;
  esac
  shift 2
done
[[ "$rounds" =~ ^[1-9][0-9]*$ ]] || die "--rounds needs a number above 0"
[[ "$event" =~ ^(kill|pause|transfer)$ ]] || die "--event is kill, pause or transfer"

# send PORT METHOD PATH BODY: sends a request over the new descriptor `connection`. bash does this itself, because to start
# curl takes longer than the cluster needs for a new leader.
send() {
  { exec {connection}<>"/dev/tcp/$cluster_address/$1"; } 2>/dev/null || return 1
  printf '%s %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s' \
    "$2" "$3" "${#4}" "$4" >&"$connection" && return 0
  exec {connection}>&-
  return 1
}
trap : PIPE # a node that ends while bash writes to it must not end this script

# write_elsewhere I KEY VALUE: asks all nodes but I in turn until one accepts the write.
write_elsewhere() {
  local i status give_up=$((SECONDS + 30))
  while [ "$SECONDS" -lt "$give_up" ]; do
    for ((i = 1; i <= cluster_size; i++)); do
      [ "$i" -ne "$1" ] || continue
      send $((cluster_kv_base + i)) PUT /set "{\"key\":\"$2\",\"value\":\"$3\"}" || continue
      status=
      read -r -t 10 status <&"$connection"
      exec {connection}>&-
      [[ "$status" != *" 200 "* ]] || return 0
    done
  done
  status=
  [ -z "$transfer" ] || read -r -t 1 status <&"$transfer"
  fail "no other node accepted a write within 30 s${status:+. The leader answered: $status}"
}

transfer= # the descriptor of the request that hands leadership over
# begin_event I and end_event I: let the event happen to node I, and bring the node back.
begin_event() {
  case "$event" in
    kill) node_kill "$1" ;;
    pause) node_pause "$1" ;;
    transfer)
      send $((cluster_raft_base + $1)) POST /raft/transfer '{}' || fail "n$1 does not answer"
      transfer=$connection
      ;;
  esac
}
end_event() {
  case "$event" in
    kill)
      node_start "$1"
      node_wait_up "$1"
      ;;
    pause) node_resume "$1" ;;
    transfer) exec {transfer}>&- ;;
  esac
}

# set_priority I: asks all nodes to give node I the priority I. Only the leader does that.
set_priority() {
  local i status give_up=$((SECONDS + 30))
  while [ "$SECONDS" -lt "$give_up" ]; do
    for ((i = 1; i <= cluster_size; i++)); do
      send $((cluster_raft_base + i)) POST /raft/attributes "{\"id\":\"n$1\",\"priority\":$1}" || continue
      status=
      read -r -t 10 status <&"$connection"
      exec {connection}>&-
      [[ "$status" != *" 200 "* ]] || return 0
    done
  done
  fail "no node accepted a priority within 30 s"
}

ensure_kvserver
need_programs curl jq awk
catch_exit
make_scratch kill-leader

start_cluster 3
write_acknowledged round0 written
if "$has_priorities"; then
  set_priority 3
  set_priority 2
  # The handover must be over before the first round.
  for ((i = 0; i < 300 && LEADER != 3; i++)); do
    sleep 0.1
    wait_leader
  done
  [ "$LEADER" -eq 3 ] || fail "n3 has the highest priority, but n$LEADER leads"
  wait_converged
fi
times=()
expected=0
for ((round = 1; round <= rounds; round++)); do
  wait_leader
  old=$LEADER
  old_term=$LEADER_TERM
  begin=${EPOCHREALTIME/[.,]/}
  begin_event "$old"
  write_elsewhere "$old" "round$round" written
  times+=($((${EPOCHREALTIME/[.,]/} - begin)))
  wait_leader
  [ "$LEADER" -ne "$old" ] || fail "the other nodes still name the old n$old as their leader"
  [ "$LEADER_TERM" -gt "$old_term" ] || fail "the new leader's term $LEADER_TERM is not above $old_term"
  [ "$LEADER" -ne $((old == 3 ? 2 : 3)) ] || [ "$LEADER_TERM" -ne $((old_term + 1)) ] || expected=$((expected + 1))
  note "round $round: n$LEADER leads after n$old, in term $LEADER_TERM, and accepted a write after $((times[-1] / 1000)) ms"
  end_event "$old"
  wait_converged
done

for ((round = 0; round <= rounds; round++)); do
  all_have "round$round" written || fail "the acknowledged write of round $round is missing on a node"
done
printf '%s\n' "${times[@]}" | sort -n | awk '{ t[NR] = $1 / 1000 } END {
  printf "time until the next write: shortest %.0f ms, median %.0f ms, longest %.0f ms\n", t[1], t[int((NR + 1) / 2)], t[NR] }'
! "$has_priorities" || note "the survivor with the highest priority won $expected of $rounds first elections"
note "PASS: $rounds leaders replaced, every acknowledged write is on all nodes"
