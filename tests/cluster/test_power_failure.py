"""A bare majority has acknowledged a write when the power fails, and the machines return far apart."""

import random
import subprocess

import pytest

from harness import QUICK, stays_true, wait_until, wal
from harness.matrix import matrix
from harness.sharded import GROUPS, addresses, start_hosts


def lose_power(cluster, size):
    """Returns the former leader, the other nodes that have the write, and those that missed it."""
    cluster.start(size, storage="wal", transport="tcp", env=QUICK | {"RAFT_SNAPSHOT_THRESHOLD": "1000000"})
    cluster.wait_healthy()
    cluster.write("earlier", "1")
    cluster.wait_converged()
    leader, followers = cluster.leader(), cluster.followers()
    behind, others = followers[:size // 2], followers[size // 2:]
    for node in behind:
        node.kill()
    cluster.write("paid", "<paid>")
    for node in (*others, leader):
        node.kill()
    return leader, others, behind


@matrix({"3"}, size=(3, 5))
def test_a_garbled_write_leaves_the_acknowledged_ones_intact(cluster, size):
    leader, torn, behind = lose_power(cluster, size)
    for node in (leader, *torn):
        wal.overwrite(*wal.end(node.folder), random.Random(size).randbytes(wal.PAGE_BYTES))
    cluster.start_nodes(cluster.nodes)
    cluster.check_keys({"earlier": "1", "paid": "<paid>"})


@pytest.mark.full
@pytest.mark.parametrize("size", [3, 5])
def test_nodes_that_lost_the_write_wait_for_a_quorum_however_early_they_boot(cluster, size):
    leader, torn, behind = lose_power(cluster, size)
    for node in torn:
        wal.entry_with(node.folder, "<paid>").flip_bit()
        node.start()
    stays_true(lambda: all({"repair", "abstention"} & node.status().keys() for node in torn), "the nodes abstain", 3)
    for node in behind:
        node.start()
    stays_true(lambda: all(node.status().get("state") != "leader" for node in torn + behind), "no node leads", 3)
    leader.start()
    cluster.check_keys({"earlier": "1", "paid": "<paid>"})
    assert [node.metric("possible_losses_total") for node in torn] == [0] * len(torn)


def test_the_cluster_waits_for_the_last_copy_until_the_operator_accepts_its_loss(cluster, kvserver):
    leader, (torn,), (behind,) = lose_power(cluster, 3)
    wal.entry_with(torn.folder, "<paid>").flip_bit()
    torn.start()
    behind.start()
    wait_until(lambda: torn.status().get("awaitedVoters") == [{"id": leader.name}], "the node names the voter")
    assert f'libraft_awaits_voter{{peer="{leader.name}"}} 1' in torn.admin("GET", "/metrics").text
    assert "raftctl accept-loss" in torn.explain()
    done = subprocess.run([kvserver.with_name("raftctl"), "--endpoints", behind.raft_url, "accept-loss"],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, check=True)
    assert f"{torn.name} waits for the log of {leader.name}." in done.stdout
    cluster.write("later", "2")
    assert torn.metric("possible_losses_total") == 1


@pytest.mark.full
def test_hosts_and_their_placement_wait_for_a_host_until_the_operator_accepts_the_loss(sandbox, shell):
    first, torn, third = start_hosts(shell, 3, f"1-{len(GROUPS)}")
    first.write("earlier", "1")
    first.wait_until_safe()
    first.process.crash()
    torn.write("paid", "<paid>")
    third.process.crash()
    torn.process.crash()
    for folder in ("log", "placement"):
        wal.overwrite(*wal.end(torn.folder / folder), random.Random(1).randbytes(wal.PAGE_BYTES))
    for host in (first, torn):
        host.start("sharded", *addresses(1, 2, 3), "--empty")
    wait_until(lambda: torn.page("/raft/groups").get("awaitedVoters") == [{"id": "3", "groups": len(GROUPS) + 1}],
               "the host names the absent one", interval_s=0.1)
    assert 'libraft_awaits_voter{peer="3"} 1' in torn.ask("GET", "/metrics").text
    assert f"2 waits for the log of 3 in {len(GROUPS) + 1} groups." in first.raftctl("accept-loss")
    wait_until(lambda: "libraft_placement_has_leader 1" in torn.ask("GET", "/metrics").text,
               "the placement group has a leader", 60, interval_s=0.1)
    assert first.wait_read("paid") == "<paid>"
