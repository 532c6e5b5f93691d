#!/usr/bin/env bash
# Runs every command of docs/raftctl.md with a real cluster, and compares the output with the document. Then checks what
# raftctl says when something is wrong.
# Usage: raftctl_test.sh PATH_OF_RAFTCTL
set -u
# shellcheck source=tests/process/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=tests/install/documents.sh
. "$project_root/tests/install/documents.sh"
PATH=$(dirname "${1:?the program raftctl}"):$PATH
begin_test raftctl
new_cluster 5
cluster_founders=3
addresses= # turns those of the document into those of the cluster
for i in 1 2 3 4 5; do
  addresses+="s,http://10.0.0.$i:9080,$(node_raft_url "$i"),g; s,http://10.0.0.$i:8080,$(node_url "$i"),g; "
done
for i in 1 2 3; do
  node_start "$i"
done
for i in 1 2 3; do
  node_wait_up "$i"
done
wait_settled

has_two_tables() { [ "$(grep -c '^NODE ' "$scratch/watched")" -ge 2 ]; }

# run_block COMMANDS: runs them in this shell, and sets `output`.
run_block() {
  local i pid
  [[ $1 != *cmake* ]] || return 0
  for i in 4 5; do
    [[ $1 != *" n$i http"* ]] || node_join "$i" 2 # the document says to start a new node first
  done
  if [[ $1 == *--watch* ]]; then
    # shellcheck disable=SC2086  # the words of the command
    "${launcher[@]}" $1 >"$scratch/watched" &
    pid=$!
    wait_until 20 has_two_tables || fail "$1 printed only: $(cat "$scratch/watched")"
    kill "$pid"
    wait "$pid" 2>/dev/null
    return
  fi
  eval "$1" >"$scratch/output" 2>"$scratch/errors" || fail "$1 ended with $?: $(cat "$scratch/errors")"
  output=$(cat "$scratch/output")
}

note "- the commands of docs/raftctl.md"
run_document raftctl.md "$addresses"
[ "$checks" -ge 15 ] || fail "found only $checks blocks in the document"

# says STATUS WORDS ARGUMENT...: runs raftctl and checks its exit status and its output.
says() {
  local status=$1 words=$2
  shift 2
  output=$(raftctl "$@" 2>&1)
  expect_equal "raftctl $*: the exit status, with the output '$output'" "$?" "$status"
  expect_contains "raftctl $*" "$output" "$words"
}

note "- mistakes of the user"
says 2 "'stauts' is not a command." stauts
says 2 "A command is missing."
says 2 "table,json" status -o xml
says 2 "'nowhere:x' has no valid port (1 to 65535). Use http://host:port." status --endpoints nowhere:x
says 1 "http://$cluster_address:1 refuses connections" status --endpoints "$cluster_address:1"
says 1 "$(node_url 1) has no pages of libraft. A kvserver has them on its Raft port" status --endpoints "$(node_url 1)"
says 1 "n9 is not a member. The members are n1, n2, n5." remove n9
says 3 "may still complete it" add n9 "$cluster_address:1" --timeout 3
says 0 "n9 is no longer a member" remove n9

note "- without a majority"
node_kill 2
node_kill 5
knows_no_leader() { [[ $(raftctl status) == *"n1 knows no leader."* ]]; }
wait_until 20 knows_no_leader || fail "n1 still knows a leader: $(raftctl status)"
says 1 "A new leader needs the votes of 2 of the 3 voters." status
expect_contains "the table" "$output" "unreachable"
says 1 "n1 knows no leader. 'raftctl explain' says why." remove n5 --timeout 3
end_test
