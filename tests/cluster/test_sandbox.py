"""Faults that need privileges: a full volume, and a network that loses all packets for one node."""

import errno

import pytest

from harness import STORAGES, wait_until

MIB = 1024 * 1024


@pytest.mark.parametrize("storage", STORAGES)
def test_a_follower_with_a_full_volume_catches_up_when_there_is_room_again(cluster, sandbox, storage):
    nodes = cluster.create(3, storage=storage)
    small = nodes[2]
    small.data_root = sandbox.volume(cluster.folder / "volume", size_mib=32)
    if cluster.start_nodes(nodes) is small:
        small.stop()
        cluster.leader(nodes[:2])
        small.start()
    cluster.write("before", "1")
    cluster.wait_converged()

    ballast = small.data_root / "ballast"
    with pytest.raises(OSError) as refusal:
        ballast.write_bytes(bytes(32 * MIB))
    assert refusal.value.errno == errno.ENOSPC
    values = {f"large{number}": str(number) * MIB for number in range(4)}
    for key, value in values.items():
        cluster.write(key, value, among=nodes[:2])
    assert small.get("large3").status != 200

    small.kill()
    ballast.unlink()
    small.start()
    cluster.wait_converged()
    assert small.read("before") == "1"
    assert [key for key, value in values.items() if small.read(key) != value] == []


def test_a_follower_without_a_route_is_reported_and_catches_up_later(cluster, sandbox):
    nodes = cluster.start(3)
    cut_off = cluster.followers()[0]
    others = [node for node in nodes if node is not cut_off]

    route = ("blackhole", cut_off.address.host, "table", "local")
    sandbox.run("ip", "route", "add", *route)
    assert cut_off.status() == {}
    cluster.write("key", "value", among=others)
    wait_until(lambda: cluster.leader(others).status().get("mayFail") == 0, "the leader misses the follower")

    sandbox.run("ip", "route", "delete", *route)
    cluster.wait_converged()
    assert [node.read("key") for node in nodes] == ["value"] * 3
