"""Which address a node uses for a peer: the one that it was given, or the one that the cluster has stored."""

import shutil

import pytest

from harness import wait_until
from harness.releases import NEW_VERSION
from harness.sharded import Host, addresses, start_hosts


def urls_of_peers(node):
    return {peer["id"]: peer["raftUrl"] for peer in node.status()["peers"]}


def test_each_node_reaches_its_peers_at_the_addresses_that_it_was_given(cluster):
    nodes = cluster.create(3, env={"RAFT_SNAPSHOT_THRESHOLD": "5"})
    # n1 has a wrong port for n3. The address that the others know must not replace it, as it must not bypass a proxy.
    n1, n2, n3 = nodes
    nowhere = cluster.add().raft_url
    n1.env["PEERS"] = f"{n2.raft_url},{nowhere}"
    cluster.start_nodes([n1, n2, n3])  # n1 cannot get all votes, so another node leads
    wait_until(lambda: n1.status().get("clusterVersion") == NEW_VERSION, "n1 has the configuration of the leader")
    for number in range(20):
        cluster.write("number", str(number))
    wait_until(lambda: n1.status()["snapshotIndex"] > 0, "n1 has a snapshot")
    for node in nodes:
        node.kill()
    n1.start()
    wait_until(lambda: f"at {nowhere} has not answered" in n1.log(), "n1 misses n3")
    assert urls_of_peers(n1) == {"n2": n2.raft_url, "n3": nowhere}


@pytest.mark.usefixtures("sandbox")
def test_a_copy_of_one_host_leaves_the_original_alone_and_becomes_a_cluster_of_its_own(shell):
    hosts = start_hosts(shell, 3, 46)
    hosts[0].write("color", "blue")
    hosts[0].wait_until_safe()
    place = shell.cwd / "copy"
    hosts[0].pause()
    shutil.copytree(hosts[0].folder, place / hosts[0].folder.name)
    hosts[0].resume()
    hosts[0].write("color", "green")
    before = hosts[1].page("/raft/groups")["placement"]

    copy = Host(shell, 1)
    copy.url, copy.wrapper = "http://127.0.0.1:8041", ["env", "-C", str(place)]
    copy.start("sharded", *addresses(1, ports=7040))
    wait_until(lambda: "or it is a copy" in copy.page("/raft/groups").get("addressMismatch", ""), "the copy says so")
    assert not any(":803" in member["raftUrl"] for member in copy.page("/raft/groups")["members"])
    copy.raftctl("recover", "all", "--yes")
    assert copy.wait_read("color") == "blue"
    copy.write("color", "red")
    assert not any(":803" in member["raftUrl"] for member in copy.page("/raft/groups")["members"])

    hosts[0].wait_until_safe()
    assert [host.wait_read("color") for host in hosts] == ["green"] * 3
    assert {host.page("/raft/groups")["placement"] for host in hosts} == {before}


def test_a_move_wins_over_the_given_address_also_after_a_restart(cluster):
    cluster.start(3, env={"RAFT_SNAPSHOT_THRESHOLD": "5"})
    leader = cluster.leader()
    wait_until(lambda: leader.status()["clusterVersion"] == NEW_VERSION, "the version rises")
    moved, other = cluster.followers()
    moved.stop()
    moved.address = cluster.add().address
    moved.start()
    reply = leader.admin("POST", "/raft/members", {"id": moved.name, "raftUrl": moved.raft_url})
    assert reply.status in (200, 202)
    for number in range(20):
        cluster.write("number", str(number))
    cluster.wait_converged()
    other.kill()
    other.start()
    assert urls_of_peers(other)[moved.name] == moved.raft_url
    assert moved.read("number") == "19"
