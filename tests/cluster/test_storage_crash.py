"""wal_storage loses nothing acknowledged in a crash. The stage test-asan also runs this file."""

import contextlib
import os

import pytest

from harness import SEED

pytestmark = pytest.mark.label("unit")


def test_200_kills_lose_nothing(shell):
    shell.need("storage_crash")
    folder = shell.cwd / "data"
    folder.mkdir()
    shell.run("storage_crash", folder, 200, SEED)


def test_50_power_failures_lose_nothing(shell):
    def prepare(*command):
        done = shell.attempt(*command)
        if done.returncode != 0:
            pytest.skip(f"power failures need ext4 on a loop device, and {command[0]} fails: {done.stderr.strip()}")
        return done.stdout.strip()

    shell.need("storage_crash")
    if os.geteuid() != 0:
        pytest.skip("power failures need root")
    folder = shell.cwd / "mounted"
    folder.mkdir()
    shell.run("truncate", "--size", "64M", "disk")
    prepare("mkfs.ext4", "-q", "-F", "disk")
    with contextlib.ExitStack() as stack:
        device = prepare("losetup", "--find", "--show", "disk")
        stack.callback(shell.run, "losetup", "--detach", device)
        prepare("mount", device, folder)
        stack.callback(shell.attempt, "umount", folder)
        shell.run("storage_crash", folder, 50, SEED, device)
