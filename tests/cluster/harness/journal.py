"""Processes of journal_node.cpp. Their ports are fixed, so a test needs a sandbox."""

import json
from collections.abc import Sequence
from typing import Any

from .shell import Background, Shell
from .waiting import wait_until

# Begins like the head of a session, which it is not in the logs of the first cluster versions.
LIKE_A_SESSION = b"\xffsub"


class JournalNode:
    def __init__(self, shell: Shell, number: int, traits: Sequence[str] = ()) -> None:
        self.shell, self.number, self.name, self.traits = shell, number, f"j{number}", list(traits)
        self.folder = shell.cwd / self.name
        self.process: Background
        self._asked = 0

    def start(self, program: object = "journal_node", *more_traits: str) -> None:
        self.process = self.shell.start(program, self.number, self.folder, *self.traits, *more_traits)
        self._asked = 0

    def attempt(self, *words: object) -> tuple[bool, str]:
        """Sends a request, with bytes in hexadecimal. Returns whether it succeeded, and the answer or the reason."""
        def answers() -> list[str]:
            has_ended = self.process.poll() is not None
            lines = self.process.output().split("\n")[:-1]
            assert not has_ended, f"{self.name} exited with status {self.process.returncode}: {lines[-1:]}"
            return lines[self._asked:]

        line = " ".join(word.hex() if isinstance(word, bytes) else str(word) for word in words)
        assert self.process.stdin is not None
        self.process.stdin.write(line.encode() + b"\n")
        outcome, _, text = wait_until(answers, f"{self.name} answers {line}", interval_s=0.002)[0].partition(" ")
        self._asked += 1
        return outcome == "ok", text

    def ask(self, *words: object) -> str:
        has_succeeded, text = self.attempt(*words)
        assert has_succeeded, f"{self.name} refuses {words}: {text}"
        return text

    def status(self) -> dict[str, Any]:
        return dict(json.loads(self.ask("status")))

    def lines(self, source: str = "journal") -> list[str]:
        """Returns INDEX:TIME:COMMAND for each command of the state, or of the `feed`."""
        return self.ask(source).split(",")[:-1]


def commands_in(lines: Sequence[str]) -> list[bytes]:
    return [bytes.fromhex(line.split(":")[2]) for line in lines]


def wait_level(nodes: Sequence[JournalNode], version: int) -> JournalNode:
    """Waits until the nodes have applied their whole log, and have this version. Returns the leader."""
    def leader() -> JournalNode | None:
        statuses = {node: node.status() for node in nodes}
        indexes = {status[name] for status in statuses.values() for name in ("lastApplied", "lastLogIndex")}
        if len(indexes) > 1 or indexes == {0} or any(each["clusterVersion"] != version for each in statuses.values()):
            return None
        return next((node for node in nodes if statuses[node]["leads"]), None)

    return wait_until(leader, f"the nodes have applied the same log, with cluster version {version}")
