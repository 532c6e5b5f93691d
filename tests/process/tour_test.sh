#!/usr/bin/env bash
# Follows docs/tour.md: runs its commands, kills the leader of the demo, and compares the output with the document.
# Usage: tour_test.sh PATH_OF_RAFTCTL
set -u
# shellcheck source=tests/process/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=tests/install/documents.sh
. "$project_root/tests/install/documents.sh"
PATH=$(dirname "${1:?the program raftctl}"):$PATH
begin_test tour
export KVSERVER
cluster_size=3
choose_address
addresses="s,build/release/bin/,,"
for i in 1 2 3; do
  addresses+="; s,localhost:808$i,${cluster_address}:808$i,; s,http://127.0.0.1:908$i,$(node_raft_url "$i"),"
done
export RAFTCTL_ENDPOINTS=$cluster_address:9081
script=0 # the process of a script that runs until Ctrl-C
end_script() {
  [ "$script" -eq 0 ] || kill "$script" 2>/dev/null # a background process ignores SIGINT
  wait
  script=0
}
on_exit end_script

# start_script COMMAND...: returns when the script says that Ctrl-C ends it.
start_script() {
  end_script
  : >"$scratch/output"
  TMPDIR=$scratch "$@" >"$scratch/output" 2>&1 &
  script=$!
  wait_until 60 grep -q 'Ctrl-C' "$scratch/output" || fail "$*: $(cat "$scratch/output")"
}

# The page of the demo sends the same requests when the reader clicks.
click() { # action, node
  curl -sf -X POST "$demo/demo?action=$1&node=$2" >/dev/null || fail "the demo does not $1 $2"
}
find_leader_of_demo() { leader=$(curl -sL "$demo/raft/status" | jq -r '.leaderId // empty') && [ -n "$leader" ]; }
has_new_leader() { find_leader_of_demo && [ "$leader" != "$killed" ]; }
has_no_leader() { ! find_leader_of_demo; }
break_demo() {
  local killed leader second
  demo=$(sed -nE 's,.*(http.*)/ui$,\1,p' "$scratch/output")
  find_leader_of_demo || fail "$demo knows no leader"
  killed=$leader
  click kill "$killed"
  wait_until 30 has_new_leader || fail "no new leader after $killed was killed"
  second=$leader
  click kill "$second"
  wait_until 30 has_no_leader || fail "$leader leads without a majority"
  click repair "$second"
  wait_until 30 find_leader_of_demo || fail "no leader after $second was restarted"
}

run_block() {
  case $1 in
    scripts/demo.sh*)
      start_script bash "$project_root/scripts/demo.sh"
      break_demo
      ;;
    scripts/run-cluster.sh*)
      start_script bash "$project_root/scripts/run-cluster.sh" --bind "$cluster_address" --dir "$scratch/cluster"
      ;;
    *)
      eval "$(grep -v '^cmake' <<<"$1")" >"$scratch/answer" 2>"$scratch/errors" ||
        fail "$1 ended with $?: $(cat "$scratch/errors")"
      output=$(cat "$scratch/answer")
      ;;
  esac
}

run_document tour.md "$addresses"
[ "$checks" -ge 8 ] || fail "found only $checks blocks in the document"
end_test
