"""A group of kvserver nodes on loopback addresses."""

import os
import re
from collections.abc import Sequence
from pathlib import Path

from .addresses import AddressBlock
from .history import violations
from .node import Node
from .waiting import TIMEOUT_S, wait_until
from .workload import Workload

STORAGES = ("json", "wal")
TRANSPORTS = ("http", "tcp")
COMBINATIONS = [(storage, transport) for storage in STORAGES for transport in TRANSPORTS]
# Settings for tests that wait for several elections, or for none to happen.
QUICK = {"KV_ELECTION_TIMEOUT_MS": "200", "KV_HEARTBEAT_MS": "40"}

SANITIZER_REPORT = re.compile(r"^.*(?:(?:ERROR|WARNING): \w+Sanitizer|: runtime error: ).*$", re.MULTILINE)
REPORTED_LOG_LINES = 60


class Cluster:
    """Owns the nodes of one test, named n1, n2 and so on. No process of theirs survives close()."""

    def __init__(self, binary: Path, folder: Path, timeout_s: float = TIMEOUT_S) -> None:
        self.timeout_s = timeout_s  # for a start, an election, a write and convergence
        self.folder = folder
        self.nodes: list[Node] = []
        self.addresses = AddressBlock()
        self._binary = binary

    def start(self, size: int = 3, *, storage: str = "json", transport: str = "http", binary: Path | None = None,
              env: dict[str, str] | None = None) -> list[Node]:
        """Creates founders, starts them and waits for a leader."""
        nodes = self.create(size, storage=storage, transport=transport, binary=binary, env=env)
        self.start_nodes(nodes)
        return nodes

    def create(self, size: int = 3, *, storage: str = "json", transport: str = "http", binary: Path | None = None,
               env: dict[str, str] | None = None) -> list[Node]:
        """Creates founders that have each other in PEERS, without starting them."""
        nodes = [self.add(storage=storage, transport=transport, binary=binary, env=env) for _ in range(size)]
        for node in nodes:
            peers = [peer for peer in nodes if peer is not node]
            node.env.setdefault("PEERS", ",".join(peer.raft_url for peer in peers))
            node.env.setdefault("PEER_IDS", ",".join(peer.name for peer in peers))
        return nodes

    def add(self, *, join: Node | None = None, storage: str = "json", transport: str = "http",
            binary: Path | None = None, env: dict[str, str] | None = None) -> Node:
        """Creates a node without PEERS, and does not start it. With `join`, it will ask that member to add it."""
        number = len(self.nodes) + 1
        settings = {"KV_STORAGE": storage, "KV_TRANSPORT": transport}
        if join is not None:
            settings["KV_JOIN"] = join.raft_url
        node = Node(name=f"n{number}", address=self.addresses.address(number), binary=binary or self._binary,
                    start_timeout_s=self.timeout_s,
                    data_root=self.folder / "data", log_file=self.folder / f"n{number}.log", env=settings | (env or {}))
        self.nodes.append(node)
        return node

    def grow(self, size: int) -> list[Node]:
        """Adds voters with KV_JOIN and the settings of the first node, until there are `size`. Returns all nodes.

        If the first voters become a minority, they run with KV_CLUSTER_STATE=existing until their next start.
        """
        first = self.nodes[0]
        if size > 2 * len(self.nodes):
            self.restart_as_existing(self.nodes)
        while len(self.nodes) < size:
            node = self.add(env=first.env)
            node.join_through(first)
            node.start()
        self.wait_healthy()
        return self.nodes

    def restart_as_existing(self, nodes: Sequence[Node]) -> None:
        """Restarts the nodes with KV_CLUSTER_STATE=existing, for this one start."""
        for node in nodes:
            self.wait_converged()
            node.stop()
            settings = node.env
            node.env = settings | {"KV_CLUSTER_STATE": "existing"}
            node.start()
            node.env = settings
        self.leader()

    def start_nodes(self, nodes: Sequence[Node]) -> Node:
        """Starts the nodes together, and returns the leader that they agree on."""
        for node in nodes:
            node.spawn()
        for node in nodes:
            node.wait_up()
        return self.leader(nodes)

    def awake(self) -> list[Node]:
        return [node for node in self.nodes if node.is_running and not node.is_paused]

    def others(self, node: Node) -> list[Node]:
        return [other for other in self.nodes if other is not node]

    def leader(self, among: Sequence[Node] | None = None) -> Node:
        """Waits until the nodes, by default the awake ones, agree on a term and on a leader among them."""
        def agreed_leader() -> Node | None:
            statuses = {node: node.status() for node in among or self.awake()}
            views = {(status.get("term"), status.get("leaderId")) for status in statuses.values()}
            leaders = [node for node, status in statuses.items() if status.get("state") == "leader"]
            return leaders[0] if len(views) == 1 and len(leaders) == 1 else None

        return wait_until(agreed_leader, "the nodes agree on a leader", self.timeout_s)

    def followers(self, among: Sequence[Node] | None = None) -> list[Node]:
        leader = self.leader(among)
        return [node for node in among or self.awake() if node is not leader]

    def write(self, key: str, value: str, among: Sequence[Node] | None = None) -> None:
        """Writes as a client does: repeats the request while there is no leader or the outcome is unknown."""
        def is_acknowledged() -> bool:
            for node in among or self.awake():
                reply = node.put(key, value)
                assert reply.status in (0, 200, 409, 503), f"{node.name} refuses to write {key}: {reply}"
                if reply.status == 200:
                    return True
            return False

        wait_until(is_acknowledged, f"the write of {key} is acknowledged", self.timeout_s)

    def wait_caught_up(self, node: Node, among: Sequence[Node] | None = None) -> None:
        """Waits until the node has applied all that the leader has in its log now. Works under load."""
        leader = self.leader(among)
        index: int = wait_until(leader.status, f"{leader.name} answers")["lastLogIndex"]
        wait_until(lambda: int(node.status().get("lastApplied", -1)) >= index, f"{node.name} has applied entry {index}")

    def wait_converged(self, among: Sequence[Node] | None = None) -> None:
        """Waits until the nodes follow one leader and have applied its whole log. Needs a pause in the writes."""
        def has_converged() -> bool:
            statuses = [node.status() for node in among or self.awake()]
            terms = {status.get(name) for status in statuses for name in ("term", "lastLogTerm")}
            indexes = {status.get(name) for status in statuses
                       for name in ("lastLogIndex", "commitIndex", "lastApplied")}
            return len(terms) == len(indexes) == 1 and any(status.get("state") == "leader" for status in statuses)

        wait_until(has_converged, "the nodes have applied the same log", self.timeout_s)

    def wait_healthy(self, among: Sequence[Node] | None = None) -> None:
        """Waits until the nodes have converged at their newest version, are the only members, and all count."""
        nodes = among or self.awake()

        def is_healthy() -> bool:
            statuses = [node.status() for node in nodes]
            return (all(status and "repair" not in status and "abstention" not in status
                        and status["clusterVersion"] == status["newestClusterVersion"]
                        and len(status["peers"]) == len(nodes) - 1 for status in statuses)
                    and any(status.get("mayFail") == (len(nodes) - 1) // 2 for status in statuses)
                    and not any(node.admin("GET", "/raft/members").json["changing"] for node in nodes))

        wait_until(is_healthy, "all nodes count as voters")
        self.wait_converged(among)

    def write_keys(self, prefix: str, count: int, among: Sequence[Node] | None = None, size: int = 1) -> dict[str, str]:
        """Writes new keys with different values of at least `size` bytes, one after the other, and returns them."""
        values = {f"{prefix}{number}": f"<{prefix}{number}>".ljust(size, "x") for number in range(count)}
        for key, value in values.items():
            self.write(key, value, among)
        return values

    def check_keys(self, values: dict[str, str], among: Sequence[Node] | None = None) -> None:
        """Checks that the nodes become healthy, take a write, and have these keys."""
        self.wait_healthy(among)
        self.write("probe", "1", among)
        self.wait_converged(among)
        for node in among or self.awake():
            node.check_values(values)

    def stop_nodes(self) -> None:
        """Stops the awake nodes with SIGTERM, the leader last, so that no new term begins."""
        for node in sorted(self.awake(), key=lambda node: node.status().get("state") == "leader"):
            node.stop()

    def workload(self, among: Sequence[Node] | None = None) -> Workload:
        """Returns clients for a `with` block. They use these nodes, by default all that exist now."""
        return Workload(among or self.nodes, seed=int(os.environ.get("SEED") or 1))

    def check(self, workload: Workload, among: Sequence[Node] | None = None, checker: Path | None = None) -> None:
        """Checks after a workload that the history is linearizable, and that it explains the data of each node."""
        self.wait_converged(among)
        checker = checker or self._binary.with_name("raft_linearizability")
        workload.check(among or self.awake(), checker, self.folder / "history")
        found = violations(workload.writes(), workload.sent, workload.contents)
        assert not found, "\n".join([f"the nodes do not have the right data ({len(found)} violations):", *found[:20]])

    def problems(self) -> list[str]:
        """Lists the exits that the test did not wait for, and the reports of sanitizers."""
        found = []
        for node in self.nodes:
            if node.unclaimed_exit is not None:
                found.append(f"{node.name} exited unexpectedly with status {node.unclaimed_exit}")
            found += [f"{node.name}: {line}" for line in SANITIZER_REPORT.findall(_whole_log(node))]
        return found

    def describe(self) -> str:
        """Returns the status and the end of the log of each node."""
        lines = [f"Logs and data are in {self.folder}"]
        for node in self.nodes:
            state = node.status() if node in self.awake() else "paused" if node.is_paused else "not running"
            lines += ["", f"=== {node.name} at {node.url}: {state}"]
            lines += _whole_log(node).splitlines()[-REPORTED_LOG_LINES:]
        return "\n".join(lines)

    def close(self) -> None:
        for node in self.nodes:
            node.kill()
        self.addresses.release()


def _whole_log(node: Node) -> str:
    return node.log_file.read_text(errors="replace") if node.log_file.exists() else ""
