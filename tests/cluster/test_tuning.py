"""Priorities, metadata, live options and reads of bounded age, through raftctl and the kvserver."""

import json

import pytest

from harness import COMBINATIONS, documents, wait_until


def settled(cluster, shell, **settings):
    shell.need("raftctl")
    nodes = cluster.start(3, **settings)
    wait_until(lambda: documents.has_settled(cluster.leader().status()), "the cluster has settled")
    return nodes


def raftctl(shell, nodes, *words, status=0):
    return shell.run("raftctl", "--endpoints", ",".join(node.raft_url for node in nodes), *words, status=status)


@pytest.mark.parametrize("storage, transport", COMBINATIONS)
def test_priorities_choose_the_leader_and_survive_restarts_with_the_metadata(cluster, shell, storage, transport):
    nodes = n1, n2, n3 = settled(cluster, shell, storage=storage, transport=transport)
    raftctl(shell, nodes, "set-member", "n2", "--priority", 2, "--metadata", "zone \x1b[31m\nn1 voter")
    raftctl(shell, nodes, "set-member", "n3", "--priority", 3)
    wait_until(lambda: cluster.leader() is n3, "n3 leads")
    raftctl(shell, nodes, "set-member", "n3", "--priority", 0)
    wait_until(lambda: cluster.leader() is n2, "n2 leads")

    cluster.write("key", "value")
    n1.take_snapshot()
    cluster.stop_nodes()
    cluster.start_nodes(nodes)
    wait_until(lambda: cluster.leader() is n2, "n2 leads again")
    members = json.loads(raftctl(shell, nodes, "members", "-o", "json"))["members"]
    assert {each["id"]: (each["priority"], each.get("metadata")) for each in members} == {
        "n1": (1, None), "n2": (2, "zone \x1b[31m\nn1 voter"), "n3": (0, None)}
    table = raftctl(shell, nodes, "members")
    assert "\x1b" not in table and len(table.splitlines()) == 4
    assert "\x1b" not in "".join(node.log() for node in nodes)
    assert "n9 is not a member" in raftctl(shell, nodes, "set-member", "n9", "--priority", 1, status=1)
    assert "Give --priority" in raftctl(shell, nodes, "set-member", "n1", status=2)


def test_options_change_on_one_node_or_on_all(cluster, shell):
    def trailing():
        shown = json.loads(raftctl(shell, nodes, "options", "-o", "json"))
        return [shown[node.name]["trailingEntries"] for node in nodes]

    nodes = n1, _, n3 = settled(cluster, shell)
    raftctl(shell, nodes, "set-options", "--trailing-entries", 5)
    raftctl(shell, nodes, "set-options", "n2", "--trailing-entries", 6)
    assert "Nothing was changed: heartbeat_interval must be positive." in raftctl(
        shell, nodes, "set-options", "--trailing-entries", 7, "--heartbeat-interval-ms", 0, status=1)
    assert trailing() == [5, 6, 5]
    assert "Give at least one option" in raftctl(shell, nodes, "set-options", status=2)

    n3.kill()
    assert "does not answer" in raftctl(shell, nodes, "set-options", "--snapshot-after-entries", 1, status=3)
    wait_until(lambda: n1.status()["snapshotIndex"] > 0, "n1 takes a snapshot")
    assert n1.status()["options"]["snapshotAfterEntries"] == 1


def test_a_node_without_a_leader_answers_only_reads_that_accept_its_age(cluster, shell):
    def read(age_ms):
        return follower.request("GET", f"/get?key=key&maxAgeMs={age_ms}")

    nodes = settled(cluster, shell)
    cluster.write("key", "value")
    follower = cluster.followers()[0]
    assert read(3600000).json["value"] == "value"
    for node in nodes:
        if node is not follower:
            node.kill()
    wait_until(lambda: not follower.status()["leaderId"], "the follower knows no leader")
    assert read(3600000).json["value"] == "value"
    assert read(1).status == 409
