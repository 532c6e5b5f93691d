"""raftctl cancels a change as a whole, and acts on no other node or cluster than the expected one."""

import json

import pytest

from harness import QUICK, wait_until


@pytest.fixture
def raftctl(shell):
    def run(nodes, *words, status=0):
        return shell.run("raftctl", "--endpoints", ",".join(node.raft_url for node in nodes), *words, status=status)

    shell.need("raftctl")
    return run


def roles_at(node):
    return {member["id"]: member["role"] for member in node.admin("GET", "/raft/members").json["members"]}


@pytest.mark.parametrize("size", (3, 5))
def test_a_replacement_with_a_wrong_url_is_cancelled_and_costs_no_voter(cluster, raftctl, size):
    nodes = cluster.start(size, storage="wal", transport="tcp")
    cluster.wait_healthy()
    leader, (old, other, *_) = cluster.leader(), cluster.followers()
    founders = roles_at(leader)
    new, nowhere = cluster.add(join=leader, storage="wal", transport="tcp"), cluster.add().raft_url
    assert "No change of the members is in progress." in raftctl(nodes, "cancel", status=1)

    raftctl(nodes, "replace", old.name, new.name, nowhere, "--no-wait")
    assert f"The change removes {old.name} from the voters." in raftctl(nodes, "explain", status=1)
    assert f"Voters that leave: {old.name}." in raftctl(nodes, "members")
    for words in (("remove", new.name), ("remove", other.name), ("add", new.name, nowhere, "--role", "learner"),
                  ("add", "n9", nowhere), ("replace", new.name, "n9", nowhere)):
        assert f"replaces {old.name} by {new.name}" in raftctl(nodes, *words, status=1), words
    assert roles_at(leader) == founders | {new.name: "learner"}

    raftctl(nodes, "transfer", old.name)
    assert f"{new.name} is no longer a member." in raftctl(nodes, "cancel")
    assert roles_at(cluster.leader()) == founders
    cluster.wait_healthy()


def test_a_replacement_completes_when_its_url_is_corrected(cluster, raftctl):
    nodes = cluster.start(3)
    cluster.wait_healthy()
    old = cluster.followers()[0]
    new, nowhere = cluster.add(join=cluster.leader()), cluster.add().raft_url
    raftctl(nodes, "replace", old.name, new.name, nowhere, "--no-wait")
    # Before the node runs, because it would correct its address itself.
    raftctl(nodes, "replace", old.name, new.name, new.raft_url, "--no-wait")
    assert new.raft_url in raftctl(nodes, "members")
    new.start()
    staying = [node for node in nodes if node is not old]
    voters = {node.name: "voter" for node in (*staying, new)}
    wait_until(lambda: roles_at(staying[0]) == voters, "the new node has replaced the old one")


@pytest.mark.parametrize("size", (3, 5))
def test_every_command_fails_when_old_nodes_return_after_a_recovery(cluster, raftctl, size):
    *abandoned, recovered = nodes = cluster.start(size, storage="wal", transport="tcp")
    cluster.wait_healthy()
    for node in nodes:
        node.kill()
        node.env["KV_CLUSTER_STATE"] = "existing"
    assert recovered.run("--recover", stdin="recover\n").returncode == 0
    cluster.start_nodes([recovered])
    old_leader = cluster.start_nodes(abandoned)
    before = roles_at(old_leader)

    file, nowhere = cluster.folder / "backup", cluster.add().raft_url
    for words in (["status"], ["members"], ["explain"], ["backup", file], ["snapshot"], ["verify"], ["transfer"],
                  ["cancel"], ["remove", "n1"], ["add", "n9", nowhere], ["replace", "n1", "n9", nowhere]):
        assert "The endpoints belong to different clusters" in raftctl(nodes, *words, status=1), words
        assert f"{recovered.raft_url} leads to {recovered.name} of the cluster" in raftctl(
            abandoned, *words, status=1), words
    assert not file.exists() and roles_at(old_leader) == before
    listed = json.loads(raftctl(abandoned, "status", "-o", "json", status=1))["nodes"]
    assert [node["id"] for node in listed if node["state"] == "mismatch"] == [recovered.name]
    raftctl([recovered], "backup", file)


def test_a_url_that_leads_to_another_node_is_refused_and_can_be_repaired(cluster, raftctl):
    nodes = cluster.start(3)
    cluster.wait_healthy()
    leader, (follower, gone) = cluster.leader(), cluster.followers()
    assert f"leads to {follower.name}, and not to n9. Nothing has changed." in raftctl(
        nodes, "add", "n9", follower.raft_url, status=1)

    gone.stop()
    stranger = cluster.add(env=QUICK)
    stranger.address = gone.address
    cluster.start_nodes([stranger])
    wait_until(lambda: stranger.status()["commitIndex"] > 0, "the stranger has founded its own cluster")
    assert f"leads to {stranger.name} of the cluster" in raftctl([leader], "snapshot", status=1)
    assert f"{gone.name} is no longer a member." in raftctl([leader], "remove", gone.name)
    assert f"leads to {stranger.name} of the cluster" in raftctl(
        [leader], "add", stranger.name, stranger.raft_url, status=1)
    raftctl([leader], "status")
