"""The operations of clients, and the rules that their writes and the final data of the nodes must obey."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from .node import Reply

Content = dict[str, str | None]  # the data of a node; None stands for an absent key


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


def outcome_of_write(reply: Reply) -> str:
    """Follows "When a write fails" in docs/operating/kvserver.md."""
    assert reply.status in (0, 200, 409, 503), f"a write was answered with {reply}"
    if reply.status == 0:
        return "unknown" if reply.was_sent else "failed"
    if reply.status == 200:
        return "ok"
    return "unknown" if reply.json["error"] == "timeout" else "failed"


def violations(writes: Sequence[Operation], sent: Mapping[str, int], contents: Mapping[str, Content]) -> list[str]:
    """Compares the writes to one log with the data of each node. `sent` has the number of writes of each client.

    - The history has all writes of each client.
    - Acknowledged writes have different indexes, which grow for each client.
    - The last acknowledged write of a key is on every node, unless a write with an unknown outcome replaced it.
    - No node has a refused write, or a value that nobody wrote.
    - All nodes are equal.
    """
    recorded = Counter(write.client for write in writes)
    found = [f"the history of {client} has {recorded[client]} writes of {sent.get(client, 0)}"
             for client in sorted({*recorded, *sent}) if recorded[client] != sent.get(client)]
    found += _wrong_indexes([write for write in writes if write.outcome == "ok"])
    first, *others = contents
    found += [f"{first} and {name} are not equal" for name in others if contents[name] != contents[first]]
    found += [f"{name}: {text}" for name, content in contents.items() for text in _wrong_values(writes, content)]
    return found


def _wrong_indexes(acknowledged: Sequence[Operation]) -> Iterator[str]:
    if not acknowledged:
        yield "no write was acknowledged"
    taken: dict[int, str] = {}
    newest: dict[str, int] = {}
    for write in acknowledged:
        name = f"{write.key}={write.value}"
        if write.index == 0:
            yield f"the acknowledged write {name} has no index"
        elif write.index in taken:
            yield f"{name} and {taken[write.index]} were both acknowledged at index {write.index}"
        elif write.index < newest.get(write.client, 0):
            yield f"{name} has index {write.index}, and the same client had {newest[write.client]} before"
        taken[write.index] = name
        newest[write.client] = write.index


def _wrong_values(writes: Sequence[Operation], content: Content) -> Iterator[str]:
    outcomes = {(write.key, write.value): write.outcome for write in writes}
    last = {write.key: write for write in sorted(writes, key=lambda write: write.index) if write.outcome == "ok"}
    for key in sorted({write.key for write in writes} - set(content)):
        yield f"{key} was not read"
    for key, value in content.items():
        outcome = outcomes.get((key, value))
        if value is not None and outcome is None:
            yield f"{key}={value} is there, and nobody wrote it"
        elif outcome == "failed":
            yield f"{key}={value} is there, and was refused"
        elif outcome != "unknown" and key in last and value != last[key].value:
            yield f"lost {key}={last[key].value} of index {last[key].index}, and has {value or 'no value'}"
