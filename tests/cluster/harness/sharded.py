"""Hosts of the example `sharded`. Their ports are fixed, so a test needs a sandbox."""

import json
from pathlib import Path
from typing import Any

from .node import Reply, fetch
from .shell import Background, Shell

GROUPS = range(1, 61)


def addresses(*numbers: int) -> list[str]:
    return [f"127.0.0.1:{7030 + number}" for number in numbers]


class Host:
    """A process of `sharded`. It answers a Workload as a kvserver does."""

    def __init__(self, shell: Shell, number: int) -> None:
        self.shell, self.number, self.name = shell, number, f"h{number}"
        self.url = f"http://127.0.0.1:{8030 + number}"
        self.folder = shell.cwd / f"shards-{number}"
        self.process: Background

    def start(self, program: object = "sharded", *arguments: str) -> None:
        self.process = self.shell.start(program, self.number, *arguments)
        self.process.wait_printed("runs. See its groups")

    def raftctl(self, *words: object, status: int = 0) -> str:
        return self.shell.run("raftctl", "--endpoints", self.url, "--timeout", 120, *words, status=status)

    def wait_until_safe(self) -> None:
        """Needs one host of this release, because older ones do not list their groups."""
        self.raftctl("wait")

    def ask(self, method: str, path: str, body: bytes | None = None) -> Reply:
        return fetch(method, self.url + path, body)

    def statuses(self) -> list[dict[str, Any]]:
        replies = [self.ask("GET", f"/raft/status?group={group}") for group in GROUPS]
        return [reply.json if reply.status == 200 else {} for reply in replies]

    def files(self) -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in self.folder.rglob("*") if path.is_file()}

    def put(self, key: str, value: str) -> Reply:
        reply = self.ask("PUT", f"/values?key={key}", value.encode())
        assert reply.status in (0, 200, 503, 504), f"{self.name} answers a write with {reply}"
        return reply if reply.status in (0, 200) else Reply(0, reply.text)  # the outcome counts as unknown

    def get(self, key: str, _consistency: str = "linearizable") -> Reply:
        reply = self.ask("GET", f"/values?key={key}")
        return Reply(200, json.dumps({"value": reply.text.rstrip("\n")})) if reply.status == 200 else reply

    def read(self, key: str) -> Any:
        reply = self.get(key)
        assert reply.status in (200, 404), f"{self.name} cannot read {key}: {reply}"
        return reply.json.get("value")
