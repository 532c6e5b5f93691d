"""Clients that write and read while a test disturbs the cluster, and the checks of their history."""

import itertools
import random
import subprocess
import threading
import time
from collections.abc import Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

from .history import Content, Operation, outcome_of_write
from .node import Node
from .waiting import TIMEOUT_S, wait_until

CLIENTS = 4
SHARED_KEYS = [f"shared-{number}" for number in range(3)]
PACE_S = 0.01  # limits the load; no result depends on it


class Workload:
    """Runs the clients for the duration of a `with` block.

    Each write has its own value. Keys that are written once reveal lost writes, and shared keys reveal stale reads.
    With `patience_s`, every second client gives up a request after this time. So some clients go on while a node is
    paused, and the others get its late answers.
    """

    def __init__(self, nodes: Sequence[Node], seed: int, *, clients: int = CLIENTS, pace_s: float = PACE_S,
                 patience_s: float | None = None) -> None:
        self.history: list[Operation] = []
        self.sent: dict[str, int] = {}  # the number of writes of each client
        self.contents: dict[str, Content] = {}  # by node, as check() has read them
        impatient = [replace(node, request_timeout_s=patience_s) for node in nodes] if patience_s else nodes
        self._nodes_of = {f"c{number}": list(nodes if number % 2 else impatient) for number in range(clients)}
        self._pace_s = pace_s
        self._seed = seed
        self._stop = threading.Event()
        self._pool = ThreadPoolExecutor(clients)
        self._clients: list[Future[None]] = []

    def __enter__(self) -> "Workload":
        self._clients = [self._pool.submit(self._run_client, name, nodes) for name, nodes in self._nodes_of.items()]
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._pool.shutdown()
        for client in self._clients:
            client.result()

    def writes(self) -> list[Operation]:
        return [done for done in list(self.history) if done.kind == "put"]

    def count_acknowledged(self) -> int:
        return sum(write.outcome == "ok" for write in self.writes())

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
        writes = self.writes()
        acknowledged = [write for write in writes if write.outcome == "ok" and write.key not in SHARED_KEYS]
        assert acknowledged, "no write was acknowledged"
        keys = sorted({write.key for write in writes} | set(SHARED_KEYS))
        self.contents = {node.name: {key: self._read_back(node, key) for key in keys} for node in nodes}
        for name, content in self.contents.items():
            lost = [write.key for write in acknowledged if content[write.key] != write.value]
            assert not lost, f"{name} lacks {len(lost)} of {len(acknowledged)} acknowledged writes: {lost[:10]}"

        history_file.write_text("".join(done.line() + "\n" for done in self.history))
        verdict = subprocess.run([checker, history_file], capture_output=True, text=True, timeout=TIMEOUT_S)
        assert verdict.returncode == 0, f"{history_file}: {verdict.stdout}{verdict.stderr}"

    def _read_back(self, node: Node, key: str) -> str | None:
        """Records the read, so that the checker also sees a refused write that took effect."""
        invoked_ns = time.monotonic_ns()
        value = node.read(key)
        self.history.append(Operation(node.name, "get", key, value, "ok", invoked_ns, time.monotonic_ns()))
        return value

    def _run_client(self, client: str, nodes: Sequence[Node]) -> None:
        draw = random.Random(f"{self._seed} {client}")
        targets = itertools.cycle(nodes)
        target = next(targets)
        for number in itertools.count():
            if self._stop.wait(self._pace_s):
                return
            value = f"{client}.{number}"
            key = draw.choice(SHARED_KEYS) if number % 2 else value
            self.sent[client] = number + 1
            if not self._put(client, target, key, value):
                target = next(targets)
            self._get(client, draw.choice(nodes), draw.choice(SHARED_KEYS))
            if number % 10 == 9:  # one of the keys that this client has written once
                self._get(client, draw.choice(nodes), f"{client}.{draw.randrange(0, number, 2)}")

    def _put(self, client: str, node: Node, key: str, value: str) -> bool:
        invoked_ns = time.monotonic_ns()
        reply = node.put(key, value)
        outcome, index = outcome_of_write(reply), int(reply.headers.get("x-raft-index", 0))
        self.history.append(Operation(client, "put", key, value, outcome, invoked_ns, time.monotonic_ns(), index))
        return outcome == "ok"

    def _get(self, client: str, node: Node, key: str) -> None:
        invoked_ns = time.monotonic_ns()
        reply = node.get(key, "linearizable")
        assert reply.status in (0, 200, 404, 409, 503), f"{node.name} answers a read with {reply}"
        if reply.status in (200, 404):
            value = reply.json.get("value")
            self.history.append(Operation(client, "get", key, value, "ok", invoked_ns, time.monotonic_ns()))
