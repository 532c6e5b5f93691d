"""Rolling upgrades from each old release, and the cluster version that ends the way back."""

import pytest

from harness import COMBINATIONS, STORAGES, TRANSPORTS, wait_until
from harness.releases import CLUSTER_VERSIONS, NEW_VERSION, WITH_OLDER_VERSION

HOLD = {"KV_HOLD_VERSION": "1"}
SNAPSHOTS = {"RAFT_SNAPSHOT_THRESHOLD": "20"}


def versions(nodes):
    return [node.status().get("clusterVersion") for node in nodes]


def wait_version(nodes, version):
    wait_until(lambda: versions(nodes) == [version] * len(nodes), f"all nodes report cluster version {version}")


def start_old(cluster, old_release, **settings):
    """Starts a cluster of the old release, and waits until it has the newest version of that release."""
    nodes = cluster.start(3, binary=old_release.kvserver, **settings)
    if old_release.cluster_version > 2:  # release 0.1.0 reports none
        wait_version(nodes, old_release.cluster_version)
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
@pytest.mark.parametrize("release", CLUSTER_VERSIONS)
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
        assert versions([first]) == [old_release.cluster_version]
        switch(cluster, load, first, old_release.kvserver)
        switch(cluster, load, first, kvserver)

        # An old leader has new followers. Then one old member keeps a new leader from raising the version.
        switch(cluster, load, second, kvserver)
        for leader in (third, second):
            make_leader(cluster, leader)
            load.wait_progress()
            assert versions([first, second]) == [old_release.cluster_version] * 2

        switch(cluster, load, third, kvserver)
        wait_version(nodes, NEW_VERSION)
        load.wait_progress()

    cluster.check(load)


@pytest.mark.parametrize("storage, transport", COMBINATIONS)
@pytest.mark.parametrize("release", CLUSTER_VERSIONS)
def test_one_member_holds_the_version_so_that_all_can_go_back(cluster, old_release, kvserver, storage, transport):
    nodes = start_old(cluster, old_release, storage=storage, transport=transport, env=SNAPSHOTS)
    nodes[0].env |= HOLD

    with cluster.workload() as load:
        for node in nodes:
            switch(cluster, load, node, kvserver)
        for leader in nodes:
            make_leader(cluster, leader)
            load.wait_progress()
            assert versions(nodes) == [old_release.cluster_version] * 3
        for node in reversed(nodes):
            switch(cluster, load, node, old_release.kvserver)

    cluster.check(load)


@pytest.mark.parametrize("snapshot", [False, True], ids=["in_log", "in_snapshot"])
@pytest.mark.parametrize("storage", STORAGES)
@pytest.mark.parametrize("release", WITH_OLDER_VERSION)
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

    node.binary = old_release.kvserver
    node.spawn()

    assert node.wait_exit() > 0
    assert node.files() == files
    node.binary = kvserver
    node.start()
    cluster.wait_converged()
    assert (node.read("before"), node.read("after"), versions([node])) == ("1", "2", [NEW_VERSION])


@pytest.mark.parametrize("transport", TRANSPORTS)
@pytest.mark.parametrize("release", WITH_OLDER_VERSION)
def test_an_old_node_gets_no_entries_from_a_newer_cluster(cluster, old_release, transport):
    nodes = cluster.start(3, transport=transport, env=SNAPSHOTS)
    wait_version(nodes, NEW_VERSION)
    old_version = old_release.cluster_version

    def warnings():
        lines = [line for node in nodes for line in node.log().splitlines() if " warning " in line]
        return [line for line in lines if f"version {NEW_VERSION}" in line and f"version {old_version}" in line]

    with cluster.workload(nodes) as load:
        load.wait_progress()
        assert warnings() == []
        old = cluster.add(join=cluster.leader(), transport=transport, binary=old_release.kvserver)
        old.start()
        wait_until(warnings, "the leader warns of the old node")
        old.wait_logged(f"supports only version {old_version}, and the cluster has version {NEW_VERSION}")
        load.wait_progress()

    status = old.status()
    assert (status["lastLogIndex"], status["snapshotIndex"], status["lastApplied"]) == (0, 0, 0)
    cluster.check(load, nodes)
