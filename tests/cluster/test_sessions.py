"""Idempotent and forwarded writes of the kvserver."""

import subprocess

import pytest

from harness import wait_until


def put(node, value, client="ann", sequence=1, **more):
    return node.request("PUT", "/set", {"key": "name", "value": value},
                        {"X-Client-Id": client, "x-request-seq": str(sequence), **more})


def start(cluster, **options):
    cluster.start(3, **options)
    wait_until(lambda: all(node.status()["clusterVersion"] >= 7 for node in cluster.nodes), "the version rises")
    return cluster.leader()


@pytest.mark.parametrize("storage, transport", [("json", "http"), ("wal", "tcp")])
def test_a_repeat_changes_nothing_on_any_node_after_snapshots_and_restarts(cluster, storage, transport):
    start(cluster, storage=storage, transport=transport, env={"KV_FORWARD_WRITES": "1"})
    follower = cluster.followers()[0]
    first = put(follower, "first")
    assert (first.status, follower.read("name")) == (200, "first")
    large = "x" * 2**20
    assert put(follower, large, "c" * 256).status == 200
    assert (follower.put("name", "later").status, follower.read("name")) == (200, "later")
    cluster.wait_converged()
    cluster.nodes[0].take_snapshot()
    for node in cluster.nodes:
        node.kill()
    cluster.start_nodes(cluster.nodes)
    for node in cluster.nodes:
        again = put(node, "first")
        assert (again.status, again.headers["x-raft-index"]) == (200, first.headers["x-raft-index"])
        other = node.request("PUT", "/set", {"key": "other", "value": "first"},
                             {"X-Client-Id": "ann", "X-Request-Seq": "1"})
        assert other.is_error(422, "sequence_reused")
        assert (node.read("name"), node.read("other")) == ("later", None)


def test_only_the_leader_writes_by_default_and_wrong_headers_change_nothing(cluster):
    leader = start(cluster)
    assert put(cluster.followers()[0], "a").status == 409
    assert put(leader, "a", " Zoë's shop ".encode(), " 007 ").status == 200
    assert put(leader, "b", "Zoë's shop".encode(), 7).is_error(422, "sequence_reused")
    for client, sequence in [("", 1), ("c" * 257, 1), ("ann", 0), ("ann", -1), ("ann", "1.0"), ("ann", 2**64)]:
        assert put(leader, "b", client, sequence).is_error(400, "bad_session"), (client, sequence)
    for headers in [{"X-Client-Id": "ann"}, {"X-Request-Seq": "1"}, {"X-Request-Since": "1"}]:
        assert leader.request("DELETE", "/delete?key=name", None, headers).is_error(400, "bad_session")
    assert put(leader, "b", **{"X-Request-Seq": "2"}).is_error(400, "bad_session")
    assert put(leader, "b", **{"X-Request-Since": "1000000"}).is_error(400, "bad_session")
    assert put(leader, "a", "bob").status == 200
    reused = leader.request("DELETE", "/delete?key=name", None, {"X-Client-Id": "bob", "X-Request-Seq": "1"})
    assert reused.is_error(422, "sequence_reused")
    assert leader.read("name") == "a"


def test_raftctl_clears_the_filter_of_expired_clients_and_keeps_the_live_sessions(cluster, kvserver):
    leader = start(cluster)
    first = put(leader, "a")
    done = subprocess.run([kvserver.with_name("raftctl"), "--endpoints", leader.raft_url, "forget-clients"],
                          capture_output=True, text=True, timeout=60)
    assert done.returncode == 0 and "executed again" in done.stdout, done.stderr
    assert put(leader, "a").headers["x-raft-index"] == first.headers["x-raft-index"]
    assert (leader.metric("session_filter_fill_ratio"), leader.metric("possible_losses_total")) == (0, 0)
