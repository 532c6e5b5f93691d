"""A cluster survives the loss of its leader."""

import pytest

from harness import COMBINATIONS


@pytest.mark.parametrize("storage, transport", COMBINATIONS)
def test_acknowledged_writes_survive_a_killed_leader(cluster, storage, transport):
    nodes = cluster.start(3, storage=storage, transport=transport)
    cluster.write("before", "1")
    leader = cluster.leader()

    leader.kill()
    cluster.write("after", "2")
    leader.start()

    cluster.wait_converged()
    assert [(node.read("before"), node.read("after")) for node in nodes] == [("1", "2")] * 3
