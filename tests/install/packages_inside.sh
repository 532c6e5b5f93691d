#!/usr/bin/env bash
# Runs in the clean system of packages_test.sh: installs the packages, uses each of them, and purges them.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive LANG=C.UTF-8
nodes=(kvserver@n1 kvserver@n2 kvserver@n3)

step() { echo "--- $*"; }
fail() {
  echo "FAIL: $*"
  exit 1
}

# After a failure, the cluster and its log tell why.
explain() {
  [ $? -ne 0 ] || return 0
  raftctl status || true
  journalctl --no-pager --lines=50 --unit='kvserver@*' || true
}
trap explain EXIT

# Every file with its type, rights and owner, and all users. Leaves out the files that apt and systemd write themselves.
list_system() {
  find / -xdev \( -path /test -o -path /tmp -o -path /var/tmp -o -path /var/log -o -path /var/cache -o -path /var/lib/apt \
    -o -path /var/lib/systemd -o -path '/var/lib/dpkg/*-old' -o -path '/etc/*-' \) -prune -o \
    -printf '%p %y %m %u %g\n' | sort
  cat /etc/passwd /etc/group
}

wait_until() { # seconds, command
  local deadline=$((SECONDS + $1))
  shift
  until "$@"; do
    [ "$SECONDS" -lt "$deadline" ] || fail "not within the expected time: $*"
    sleep 0.1
  done
}

# commands_with TEXT: prints the block of packages.md that contains this text. The test is root already.
commands_with() {
  awk -v text="$1" '/^```/ { if (inside && index(block, text)) { printf "%s", block; exit }
    inside = !inside; block = ""; next } inside { block = block $0 "\n" }' /test/packages.md | sed 's/^sudo //'
}

all_nodes_answer() { raftctl status -o json 2>/dev/null | grep -q '"mayFail":1'; }

# Only the leader accepts the write.
write() { # value
  local port
  for port in 8081 8082 8083; do
    ! curl -sf -X PUT "localhost:$port/set" -d "{\"key\":\"name\",\"value\":\"$1\"}" || return 0
  done
  return 1
}

expect_value() { # value
  local port
  for port in 8081 8082 8083; do
    curl -sf "localhost:$port/get?key=name&consistency=linearizable" | grep -F "\"value\":\"$1\"" ||
      fail "the node on port $port does not have the value $1"
  done
}

list_system >/test/before

step "install"
apt-get -qq install --no-install-recommends /test/*.deb >/test/apt.log 2>&1 || { cat /test/apt.log && exit 1; }
dpkg-query --show 'libraft-cpp*'

step "libraft-cpp-dev: compile a program"
read -ra flags < <(pkg-config --cflags --libs libraft-cpp)
g++ /test/local_cluster.cpp -o /test/local_cluster "${flags[@]}"
/test/local_cluster

step "libraft-cpp-tools: simulate a cluster"
raft_sim --seed 1 --seconds 1

step "libraft-cpp-tools: make a certificate"
raft-make-certificates /test/certificates n1
openssl verify -CAfile /test/certificates/ca.pem /test/certificates/n1.pem

step "libraft-cpp-kvserver: no node starts without settings"
[ -z "$(systemctl list-units --all --quiet 'kvserver@*')" ] || fail "the installation has started a node"
! systemctl start kvserver@n1 2>/dev/null || fail "a node has started without settings"

step "the settings for three machines"
# This system has no certificates, so these must be the only complaint. test_guides.py checks the settings with them.
complaint=$(set -a && eval "$(commands_with KV_BIND)" && NODE_ID=n1 kvserver --check-config 2>&1) || true
[[ $complaint == *KV_TLS_*/etc/kvserver/* ]] || fail "the missing certificates are not named: $complaint"
(set -a && eval "$(commands_with KV_BIND | grep -vE '^KV_(TLS|HTTPS)')" &&
  KV_ALLOW_INSECURE=1 NODE_ID=n1 kvserver --check-config)

step "an ordinary user starts the demo"
setpriv --reuid=nobody --regid=nogroup --clear-groups kvserver --demo >/test/demo 2>&1 &
demo=$!
wait_until 60 grep -q 'http.*/ui' /test/demo
curl -sf "$(grep -o 'http.*/ui' /test/demo)" | grep -q '<title>' || fail "the demo shows no page"
kill "$demo"
wait "$demo"

step "three services form a cluster"
start=$(commands_with 'systemctl enable')
eval "${start/raftctl status/}"
wait_until 30 all_nodes_answer
raftctl status
wait_until 30 write first
expect_value first

step "the data survives a restart"
systemctl restart "${nodes[@]}"
wait_until 30 all_nodes_answer
expect_value first
wait_until 30 write second
expect_value second
ls -ld /var/lib/kvserver/*

step "an upgrade leaves the nodes running"
before=$(systemctl show --property=MainPID "${nodes[@]}")
apt-get -qq install --reinstall /test/libraft-cpp-kvserver*.deb >/test/apt.log 2>&1 || { cat /test/apt.log && exit 1; }
[ "$(systemctl show --property=MainPID "${nodes[@]}")" = "$before" ] || fail "the upgrade has restarted nodes"
expect_value second

step "purge"
apt-get -qq purge 'libraft-cpp*' >/test/apt.log 2>&1 || { cat /test/apt.log && exit 1; }
apt-get -qq autoremove --purge >/test/apt.log 2>&1 || { cat /test/apt.log && exit 1; }
! grep -qx kvserver /proc/[0-9]*/comm 2>/dev/null || fail "the purge has left a node running"
[ -d /var/lib/kvserver/n1 ] || fail "the purge has deleted the data"
rm -r /var/lib/kvserver /etc/kvserver && userdel _kvserver
list_system >/test/after
diff /test/before /test/after || fail "the purge has not restored the system"
echo "the purge has left only the data, their settings and their user"
