"""Nodes that lost their folders return to their cluster, and found no second one unnoticed."""

import subprocess
from pathlib import Path

from harness import QUICK, STORAGES, TRANSPORTS, stays_true, wait_until
from harness.matrix import matrix

SCRIPTS = Path(__file__).resolve().parents[2] / "scripts"
SEVERAL_ELECTIONS_S = 1.5
EXISTING = {"KV_CLUSTER_STATE": "existing"}


def grown(cluster, founders, size, storage, transport):
    """Returns the keys of a cluster that began with fewer nodes."""
    cluster.start(founders, storage=storage, transport=transport, env=QUICK)
    values = cluster.write_keys("old", 3)
    cluster.grow(size)
    return values


def recovered(cluster, storage, transport):
    """Returns the keys of a cluster of three that n2 has continued with --recover. Only n2 runs and has data."""
    first, survivor, third = cluster.nodes or cluster.create(3, storage=storage, transport=transport, env=QUICK)
    cluster.start_nodes(cluster.nodes)
    values = cluster.write_keys("old", 3)
    cluster.wait_healthy()
    cluster.stop_nodes()
    first.wipe()
    third.wipe()
    assert survivor.run("--recover", stdin="recover\n").returncode == 0
    cluster.start_nodes([survivor])
    return values


def lose_folders(nodes):
    for node in nodes:
        node.kill()
    for node in nodes:
        node.wipe()


def found_second_cluster(cluster, wiped):
    """Lets the nodes lose their folders and elect a leader while the others are paused. Returns the others."""
    others = [node for node in cluster.nodes if node not in wiped]
    for node in others:
        node.pause()
    lose_folders(wiped)
    cluster.start_nodes(wiped)
    cluster.wait_converged(wiped)
    return others


def check_founds_nothing(nodes):
    stays_true(lambda: all(node.status().get("lastLogIndex", 0) == 0 for node in nodes), "the logs are empty",
               SEVERAL_ELECTIONS_S)
    for node in nodes:
        assert node.put("rogue", "1").status != 200
        assert node.get("old0", "linearizable").status not in (200, 404)
        assert node.admin("GET", "/readyz").status == 503


def add_member(leader, node):
    reply = leader.admin("POST", "/raft/members", {"id": node.name, "raftUrl": node.raft_url})
    assert reply.status in (200, 202), reply


@matrix({"wal-tcp-1", "json-http-2"}, storage=STORAGES, transport=TRANSPORTS, founders=(1, 2))
def test_a_second_cluster_without_writes_joins_the_real_one(cluster, storage, transport, founders):
    values = grown(cluster, founders, 2 * founders + 1, storage, transport)
    for node in found_second_cluster(cluster, cluster.nodes[:founders]):
        node.resume()
    cluster.check_keys(values)


@matrix({"json-http-1", "wal-tcp-2"}, storage=STORAGES, transport=TRANSPORTS, founders=(1, 2))
def test_a_second_cluster_with_a_write_fails_and_keeps_its_data(cluster, shell, storage, transport, founders):
    values = grown(cluster, founders, 2 * founders + 1, storage, transport)
    wiped = cluster.nodes[:founders]
    others = found_second_cluster(cluster, wiped)
    cluster.write("rogue", "acknowledged by the second cluster", among=wiped)
    cluster.wait_converged(wiped)
    for node in others:
        node.resume()

    for node in wiped:
        assert "cluster" in wait_until(lambda: node.status().get("failure"), f"{node.name} fails")
        assert node.put("rogue", "again").status == 503
        assert node.admin("GET", "/readyz").status == 503
    values |= cluster.write_keys("new", 1, among=others)

    shell.need("raftctl")
    for command in ("explain", "status"):
        report = shell.run("raftctl", "--endpoints", others[0].raft_url, command, status=1)
        assert all(f"{node.name} has failed" in report for node in wiped)

    for node in wiped:
        node.stop()
        assert node.run().returncode == 3
        assert "The old data are in" in node.run("--give-way").stdout
        assert any(b"acknowledged by the second cluster" in content for content in node.files().values())
        node.start()
    cluster.check_keys(values | {"rogue": None})


@matrix({"wal-http-1"}, storage=STORAGES, transport=TRANSPORTS, founders=(1, 2))
def test_founders_that_know_of_their_cluster_wait_for_it(cluster, storage, transport, founders):
    values = grown(cluster, founders, 2 * founders + 1, storage, transport)
    wiped, others = cluster.nodes[:founders], cluster.nodes[founders:]
    cluster.stop_nodes()
    wiped[0].start()
    wait_until(lambda: "KV_CLUSTER_STATE=existing" in wiped[0].explain(), "/explain warns of the settings")
    wait_until(lambda: "KV_CLUSTER_STATE=existing" in wiped[0].log(), "the start warns of the settings")
    lose_folders(wiped)
    for node in wiped:
        node.env |= EXISTING
        node.start()
    check_founds_nothing(wiped)

    cluster.start_nodes(others)
    cluster.check_keys(values)
    assert "foundingRisk" not in wiped[0].status()


def test_late_volumes_bootstrap_no_second_cluster(cluster):
    late, *unmounted = cluster.start(3, env=QUICK)
    values = cluster.write_keys("old", 3)
    cluster.wait_healthy()
    cluster.stop_nodes()
    for node in unmounted:
        node.folder.rename(node.folder.with_suffix(".away"))
        node.start()
    check_founds_nothing(unmounted)
    for node in unmounted:
        wait_until(lambda: "It waits for node n1" in node.log(), "the log names the missing voter")
        wait_until(lambda: "It waits for n1." in node.explain(), "/explain names the missing voter")

    for node in unmounted:
        node.stop()
        node.wipe()
        node.folder.with_suffix(".away").rename(node.folder)
    cluster.start_nodes([late, *unmounted])
    cluster.check_keys(values)


def test_the_only_founder_needs_the_state_existing_before_it_becomes_a_minority(cluster):
    [first] = cluster.start(1, env=QUICK)
    values = cluster.write_keys("old", 3)
    cluster.grow(2)
    third = cluster.add(join=first, env=QUICK)
    third.start()
    wait_until(lambda: "KV_CLUSTER_STATE=existing" in third.log().partition("unsafe_growth")[2], "n3 names the step")
    assert len(first.status()["peers"]) == 1

    first.stop()
    first.env |= EXISTING
    first.start()
    cluster.check_keys(values)


@matrix({"wal-tcp-restarted"}, storage=STORAGES, transport=TRANSPORTS, survivor_is=("running", "restarted"))
def test_a_survivor_keeps_an_empty_majority_from_founding(cluster, storage, transport, survivor_is):
    cluster.start(3, storage=storage, transport=transport, env=QUICK)
    cluster.write_keys("old", 3)
    cluster.wait_healthy()
    survivor, wiped = cluster.leader(), cluster.followers()
    lose_folders(wiped)
    if survivor_is == "restarted":
        survivor.stop()
        survivor.start()
    wait_until(lambda: survivor.status()["state"] != "leader", "the survivor steps down")
    for node in wiped:
        node.spawn()
    for node in wiped:
        node.wait_up()
    check_founds_nothing(wiped)
    assert all(node.metric("abstaining") == 1 for node in wiped)


@matrix({"json-http-KV_JOIN-first", "wal-tcp-PEERS-last"}, storage=STORAGES, transport=TRANSPORTS,
        setting=("KV_JOIN", "PEERS"), others_start=("first", "last"))
def test_a_node_that_began_alone_returns_with_other_settings(cluster, storage, transport, setting, others_start):
    values = grown(cluster, 1, 3, storage, transport)
    first, *others = cluster.nodes
    cluster.stop_nodes()
    first.wipe()
    if setting == "KV_JOIN":
        first.join_through(others[0])
    else:
        first.list_peers(others)
    if others_start == "last":
        first.env |= EXISTING
        first.start()
    cluster.start_nodes(others)
    if others_start == "first":
        first.start()
    cluster.check_keys(values)

    first.stop()
    first.start()
    cluster.check_keys(values)


@matrix({"json-tcp-first-orders"}, storage=STORAGES, transport=TRANSPORTS, others_start=("first", "last"),
        name=("", "orders"))
def test_a_wiped_node_returns_to_a_recovered_cluster(cluster, storage, transport, others_start, name):
    cluster.create(3, storage=storage, transport=transport, env=QUICK | {"KV_CLUSTER": name})
    values = recovered(cluster, storage, transport)
    first, survivor, third = cluster.nodes
    for node in (first, third):
        node.join_through(survivor)
        node.start()
    cluster.wait_healthy()
    cluster.stop_nodes()
    survivor.wipe()

    if others_start == "last":
        survivor.start()
        survivor.stop()  # it now has the id that PEERS gives, and an empty log
        survivor.start()
    cluster.start_nodes([first, third])
    if others_start == "first":
        survivor.start()
    cluster.check_keys(values)


@matrix({"wal-http"}, storage=STORAGES, transport=TRANSPORTS)
def test_empty_nodes_wait_until_a_recovered_cluster_adds_them(cluster, storage, transport):
    values = recovered(cluster, storage, transport)
    first, survivor, third = cluster.nodes
    first.start()
    third.start()
    check_founds_nothing([first, third])
    assert "does not list this node" in first.log()

    add_member(survivor, first)
    cluster.wait_healthy([first, survivor])
    add_member(cluster.leader([first, survivor]), third)
    cluster.check_keys(values)


@matrix((), setting=("KV_JOIN", "PEERS"))
def test_a_wiped_node_returns_to_a_recovered_cluster_with_tls(cluster, setting):
    nodes = cluster.create(3, storage="wal", transport="tcp", env=QUICK)
    keys = cluster.folder / "certificates"
    subprocess.run([SCRIPTS / "make-certificates.sh", keys, "n1", "n2", "n3"], check=True, capture_output=True)
    for node in nodes:
        node.env.update(KV_TLS_CA=f"{keys}/ca.pem", KV_TLS_CERT=f"{keys}/{node.name}.pem",
                        KV_TLS_KEY=f"{keys}/{node.name}.key")
    values = recovered(cluster, "wal", "tcp")
    first, survivor, third = nodes
    for node in (first, third):
        node.env |= EXISTING
        node.start()
        add_member(survivor, node)
    cluster.wait_healthy()

    lose_folders([third])
    if setting == "KV_JOIN":
        third.join_through(first)
    third.start()
    cluster.check_keys(values)
    assert "has not added this node" not in third.log()


def test_an_empty_node_rejoins_a_cluster_whose_id_an_older_release_made_from_a_name_with_quotes(cluster):
    nodes = cluster.start(3, env=QUICK | {"KV_CLUSTER": "\'\"prod\"\'"})  # the id is that of "prod" with its quotes
    values = cluster.write_keys("kept", 2)
    cluster.wait_healthy()
    nodes[2].stop()
    nodes[2].wipe()
    nodes[2].env["KV_CLUSTER"] = '"prod"'
    nodes[2].start()
    cluster.check_keys(values)
