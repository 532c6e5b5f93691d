"""The scrub finds damage that only the device has, and the node heals it."""

import re
from pathlib import Path

import pytest

from harness import wait_until
from harness.loop_volume import loop_volume
from harness.matrix import matrix

# With data=journal, ext4 cannot read past its cache.
VOLUMES = {"ext4": ("ext4", "defaults"), "xfs": ("xfs", "defaults"), "btrfs": ("btrfs", "defaults"),
           "journal": ("ext4", "data=journal")}
# Large writes get large folios, which the kernel keeps if it is asked to drop only a part of one.
COMMANDS = ["a" * 450_000 + f"<command {number}>" + "a" * 450_000 for number in range(3)]
STORED_BYTES = sum(map(len, COMMANDS))


class ScrubbingNode:
    """A process of scrubbing_node.cpp."""

    def __init__(self, shell, *arguments):
        self.process = shell.start("scrubbing_node", *arguments)

    def ask(self, line):
        def replies():
            assert self.process.poll() is None, self.process.output()
            return re.findall(r"(?m)^(done|state=.*)\n", self.process.output())

        count = len(replies())
        self.process.stdin.write(line.encode() + b"\n")
        return wait_until(lambda: replies()[count:], "the node replies")[0]

    def show(self):
        return dict(field.split("=") for field in self.ask("show").split())

    def state(self):
        """Waits until the node leads, and returns the size and the hash of its state."""
        return wait_until(lambda: self.show()["state"].replace("unknown", ""), "the node answers a query")

    def findings(self):
        return re.findall(r"the scrub (?:found damage|could not read the storage): (\S+):", self.process.output())

    def wait_passes(self):
        wanted = int(self.show()["scrubbed"]) + 3 * STORED_BYTES
        wait_until(lambda: int(self.show()["scrubbed"]) >= wanted, "the scrub has made a whole pass")

    def stop(self):
        self.process.stdin.close()
        assert self.process.wait(60) == 0


@matrix(["ext4-wal-snapshot", "ext4-shared-snapshot", "xfs-wal-log", "btrfs-shared-log", "journal-wal-snapshot"],
        kind=list(VOLUMES), storage=["wal", "shared"], part=["log", "snapshot"])
@pytest.mark.label("unit")
def test_a_node_finds_and_heals_a_byte_that_changed_below_the_cache(shell, addresses, kind, storage, part):
    shell.need("scrubbing_node")
    file_system, options = VOLUMES[kind]
    address = addresses.address(1)
    with loop_volume(shell, file_system, size_mib=512, options=options) as volume:
        arguments = (storage, volume.folder / "data", f"{address.host}:{address.tcp_port}")
        node = ScrubbingNode(shell, *arguments)
        for command in COMMANDS:
            node.ask(command)
        # Only a snapshot has these two side by side.
        node.ask("<in the ")
        node.ask("snapshot>")
        if part == "snapshot":
            node.ask("snapshot")
        state = node.state()
        node.wait_passes()
        assert node.findings() == []

        volume.damage(b"<in the snapshot>" if part == "snapshot" else b"<command 1>")

        file = wait_until(node.findings, "the scrub finds the damage")[0]
        assert file.endswith(".wal" if part == "log" else "snapshot")
        if part == "log":
            wait_until(lambda: not Path(file).exists(), "the damaged file has left the log")
        # If the cache still has the entry, a shared log only moves it, and a repair needs no snapshot.
        is_cached = part == "log" and kind != "journal"
        repairs = "0" if is_cached and storage == "shared" else "1"
        wait_until(lambda: node.show()["repairs"] == repairs, "the node has repaired its storage")
        node.wait_passes()
        assert (node.state(), node.show()["repairs"], set(node.findings())) == (state, repairs, {file})
        if is_cached and storage == "wal":
            assert not (volume.folder / "data/snapshot").exists()
        node.stop()

        volume.mount_again()
        node = ScrubbingNode(shell, *arguments)
        node.wait_passes()
        assert (node.state(), node.show()["damage"], node.findings()) == (state, "0", [])
        node.stop()
