"""A node without the present data of its cluster answers no read."""

from harness import QUICK, wait_until

IMPATIENT = QUICK | {"KV_REQUEST_TIMEOUT_MS": "500"}


def test_a_removed_node_answers_no_read(cluster):
    cluster.start(3, env=QUICK)
    cluster.write("name", "luffy")
    cluster.wait_converged()
    removed = cluster.followers()[0]
    assert cluster.leader().admin("DELETE", f"/raft/members?id={removed.name}").status in (200, 202)
    wait_until(lambda: "has removed it" in removed.admin("GET", "/readyz").text, "the node knows of its removal")
    for consistency in ("local", "linearizable"):
        assert removed.get("name", consistency).is_error(503, "unavailable")


def test_a_node_that_has_lost_its_data_calls_no_key_missing(cluster):
    wiped, *others = cluster.start(3, env=IMPATIENT)
    cluster.write("name", "luffy")
    cluster.wait_converged()
    cluster.stop_nodes()
    for state in ("new", "existing"):
        wiped.wipe()
        wiped.env["KV_CLUSTER_STATE"] = state
        wiped.start()
        wait_until(lambda: wiped.request("GET", "/health").status == 200, "the node has started")
        assert wiped.get("name").status == 503
        wiped.stop()

    cluster.start_nodes([wiped, *others])
    wait_until(lambda: wiped.get("name").status == 200, "the node has its data again")
