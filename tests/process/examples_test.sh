#!/usr/bin/env bash
# Runs the commands of docs/examples.md with three processes of each example. Then kills the leader, and checks that
# nothing is lost.
# Usage: examples_test.sh PATH_OF_LOCK_SERVICE [PATH_OF_REPLICATED_SQLITE]
set -u
# shellcheck source=tests/process/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=tests/install/documents.sh
. "$project_root/tests/install/documents.sh"
need_programs curl jq
catch_exit
make_scratch examples
cd "$scratch" || exit 1

pids=(0 0 0 0) # by node number
kill_all() {
  local pid
  for pid in "${pids[@]}"; do
    [ "$pid" -eq 0 ] || kill -9 "$pid"
  done
  wait
  pids=(0 0 0 0)
} 2>/dev/null
on_exit kill_all

start() { # NODE
  "$program" "$1" >>"$scratch/node-$1.log" 2>&1 &
  pids[$1]=$!
}
kill_node() { # NODE
  kill -9 "${pids[$1]}"
  wait "${pids[$1]}"
  pids[$1]=0
} 2>/dev/null

# start_service PROGRAM PORT: starts three nodes, whose pages are at PORT + 1 to PORT + 3.
start_service() {
  program=$1 port=$2
  for i in 1 2 3; do
    start "$i"
  done
  wait_until 30 has_leader || fail "$program has no leader: $(cat "$scratch"/node-*.log)"
}
field_of() { curl -s "http://127.0.0.1:$((port + $1))/raft/status" | jq -r ".$2"; }
# has_leader: sets `leader` to its number.
has_leader() {
  local i
  for i in 1 2 3; do
    [ "$(field_of "$i" state)" != leader ] || { leader=$i && return 0; }
  done
  return 1
}

# follower: prints the number of a node that runs and does not lead.
follower() {
  local i
  for i in 1 2 3; do
    [ "$i" -eq "$leader" ] || [ "${pids[i]}" -eq 0 ] || { echo "$i" && return; }
  done
}

run_block() { output=$(eval "$1") || fail "$1 ended with $?: $output"; }

note "- the lock service"
start_service "$1" 8010
run_document examples.md '/^## A lock service/,/^## A replicated/!d'
ask_for() { curl -sL -d "$1" "http://127.0.0.1:$((port + $(follower)))/$2"; }
held=$(ask_for 'ship luffy 3600' acquire)
short=$(ask_for 'boat nami 1' acquire)
kill_node "$leader"
wait_until 30 has_leader || fail "no other node leads"
expect_equal "the lock after the leader was killed" "$(ask_for 'ship zoro 9' acquire)" "held by luffy"
expect_equal "its token" "$(ask_for "ship $held" renew)" "done"
got_boat() { token=$(ask_for 'boat zoro 60' acquire) && [[ $token =~ ^[0-9]+$ ]]; }
wait_until 30 got_boat || fail "a lock that was not renewed did not end: $token"
[ "$token" -gt "$short" ] || fail "the new token $token is not higher than $short"
expect_equal "the old token" "$(ask_for "boat $short" renew)" "this token does not hold the lock"
kill_all

[ $# -gt 1 ] || { note "- without SQLite, its example is left out" && end_test && exit; }
note "- the replicated database"
start_service "$2" 8020
run_document examples.md '1,/^## A replicated/d'
# Statements that could stop all nodes, or let their data differ.
execute() { curl -sL -d "$1" "http://127.0.0.1:$((port + leader))/execute"; }
expect_equal "a reference to the table of the service" "$(execute 'CREATE TABLE t (x REFERENCES raft (applied))')" ""
expect_contains "the last possible row" "$(execute 'INSERT INTO t (rowid) VALUES (9223372036854775807)')" "too high"
expect_contains "AUTOINCREMENT" "$(execute 'CREATE TABLE u (i INTEGER PRIMARY KEY AUTOINCREMENT)')" "not authorized"
expect_contains "the table of the service" "$(execute 'UPDATE raft SET applied = 0')" "not authorized"
expect_equal "a write after that" "$(execute 'INSERT INTO t VALUES (1)')" ""

old=$leader
kill_node "$old"
wait_until 30 has_leader || fail "no other node leads"
url=http://127.0.0.1:$((port + leader))
# More commands than the log keeps, so that the killed node gets a snapshot.
curl -sf -o ignored -d "INSERT INTO people VALUES ('Linus', 1969)" "$url/execute?[1-1300]" || fail "a write failed"
start "$old"
count() { curl -s -d 'SELECT count(*), max(born) FROM people' "http://127.0.0.1:$((port + $1))/query"; }
has_all() { [ "$(count "$old")" = "1302|1969" ]; }
wait_until 60 has_all || fail "the killed node has $(count "$old"): $(cat "$scratch/node-$old.log")"
[ "$(field_of "$old" snapshotsInstalled)" -gt 0 ] || fail "the killed node got no snapshot"
expect_equal "the other nodes" "$(count 1) $(count 2) $(count 3)" "1302|1969 1302|1969 1302|1969"
kill_all
for i in 1 2 3; do
  start "$i"
done
wait_until 60 has_all || fail "after a restart, the node has $(count "$old")"
passed
end_test
