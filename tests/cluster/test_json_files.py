"""A node with json_storage refuses damaged and missing files. It removes a torn write at the end of the log."""

import json
import re
import shutil

import pytest

from harness import QUICK, wait_until

STATE, SNAPSHOT, LOG = "raft_state.json", "snapshot.json", "raft_log.jsonl"


def flip(data, offset):
    changed = bytearray(data)
    changed[offset] ^= 1
    return changed


def lines(data):
    return data.splitlines(keepends=True)


# The file, the damage, and a function from its content to the new content. None removes the file.
DAMAGE = [
    *((file, "missing", None) for file in (STATE, SNAPSHOT, LOG)),
    *((file, "empty", lambda data: b"") for file in (STATE, SNAPSHOT)),
    *((file, "cut in half", lambda data: data[:len(data) // 2]) for file in (STATE, SNAPSHOT)),
    (STATE, "another term", lambda data: re.sub(rb'"currentTerm": *\d*', b'"currentTerm":77', data)),
    (STATE, "a flipped bit", lambda data: flip(data, 5)),
    (SNAPSHOT, "another value", lambda data: data.replace(b"value-1", b"value-9", 1)),
    (LOG, "a flipped bit in the first line", lambda data: flip(data, 20)),
    (LOG, "a flipped bit in the middle", lambda data: flip(data, -6 - len(b"".join(lines(data)[-3:])))),
    (LOG, "without the first entries", lambda data: b"".join(lines(data)[3:])),
    (LOG, "without a line in the middle", lambda data: b"".join(lines(data)[:-4] + lines(data)[-3:])),
]


@pytest.fixture
def node(cluster):
    """A killed node with a snapshot and some entries behind it."""
    [node] = cluster.start(1, env=QUICK | {"RAFT_SNAPSHOT_THRESHOLD": "20"})
    assert {node.put(f"a{number}", f"value-{number}").status for number in range(1, 31)} == {200}
    wait_until(lambda: node.status()["logBaseIndex"] >= 20, "n1 has a snapshot")
    assert {node.put(f"b{number}", f"value-{number}").status for number in range(1, 9)} == {200}
    node.last_index = node.status()["lastLogIndex"]
    node.kill()
    files = node.files()
    assert json.loads(files[STATE]) and json.loads(files[SNAPSHOT]) and len(lines(files[LOG])) >= 3
    shutil.copytree(node.folder, node.data_root.with_name("whole"))
    return node


def restore(node, file=None, change=None):
    """Kills the node, gives it the undamaged files, and changes one of them."""
    node.kill()
    node.wipe()
    shutil.copytree(node.data_root.with_name("whole"), node.folder)
    if change:
        (node.folder / file).write_bytes(change((node.folder / file).read_bytes()))
    elif file:
        (node.folder / file).unlink()


def test_a_damaged_or_foreign_file_is_named_with_status_3(cluster, node):
    for file, damage, change in DAMAGE:
        restore(node, file, change)
        done = node.run()
        assert done.returncode == 3 and file in done.stderr, (file, damage)
        assert node.run().returncode == 3, f"the first attempt has changed the files: {file}, {damage}"

    restore(node)
    owner = json.loads(node.files()[STATE])["node"]
    node.list_peers([cluster.add(), cluster.add()])
    done = node.run()
    assert done.returncode == 3
    assert f"{STATE} belongs to the node {owner}, but this node is n1." in done.stderr


def test_a_node_starts_with_all_that_a_crash_can_leave(cluster, node):
    def start():
        cluster.start_nodes([node])
        cluster.wait_converged()

    def start_torn(change):
        restore(node, LOG, change)
        # A write that is torn never reaches the mark. With the mark, the node would know that it has lost an entry.
        for mark in list(node.folder.glob("raft_mark_?.json")):
            mark.unlink()
        start()
        assert node.read("b7") == "value-7"

    start()
    assert "torn write" not in node.log()
    assert (node.read("a1"), node.read("b8")) == ("value-1", "value-8")
    assert node.status()["lastLogIndex"] >= node.last_index

    start_torn(lambda data: flip(data, -10))
    node.wait_logged(f" warning .*{LOG}: removed a torn write at byte ")
    assert node.put("after", "tear").status == 200
    node.kill()
    start()
    assert node.read("after") == "tear"

    start_torn(lambda data: data[:-4])

    restore(node)
    for file in (SNAPSHOT, STATE):
        (node.folder / f"{file}.tmp").touch()
    start()
    assert node.read("b8") == "value-8"
