"""A file system on a loop device, for tests that need a device below the page cache. It needs the real root."""

import contextlib
import errno
import os
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import pytest

from .sandbox import SandboxUnavailable, hide_later_mounts
from .shell import Shell


@dataclass(frozen=True)
class LoopVolume:
    shell: Shell
    image: Path
    device: str
    folder: Path
    options: str

    def mount_again(self) -> None:
        """Empties the cache of the volume."""
        self.shell.run("umount", self.folder)
        self.shell.run("mount", "-o", self.options, self.device, self.folder)

    def has(self, text: bytes) -> bool:
        """Returns true if the device has the text."""
        with self.image.open("rb", buffering=0) as image:
            return any(text in data for _, data in _written_parts(image.fileno()))

    def damage(self, text: bytes) -> None:
        """Changes the first byte of each copy of the text on the device. The cache of the volume keeps its bytes."""
        self.shell.run("sync", "--file-system", self.folder)
        with self.image.open("r+b", buffering=0) as image:
            places = [begin + found.start() for begin, data in _written_parts(image.fileno())
                      for found in re.finditer(re.escape(text), data)]
            assert places, f"the device does not have {text!r}"
            for place in places:
                os.pwrite(image.fileno(), bytes([text[0] ^ 1]), place)


@contextlib.contextmanager
def loop_volume(shell: Shell, kind: str, size_mib: int, options: str = "defaults",
                mkfs_options: Sequence[str] = ()) -> Iterator[LoopVolume]:
    """Formats and mounts a new image in the folder of the shell, or skips the test with the reason."""
    def prepare(*command: object) -> str:
        done = shell.attempt(*command)
        if done.returncode != 0:
            pytest.skip(f"the test needs {kind} on a loop device, and {command[0]} fails: {done.stderr.strip()}")
        return done.stdout.strip()

    if os.geteuid() != 0:
        pytest.skip("a loop device needs root")
    # The sandbox of another test would copy the mount. The file system would then outlast `umount`.
    try:
        hide_later_mounts()
    except SandboxUnavailable as reason:
        pytest.skip(str(reason))
    image, folder = shell.cwd / "disk", shell.cwd / "mounted"
    folder.mkdir()
    shell.run("truncate", "--size", f"{size_mib}M", image)
    prepare(f"mkfs.{kind}", "-q", *mkfs_options, image)
    with contextlib.ExitStack() as stack:
        device = prepare("losetup", "--find", "--show", image)
        stack.callback(shell.run, "losetup", "--detach", device)
        prepare("mount", "-o", options, device, folder)
        stack.callback(shell.attempt, "umount", "--lazy", folder)  # after a failure, a program may still use it
        yield LoopVolume(shell, image, device, folder, options)


def _written_parts(descriptor: int) -> Iterator[tuple[int, bytes]]:
    """Returns the parts of a sparse file between its holes, each with its offset."""
    end = 0
    while True:
        try:
            begin = os.lseek(descriptor, end, os.SEEK_DATA)
        except OSError as error:
            if error.errno != errno.ENXIO:
                raise
            return
        end = os.lseek(descriptor, begin, os.SEEK_HOLE)
        yield begin, os.pread(descriptor, end - begin, begin)
