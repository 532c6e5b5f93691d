"""The program behind scripts/validate.sh. The arguments are the names of stages.

Each stage gets a new cluster of three nodes and its leader, and returns a sentence about what it has seen.
"""

import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from harness import Cluster, Node, Reply, fetch, stays_true, wait_until
from harness.standalone import passes, three_nodes

SNAPSHOT_THRESHOLD = 50


def the_leader_stays(cluster: Cluster, leader: Node) -> str:
    term = leader.status()["term"]
    wanted = [("leader" if node is leader else "follower", term, leader.name) for node in cluster.nodes]

    def views() -> list[tuple[object, ...]]:
        return [tuple(map(node.status().get, ("state", "term", "leaderId"))) for node in cluster.nodes]

    stays_true(lambda: views() == wanted, f"all nodes follow {leader.name} in term {term}", 5)
    return f"one stable leader: {leader.name} in term {term}"


def all_name_the_leader(cluster: Cluster, leader: Node) -> str:
    term = leader.status()["term"]
    for node in cluster.nodes:
        reply = node.request("GET", "/health")
        expect(reply, 200, f"/health of {node.name}")
        named = [reply.json.get(field) for field in ("leaderId", "leader", "term")]
        assert named == [leader.name, leader.url, term], f"{node.name} names {named}, not {leader.name} in term {term}"
    return f"all three nodes name {leader.name} in term {term}"


def followers_reject_writes(cluster: Cluster, leader: Node) -> str:
    body = {"ok": False, "error": "not_leader", "message": "not leader", "leaderId": leader.name, "leader": leader.url}
    for node in cluster.others(leader):
        expect(node.put("refused", "yes"), 409, f"a write to the follower {node.name}", body)
        expect(node.request("DELETE", "/delete?key=refused"), 409, f"a delete on the follower {node.name}")
    cluster.write("after", "refusal")
    converge_on(cluster, {"refused": None})
    return "followers reject writes with 409 not_leader"


def a_rejection_names_the_leader(cluster: Cluster, leader: Node) -> str:
    for node in cluster.others(leader):
        rejection = node.put("hinted", node.name)
        expect(rejection, 409, f"a write to the follower {node.name}")
        hint = rejection.json.get("leader")
        assert hint == leader.url, f"{node.name} says that '{hint}' leads, not {leader.url}"
        expect(fetch("PUT", f"{hint}/set", {"key": "hinted", "value": node.name}), 200, f"a write to {hint}",
               {"ok": True, "message": "stored", "key": "hinted"})
    return "the error of each follower names the leader"


def a_write_needs_a_majority(cluster: Cluster, leader: Node) -> str:
    first, second = cluster.others(leader)
    first.pause()
    reply = leader.put("majority", "yes")
    expect(reply, 200, "a write while one follower was paused")
    assert "x-raft-index" in reply.headers, "the response has no header X-Raft-Index"
    index, held = int(reply.headers["x-raft-index"]), second.status()["lastLogIndex"]
    assert held >= index, f"index {index} was acknowledged, but the log of the only awake follower ends at {held}"
    second.pause()
    reply = leader.put("minority", "no")
    assert reply.status != 200, "a write was acknowledged while both followers were paused"
    return f"a write was acknowledged with a majority (index {index}) but not without one ({reply.status})"


def writes_reach_all(cluster: Cluster, leader: Node) -> str:
    converge_on(cluster, write_many(leader, "c", 20))
    return f"all nodes have the same log, up to index {leader.status()['lastApplied']}"


def a_delete_reaches_all(cluster: Cluster, _: Node) -> str:
    cluster.write("doomed", "soon")
    converge_on(cluster, {"doomed": "soon"})
    for what in ("the delete", "the delete of an absent key"):
        expect(cluster.leader().request("DELETE", "/delete?key=doomed"), 200, what,
               {"ok": True, "message": "deleted", "key": "doomed"})
        converge_on(cluster, {"doomed": None})
    return "a delete reaches all nodes"


def uncommitted_entries_are_replaced(cluster: Cluster, old: Node) -> str:
    absent = dict.fromkeys(["divergent1", "divergent2", "divergent3"])
    index, term = end = crash_with_uncommitted(cluster, old, list(absent))
    restart(*cluster.others(old))
    leader_after(cluster, term)
    values = cluster.write_keys("replacement", 4)
    with paused(cluster.others(old)):
        restart_with_log(old, end)
    converge_on(cluster, {**absent, **values})
    _, new_term = log_end(old)
    assert new_term > term, f"the log of {old.name} still ends in the old term {term}"
    assert old.status()["commitIndex"] >= index, f"{old.name} did not commit the entries that replaced its own"
    return f"uncommitted entries up to index {index}, term {term}, were replaced by those of term {new_term}"


def one_follower_may_fail(cluster: Cluster, leader: Node) -> str:
    cluster.others(leader)[0].kill()
    converge_on(cluster, write_many(leader, "f", 20))
    return "20 of 20 writes acknowledged with one follower down"


def a_follower_catches_up(cluster: Cluster, leader: Node) -> str:
    down = cluster.others(leader)[0]
    down.kill()
    values = write_many(leader, "f", 20)
    restart(down)
    converge_on(cluster, values)
    return "the follower caught up with 20 missed writes"


def a_minority_acknowledges_nothing(cluster: Cluster, leader: Node) -> str:
    def names_no_leader() -> bool:
        reply = leader.put("alone2", "no")
        assert reply.status != 200, "a write was acknowledged without a majority"
        wanted = {"error": "not_leader", "leaderId": "", "leader": ""}
        return reply.status == 409 and all(reply.json.get(field) == value for field, value in wanted.items())

    values = write_many(leader, "g", 10)
    for node in cluster.others(leader):
        node.kill()
    # The leader accepts the first write but cannot commit it. Then it notices that its followers are gone.
    first = leader.put("alone1", "no")
    assert first.is_error(503, "timeout"), f"the first write without a majority got {first}, not 503 timeout"
    wait_until(names_no_leader, "the leader without followers steps down", 15)
    restart(*cluster.others(leader))
    converge_on(cluster, values | cluster.write_keys("healed", 1))
    return ("without a majority writes failed with 503 timeout, then 409 not_leader. "
            "Afterwards no acknowledged write is missing")


def writes_survive_the_leader(cluster: Cluster, old: Node) -> str:
    values = write_many(old, "h", 30)
    term = old.status()["term"]
    old.kill()
    new = leader_after(cluster, term)
    converge_on(cluster, values | cluster.write_keys("after", 1))
    return f"{new.name} took over from {old.name} in term {new.status()['term']}; all 30 writes are there"


def a_follower_keeps_its_data(cluster: Cluster, leader: Node) -> str:
    down = cluster.others(leader)[-1]
    values = write_many(leader, "before", 10)
    cluster.wait_converged()
    term = down.status()["term"]
    down.kill()
    values |= write_many(cluster.leader(), "during", 10)
    restart(down)
    assert down.status()["term"] >= term, f"{down.name} forgot its term"
    converge_on(cluster, values)
    return "the follower kept its data and got the writes that it missed"


def a_killed_leader_rejoins(cluster: Cluster, old: Node) -> str:
    values = write_many(old, "first", 10)
    term = old.status()["term"]
    old.kill()
    values |= write_many(leader_after(cluster, term), "second", 10)
    restart(old)
    converge_on(cluster, values)
    converge_on(cluster, cluster.write_keys("third", 1))
    return "the killed leader rejoined, and all nodes are equal"


def an_uncommitted_write_stays_invisible(cluster: Cluster, old: Node) -> str:
    index, term = end = crash_with_uncommitted(cluster, old, ["phantom"])
    restart_with_log(old, end)
    stays_true(lambda: old.read("phantom") is None, f"{old.name} alone hides the uncommitted write", 3)
    old.kill()
    restart(*cluster.others(old))
    cluster.write("replacement", "kept")
    with paused(cluster.others(old)):
        restart_with_log(old, end)
        old.check_values({"phantom": None})
    converge_on(cluster, {"phantom": None, "committed": "before", "replacement": "kept"})
    return f"the uncommitted write at index {index}, term {term}, was never visible"


def snapshots_restore_nodes(cluster: Cluster, leader: Node) -> str:
    values = write_many(leader, "s", 120)
    cluster.wait_converged()
    down = cluster.followers()[0]
    wait_until(lambda: log_base(down) >= SNAPSHOT_THRESHOLD, f"{down.name} has compacted its log", 10)
    before = down.status()["snapshotIndex"]
    with paused(cluster.others(down)):  # so that it has only the data from its own files
        down.kill()
        restart(down)
        after = down.status()["snapshotIndex"]
        assert SNAPSHOT_THRESHOLD <= before <= after, f"the restart changed snapshotIndex from {before} to {after}"
        down.check_values({"s1": values["s1"]})
    cluster.wait_converged()

    leader, down = cluster.leader(), cluster.followers()[0]
    last, _ = log_end(down)
    down.kill()
    values |= write_many(leader, "t", 300)
    write_until_compacted(leader, last + 1)
    restart(down)
    cluster.wait_converged()
    assert log_base(down) > last, f"{down.name} did not catch up by a snapshot"
    assert down.status()["snapshotsInstalled"] >= 1, f"{down.name} did not report an installed snapshot"
    down.check_values(values)
    return (f"the snapshot at index {before} survived a restart, and another one brought {down.name} from index {last} "
            f"to {down.status()['lastApplied']}")


STAGES = {
    "A1": the_leader_stays,
    "A2": all_name_the_leader,
    "B1": followers_reject_writes,
    "B2": a_rejection_names_the_leader,
    "C1": a_write_needs_a_majority,
    "C2": writes_reach_all,
    "D1": a_delete_reaches_all,
    "E1": uncommitted_entries_are_replaced,
    "F1": one_follower_may_fail,
    "F2": a_follower_catches_up,
    "G1": a_minority_acknowledges_nothing,
    "H1": writes_survive_the_leader,
    "P1": a_follower_keeps_its_data,
    "P2": a_killed_leader_rejoins,
    "P3": an_uncommitted_write_stays_invisible,
    "S1": snapshots_restore_nodes,
}
SETTINGS = {"S1": {"RAFT_SNAPSHOT_THRESHOLD": str(SNAPSHOT_THRESHOLD)}}


def expect(reply: Reply, status: int, what: str, body: object = None) -> None:
    assert reply.status == status, f"{what} got {reply.status} {reply.text}, not {status}"
    assert body is None or reply.json == body, f"{what} got {reply.text}, not {body}"


def write_many(leader: Node, prefix: str, count: int) -> dict[str, str]:
    values = {f"{prefix}{number}": f"value-{number}" for number in range(1, count + 1)}
    leader.write_all(values)
    return values


def write_until_compacted(leader: Node, index: int) -> None:
    """The leader compacts only with a new snapshot, and keeps entries for a follower that was there a moment ago."""
    deadline = time.monotonic() + 60
    while log_base(leader) < index:
        assert time.monotonic() < deadline, f"the leader still has entry {index} after a minute of writes"
        write_many(leader, "more", SNAPSHOT_THRESHOLD + 10)


def converge_on(cluster: Cluster, values: Mapping[str, str | None]) -> None:
    cluster.leader()
    cluster.wait_converged()
    for node in cluster.awake():
        node.check_values(values)


def leader_after(cluster: Cluster, term: int) -> Node:
    leader = cluster.leader()
    assert leader.status()["term"] > term, f"the term of the new leader {leader.name} is not above {term}"
    return leader


def crash_with_uncommitted(cluster: Cluster, leader: Node, keys: Sequence[str]) -> tuple[int, int]:
    """Appends writes that only the leader has, kills all nodes, and returns the end of the leader's log.

    The followers are paused meanwhile. They must be killed too, because the entries wait in their sockets and would be
    committed when they resume.
    """
    cluster.write("committed", "before")
    cluster.wait_converged()
    committed, term = log_end(leader)
    index = committed + len(keys)
    for node in cluster.others(leader):
        node.pause()
    # All writes leave at once, because the leader steps down after an election timeout without followers.
    with ThreadPoolExecutor(len(keys)) as pool:
        replies = pool.map(lambda key: leader.put(key, "uncommitted"), keys)
        wait_until(lambda: log_end(leader) == (index, term) and leader.metric("entries_written_total") >= index,
                   f"the leader has stored {len(keys)} entries after index {committed}", 5)
        assert leader.status()["commitIndex"] <= committed, "entries without a majority were committed"
        for node in (leader, *cluster.others(leader)):
            node.kill()
    assert all(reply.status != 200 for reply in replies), "a write was acknowledged without a majority"
    return index, term


def restart(*nodes: Node) -> None:
    for node in nodes:
        node.spawn()
    for node in nodes:
        node.wait_serving()


def restart_with_log(node: Node, end: tuple[int, int]) -> None:
    restart(node)
    assert log_end(node) == end, f"the log of {node.name} ends at (index, term) {log_end(node)}, not at {end}"


@contextmanager
def paused(nodes: Sequence[Node]) -> Iterator[None]:
    for node in nodes:
        node.pause()
    yield
    for node in nodes:
        node.resume()


def log_end(node: Node) -> tuple[int, int]:
    status = node.status()
    return status["lastLogIndex"], status["lastLogTerm"]


def log_base(node: Node) -> int:
    return int(node.status()["logBaseIndex"])


def run_stage(name: str) -> None:
    with three_nodes(f"validate-{name}", SETTINGS.get(name)) as cluster:
        seen = STAGES[name](cluster, cluster.leader())
    print(f"PASS [{name}] {seen}")


def main(names: Sequence[str]) -> int:
    failed = []
    for name in names:
        begin = time.monotonic()
        if not passes(lambda: run_stage(name)):
            print(f"FAIL [{name}] after {time.monotonic() - begin:.0f} s")
            failed.append(name)
    if failed:
        print(f"FAIL: {len(failed)} of {len(names)} stages: {' '.join(failed)}")
        return 1
    print("PASS: Full validation runner completed.")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
