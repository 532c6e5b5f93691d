#!/usr/bin/env bash
# Clusters lose a majority of their nodes for good, and continue from the survivor with the newest data.
#
# Usage: recovery_test.sh [ROUNDS]: each round uses a new cluster with a random size and random survivors
set -u
# shellcheck source=tests/process/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
begin_test recovery

recover() { # node, answer
  local variables
  mapfile -t variables < <(node_environment "$1")
  env "${variables[@]}" "${cluster_environment[@]}" "$KVSERVER" --recover 2>&1 <<<"$2"
}
# Prints term and index of the last entry of a node, so that they can be sorted.
last_entry() {
  local output
  output=$(recover "$1" no) && fail "--recover went on without a confirmation: $output"
  [[ "$output" == *"nothing was changed"* ]] || fail "--recover without a confirmation: $output"
  sed -n 's/^The log of this node ends with entry \([0-9]*\) of term \([0-9]*\).*/\2 \1/p' <<<"$output"
}
voters() { jq -r '[.members[] | select(.role == "voter") | .id] | length' <<<"$HTTP_BODY"; }
has_voters() { # node, number
  http GET "$(node_raft_url "$1")/raft/members"
  [ "$(voters)" = "$2" ]
}

RANDOM=$SEED
note "seed $SEED"
for ((round = 1; round <= ${1:-1}; round++)); do
  size=$((RANDOM % 2 * 2 + 3))
  start_cluster "$size"
  for ((write = 1; write <= 5; write++)); do
    write_acknowledged "key$write" "value$write"
  done
  wait_converged
  node_kill "$LEADER"
  wait_leader
  write_acknowledged late write
  for ((i = 1; i <= size; i++)); do
    ! node_is_running "$i" || node_kill "$i"
  done
  order=()
  for ((i = 1; i <= size; i++)); do
    place=$((RANDOM % i))
    order=("${order[@]:0:place}" "$i" "${order[@]:place}")
  done
  survivors=("${order[@]:0:size / 2}")
  for i in "${order[@]:size / 2}"; do
    rm -rf "$(node_dir "$i")"
  done
  best=$(for i in "${survivors[@]}"; do echo "$(last_entry "$i") $i"; done | sort -k1,1n -k2,2n | tail -n 1)
  chosen=${best##* }
  note "- round $round: $size nodes, survivors ${survivors[*]}, chosen n$chosen"
  output=$(recover "$chosen" recover) || fail "--recover: $output"
  expect_contains "--recover" "$output" "Done."
  node_start "$chosen"
  node_wait_up "$chosen"
  wait_leader
  for i in "${order[@]}"; do
    [ "$i" -ne "$chosen" ] || continue
    rm -rf "$(node_dir "$i")"
    node_join "$i" "$chosen"
  done
  wait_until 60 has_voters "$chosen" "$size" || fail "n$chosen sees $(voters) voters, not $size: $HTTP_BODY"
  write_acknowledged after recovery
  for ((i = 1; i <= size; i++)); do
    for ((write = 1; write <= 5; write++)); do
      wait_until 30 node_has "$i" "key$write" "value$write" || fail "n$i does not have key$write"
    done
    wait_until 30 node_has "$i" after recovery || fail "n$i has not received the new write"
  done
  passed
  kill_cluster
done
end_test
