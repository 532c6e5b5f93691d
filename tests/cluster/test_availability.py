"""Situations in which a healthy majority must keep serving, and the health checks must say so."""

import pytest

from harness import STORAGES, wait_until

KIB = 1024


def is_ready(node):
    return node.admin("GET", "/readyz").status == 200


def roles(node):
    return {member["id"]: member["role"] for member in node.admin("GET", "/raft/members").json["members"]}


@pytest.mark.parametrize("storage", STORAGES)
def test_overwrites_fit_a_small_volume_and_a_full_one_is_a_pause(cluster, sandbox, storage):
    node = cluster.create(1, storage=storage)[0]
    node.data_root = sandbox.volume(cluster.folder / "volume", size_mib=8)
    cluster.start_nodes([node])
    value = "x" * (64 * KIB)
    for number in range(300):
        assert node.put(f"k{number % 16}", value).status == 200

    replies = (node.put(f"more{number}", value) for number in range(128))
    refusal = next(reply for reply in replies if reply.status != 200)
    assert (refusal.status, refusal.json["error"]) == (507, "no_space")
    assert node.read("k0", "linearizable") == value
    wait_until(lambda: node.metric("out_of_space") == 1, "the node reports its volume")
    assert "Enlarge the volume" in node.explain()
    assert not is_ready(node)

    sandbox.run("mount", "-o", "remount,size=32m", str(node.data_root))
    wait_until(lambda: is_ready(node), "the node resumes")
    assert node.put("after", value).status == 200


def test_a_rolling_update_that_wipes_each_node_can_wait_for_readyz(cluster):
    cluster.start(3, storage="wal", transport="tcp")
    values = cluster.write_keys("kept", 3)
    cluster.wait_healthy()
    for node in 2 * cluster.awake():
        node.stop()
        node.wipe()
        node.start()
        wait_until(lambda: is_ready(node), f"{node.name} is ready")
    cluster.check_keys(values)


def test_a_joiner_that_never_answers_does_not_block_the_replacement_of_a_dead_voter(cluster):
    cluster.start(3)
    cluster.wait_healthy()
    leader, dead = cluster.leader(), cluster.followers()[0]
    absent, new = cluster.add(join=leader), cluster.add(join=leader)
    leader.admin("POST", "/raft/members", {"id": absent.name, "raftUrl": absent.raft_url})
    dead.kill()
    leader.admin("POST", "/raft/members", {"id": new.name, "raftUrl": new.raft_url, "replaces": dead.name})
    new.start()
    wait_until(lambda: is_ready(new), "the new node counts")
    assert roles(leader)[new.name] == "voter" and dead.name not in roles(leader)
    assert f"The change waits for {absent.name}." in leader.explain()


@pytest.mark.parametrize("storage", STORAGES)
def test_a_volume_within_a_read_only_root_works_and_is_not_called_damaged_when_full(cluster, sandbox, storage):
    node = cluster.create(1, storage=storage)[0]
    node.data_root = sandbox.volume(cluster.folder / "root", size_mib=1)
    sandbox.volume(node.folder, size_mib=8)
    sandbox.run("mount", "-o", "remount,ro", str(node.data_root))
    sandbox.run("fallocate", "--length", "8M", str(node.folder / "filler"))
    node.spawn()
    node.wait_logged("the disk is full")
    wait_until(lambda: node.metric("out_of_space") == 1, "the metrics say why the node waits")
    assert "damaged" not in node.log()

    (node.folder / "filler").unlink()
    node.wait_serving()
    values = cluster.write_keys("kept", 3)
    node.stop()
    cluster.start_nodes([node])
    cluster.check_keys(values)
    assert node.admin("GET", "/").status == 307
