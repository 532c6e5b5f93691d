#!/usr/bin/env bash
# Follows docs/kvserver.md: runs its commands, and compares the answers with the document. Its three machines are three
# loopback addresses.
set -u
# shellcheck source=tests/process/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=tests/install/documents.sh
. "$project_root/tests/install/documents.sh"
begin_test kvserver-guide
export KVSERVER
cluster_size=4
choose_address
network=${cluster_address%.*}. # of the three machines
for i in 1 2 3; do
  if [ "$(uname)" != Linux ] || port_is_taken "$network$i" 8080 || port_is_taken "$network$i" 9080; then
    note "skipped: the ports 8080 and 9080 of $network$i cannot be used"
    exit 77
  fi
done
addresses="s,10\.0\.0\.,$network,g; s,localhost:\([89]08[1-4]\),$cluster_address:\1,g
  s,/etc/kvserver/,$scratch/certificates/,"
cd "$scratch" || exit 1
ln -s "$project_root/scripts" scripts
settings=

pids=()
end_programs() {
  kill "${pids[@]}" 2>/dev/null
  wait
}
on_exit end_programs

# start LOG COMMANDS: runs commands that end with `kvserver` in the background.
start() {
  (eval "${2/%kvserver$'\n'/exec \"\$KVSERVER\"}") >"$1" 2>&1 &
  pids+=("$!")
}
answers() { curl -sf "$1" >/dev/null; }
has_joined() {
  curl -s "http://$cluster_address:9081/raft/members" | jq -e --arg id "$1" '.members | any(.id == $id)' >/dev/null
}
# A new leader shows the versions and the round trip of a follower only after it has acknowledged an entry.
knows_its_followers() {
  curl -s -o /dev/null -X PUT "http://${network}1:8080/set" -d '{"key":"probe","value":""}'
  curl -s "http://${network}1:9080/raft/status" |
    jq -e '.mayFail == 1 and (.roundTripMicros | length) == 2 and (.peers | all(.answers and .clientUrl != ""))' >/dev/null
}
make_leader() { # of the three machines
  wait_until 30 answers "http://${network}1:9080/readyz" || fail "the three machines have no leader"
  curl -sfL -X POST "$(curl -s "http://${network}1:8080/health" | jq -r .leader | sed s/:8080/:9080/)/raft/transfer" \
    -d "{\"to\":\"$1\"}" >/dev/null || fail "$1 cannot become the leader"
}

run_block() {
  local i
  case $1 in
    *cmake*) commands= ;;
    scripts/run-cluster.sh*)
      : >"$scratch/cluster.out" # so that it exists when the test looks at it
      bash scripts/run-cluster.sh --bind "$cluster_address" --dir "$scratch/cluster" >"$scratch/cluster.out" 2>&1 &
      pids+=("$!")
      wait_until 60 grep -q 'Ctrl-C' "$scratch/cluster.out" || fail "run-cluster.sh: $(cat "$scratch/cluster.out")"
      ;;
    *$'\nkvserver\n') # on three machines, on which only the first three variables differ
      for i in 1 2 3; do
        mkdir "machine$i"
        start "machine$i.log" "HOME=$scratch/machine$i"$'\n'"$(sed "1,3s/n1/n$i/; 1,3s/\.1\b/.$i/" <<<"$1")"$'\n'
      done
      make_leader n2
      ;;
    export*) # the settings belong together
      settings+=$1
      (eval "$settings" && "$KVSERVER" --check-config) >checked 2>&1 || fail "$settings: $(cat checked)"
      ;;
    *KV_JOIN*)
      start n4.log "export KV_BIND=$cluster_address KV_ADVERTISE=http://$cluster_address:8084"$'\n'"$1"
      wait_until 30 has_joined n4 || fail "n4 has not joined: $(cat n4.log)"
      ;;
    *)
      if [[ $1 == */raft/status* ]]; then
        make_leader n1
        wait_until 30 knows_its_followers || fail "the followers do not answer n1"
      fi
      eval "$1" >"$scratch/answer" 2>"$scratch/errors" || fail "$1 ended with $?: $(cat "$scratch/errors")"
      output=$(grep '^{' "$scratch/answer" | tail -n 1)
      ;;
  esac
}

run_document kvserver.md "$addresses"
[ "$checks" -ge 12 ] || fail "found only $checks blocks in the document"
end_test
