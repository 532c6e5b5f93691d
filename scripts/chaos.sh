#!/usr/bin/env bash
# Kills, pauses and restarts nodes at random under load, and checks that no acknowledged write is lost and that all reads
# and writes are linearizable.
#
# Usage: scripts/chaos.sh [--rounds N] [--writers N] [--seed S] [--binary FILE] [--keep FOLDER]
#   --rounds N     default 30
#   --writers N    the number of clients; default 4
#   --seed S       repeat the faults of an earlier run, which printed this number; default: the variable SEED, or a new one
#   --binary FILE  the kvserver to run; default: the variable KVSERVER, or a release build
#   --keep FOLDER  save the history and the final data of the nodes there
#
# The variables KV_STORAGE and KV_TRANSPORT choose the storage and the transport of the nodes.
#
# Each round kills one node with SIGKILL, and every third round kills two. Some are killed again while they restart, and
# sometimes another node is paused. A round ends after 50 acknowledged writes or 10 s. The run fails if more than one round
# in ten has fewer than 50. At the end scripts/lib/check-history.sh compares the nodes with the acknowledged writes, and
# raft_linearizability checks the history. Since SIGKILL loses no data in the cache of the system, this test does not show
# whether data is durable.
set -u
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/http.sh
. "$project_root/scripts/lib/http.sh"
# shellcheck source=scripts/lib/nodes.sh
. "$project_root/scripts/lib/nodes.sh"
# shellcheck source=scripts/lib/build.sh
. "$project_root/scripts/lib/build.sh"
# shellcheck source=scripts/lib/writers.sh
. "$project_root/scripts/lib/writers.sh"

rounds=30
writers=4
seed=${SEED:-$((SRANDOM % 100000))}
keep=
while [ $# -gt 0 ]; do
  case "$1" in
    -h | --help)
      print_usage
      exit 0
      ;;
    --rounds | --writers | --seed | --binary | --keep) [ $# -gt 1 ] || die "$1 needs a value" ;;
    *) die "unknown option '$1' (see --help)" ;;
  esac
  case "$1" in
    --rounds) rounds=$2 ;;
    --writers) writers=$2 ;;
    --seed) seed=$2 ;;
    --binary) KVSERVER=$2 ;;
    --keep) keep=$2 ;;
  esac
  shift 2
done
for number in "$rounds" "$writers" "$seed"; do
  [[ "$number" =~ ^(0|[1-9][0-9]{0,8})$ ]] || die "'$number' is not a valid number"
done
[ "$rounds" -ge 1 ] || die "--rounds takes at least 1"
[ "$writers" -ge 1 ] || die "--writers takes at least 1"

ensure_kvserver
ensure_linearizability
need_programs curl jq awk
catch_exit
make_scratch chaos

# nap MILLISECONDS: a pause between faults.
nap() { sleep "$(printf '%d.%03d' $(($1 / 1000)) $(($1 % 1000)))"; }

pick_victims() { # sets victims and bystander
  local first=$((1 + RANDOM % 3)) step=$((1 + RANDOM % 2))
  local second=$(((first - 1 + step) % 3 + 1))
  victims=("$first")
  bystander=$second
  if [ $(($1 % 3)) -eq 0 ]; then
    victims+=("$second")
    bystander=$((6 - first - second))
  fi
}

disturb() { # round
  local victim again=$((RANDOM % 4)) pause=$((RANDOM % 4)) dead=$((RANDOM % 800)) gap=$((RANDOM % 200))
  local paused=$((200 + RANDOM % 1200))
  pick_victims "$1"
  for victim in "${victims[@]}"; do
    kill -KILL "${node_pids[victim]}"
  done
  [ "$pause" -ne 0 ] || node_pause "$bystander"
  for victim in "${victims[@]}"; do
    node_kill "$victim"
  done
  nap "$dead"
  for victim in "${victims[@]}"; do
    node_start "$victim"
    nap "$gap"
  done
  if [ "$again" -eq 0 ]; then # while it restarts
    node_kill "${victims[0]}"
    node_start "${victims[0]}"
  fi
  if [ "$pause" -eq 0 ]; then
    nap "$paused"
    node_resume "$bystander"
  fi
  what="kill -9 of $(printf 'n%s ' "${victims[@]}")"
  [ "$again" -ne 0 ] || what+="and again of n${victims[0]} while it restarts "
  [ "$pause" -ne 0 ] || what+="with n$bystander paused "
}

check_all_run() {
  local i
  for i in 1 2 3; do
    if ! node_is_running "$i"; then
      node_wait_exit "$i" 1
      fail "n$i exited with status $NODE_EXIT in round $1 (seed $seed)"
    fi
  done
}

round_is_served() { [ $(($(count_acknowledged) - before)) -ge 50 ]; }

start_cluster 3
note "chaos: $rounds rounds, $writers writers, seed $seed, nodes on $cluster_address with ${KV_STORAGE:-json} and ${KV_TRANSPORT:-http}"
lead=$(clock_lead)
start_writers "$writers" "$seed"
wait_until 30 has_acknowledged_writes || fail "no write was acknowledged before the first round"

RANDOM=$seed
quiet=0
for ((round = 1; round <= rounds; round++)); do
  before=$(count_acknowledged)
  disturb "$round"
  wait_until 10 round_is_served || quiet=$((quiet + 1))
  check_all_run "$round"
  note "round $round: $what- $(($(count_acknowledged) - before)) acknowledged"
done

stop_writers
wait_converged 60
reading=$(microseconds)
for i in 1 2 3; do
  dump_content "$i" >"$scratch/content.n$i"
done
collect_history >"$scratch/history"
collect_operations "$scratch/content.n1" "$reading" "$(microseconds)" >"$scratch/operations"
drift=$(($(clock_lead) - lead))
ended=$(grep -c '^end w[0-9]* [1-9]' "$scratch/history")
[ "$ended" -eq "$writers" ] || fail "only $ended of $writers writers reached the end (seed $seed)"
if [ -n "$keep" ]; then
  mkdir -p "$keep" && cp "$scratch/history" "$scratch/operations" "$scratch"/content.n? "$keep"
fi

bash "$project_root/scripts/lib/check-history.sh" "$scratch/history" "$scratch"/content.n? ||
  fail "the nodes do not have the right data (seed $seed)"
[ "${drift#-}" -lt 100 ] || fail "the system clock was changed by $drift ms during the run, so the history cannot be checked"
"$LINEARIZABILITY" "$scratch/operations" || fail "the history is not linearizable, or the check gave up (seed $seed)"
note "rounds with fewer than 50 acknowledged writes: $quiet of $rounds"
[ $((quiet * 10)) -le "$rounds" ] || fail "more than one round in ten had fewer than 50 acknowledged writes"
note "PASS: $rounds rounds with $ended writers. No acknowledged write was lost, and the history is linearizable (seed $seed)"
