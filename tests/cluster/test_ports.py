"""Clients find the leader with any ports. The members in the data folder win over those in the variables."""

import re

from harness import wait_until
from harness.addresses import Address


def check_hints(cluster):
    """Checks that each follower sends a client to the leader, and reads what the client has written there."""
    leader = cluster.leader()
    # Followers learn the client URL of the leader from its messages.
    wait_until(lambda: all(node.request("GET", "/health").json["leader"] == leader.url for node in cluster.awake()),
               "all nodes know the client URL of the leader")
    for follower in cluster.followers():
        reply = follower.put("hint", "me")
        assert (reply.status, reply.json["leaderId"], reply.json["leader"]) == (409, leader.name, leader.url)
        assert leader.put("by", follower.name).status == 200
        assert follower.read("by", "linearizable") == follower.name


def start_at(cluster, nodes, first_port, raft_offset):
    """Starts the nodes on one host, so that only their ports differ."""
    for number, node in enumerate(nodes, 1):
        node.address = Address(nodes[0].address.host, first_port + number, raft_offset)
    for node in nodes:
        node.list_peers(nodes)
    cluster.start_nodes(nodes)
    check_hints(cluster)


def test_all_nodes_can_move_to_other_ports_and_the_stored_members_win(cluster):
    nodes = cluster.create(3)
    start_at(cluster, nodes, 25000, raft_offset=-780)
    cluster.write("before", "moving")
    cluster.wait_converged()
    for node in nodes:
        node.kill()

    start_at(cluster, nodes, 26100, raft_offset=100)
    for node in nodes:
        assert node.read("before") == "moving"
        assert {peer["id"]: peer["raftUrl"] for peer in node.status()["peers"]} == {
            peer.name: peer.raft_url for peer in nodes if peer is not node}

    follower = cluster.followers()[0]

    def has_stored_addresses():
        stored = (follower.folder / "raft_log.jsonl").read_text()
        return all(f"{node.address.host}:{node.address.raft_port}" in stored for node in nodes)

    wait_until(has_stored_addresses, "the cluster has stored the new addresses")
    follower.kill()
    follower.list_peers([cluster.add(), cluster.add()])
    follower.start()
    cluster.leader()
    warning = follower.wait_logged("the cluster has the members.*\n")[0]
    assert all(node.raft_url in warning.partition("but PEERS")[0] for node in nodes), warning
    assert f", but PEERS and PEER_IDS say {follower.name}, n4, n5. " in re.sub(r" \([^)]*\)", "", warning)


def test_the_basic_variables_and_the_same_peers_on_all_nodes_are_enough(cluster):
    nodes = cluster.create(3)
    for node in nodes:
        node.address = Address(nodes[0].address.host, node.address.client_port)
    for node in nodes:
        node.env = {"PEERS": ",".join(f"{peer.raft_url}/" for peer in nodes), "PEER_IDS": "", "RAFT_PORT": ""}
    cluster.start_nodes(nodes)
    check_hints(cluster)
    cluster.wait_healthy()
    assert sorted(peer["id"] for peer in nodes[0].status()["peers"]) == ["n2", "n3"]
    assert (nodes[1].data_root / "n2").is_dir()
