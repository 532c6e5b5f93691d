"""Hosts of the example `sharded`. Their ports are fixed, so a test needs a sandbox."""

import json
import re
import signal
from pathlib import Path
from typing import Any

from .node import Reply, fetch
from .shell import Background, Shell
from .waiting import wait_until

GROUPS = range(1, 61)
KEYS = {46: "color", 50: "shape"}  # a key of each of these groups


def addresses(*numbers: int, ports: int = 7030) -> list[str]:
    return [f"127.0.0.1:{ports + number}" for number in numbers]


class Host:
    """A process of `sharded`. It answers a Workload as a kvserver does."""

    def __init__(self, shell: Shell, number: int) -> None:
        self.shell, self.number, self.name = shell, number, f"h{number}"
        self.url = f"http://127.0.0.1:{8030 + number}"
        self.folder = shell.cwd / f"shards-{number}"
        self.wrapper: list[str] = []  # a command that execs the program
        self.process: Background

    def start(self, program: object = "sharded", *arguments: str) -> None:
        self.process = self.shell.start(*self.wrapper, program, self.number, *arguments)
        self.process.wait_printed("runs. See its groups")

    def pause(self) -> None:
        self.process.pause()

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    def raftctl(self, *words: object, status: int = 0) -> str:
        return self.shell.run("raftctl", "--endpoints", self.url, "--timeout", 120, *words, status=status)

    def wait_until_safe(self) -> None:
        self.raftctl("wait")

    def ask(self, method: str, path: str, body: bytes | None = None) -> Reply:
        return fetch(method, self.url + path, body)

    def statuses(self) -> list[dict[str, Any]]:
        replies = [self.ask("GET", f"/raft/status?group={group}") for group in GROUPS]
        return [reply.json if reply.status == 200 else {} for reply in replies]

    def page(self, path: str) -> dict[str, Any]:
        """Returns the JSON of a page, or an empty dictionary if the host does not answer with 200."""
        reply = self.ask("GET", path)
        return dict(reply.json) if reply.status == 200 else {}

    def replicas(self) -> dict[int, dict[str, Any]]:
        return {replica["group"]: replica for replica in self.page("/raft/replicas").get("replicas", [])}

    def set_aside(self, group: int) -> list[dict[str, Any]]:
        return [each for each in self.page("/raft/set-aside").get("replicas", []) if each["group"] == str(group)]

    def wait_set_aside(self, group: int) -> dict[str, Any]:
        """Waits until the host has copied the replica, and so knows its size."""
        return wait_until(lambda: [each for each in self.set_aside(group) if each["bytes"]],
                          f"{self.name} sets group {group} aside", interval_s=0.1)[0]

    def discard_set_aside(self) -> None:
        """A host that is killed during a move may miss its removal from a group. It then keeps that replica."""
        if self.page("/raft/set-aside")["replicas"]:
            self.raftctl("discard-set-aside", self.number, "all")

    def give_way(self) -> str:
        """Waits until the host meets a stranger, and lets it join the cluster of that one."""
        wait_until(lambda: self.page("/raft/groups").get("stranger"), f"{self.name} meets a stranger", interval_s=0.1)
        return self.raftctl("give-way", self.number)

    def saved_values(self, replica: dict[str, Any]) -> dict[str, str]:
        """Saves a replica that is set aside in the file HOST-ID, and returns its content."""
        file = self.shell.cwd / f"{self.name}-{replica['id']}"
        file.unlink(missing_ok=True)  # a new disk may repeat an id
        self.raftctl("save-set-aside", self.number, replica["id"], file)
        return values_in(file.read_bytes())

    def files(self) -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in self.folder.rglob("*") if path.is_file()}

    def put(self, key: str, value: str) -> Reply:
        reply = self.ask("PUT", f"/values?key={key}", value.encode())
        assert reply.status in (0, 200, 503, 504), f"{self.name} answers a write with {reply}"
        return reply if reply.status in (0, 200) else Reply(0, reply.text)  # the outcome counts as unknown

    def write(self, key: str, value: str) -> None:
        """Repeats the write while its group has no leader."""
        wait_until(lambda: self.put(key, value).status == 200, f"{self.name} acknowledges {key}", interval_s=0.1)

    def wait_read(self, key: str) -> Any:
        """Returns the first answer to a read, which is never one from a stale replica."""
        def answer() -> Reply | None:
            reply = self.get(key)
            return reply if reply.status in (200, 404) else None

        return wait_until(answer, f"{self.name} answers a read of {key}", interval_s=0.1).json.get("value")

    def get(self, key: str, _consistency: str = "linearizable") -> Reply:
        reply = self.ask("GET", f"/values?key={key}")
        return Reply(200, json.dumps({"value": reply.text.rstrip("\n")})) if reply.status == 200 else reply

    def read(self, key: str) -> Any:
        reply = self.get(key)
        assert reply.status in (200, 404), f"{self.name} cannot read {key}: {reply}"
        return reply.json.get("value")


def start_hosts(shell: Shell, count: int, groups: object, *options: object, program: object = "sharded") -> list[Host]:
    """Starts a cluster, and creates these groups."""
    shell.need("sharded", "raftctl")
    hosts = [Host(shell, number) for number in range(1, count + 1)]
    for host in hosts:
        host.start(program, *addresses(*range(1, count + 1)), "--empty")
    hosts[0].raftctl("create-groups", groups, *options)
    return hosts


def raftctl(hosts: list[Host], *words: object, status: int = 0) -> str:
    """Runs raftctl with all of these hosts as its endpoints."""
    return hosts[0].shell.run("raftctl", "--endpoints", ",".join(host.url for host in hosts), *words, status=status)


def values_in(backup: bytes) -> dict[str, str]:
    """Returns those keys of a backup that, like their values, have only letters, digits and hyphens."""
    return {key.decode(): value.decode() for key, value in re.findall(rb'"([\w-]+)""([\w-]*)"', backup)}


def restore_on_spare(shell: Shell, backup: Path) -> Path:
    """Tries a backup out on a host 1 that has a network of its own. Returns the folder that this host leaves."""
    spare = Host(shell, 1)
    spare.wrapper = ["unshare", "--net", "sh", "-ec",
                     'PATH=$PATH:/usr/sbin:/sbin; ip link set lo up; mkdir -p spare; cd spare; exec "$@"', "sh"]
    spare.start("sharded", *addresses(1), "--empty")
    shell.run("nsenter", "--net", "--target", spare.process.pid, "raftctl", "--endpoints", spare.url, "restore", backup)
    assert spare.process.stop() == 0
    return shell.cwd / "spare" / spare.folder.name
