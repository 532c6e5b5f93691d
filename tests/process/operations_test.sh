#!/usr/bin/env bash
# Follows docs/operations.md with a real cluster: replaces a node, makes a backup, restores it, and restarts all nodes.
# Usage: operations_test.sh PATH_OF_RAFTCTL
set -u
# shellcheck source=tests/process/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=tests/install/documents.sh
. "$project_root/tests/install/documents.sh"
PATH=$(dirname "${1:?the program raftctl}"):$PATH
begin_test operations
cluster_founders=3
new_cluster 4
addresses=
for i in 1 2 3 4; do
  addresses+="s,http://10.0.0.$i:9080,$(node_raft_url "$i"),g; "
done
export RAFT_DATA_DIR=$cluster_dir/data
cd "$scratch" || exit 1
for i in 1 2 3; do
  node_start "$i"
done
for i in 1 2 3; do
  node_wait_up "$i"
done
wait_settled

# The kvserver of the document is n2.
kvserver() {
  local variables
  mapfile -t variables < <(node_environment 2)
  env "${variables[@]}" "$KVSERVER" "$@" <<<recover
}

stop_node() {
  kill "${node_pids[$1]}"
  node_wait_exit "$1" 10 || fail "n$1 does not stop"
}
start_node() {
  node_start "$1"
  node_wait_up "$1"
}
voters() { raftctl members -o json | jq -r '[.members[] | select(.role == "voter").id] | sort | join(" ")'; }
voters_are() { [ "$(voters)" = "$1" ]; }

run() {
  eval "$1" >"$scratch/output" 2>"$scratch/errors" || fail "$1 ended with $?: $(cat "$scratch/errors")"
  output=$(cat "$scratch/output")
}

run_block() {
  case $1 in
    'raftctl replace'*)
      run "$1"
      node_join 4 1
      wait_until 30 voters_are "n1 n2 n4" || fail "n4 has not replaced n3: $(raftctl members)"
      stop_node 3
      ;;
    *' -czf '*) # the backup
      write_acknowledged before backup
      [ "$LEADER" != 2 ] || raftctl transfer n1 >/dev/null || fail "n2 keeps the leadership"
      wait_until 30 node_has 2 before backup || fail "n2 does not catch up"
      stop_node 2
      run "$1"
      write_acknowledged after backup # the cluster continues meanwhile
      start_node 2
      ;;
    *' -xzf '*) # the restored cluster begins with n2
      for i in 1 2 4; do
        stop_node "$i"
      done
      rm -r "${RAFT_DATA_DIR:?}"/*
      run "$1"
      ;;
    *'kvserver --recover'*)
      run "$1"
      start_node 2
      node_join 1 2
      node_join 3 2
      wait_until 30 voters_are "n1 n2 n3" || fail "the others do not join n2: $(raftctl members)"
      for i in 1 2 3; do
        wait_until 30 node_has "$i" before backup || fail "n$i lacks a write of the backup"
        node_lacks "$i" after || fail "n$i has a write that is newer than the backup"
      done
      ;;
    until*) # the upgrade
      for i in 1 2 3; do
        stop_node "$i"
        write_acknowledged "during the restart of" "n$i"
        start_node "$i"
        run "$1"
      done
      ;;
    *) run "$1" ;;
  esac
}

run_document operations.md "$addresses"
[ "$checks" -ge 9 ] || fail "found only $checks blocks in the document"
end_test
