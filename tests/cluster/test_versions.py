"""The cluster version on real processes, and commands that a node cannot understand."""

import json
import subprocess

import pytest

from harness import COMBINATIONS, QUICK, wait_until
from harness.releases import FLOOR_VERSION, NEW_VERSION


def raftctl(kvserver, node, *arguments):
    return subprocess.run([kvserver.with_name("raftctl"), "--endpoints", node.raft_url, *arguments],
                          capture_output=True, text=True, check=True, timeout=60).stdout


@pytest.mark.parametrize("storage, transport", COMBINATIONS)
def test_the_version_rises_when_the_last_hold_ends(cluster, kvserver, storage, transport):
    nodes = cluster.create(3, storage=storage, transport=transport, env={"RAFT_SNAPSHOT_THRESHOLD": "5"})
    holder = nodes[0]
    holder.env["KV_HOLD_VERSION"] = "1"
    cluster.start_nodes(nodes)
    cluster.write("name", "luffy")
    cluster.wait_converged()
    status = json.loads(raftctl(kvserver, holder, "status", "-o", "json"))
    assert status["clusterVersion"] == FLOOR_VERSION
    assert {node["id"]: (node["newestClusterVersion"], node["holdsVersions"]) for node in status["nodes"]} == {
        "n1": (NEW_VERSION, True), "n2": (NEW_VERSION, False), "n3": (NEW_VERSION, False)}
    assert f"n1 keeps the cluster at version {FLOOR_VERSION}: it holds it back" in raftctl(kvserver, holder, "status")

    holder.stop()
    del holder.env["KV_HOLD_VERSION"]
    holder.start()
    wait_until(lambda: all(node.status().get("clusterVersion") == NEW_VERSION for node in nodes), "the version rises")

    # An empty node learns the version from a snapshot, and keeps it over a restart.
    for number in range(20):
        cluster.write("number", str(number))
    follower = cluster.followers()[0]
    follower.kill()
    follower.wipe()
    follower.start()
    cluster.wait_converged()
    assert follower.read("name") == "luffy"
    for node in nodes:
        node.kill()
    follower.start()
    assert follower.status()["clusterVersion"] == NEW_VERSION


@pytest.mark.parametrize("storage, transport", [("json", "http"), ("wal", "tcp")])
def test_a_cluster_whose_third_node_stops_after_the_bootstrap_takes_idempotent_writes(cluster, storage, transport):
    *running, late = cluster.create(3, storage=storage, transport=transport, env=QUICK)
    late.env["KV_HOLD_VERSION"] = "1"
    cluster.start_nodes(cluster.nodes)
    cluster.wait_converged()
    late.kill()
    del late.env["KV_HOLD_VERSION"]

    def write_once():
        session = {"X-Client-Id": "client", "X-Request-Seq": "1"}
        wait_until(lambda: cluster.leader().request("PUT", "/set", {"key": "k", "value": "1"}, session).status == 200,
                   "the idempotent write is acknowledged")

    write_once()
    cluster.write("k", "2")
    write_once()
    cluster.wait_converged()
    assert [(node.status()["clusterVersion"], node.read("k")) for node in running] == [(FLOOR_VERSION, "2")] * 2

    late.start()
    cluster.check_keys({"k": "2"})
    assert late.status()["clusterVersion"] == NEW_VERSION


def test_a_follower_fails_at_a_command_of_a_later_release(cluster):
    node = cluster.create(3)[0]
    node.start()
    zero = "0" * 16
    commands = ["1 set 1 1 a b", "2 set 1 1 a c"]
    append = {
        "version": 2, "cluster": node.admin("GET", "/raft/members").json["cluster"], "group": 0, "requestId": 1,
        "from": "n2", "to": "n1", "fromIncarnation": "00000000000000ff", "toIncarnation": zero, "founder": zero,
        "term": 2, "prevLogIndex": 0, "prevLogTerm": 0, "leaderCommit": 2,
        "entries": [{"index": index, "term": 2, "kind": "command", "command": command}
                    for index, command in enumerate(commands, 1)]}
    node.admin("POST", "/raft/appendentries", append)
    failure = wait_until(lambda: node.status().get("failure"), "the node fails")
    assert "entry 2 is not a command of this release" in failure
    assert node.admin("GET", "/livez").status == 503
    assert node.get("a").status == 503
