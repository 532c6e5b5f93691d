#!/usr/bin/env bash
# While the network between the nodes breaks in random ways, clients write to the leader and read from all nodes. No read
# is stale. A proxy between the nodes breaks the connections.
#
# Usage: partitions_test.sh PROXY   The variables ROUNDS and SEED choose the partitions.
set -u
# shellcheck source=tests/process/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=scripts/lib/writers.sh
. "$project_root/scripts/lib/writers.sh"
begin_test partitions
ensure_linearizability

proxy=$1
proxy_base=7300
peers_of() { # node
  local i list=
  for i in 1 2 3; do
    [ "$i" -eq "$1" ] || list+=${list:+,}http://$cluster_address:$((proxy_base + i))
  done
  echo "$list"
}

end_proxy() { exec {to_proxy}>&-; }

# break_links LINK...: interrupts these connections, such as "n1>n2", and repairs all others.
break_links() { echo "$*" >&"$to_proxy"; }

# random_links: prints a node that is cut off, wholly or in one direction, or some single connections.
random_links() {
  local node=$((RANDOM % 3 + 1)) kind=$((RANDOM % 4)) i j
  for i in 1 2 3; do
    for j in 1 2 3; do
      [ "$i" -ne "$j" ] || continue
      case "$kind" in
        0 | 1) [ "$i" -eq "$node" ] || [ "$j" -eq "$node" ] ;;
        2) [ "$i" -eq "$node" ] ;;
        3) [ $((RANDOM % 2)) -eq 0 ] ;;
      esac && echo "n$i>n$j"
    done
  done
}

new_cluster 3
cluster_environment+=(KV_TRANSPORT=tcp KV_STORAGE=wal)
routes=()
for i in 1 2 3; do
  routes+=("n$i:$((proxy_base + 1000 + i)):$((cluster_raft_base + 1000 + i))")
done
coproc PROXY { exec "$proxy" "$cluster_address" "${routes[@]}"; }
exec {to_proxy}>&"${PROXY[1]}"
on_exit end_proxy
for i in 1 2 3; do
  node_start "$i" "PEERS=$(peers_of "$i")"
done
for i in 1 2 3; do
  node_wait_up "$i"
done
wait_leader
# A node tells the others its own address, which would lead past the proxy.
for i in 1 2 3; do
  wait_leader
  http POST "$(node_raft_url "$LEADER")/raft/members" "{\"id\":\"n$i\",\"raftUrl\":\"http://$cluster_address:$((proxy_base + i))\"}"
  expect_status "the move of n$i behind the proxy" 200
done

RANDOM=$SEED
note "seed $SEED"
start_writers 4
wait_until 30 has_acknowledged_writes || fail "no write was acknowledged before the first partition"
for ((round = 1; round <= ${ROUNDS:-12}; round++)); do
  random_links >"$scratch/links"
  mapfile -t links <"$scratch/links"
  break_links "${links[@]}"
  sleep "$((RANDOM % 3)).$((RANDOM % 10))"
  [ $((RANDOM % 3)) -eq 0 ] || break_links
  sleep "0.$((RANDOM % 10))"
  note "round $round: ${links[*]} - $(count_acknowledged) writes acknowledged so far"
done
break_links
stop_writers
wait_converged 60
reading=$(microseconds)
dump_content 1 >"$scratch/content.n1"
collect_operations "$scratch/content.n1" "$reading" "$(microseconds)" >"$scratch/operations"
reads=$(awk '$2 == "get" && $5 == "ok" && $1 != "end"' "$scratch/operations" | wc -l)
[ "$reads" -gt 50 ] || fail "only $reads reads succeeded"
"$LINEARIZABILITY" "$scratch/operations" || fail "the history is not linearizable (seed $SEED)"
passed
note "$reads reads and $(count_acknowledged) writes succeeded"
end_test
