"""Volumes as containers get them: under a quota, with large blocks, or mounted inside a read-only image."""

import os
import shutil

import pytest

from harness import STORAGES, wait_until
from harness.loop_volume import loop_volume

KIB = 1024


def prepare(shell, *command):
    done = shell.attempt(*command)
    if done.returncode != 0:
        pytest.skip(f"the system refuses {command[0]} {command[1]}: {done.stderr.strip()}")


@pytest.mark.parametrize("storage, qgroup", [("wal", "1/1"), pytest.param("wal", "0/256", marks=pytest.mark.full),
                                             pytest.param("json", "0/256", marks=pytest.mark.full)])
def test_overwrites_go_on_under_a_btrfs_quota_and_a_full_one_is_a_pause(cluster, shell, storage, qgroup):
    """The system shows the quota of the subvolume, 0/256. Only a failed write reveals that of its parent, 1/1."""
    with loop_volume(shell, "btrfs", size_mib=1024) as volume:
        node = cluster.create(1, storage=storage, env={"RAFT_SNAPSHOT_THRESHOLD": "10"})[0]
        node.data_root = volume.folder / "limited"
        prepare(shell, "btrfs", "quota", "enable", volume.folder)
        prepare(shell, "btrfs", "qgroup", "create", "1/1", volume.folder)
        prepare(shell, "btrfs", "subvolume", "create", "-i", "1/1", node.data_root)
        prepare(shell, "btrfs", "qgroup", "limit", "24M", qgroup, volume.folder)
        cluster.start_nodes([node])
        value = "x" * (256 * KIB)
        for number in range(160):
            wait_until(lambda: node.put(f"k{number % 4}", value).status == 200, f"overwrite {number} succeeds")
        assert node.metric("free_bytes") < 24 * KIB * KIB

        keys = iter(range(200))
        wait_until(lambda: node.put(f"more{next(keys)}", value).status == 507, "the state fills the quota")
        shell.run("btrfs", "qgroup", "limit", "256M", qgroup, volume.folder)
        wait_until(lambda: node.metric("free_bytes") > 64 * KIB * KIB, "the node notices the new quota")
        wait_until(lambda: node.put("after", value).status == 200, "the node resumes")
        node.kill()
        cluster.start_nodes([node])
        assert node.read("after", "linearizable") == value
        node.stop()


def test_an_append_sends_no_acknowledged_write_to_the_device_again_although_blocks_have_16_kib(cluster, shell):
    """A changed byte on the device shows it, because the cache would undo the change."""
    with loop_volume(shell, "xfs", size_mib=320, mkfs_options=("-b", "size=16384")) as volume:
        node = cluster.create(1, storage="wal", env={"RAFT_SNAPSHOT_THRESHOLD": "1000"})[0]
        node.data_root = volume.folder
        cluster.start_nodes([node])
        for number in range(3):
            value = f"acknowledged-{number}"
            cluster.write("key", value)
            volume.damage(value.encode())
            cluster.write("key", "next")
            assert not volume.has(value.encode())
        node.kill()


def is_waiting(node):
    return all("its volume is full" in node.admin("GET", path).text for path in ("/raft/status", "/explain"))


@pytest.mark.parametrize("storage", STORAGES)
def test_a_node_waits_for_room_to_make_its_folder(cluster, sandbox, storage):
    node = cluster.create(1, storage=storage)[0]
    node.data_root = sandbox.volume(cluster.folder / "volume", size_mib=8)
    sandbox.run("mount", "-o", "remount,nr_inodes=1", str(node.data_root))
    node.spawn()
    node.wait_logged("the disk is full")
    node.stop()
    node.wait_logged("A signal has ended the wait for space")
    node.spawn()
    node.wait_logged("the disk is full")
    wait_until(lambda: is_waiting(node), "the status says why")
    sandbox.run("mount", "-o", "remount,nr_inodes=100", str(node.data_root))
    node.wait_serving()
    cluster.check_keys(cluster.write_keys("kept", 3))


def test_a_server_waits_for_room_to_join(cluster, sandbox):
    [leader] = cluster.start(1, storage="wal")
    node = cluster.add(join=leader, storage="wal")
    node.data_root = sandbox.volume(cluster.folder / "volume", size_mib=8)
    sandbox.run("fallocate", "--length", "8M", str(node.data_root / "filler"))
    node.spawn()
    node.wait_logged("no space is left on the volume.*The server retries")
    node.stop()
    node.spawn()
    node.wait_logged("no space is left on the volume")
    (node.data_root / "filler").unlink()
    node.wait_serving()
    cluster.check_keys(cluster.write_keys("kept", 3))


@pytest.mark.parametrize("storage", STORAGES)
def test_a_volume_opens_although_its_mount_point_lies_in_squashfs(cluster, shell, storage):
    if os.geteuid() != 0 or not shutil.which("mksquashfs"):
        pytest.skip("the test needs root and mksquashfs")
    node = cluster.create(1, storage=storage)[0]
    node.data_root = shell.cwd / "root"
    shell.run("mkdir", "-p", f"tree/{node.name}", "root", "volume")
    shell.run("mksquashfs", "tree", "image", "-quiet", "-no-progress")
    mounts = f"mount -o loop,ro {shell.cwd}/image {node.data_root} && mount --bind {shell.cwd}/volume {node.folder}"
    prepare(shell, "unshare", "--mount", "sh", "-c", mounts)
    node.wrapper = ["unshare", "--mount", "sh", "-c", mounts + ' && exec "$@"', "sh"]
    cluster.start_nodes([node])
    values = cluster.write_keys("kept", 3)
    node.stop()
    cluster.start_nodes([node])
    cluster.check_keys(values)
    assert list((shell.cwd / "volume").iterdir())
