"""raftctl verify on clusters of kvservers."""

import pytest

from harness import wait_until


@pytest.mark.parametrize("storage, transport", [("json", "http"), ("wal", "tcp")])
def test_replicas_agree_under_load_and_after_a_restart_and_a_dead_node_is_named(cluster, shell, storage, transport):
    def verify(status=0):
        return shell.run("raftctl", "verify", "--endpoints", cluster.leader().raft_url, status=status)

    def answering():
        return sum(peer.get("answers", False) for peer in cluster.leader().status()["peers"])

    shell.need("raftctl")
    cluster.start(3, storage=storage, transport=transport)
    wait_until(lambda: all(node.status()["clusterVersion"] >= 6 for node in cluster.nodes), "the version rises")
    with cluster.workload() as load:
        wait_until(lambda: all(node.status()["snapshotIndex"] > 0 for node in cluster.nodes), "snapshots are taken")
        for _ in range(3):
            assert cluster.leader().admin("POST", "/raft/verify").json["divergences"] == []
    cluster.check(load)

    follower = cluster.followers()[0]
    refused = follower.admin("POST", "/raft/verify")
    assert (refused.status, refused.json["leaderId"]) == (409, cluster.leader().name)
    follower.kill()
    assert f"{follower.name} was not compared: it is down" in verify(status=3)
    follower.start()
    cluster.wait_converged()
    wait_until(lambda: answering() == 2, "the leader hears both followers")
    report = verify()
    assert report.count("was compared: its state") == 3 and "All members agree at entry" in report
