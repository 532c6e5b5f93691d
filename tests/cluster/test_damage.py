"""Nodes with damaged, outdated or vanished folders lose no acknowledged write, and repair themselves."""

import re
import shutil

import pytest

from harness import QUICK, STORAGES, TRANSPORTS, stays_true, wait_until, wal
from harness.matrix import matrix

SEVERAL_ELECTIONS_S = 1.5
NO_SNAPSHOTS = {"RAFT_SNAPSHOT_THRESHOLD": "1000000"}
MIB = 1024 * 1024


def start(cluster, transport, storage="wal", size=3, env=QUICK):
    cluster.start(size, storage=storage, transport=transport, env=env | NO_SNAPSHOTS)
    cluster.wait_healthy()
    return cluster.nodes


def check_no_leader(nodes):
    stays_true(lambda: all(node.status().get("state") != "leader" for node in nodes), "no node leads",
               SEVERAL_ELECTIONS_S)


def damage_snapshot(node):
    file = next(node.folder.glob("snapshot*"))
    wal.flip_bit(file, file.stat().st_size // 2)


def damage_tail(node, damage):
    if damage == "lines":
        log = node.folder / "raft_log.jsonl"
        log.write_bytes(b"".join(log.read_bytes().splitlines(keepends=True)[:-10]))
        return
    last = wal.records(node.folder)[-1]
    if damage == "bit":
        last.flip_bit()
    elif damage == "page":
        wal.zero_page(last.file, last.end - 1)
    else:
        assert len(wal.segments(node.folder)) > 1
        last.file.unlink()


@matrix({"page-tcp-3", "lines-http-3"}, damage=("bit", "page", "segment", "lines"), transport=TRANSPORTS, size=(3, 5))
def test_a_node_that_lost_its_tail_elects_no_leader_without_it(cluster, damage, transport, size):
    if damage == "segment":  # on a busy machine, http and short timeouts are too slow for the large values
        start(cluster, "tcp", size=size, env={})
    else:
        start(cluster, transport, "json" if damage == "lines" else "wal", size)
    values = cluster.write_keys("large", 17 if damage == "segment" else 0, size=MIB)
    cluster.wait_converged()
    behind = cluster.followers()[:size // 2]
    for node in behind:
        node.stop()
    values |= cluster.write_keys("key", 15, size=300)
    cluster.wait_converged()
    for node in cluster.nodes:
        node.env |= QUICK | {"KV_TRANSPORT": transport}
    victim, *intact = cluster.awake()
    cluster.stop_nodes()
    damage_tail(victim, damage)

    for node in (victim, *behind):
        node.start()
    check_no_leader([victim, *behind])
    assert {"repair", "abstention"} & victim.status().keys()
    for node in intact:
        node.start()
    cluster.check_keys(values)
    assert victim.metric("damage_found_total") >= 1


@matrix({"wal-tcp-copy"}, storage=STORAGES, transport=TRANSPORTS, first=("copy", "witness"))
def test_a_node_on_an_old_copy_elects_no_leader_without_the_later_writes(cluster, storage, transport, first):
    victim, witness, intact = start(cluster, transport, storage)
    victim.stop()
    shutil.copytree(victim.folder, cluster.folder / "copy")
    victim.start()
    # The witness has certainly seen this start once it has won the vote of the victim, or voted for it.
    intact.stop()
    cluster.write("witnessed", "1")
    intact.start()
    cluster.wait_healthy()
    witness.stop()
    values = cluster.write_keys("key", 10)
    cluster.stop_nodes()
    victim.wipe()
    shutil.move(cluster.folder / "copy", victim.folder)

    for node in (victim, witness) if first == "copy" else (witness, victim):
        node.start()
    check_no_leader([victim, witness])
    assert "rolled-back disk" in victim.log()
    intact.start()
    cluster.check_keys(values)


@matrix({"tcp-3"}, transport=TRANSPORTS, size=(3, 5))
def test_nodes_with_different_damaged_entries_repair_each_other(cluster, transport, size):
    nodes = start(cluster, transport, size=size)
    values = cluster.write_keys("key", 20)
    cluster.wait_converged()
    cluster.stop_nodes()
    for number, node in enumerate(nodes):
        wal.entry_with(node.folder, f"<key{3 * number}>").flip_bit()

    nodes[0].start()
    assert nodes[0].metric("repairing") == 1
    assert nodes[0].admin("GET", "/readyz").status == 503
    assert nodes[0].get("key0").status == 503
    for node in nodes[1:]:
        node.start()
    cluster.check_keys(values)
    assert [(node.metric("damage_found_total"), node.metric("repairs_total")) for node in nodes] == [(1, 1)] * size

    cluster.stop_nodes()
    cluster.start_nodes(nodes)
    cluster.check_keys(values)
    assert [node.metric("damage_found_total") for node in nodes] == [0] * size


@matrix({"http-3"}, transport=TRANSPORTS, size=(1, 3))
def test_an_entry_without_an_intact_copy_is_named_and_never_skipped(cluster, transport, size):
    nodes = start(cluster, transport, size=size)
    values = cluster.write_keys("key", 10)
    cluster.wait_converged()
    cluster.stop_nodes()
    copies = [wal.entry_with(node.folder, "<key5>") for node in nodes]
    for copy in copies:
        copy.flip_bit()

    for node in nodes:
        node.start()
    check_no_leader(nodes)
    for node in nodes:
        assert re.search(rf"repairs its data: .*\bentry {copies[0].index}\b", node.explain())
        assert node.put("key5", "guess").status == 409

    nodes[0].stop()
    copies[0].flip_bit()
    nodes[0].start()
    cluster.check_keys(values)


@matrix({"tcp-oldest"}, transport=TRANSPORTS, intact=("oldest", "newest"))
def test_one_intact_snapshot_repairs_the_other_nodes(cluster, transport, intact):
    nodes = start(cluster, transport)
    values = {}
    for node in nodes:
        values |= cluster.write_keys(node.name, 5, size=1000)
        cluster.wait_converged()
        node.take_snapshot()
    values |= cluster.write_keys("later", 5)
    cluster.wait_converged()
    cluster.stop_nodes()
    for node in nodes[1:] if intact == "oldest" else nodes[:-1]:
        damage_snapshot(node)

    cluster.start_nodes(nodes)
    cluster.check_keys(values)


@matrix({"wal-tcp"}, storage=STORAGES, transport=TRANSPORTS)
def test_a_follower_catches_up_although_the_snapshot_of_the_leader_is_damaged(cluster, storage, transport):
    start(cluster, transport, storage)
    late = cluster.followers()[0]
    late.stop()
    late.wipe()
    values = cluster.write_keys("key", 10, size=50000)
    cluster.wait_converged()
    wait_until(lambda: cluster.leader().status().get("mayFail") == 0, "the leader misses the follower")
    for node in cluster.awake():
        node.take_snapshot()
        damage_snapshot(node)

    late.start()
    cluster.check_keys(values)


@matrix({"entry-follower"}, place=("entry", "snapshot"), role=("follower", "leader"))
def test_the_scrub_repairs_damage_that_nobody_has_read(cluster, place, role):
    start(cluster, "tcp")
    victim = cluster.leader() if role == "leader" else cluster.followers()[0]
    values = cluster.write_keys("early", 5, size=1000)
    cluster.wait_converged()
    victim.take_snapshot()
    values |= cluster.write_keys("key", 5)
    cluster.wait_converged()
    if place == "entry":
        wal.entry_with(victim.folder, "<key2>").flip_bit()
    else:
        damage_snapshot(victim)

    wait_until(lambda: victim.metric("repairs_total") == 1, "the node has repaired itself")
    assert victim.metric("damage_found_total") == 1
    cluster.check_keys(values)
    victim.stop()
    victim.start()
    assert victim.metric("damage_found_total") == 0


@matrix({"wal-tcp"}, storage=STORAGES, transport=TRANSPORTS)
def test_torn_writes_on_all_nodes_need_no_operator(cluster, storage, transport):
    nodes = start(cluster, transport, storage)
    values = cluster.write_keys("key", 10)
    cluster.wait_converged()
    for node in nodes:
        node.pause()
    for node in nodes:
        node.kill()
        if storage == "wal":
            wal.overwrite(*wal.end(node.folder), b"half of a write " * 4)
        else:
            with (node.folder / "raft_log.jsonl").open("ab") as log:
                log.write(b'{"index":99,"te')

    cluster.start_nodes(nodes)
    cluster.check_keys(values)


def check_fails_by_itself(node):
    wait_until(lambda: node.status().get("failure"), f"{node.name} fails")
    assert node.put("later", "1").status == 503
    assert node.admin("GET", "/livez").status == 503


@matrix({"json-http-deleted"}, storage=STORAGES, transport=TRANSPORTS, folders_are=("deleted", "moved"))
def test_nodes_whose_folders_vanish_stop_acknowledging(cluster, storage, transport, folders_are):
    nodes = start(cluster, transport, storage)
    leader = cluster.leader()
    for node in nodes:
        if folders_are == "deleted":
            node.pause()  # A running node could create a file in the folder that is being emptied.
            node.wipe()
            node.resume()
        else:
            node.folder.rename(cluster.folder / f"moved-{node.name}")
    if folders_are == "deleted":
        assert leader.put("key", "1").status != 200
    for node in nodes:
        check_fails_by_itself(node)


@pytest.mark.parametrize("storage", ["wal", pytest.param("json", marks=pytest.mark.full)])
def test_a_node_whose_volume_is_unmounted_fails(cluster, sandbox, storage):
    victim, *others = cluster.create(3, storage=storage, env=QUICK)
    sandbox.volume(victim.folder, size_mib=64)
    cluster.start_nodes(cluster.nodes)
    values = cluster.write_keys("key", 3)
    cluster.wait_healthy()

    sandbox.run("umount", "--lazy", str(victim.folder))
    check_fails_by_itself(victim)
    values |= cluster.write_keys("other", 3, among=others)

    victim.stop()
    victim.env["KV_CLUSTER_STATE"] = "existing"
    victim.start()
    cluster.check_keys(values)
