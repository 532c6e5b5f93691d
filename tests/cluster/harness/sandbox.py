"""Network and mount namespaces for tests that need privileges.

The test process itself enters the namespaces. So its nodes, its requests and its commands all see the same network and
the same mounts, and nothing outside can be changed or reached.
"""

import ctypes
import functools
import os
import subprocess
from pathlib import Path

from .waiting import TIMEOUT_S, wait_until

CLONE_NEWNS = 0x00020000
CLONE_NEWUSER = 0x10000000
CLONE_NEWNET = 0x40000000


class SandboxUnavailable(Exception):
    """This system does not let the test make a namespace or a mount."""


class Sandbox:
    """A fresh network with only a loopback interface, and a private mount table."""

    def __init__(self) -> None:
        self._volumes: list[Path] = []
        # The kernel refuses a user namespace while the thread of an earlier test is still ending.
        wait_until(lambda: len(os.listdir("/proc/self/task")) == 1, "the test process has one thread")
        try:
            _gain_privileges()
            _unshare(CLONE_NEWNET | CLONE_NEWNS)
        except OSError as error:
            raise SandboxUnavailable(f"this system allows no namespaces: {error}") from error
        self._mount("--make-rprivate", "/")
        self.run("ip", "link", "set", "lo", "up")

    def run(self, *command: str) -> str:
        """Runs a command such as ip or tc, and returns its output. Fails if the command fails."""
        result = _run(*command)
        assert result.returncode == 0, f"{' '.join(command)}: {result.stderr}"
        return result.stdout

    def volume(self, path: Path, size_mib: int) -> Path:
        """Mounts an empty tmpfs of this size at the path, and returns the path."""
        path.mkdir(parents=True, exist_ok=True)
        self._mount("-t", "tmpfs", "-o", f"size={size_mib}m", "tmpfs", str(path))
        self._volumes.append(path)
        return path

    def close(self) -> None:
        for path in reversed(self._volumes):
            if path.is_mount():
                self.run("umount", "--lazy", str(path))

    @staticmethod
    def _mount(*arguments: str) -> None:
        result = _run("mount", *arguments)
        if result.returncode != 0:
            raise SandboxUnavailable(f"this system refuses `mount {' '.join(arguments)}`: {result.stderr.strip()}")


def hide_later_mounts() -> None:
    """Gives this thread, and the processes that it starts from now on, a mount table of their own."""
    try:
        _unshare(CLONE_NEWNS)
    except OSError as error:
        raise SandboxUnavailable(f"this system allows no namespaces: {error}") from error
    Sandbox._mount("--make-rprivate", "/")


@functools.cache
def _gain_privileges() -> None:
    """Becomes root of a new user namespace. Where there are none, the real root goes on without one."""
    user, group = os.geteuid(), os.getegid()
    try:
        _unshare(CLONE_NEWUSER)
    except OSError:
        if user == 0:
            return
        raise
    Path("/proc/self/setgroups").write_text("deny")
    Path("/proc/self/uid_map").write_text(f"0 {user} 1")
    Path("/proc/self/gid_map").write_text(f"0 {group} 1")


def _unshare(flags: int) -> None:
    # os.unshare needs Python 3.12, and Debian 12 has 3.11.
    if ctypes.CDLL(None, use_errno=True).unshare(flags) != 0:
        raise OSError(ctypes.get_errno(), f"unshare: {os.strerror(ctypes.get_errno())}")


def _run(*command: str) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, "PATH": os.environ["PATH"] + ":/usr/sbin:/sbin"}
    return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=TIMEOUT_S)
