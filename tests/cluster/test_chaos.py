"""scripts/chaos.sh finds no fault in the kvserver, and its checks notice falsified histories."""

import re

import pytest

HISTORY = """\
w1 1 0 w1-1 a 200 0 1 10 2
w1 2 1 w1-2 b 200 0 0 12 2
w1 3 2 w1-3 c 000 56 0 -
w1 4 0 w1-4 d 409 22 1 not_leader
w1 5 0 shared-1 e 200 0 1 14 3
w1 6 0 w1-6 j 503 22 1 proposal_dropped
end w1 6
w2 1 0 w2-1 f 000 7 1 -
w2 2 0 shared-1 g 200 0 1 15 3
w2 3 1 w2-3 h 503 22 0 timeout
end w2 3
"""
CONTENT = {"w1-1": "a", "w1-2": "b", "w1-3": "c", "w1-4": "-", "w1-5": "-", "w1-6": "-", "w2-1": "-", "w2-2": "-",
           "w2-3": "-", "shared-1": "g"}


def check_history(shell, status, history, *contents):
    """Runs check-history.sh on the text of a history and the texts with the data of the nodes."""
    files = [shell.cwd / f"checked-{number}" for number in range(1 + len(contents))]
    for file, text in zip(files, (history, *contents)):
        file.write_text(text)
    return shell.script("lib/check-history.sh", *files, status=status)


@pytest.mark.serial
def test_30_rounds_lose_no_write_and_the_checks_would_notice(shell, kvserver):
    shell.need("raft_linearizability")
    kept = shell.cwd / "kept"
    shell.script("chaos.sh", "--rounds", 30, "--keep", kept, timeout_s=580)
    history, operations = (kept / "history").read_text(), (kept / "operations").read_text()
    contents = [(kept / f"content.n{number}").read_text() for number in (1, 2, 3)]

    # One acknowledged write is dropped from the history, and then from the nodes.
    acknowledged = re.findall(r"(?m)^(\S+ \d+ \d+ (w\S+) \S+ 200 .*\n)", history)
    line, key = acknowledged[len(acknowledged) // 2]
    assert "nobody wrote it" in check_history(shell, 1, history.replace(line, ""), *contents)
    without = [re.sub(f"(?m)^{key} .*", f"{key} -", content) for content in contents]
    assert "lost 1" in check_history(shell, 1, history, *without)

    # A shared key with several acknowledged writes, the first of their values, and the value that was read at the end.
    key, first, last = next(
        (key, values[0], last) for key, last in re.findall(r"(?m)^end get (shared\S+) (\S+)", operations)
        if len(values := re.findall(rf" put {key} (\S+) ok ", operations)) > 1 and values[0] != last)
    final_read = f"end get {key} {last} "
    last_write = rf"( put {key} {re.escape(last)}) \w+ (\d+) (\S+)"
    for words, falsified in [
        ("s", operations.replace(final_read, f"end get {key} {first} ")),  # the verdict depends on the other reads
        ("lost write: ", operations.replace(final_read, f"end get {key} - ")),
        ("value from nowhere: ", operations.replace(final_read, f"end get {key} forged ")),
        ("read of a failed write: ", re.sub(
            last_write, lambda put: f"{put[1]} failed {put[2]} {put[2] if put[3] == '-' else put[3]}", operations)),
    ]:
        assert f'Key "{key}": {words}' in shell.run("raft_linearizability", "-", stdin=falsified, status=1)


@pytest.mark.label("house")
def test_check_history_accepts_a_correct_history_and_finds_each_mistake(shell):
    def text(changes):
        return "".join(f"{key} {value}\n" for key, value in (CONTENT | changes).items() if value)

    def check(status, old="", new="", changes={}):
        assert old in HISTORY
        return check_history(shell, status, HISTORY.replace(old, new), text(changes), text(changes))

    assert check(0) == "acknowledged 4, unknown 2, refused 3, lost 0\n"
    # A write with an unknown outcome may be absent, or replace an acknowledged one.
    check(0, changes={"w1-3": "-"})
    check(0, "w2-3 h", "shared-1 h", {"shared-1": "h"})
    for answer in ("503 22 1 timeout", "500 22 1 internal", "503 22 1 -"):
        check(0, "503 22 1 proposal_dropped", answer, {"w1-6": "j"})

    for old, new, words in [
        ("w1 2 1 w1-2 b 200 0 0 12 2\n", "", "has a gap before write 3"),
        ("w1 2 1 w1-2 b 200 0 0 12 2\n", "", "w1-2=b is there, and nobody wrote it"),
        ("w2 3 1 w2-3 h 503 22 0 timeout\n", "", "has 2 writes of 3"),
        ("end w2 3\n", "", "has no end"),
        (" 15 3", " 12 3", "both acknowledged at index 12"),
        (" 14 3", " 11 3", "the same writer had 12 before"),
        (" 10 2", "", "has no index"),
    ]:
        assert words in check(1, old, new)
    for key, value, words in [
        ("w1-2", "-", "lost 1"),
        ("shared-1", "e", "lost 1"),
        ("w1-4", "d", "was refused"),
        ("w1-6", "j", "w1-6=j is there, and was refused"),
        ("w1-5", "z", "nobody wrote it"),
        ("w1-3", None, "has no line for w1-3"),
    ]:
        assert words in check(1, changes={key: value})
    assert "not equal" in check_history(shell, 1, HISTORY, text({}), text({"w1-3": "-"}))
