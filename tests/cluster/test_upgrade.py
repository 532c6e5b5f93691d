"""Rolling upgrades from the previous release, and the cluster version that ends the way back."""

import pytest

from harness import COMBINATIONS, STORAGES, TRANSPORTS, wait_until
from harness.releases import FLOOR_VERSION, NEW_VERSION

HOLD = {"KV_HOLD_VERSION": "1"}
SNAPSHOTS = {"RAFT_SNAPSHOT_THRESHOLD": "20"}


def versions(nodes):
    return [node.status().get("clusterVersion") for node in nodes]


def wait_version(nodes, version):
    wait_until(lambda: versions(nodes) == [version] * len(nodes), f"all nodes report cluster version {version}")


def start_old(cluster, old_release, **settings):
    """Starts a cluster of the old release, and waits until it has the newest version of that release."""
    nodes = cluster.start(3, binary=old_release, **settings)
    wait_version(nodes, FLOOR_VERSION)
    return nodes


def wait_snapshot(node):
    """Waits until the running binary has written a snapshot, which the next binary must read."""
    applied = node.status()["lastApplied"]
    wait_until(lambda: node.status()["snapshotIndex"] > applied, f"{node.name} has a snapshot after entry {applied}")


def switch(cluster, load, node, binary):
    """Restarts the node with another binary, as an operator does. The others serve meanwhile."""
    node.stop()
    load.wait_progress()
    node.binary = binary
    node.start()
    cluster.wait_caught_up(node)
    wait_snapshot(node)


def make_leader(cluster, node):
    def leads():
        leader = cluster.leader()
        if leader is not node:
            reply = leader.admin("POST", "/raft/transfer", {"to": node.name})
            assert reply.status in (200, 409, 503), reply
        return leader is node

    wait_until(leads, f"{node.name} leads")


@pytest.mark.parametrize("storage, transport", COMBINATIONS)
def test_a_rolling_upgrade_under_load_loses_nothing(cluster, old_release, kvserver, storage, transport):
    nodes = start_old(cluster, old_release, storage=storage, transport=transport, env=SNAPSHOTS)
    first, second, third = nodes

    with cluster.workload() as load:
        for node in nodes:
            wait_snapshot(node)

        # A new leader has old followers, and then goes back with the files that it wrote.
        switch(cluster, load, first, kvserver)
        make_leader(cluster, first)
        load.wait_progress()
        assert versions([first]) == [FLOOR_VERSION]
        switch(cluster, load, first, old_release)
        switch(cluster, load, first, kvserver)

        # An old leader has new followers. Then one old member keeps a new leader from raising the version.
        switch(cluster, load, second, kvserver)
        for leader in (third, second):
            make_leader(cluster, leader)
            load.wait_progress()
            assert versions([first, second]) == [FLOOR_VERSION] * 2

        switch(cluster, load, third, kvserver)
        wait_version(nodes, NEW_VERSION)
        load.wait_progress()

    cluster.check(load)


@pytest.mark.parametrize("storage, transport", COMBINATIONS)
def test_one_member_holds_the_version_so_that_all_can_go_back(cluster, old_release, kvserver, storage, transport):
    nodes = start_old(cluster, old_release, storage=storage, transport=transport, env=SNAPSHOTS)
    nodes[0].env |= HOLD

    with cluster.workload() as load:
        for node in nodes:
            switch(cluster, load, node, kvserver)
        for leader in nodes:
            make_leader(cluster, leader)
            load.wait_progress()
            assert versions(nodes) == [FLOOR_VERSION] * 3
        for node in reversed(nodes):
            switch(cluster, load, node, old_release)

    cluster.check(load)


@pytest.mark.parametrize("storage, transport", [("json", "http"), ("wal", "tcp")])
@pytest.mark.parametrize("cause", ["hold", "absent_member"])
def test_a_mixed_cluster_below_the_floor_rises_when_an_upgraded_node_leads(cluster, old_release, kvserver, storage,
                                                                           transport, cause):
    nodes = cluster.create(3, storage=storage, transport=transport, binary=old_release,
                           env=SNAPSHOTS | (HOLD if cause == "hold" else {}))
    running = nodes if cause == "hold" else nodes[:2]
    old = cluster.start_nodes(running)
    upgraded = cluster.followers()[0]
    session = {"X-Client-Id": "client", "X-Request-Seq": "1"}

    with cluster.workload(running) as load:
        load.wait_progress()
        upgraded.stop()
        upgraded.binary = kvserver
        upgraded.env["KV_ELECTION_TIMEOUT_MS"] = "10000"  # so it leads only on request
        upgraded.start()
        cluster.wait_caught_up(upgraded)
        load.wait_progress()
        wait_snapshot(upgraded)
        assert versions(running) == [2] * len(running)

        make_leader(cluster, upgraded)
        wait_version(running, FLOOR_VERSION)
        assert upgraded.request("PUT", "/set", {"key": "once", "value": "first"}, session).status == 200
        cluster.write("once", "second")
        load.wait_progress()

        make_leader(cluster, old)
        assert old.request("PUT", "/set", {"key": "once", "value": "first"}, session).status == 200
        for node in nodes[len(running):]:
            node.start()
        load.wait_progress()

    cluster.check(load)
    assert [node.read("once") for node in nodes] == ["second"] * 3
    assert versions(nodes) == [FLOOR_VERSION] * 3


@pytest.mark.parametrize("snapshot", [False, True], ids=["in_log", "in_snapshot"])
@pytest.mark.parametrize("storage", STORAGES)
def test_the_old_release_refuses_a_folder_after_the_version_rose(cluster, old_release, kvserver, storage, snapshot):
    nodes = start_old(cluster, old_release, storage=storage)
    cluster.write("before", "1")
    for node in nodes:
        node.stop()
        node.binary = kvserver
        node.start()
        cluster.wait_caught_up(node)
    wait_version(nodes, NEW_VERSION)
    cluster.write("after", "2")
    cluster.wait_converged()
    node = cluster.followers()[0]
    if snapshot:
        applied = node.status()["lastApplied"]
        assert node.admin("POST", "/raft/snapshot", {}).status in (200, 202)
        wait_until(lambda: node.status()["snapshotIndex"] >= applied, f"{node.name} has a snapshot")
    node.stop()
    files = node.files()

    node.binary = old_release
    node.spawn()

    assert node.wait_exit() > 0
    assert node.files() == files
    node.binary = kvserver
    node.start()
    cluster.wait_converged()
    assert (node.read("before"), node.read("after"), versions([node])) == ("1", "2", [NEW_VERSION])


@pytest.mark.parametrize("transport", TRANSPORTS)
def test_an_old_node_gets_no_entries_from_a_newer_cluster(cluster, old_release, transport):
    nodes = cluster.start(3, transport=transport, env=SNAPSHOTS)
    wait_version(nodes, NEW_VERSION)

    def warnings():
        lines = [line for node in nodes for line in node.log().splitlines() if " warning " in line]
        return [line for line in lines if f"version {NEW_VERSION}" in line and f"version {FLOOR_VERSION}" in line]

    with cluster.workload(nodes) as load:
        load.wait_progress()
        assert warnings() == []
        old = cluster.add(join=cluster.leader(), transport=transport, binary=old_release)
        old.start()
        wait_until(warnings, "the leader warns of the old node")
        old.wait_logged(f"supports only version {FLOOR_VERSION}, and the cluster has version {NEW_VERSION}")
        load.wait_progress()

    status = old.status()
    assert (status["lastLogIndex"], status["snapshotIndex"], status["lastApplied"]) == (0, 0, 0)
    cluster.check(load, nodes)
