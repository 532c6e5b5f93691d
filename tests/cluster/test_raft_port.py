"""The Raft port refuses invalid messages, and those for other nodes or clusters."""

import json
import re
from urllib.parse import urljoin

from harness import documents, stays_true

MESSAGE_PATHS = ["/raft/appendentries", "/raft/requestvote", "/raft/installsnapshot", "/raft/timeoutnow",
                 "/raft/readindex", "/raft/probe", "/raft/rpc"]
JSON = {"Content-Type": "application/json"}
INVALID_MESSAGES = [  # headers, body
    *((JSON, body) for body in (b"", b"luffy", b"{}", b"[]", b'{"term":999999,"from":"n9","to":"n1"}')),
    (JSON | {"Transfer-Encoding": "chunked"}, b"2\r\n{}\r\n0\r\n\r\n"),
]
MISDIRECTED = [  # change of a valid message, status, error
    ({"cluster": "0000000000000abc"}, 403, "wrong_cluster"),
    ({"group": 1}, 403, "wrong_cluster"),
    ({"to": "node-8082"}, 421, "wrong_receiver"),
    ({"toIncarnation": "00000000000000fe"}, 503, "timeout"),  # this node before its disk was wiped
]


def test_invalid_and_foreign_messages_change_nothing(cluster):
    for node in cluster.create(3):
        del node.env["KV_STORAGE"], node.env["KV_TRANSPORT"]  # JSON files and JSON messages are the default
    leader = cluster.start_nodes(cluster.nodes)
    cluster.write("before", "refusals")
    cluster.wait_healthy()
    follower = cluster.followers()[0]

    def place():
        status = follower.status()
        return [status[name] for name in ("term", "votedFor", "lastLogIndex", "commitIndex", "snapshotIndex")]

    start, term = place(), leader.status()["term"]
    for path in MESSAGE_PATHS:
        for headers, body in INVALID_MESSAGES:
            assert follower.admin("POST", path, body, headers).status // 100 == 4, (path, body)
    for path in [*MESSAGE_PATHS, "/raft", "/raft/", "/raft/status/x", "/raft/unknown", "/health", "/set"]:
        assert follower.admin("GET", path).status // 100 == 4, path
    root = follower.admin("GET", "/")
    assert root.status // 100 == 3 and urljoin(follower.raft_url, root.headers["location"]) == f"{follower.raft_url}/ui"
    assert place() == start

    example = re.search(r'(?ms)^    \{"version":2,"cluster".*?\n\n', documents.read("internals/formats.md"))[0]
    message = json.loads(example) | {
        "cluster": json.loads((follower.folder / "raft_state.json").read_text())["cluster"],
        "from": leader.name, "leaderId": leader.name, "to": follower.name, "term": 999999}
    for change, status, error in MISDIRECTED:
        assert follower.admin("POST", "/raft/appendentries", message | change, JSON).is_error(status, error), change
    assert place() == start
    stale = message | {"term": 0, "prevLogIndex": 0, "prevLogTerm": 0, "entries": []}
    reply = follower.admin("POST", "/raft/appendentries", stale, JSON)
    assert (reply.status, reply.json["success"], reply.json["term"]) == (200, False, term)
    assert place() == start

    # The same members, but another cluster.
    follower.kill()
    follower.wipe()
    follower.env.update(KV_CLUSTER="another", KV_ELECTION_TIMEOUT_MS="300", KV_HEARTBEAT_MS="50")
    follower.start()

    def is_undisturbed():
        status = leader.status()
        return (status["state"], status["term"], follower.status()["commitIndex"]) == ("leader", term, 0)

    stays_true(is_undisturbed, "the two clusters ignore each other", 4)
    assert leader.put("after", "strangers").status == 200
