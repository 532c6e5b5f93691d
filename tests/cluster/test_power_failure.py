"""A bare majority has acknowledged a write when the power fails, and the machines return far apart."""

import random

import pytest

from harness import QUICK, stays_true, wal
from harness.matrix import matrix

LONGER_THAN_THE_PATIENCE_S = 33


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
    stays_true(lambda: all({"repair", "abstention"} & node.status().keys() for node in torn), "the nodes abstain",
               LONGER_THAN_THE_PATIENCE_S)
    for node in behind:
        node.start()
    stays_true(lambda: all(node.status().get("state") != "leader" for node in torn + behind), "no node leads", 3)
    leader.start()
    cluster.check_keys({"earlier": "1", "paid": "<paid>"})
    assert [node.metric("possible_losses_total") for node in torn] == [0] * len(torn)
