"""A cluster with TLS on all ports, used from another network namespace."""

import dataclasses
import json
import subprocess

import pytest

from harness import PROJECT_ROOT, wait_until

HOSTS = [f"10.77.0.{number}" for number in (1, 2, 3, 4)]


@pytest.fixture
def remote(sandbox):
    """Returns the words that run a command on another machine, which reaches HOSTS."""
    with subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as machine:
        machine.stdout.readline()
        there = ("nsenter", f"--net=/proc/{machine.pid}/ns/net")
        sandbox.run("ip", "link", "add", "here", "type", "veth", "peer", "name", "there", "netns", str(machine.pid))
        for host in HOSTS:
            sandbox.run("ip", "address", "add", f"{host}/24", "dev", "here")
        sandbox.run("ip", "link", "set", "here", "up")
        sandbox.run(*there, "ip", "address", "add", "10.77.0.99/24", "dev", "there")
        sandbox.run(*there, "ip", "link", "set", "there", "up")
        yield there


def test_only_a_client_with_a_certificate_reads_writes_and_changes_members(cluster, shell, remote):
    shell.need("raftctl")
    make = ("bash", PROJECT_ROOT / "scripts/make-certificates.sh")
    shell.run(*make, "ours", "admin", *(f"n{number}={host}" for number, host in enumerate(HOSTS, 1)))
    shell.run(*make, "theirs", "admin")
    keys = shell.cwd / "ours"
    nodes = [cluster.add(storage="wal", transport="tcp") for _ in HOSTS]
    for node, host in zip(nodes, HOSTS):
        node.address = dataclasses.replace(node.address, host=host, client_port=8080)
        node.env.update(KV_HTTPS="all", KV_ADVERTISE=f"{host}:8080", KV_TLS_CA=f"{keys}/ca.pem",
                        KV_TLS_CERT=f"{keys}/{node.name}.pem", KV_TLS_KEY=f"{keys}/{node.name}.key",
                        KV_TLS_CLIENT_CA=f"{keys}/ca.pem")
    for node in nodes[:3]:
        node.env.update(PEERS=" ".join(f"{host}:9080" for host in HOSTS[:3]), PEER_IDS="n1 n2 n3")
        node.spawn()

    anonymous = ("--cacert", "ours/ca.pem")
    admin, foreign = ((*anonymous, "--cert", f"{ca}/admin.pem", "--key", f"{ca}/admin.key")
                      for ca in ("ours", "theirs"))

    def raftctl(who, *words):
        return shell.attempt(*remote, "raftctl", "--endpoints", f"{HOSTS[0]}:9080", *who, *words)

    def curl(who, *words):
        return shell.attempt(*remote, "curl", "--silent", "--fail", "--noproxy", "*", "--max-time", "20", *who, *words)

    def members():
        listed = json.loads(raftctl(admin, "members", "-o", "json").stdout)["members"]
        return {each["id"]: each["role"] for each in listed}

    wait_until(lambda: '"mayFail":1' in raftctl(admin, "status", "-o", "json").stdout, "the cluster is healthy")
    assert raftctl(admin, "transfer", "n1").returncode == 0
    client, pages = f"https://{HOSTS[0]}:8080", f"https://{HOSTS[0]}:9080"

    def write(value):
        return ("-X", "PUT", f"{client}/set", "-d", json.dumps({"key": "name", "value": value}))

    read = (f"{client}/get?key=name&consistency=linearizable",)
    assert curl(admin, *write("luffy")).returncode == 0
    for who in (anonymous, foreign):
        for request in (read, write("forged"), ("-X", "DELETE", f"{pages}/raft/members?id=n3"), (f"{pages}/metrics",)):
            refused = curl(who, *request)
            assert refused.returncode != 0 and not refused.stdout, request
        refused = raftctl(who, "remove", "n3")
        assert refused.returncode == 1 and "(see --cert)" in refused.stderr
    assert curl((), *(word.replace("https:", "http:") for word in write("plain"))).returncode != 0
    assert "speaks TLS. Use --cacert" in raftctl((), "remove", "n3").stderr
    assert "does not trust" in raftctl(("--cacert", "theirs/ca.pem", *admin[2:]), "status").stderr
    assert json.loads(curl(admin, *read).stdout)["value"] == "luffy"
    assert members() == {"n1": "voter", "n2": "voter", "n3": "voter"}

    nodes[3].env["KV_JOIN"] = f"{HOSTS[1]}:9080"
    nodes[3].spawn()
    wait_until(lambda: members().get("n4") == "voter", "n4 has joined by itself")
    assert raftctl(admin, "remove", "n3").returncode == 0
    assert raftctl(admin, "backup", "backup.raft").returncode == 0
    assert members() == {"n1": "voter", "n2": "voter", "n4": "voter"}
    hint = shell.attempt(*remote, "curl", "--silent", "--noproxy", "*", *admin, f"https://{HOSTS[1]}:8080/health")
    assert json.loads(hint.stdout)["leader"] == client
