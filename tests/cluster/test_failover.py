"""A cluster survives the loss of its leader, and the checks of a workload notice a loss."""

import pytest

from harness import COMBINATIONS


@pytest.mark.parametrize("storage, transport", COMBINATIONS)
def test_acknowledged_writes_survive_a_killed_leader(cluster, storage, transport):
    cluster.start(3, storage=storage, transport=transport)

    with cluster.workload() as load:
        load.wait_progress(20)
        leader = cluster.leader()
        leader.kill()
        load.wait_progress(20)
        leader.start()
        cluster.wait_caught_up(leader)

    cluster.check(load)


def test_the_check_of_a_workload_notices_a_stale_value_and_a_lost_write(cluster):
    cluster.start(1)
    with cluster.workload() as load:
        load.wait_progress(20)
        load.wait_progress(20)
    writes = [done for done in load.history if done.kind == "put" and done.outcome == "ok"]

    shared = [write for write in writes if write.key.startswith("shared")]
    stale = next(old for old in shared for new in shared if new.key == old.key and old.responded_ns < new.invoked_ns)
    cluster.write(stale.key, stale.value)
    with pytest.raises(AssertionError, match="NOT LINEARIZABLE"):
        cluster.check(load)

    lost = next(write for write in writes if write not in shared)
    assert cluster.leader().request("DELETE", f"/delete?key={lost.key}").status == 200
    with pytest.raises(AssertionError, match="n1 lacks 1 of"):
        cluster.check(load)
