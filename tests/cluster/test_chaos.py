"""scripts/chaos.sh finds no fault in the kvserver, and its checks notice falsified histories."""

import re
from collections import Counter

import pytest

from harness import Reply
from harness.history import Operation, outcome_of_write, violations

HISTORY = """\
w1 w1-1 a ok 10
w1 w1-2 b ok 12
w1 w1-3 c unknown 0
w1 w1-4 d failed 0
w1 shared-1 e ok 14
w2 w2-1 f failed 0
w2 shared-1 g ok 15
w2 w2-3 h unknown 0
"""
SENT = {"w1": 5, "w2": 3}
CONTENT = {"w1-1": "a", "w1-2": "b", "w1-3": "c", "w1-4": "-", "w1-5": "-", "w2-1": "-", "w2-3": "-", "shared-1": "g"}


def check_history(history, sent, *contents):
    """Returns the violations in a history and in the data of the nodes, which have the format of --keep."""
    writes = [Operation(client, "put", key, value, outcome, 0, 0, int(index))
              for client, key, value, outcome, index in map(str.split, history.splitlines())]
    return violations(writes, sent, {
        f"n{number}": {key: None if value == "-" else value for key, value in map(str.split, text.splitlines())}
        for number, text in enumerate(contents, 1)})


@pytest.mark.serial
def test_30_rounds_lose_no_write_and_the_checks_would_notice(shell, kvserver):
    shell.need("raft_linearizability")
    kept = shell.cwd / "kept"
    shell.script("chaos.sh", "--rounds", 30, "--keep", kept, timeout_s=580)
    history, operations = (kept / "history").read_text(), (kept / "operations").read_text()
    contents = [(kept / f"content.n{number}").read_text() for number in (1, 2, 3)]
    sent = Counter(line.split()[0] for line in history.splitlines())
    assert check_history(history, sent, *contents) == []

    # One acknowledged write is dropped from the history, and then from the nodes.
    acknowledged = re.findall(r"(?m)^(\S+ (c\S+) \S+ ok (\d+)\n)", history)
    line, key, index = acknowledged[len(acknowledged) // 2]
    assert f"n1: {key}={key} is there, and nobody wrote it" in check_history(history.replace(line, ""), sent, *contents)
    without = [content.replace(f"{key} {key}\n", f"{key} -\n") for content in contents]
    assert check_history(history, sent, *without) == [
        f"n{number}: lost {key}={key} of index {index}, and has no value" for number in (1, 2, 3)]

    # A shared key with several acknowledged writes, the first of their values, and the value that was read at the end.
    key, first, last = next(
        (key, values[0], last) for key, last in re.findall(r"(?m)^n3 get (shared\S+) (\S+)", operations)
        if len(values := re.findall(rf" put {key} (\S+) ok ", operations)) > 1 and values[0] != last)
    final_read = f"n3 get {key} {last} "
    last_write = rf"( put {key} {re.escape(last)}) \w+ (\d+) (\S+)"
    for words, falsified in [
        ("s", operations.replace(final_read, f"n3 get {key} {first} ")),  # the verdict depends on the other reads
        ("lost write: ", operations.replace(final_read, f"n3 get {key} - ")),
        ("value from nowhere: ", operations.replace(final_read, f"n3 get {key} forged ")),
        ("read of a failed write: ", re.sub(
            last_write, lambda put: f"{put[1]} failed {put[2]} {put[2] if put[3] == '-' else put[3]}", operations)),
    ]:
        assert f'Key "{key}": {words}' in shell.run("raft_linearizability", "-", stdin=falsified, status=1)


@pytest.mark.label("house")
def test_check_history_accepts_a_correct_history_and_finds_each_mistake():
    def text(changes):
        return "".join(f"{key} {value}\n" for key, value in (CONTENT | changes).items() if value)

    def check(old="", new="", changes={}):
        assert old in HISTORY
        return check_history(HISTORY.replace(old, new), SENT, text(changes))

    assert check() == []
    # A write with an unknown outcome may be absent, or replace an acknowledged one.
    assert check(changes={"w1-3": "-"}) == []
    assert check("w2-3 h", "shared-1 h", {"shared-1": "h"}) == []

    for old, new, *found in [
        ("w1 w1-2 b ok 12\n", "", "the history of w1 has 4 writes of 5", "n1: w1-2=b is there, and nobody wrote it"),
        ("w2 w2-3 h unknown 0\n", "", "the history of w2 has 2 writes of 3"),
        ("w2 w2-3", "w3 w2-3", "the history of w2 has 2 writes of 3", "the history of w3 has 1 writes of 0"),
        ("ok 14", "ok 12", "shared-1=e and w1-2=b were both acknowledged at index 12"),
        ("ok 14", "ok 11", "shared-1=e has index 11, and the same client had 12 before"),
        ("ok 10", "ok 0", "the acknowledged write w1-1=a has no index"),
        (" ok ", " unknown ", "no write was acknowledged"),
    ]:
        assert check(old, new) == found
    for key, value, found in [
        ("w1-2", "-", "lost w1-2=b of index 12, and has no value"),
        ("shared-1", "e", "lost shared-1=g of index 15, and has e"),
        ("w1-4", "d", "w1-4=d is there, and was refused"),
        ("w1-5", "z", "w1-5=z is there, and nobody wrote it"),
        ("w1-3", None, "w1-3 was not read"),
    ]:
        assert check(changes={key: value}) == [f"n1: {found}"]
    assert check_history(HISTORY, SENT, text({}), text({"w1-3": "-"})) == ["n1 and n2 are not equal"]


@pytest.mark.label("house")
def test_a_write_counts_as_refused_only_if_it_certainly_had_no_effect():
    for reply, outcome in [
        (Reply(200, '{"ok":true}'), "ok"),
        (Reply(409, '{"error":"not_leader"}'), "failed"),
        (Reply(503, '{"error":"proposal_dropped"}'), "failed"),
        (Reply(0, "connection refused", was_sent=False), "failed"),
        (Reply(503, '{"error":"timeout"}'), "unknown"),
        (Reply(0, "connection reset"), "unknown"),
    ]:
        assert outcome_of_write(reply) == outcome
    with pytest.raises(AssertionError, match="a write was answered with"):
        outcome_of_write(Reply(500, '{"error":"internal"}'))
