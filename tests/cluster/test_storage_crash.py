"""wal_storage loses nothing acknowledged in a crash. The stage test-asan also runs this file."""

import pytest

from harness import SEED
from harness.loop_volume import loop_volume

pytestmark = pytest.mark.label("unit")


def test_200_kills_lose_nothing(shell):
    shell.need("storage_crash")
    folder = shell.cwd / "data"
    folder.mkdir()
    shell.run("storage_crash", folder, 200, SEED)


def test_50_power_failures_lose_nothing(shell):
    shell.need("storage_crash")
    with loop_volume(shell, "ext4", size_mib=64) as volume:
        shell.run("storage_crash", volume.folder, 50, SEED, volume.device)
