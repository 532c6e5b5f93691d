"""Which address a node uses for a peer: the one that it was given, or the one that the cluster has stored."""

from harness import wait_until
from harness.releases import NEW_VERSION


def urls_of_peers(node):
    return {peer["id"]: peer["raftUrl"] for peer in node.status()["peers"]}


def test_each_node_reaches_its_peers_at_the_addresses_that_it_was_given(cluster):
    nodes = cluster.create(3, env={"RAFT_SNAPSHOT_THRESHOLD": "5"})
    # n1 has a wrong port for n3. The address that the others know must not replace it, as it must not bypass a proxy.
    n1, n2, n3 = nodes
    nowhere = cluster.add().raft_url
    n1.env["PEERS"] = f"{n2.raft_url},{nowhere}"
    cluster.start_nodes([n2, n3])
    n1.start()
    wait_until(lambda: n1.status().get("clusterVersion") == NEW_VERSION, "n1 has the configuration of the leader")
    for number in range(20):
        cluster.write("number", str(number))
    wait_until(lambda: n1.status()["snapshotIndex"] > 0, "n1 has a snapshot")
    for node in nodes:
        node.kill()
    n1.start()
    wait_until(lambda: f"at {nowhere} has not answered" in n1.log(), "n1 misses n3")
    assert urls_of_peers(n1) == {"n2": n2.raft_url, "n3": nowhere}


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
