"""Clients that write and read while a test disturbs the cluster, and the checks of their history."""

import itertools
import random
import subprocess
import threading
import time
from collections.abc import Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from .node import Node, Reply
from .waiting import TIMEOUT_S, wait_until

CLIENTS = 4
SHARED_KEYS = [f"shared-{number}" for number in range(3)]
PACE_S = 0.01  # limits the load; no result depends on it


@dataclass(frozen=True)
class Operation:
    """A line of the history that docs/using/linearizability.md describes."""

    client: str
    kind: str
    key: str
    value: str | None
    outcome: str
    invoked_ns: int
    responded_ns: int
    index: int = 0  # of the entry of an acknowledged write

    def line(self) -> str:
        responded = "-" if self.outcome == "unknown" else self.responded_ns
        return f"{self.client} {self.kind} {self.key} {self.value or '-'} {self.outcome} {self.invoked_ns} {responded}"


class Workload:
    """Runs the clients for the duration of a `with` block.

    Each write has its own value. Keys that are written once reveal lost writes, and shared keys reveal stale reads.
    """

    def __init__(self, nodes: Sequence[Node], seed: int) -> None:
        self.history: list[Operation] = []
        self._nodes = list(nodes)
        self._seed = seed
        self._stop = threading.Event()
        self._pool = ThreadPoolExecutor(CLIENTS)
        self._clients: list[Future[None]] = []

    def __enter__(self) -> "Workload":
        self._clients = [self._pool.submit(self._run_client, f"c{number}") for number in range(CLIENTS)]
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._pool.shutdown()
        for client in self._clients:
            client.result()

    def wait_progress(self, count: int = 100) -> None:
        """Waits until this many writes and this many reads that begin from now on have succeeded."""
        begin_ns = time.monotonic_ns()

        def has_progressed() -> bool:
            for client in self._clients:
                if client.done():
                    client.result()
            kinds = [done.kind for done in list(self.history) if done.outcome == "ok" and done.invoked_ns > begin_ns]
            return min(kinds.count("put"), kinds.count("get")) >= count

        wait_until(has_progressed, f"{count} more writes and reads have succeeded")

    def check(self, nodes: Sequence[Node], checker: Path, history_file: Path) -> None:
        """Checks that each node has every acknowledged write, and that the history is linearizable.

        The clients must have stopped and the nodes converged. `checker` is the program raft_linearizability.
        """
        writes = [done for done in self.history if done.kind == "put"]
        acknowledged = [write for write in writes if write.outcome == "ok" and write.key not in SHARED_KEYS]
        assert acknowledged, "no write was acknowledged"
        for node in nodes:
            lost = [write.key for write in acknowledged if node.read(write.key) != write.value]
            assert not lost, f"{node.name} lacks {len(lost)} of {len(acknowledged)} acknowledged writes: {lost[:10]}"
            # These reads also let the checker see a refused write that took effect.
            for key in {write.key for write in writes if write.outcome != "ok"} | set(SHARED_KEYS):
                invoked_ns = time.monotonic_ns()
                value = node.read(key)
                self.history.append(Operation(node.name, "get", key, value, "ok", invoked_ns, time.monotonic_ns()))

        history_file.write_text("".join(done.line() + "\n" for done in self.history))
        verdict = subprocess.run([checker, history_file], capture_output=True, text=True, timeout=TIMEOUT_S)
        assert verdict.returncode == 0, f"{history_file}: {verdict.stdout}{verdict.stderr}"

    def _run_client(self, client: str) -> None:
        draw = random.Random(f"{self._seed} {client}")
        targets = itertools.cycle(self._nodes)
        target = next(targets)
        for number in itertools.count():
            if self._stop.wait(PACE_S):
                return
            value = f"{client}.{number}"
            key = draw.choice(SHARED_KEYS) if number % 2 else value
            if not self._put(client, target, key, value):
                target = next(targets)
            self._get(client, draw.choice(self._nodes), draw.choice(SHARED_KEYS))

    def _put(self, client: str, node: Node, key: str, value: str) -> bool:
        invoked_ns = time.monotonic_ns()
        reply = node.put(key, value)
        outcome, index = _outcome_of_write(reply), int(reply.headers.get("x-raft-index", 0))
        self.history.append(Operation(client, "put", key, value, outcome, invoked_ns, time.monotonic_ns(), index))
        return outcome == "ok"

    def _get(self, client: str, node: Node, key: str) -> None:
        invoked_ns = time.monotonic_ns()
        reply = node.get(key, "linearizable")
        assert reply.status in (0, 200, 404, 409, 503), f"{node.name} answers a read with {reply}"
        if reply.status in (200, 404):
            value = reply.json.get("value")
            self.history.append(Operation(client, "get", key, value, "ok", invoked_ns, time.monotonic_ns()))


def _outcome_of_write(reply: Reply) -> str:
    """Follows "When a write fails" in docs/operating/kvserver.md."""
    assert reply.status in (0, 200, 409, 503), f"a write was answered with {reply}"
    if reply.status == 0:
        return "unknown" if reply.was_sent else "failed"
    if reply.status == 200:
        return "ok"
    return "unknown" if reply.json["error"] == "timeout" else "failed"
