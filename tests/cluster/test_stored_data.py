"""A cluster starts on the folders that earlier commits wrote. tests/data/README.md describes them."""

import os
import shutil
from pathlib import Path

import pytest

DATA = Path(__file__).resolve().parents[1] / "data"
SEGMENT_BYTES = 16 << 20
# The result of the writes in record.py. None stands for a key that must not exist.
KEYS = {"name": "zoro", "ключ": "значение", "lines": 'a\n"b"\t\\', "empty": "", "count": "7",
        "last": "after the transfer", "gone": None, "lost": None}


def create_on_stored_folders(cluster, commit, storage, transport):
    nodes = cluster.create(3, storage=storage, transport=transport)
    for node in nodes:
        shutil.copytree(DATA / commit / storage / node.name, node.folder)
        for segment in node.folder.glob("*.wal"):
            os.truncate(segment, SEGMENT_BYTES)  # as the kvserver left it
    return nodes


def keys_of(node, keys):
    return {key: node.read(key) for key in keys}


@pytest.mark.parametrize("commit, storage, transport",
                         [("03cd840", "json", "http"), ("912d36e", "json", "http"), ("912d36e", "wal", "tcp"),
                          ("0186721", "json", "http"), ("0186721", "wal", "tcp"),
                          ("00c1d59", "json", "http"), ("00c1d59", "wal", "tcp"),
                          ("2978e1a", "json", "http"), ("2978e1a", "wal", "tcp"),
                          ("1490aac", "json", "http"), ("1490aac", "wal", "tcp"), ("0.11.0", "wal", "tcp"),
                          ("0.12.0", "wal", "tcp"), ("0.13.0", "wal", "tcp")])
def test_a_cluster_serves_the_stored_keys_and_takes_writes(cluster, commit, storage, transport):
    nodes = create_on_stored_folders(cluster, commit, storage, transport)
    cluster.start_nodes(nodes)
    cluster.write("new", "after the upgrade")
    cluster.wait_converged()
    expected = KEYS | {"new": "after the upgrade"}
    assert [keys_of(node, expected) for node in nodes] == [expected] * 3
    assert ["migrated the files from format 1" in node.log() for node in nodes] == [commit == "03cd840"] * 3

    for node in nodes:
        node.kill()
    cluster.start_nodes(nodes)
    cluster.wait_converged()
    assert [keys_of(node, expected) for node in nodes] == [expected] * 3
    assert not any("migrated" in node.log() for node in nodes)


@pytest.mark.parametrize("commit, storage, transport",
                         [("2978e1a", "json", "http"), ("2978e1a", "wal", "tcp"), ("0.11.0", "wal", "tcp"),
                          ("0.12.0", "wal", "tcp"), ("0.13.0", "wal", "tcp")])
def test_the_stored_sessions_still_know_their_requests(cluster, commit, storage, transport):
    leader = cluster.start_nodes(create_on_stored_folders(cluster, commit, storage, transport))
    for client in "76543210":
        session = {"X-Client-Id": client, "X-Request-Seq": "1"}
        assert leader.request("PUT", "/set", {"key": "count", "value": client}, session).status == 200
    assert leader.read("count") == "7"


@pytest.mark.parametrize("name", ["raft_state.json", "raft_log.jsonl", "snapshot.json"])
def test_a_damaged_folder_of_format_1_is_refused_and_unchanged(cluster, name):
    node = create_on_stored_folders(cluster, "03cd840", "json", "http")[0]
    damaged = node.folder / name
    damaged.write_bytes(damaged.read_bytes().replace(b"n1", b"m1", 1))
    before = node.files()

    result = node.run()

    assert result.returncode == 3
    assert str(damaged) in result.stderr
    assert node.files() == before
