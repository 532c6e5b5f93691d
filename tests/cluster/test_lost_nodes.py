"""A cluster continues after a full disk, a deleted data folder, and the loss of a majority."""

import random
import re

import pytest

from harness import QUICK, SEED, wait_until
from harness.matrix import matrix


def test_a_node_with_a_full_disk_gives_the_reason_and_the_others_continue(cluster):
    # Without snapshots, the log is the file that grows.
    nodes = full, *others = cluster.create(3, env=QUICK | {"RAFT_SNAPSHOT_THRESHOLD": "100000"})
    full.wrapper = ["prlimit", f"--fsize={60 * 1024}"]
    cluster.start_nodes(nodes)
    values = cluster.write_keys("key", 30, size=2000)
    wait_until(lambda: full.request("GET", "/health").is_error(503, "node_failed"), "n1 has failed")
    for reply in (full.request("GET", "/health"), full.put("refused", "value"), full.get("key1"),
                  full.request("DELETE", "/delete?key=key1"), full.get("key1", "linearizable")):
        assert reply.is_error(503, "node_failed") and "raft_log.jsonl" in reply.json["message"]
    assert full.is_running

    values |= cluster.write_keys("after", 1, others) | {"refused": None}
    cluster.wait_converged(others)
    for node in others:
        assert {key: node.read(key) for key in values} == values

    full.stop_within(5)
    full.wrapper = []
    full.start()
    cluster.check_keys(values)


@pytest.mark.serial
@pytest.mark.parametrize("threshold", ["1000000", "50"], ids=["log", "snapshot"])
def test_a_follower_without_its_folder_gets_all_data_from_the_same_leader(cluster, shell, threshold):
    shell.need("raft_linearizability")
    cluster.start(3, env={"RAFT_SNAPSHOT_THRESHOLD": threshold})
    leader, lost = cluster.leader(), cluster.followers()[0]
    term = leader.status()["term"]
    with cluster.workload() as load:
        load.wait_progress(300)
        lost.kill()
        lost.wipe()
        goal = leader.status()["commitIndex"]
        lost.start()
        wait_until(lambda: lost.status()["lastApplied"] >= goal, f"{lost.name} has applied entry {goal}")
    cluster.check(load)
    assert cluster.leader() is leader and leader.status()["term"] == term
    assert "lost log entries" in leader.log() and "lost log entries" in lost.log()


@matrix({"5"}, size=(3, 5))
def test_the_survivor_with_the_newest_log_recovers_a_lost_majority(cluster, size):
    def last_entry(node):
        done = node.run("--recover", stdin="no\n")
        assert done.returncode != 0 and "nothing was changed" in done.stdout + done.stderr
        index, term = re.search(r"(?m)^The log of this node ends with entry (\d+) of term (\d+)", done.stdout).groups()
        return int(term), int(index)

    nodes = cluster.start(size, env=QUICK)
    values = cluster.write_keys("key", 5)
    cluster.wait_converged()
    cluster.leader().kill()
    cluster.write("late", "write")
    for node in nodes:
        node.kill()
    survivors = random.Random(SEED).sample(nodes, size // 2)
    for node in set(nodes) - set(survivors):
        node.wipe()

    chosen = max(survivors, key=last_entry)
    done = chosen.run("--recover", stdin="recover\n")
    assert done.returncode == 0 and "Done." in done.stdout, done.stderr
    cluster.start_nodes([chosen])
    for node in nodes:
        if node is not chosen:
            if node in survivors:
                node.wipe()
            node.join_through(chosen)
            node.spawn()
    cluster.wait_healthy()
    assert [member["role"] for member in chosen.admin("GET", "/raft/members").json["members"]] == ["voter"] * size
    cluster.check_keys(values | cluster.write_keys("after", 1))
