"""The network between the nodes breaks: in random ways under load, and between the leader and one follower."""

import contextlib
import itertools
import random

import pytest

from harness import SEED, stays_true, wait_until
from harness.proxy import Proxy

ROUNDS = 12


def draw_links(draw, nodes):
    """Returns the connections of a node that is cut off, wholly or in one direction, or some single connections."""
    victim, kind = draw.choice(nodes), draw.choice(["both", "both", "outgoing", "single"])
    return [(source, target) for source, target in itertools.permutations(nodes, 2)
            if {"both": victim in (source, target), "outgoing": victim is source, "single": draw.random() < 0.5}[kind]]


@contextlib.contextmanager
def behind_proxy(cluster):
    """Starts three nodes. Yields them, and a function that interrupts the given links and repairs all others."""
    nodes = cluster.create(3, storage="wal", transport="tcp")
    fronts = {node: cluster.add() for node in nodes}  # never started: the proxy listens at their addresses
    for node in nodes:
        node.env["PEERS"] = ",".join(fronts[peer].raft_url for peer in nodes if peer is not node)
    with Proxy({front.address: node.address for node, front in fronts.items()}) as proxy:
        cluster.start_nodes(nodes)
        # A node tells the others its own address, which would lead past the proxy.
        for node, front in fronts.items():
            if cluster.leader() is node:  # a leader keeps its address
                assert node.admin("POST", "/raft/transfer", {}).status == 200
            move = {"id": node.name, "raftUrl": front.raft_url}
            assert cluster.leader().admin("POST", "/raft/members", move).status == 200
        # With the default timeout, the clients would spend most of a partition waiting for the node that is cut off.
        cluster.wait_converged()
        for node in nodes:
            node.kill()
            node.env["KV_REQUEST_TIMEOUT_MS"] = "1000"
        cluster.start_nodes(nodes)
        ids = {node: int(node.wait_logged(r", id (\w+), cluster ")[1], 16) for node in nodes}
        assert proxy.seen and {sender for sender, _ in proxy.seen} <= set(ids.values())
        yield nodes, lambda links: proxy.interrupt({(ids[source], target.address) for source, target in links})


@pytest.mark.serial
def test_no_read_is_stale_during_random_partitions(cluster, shell):
    shell.need("raft_linearizability")
    draw = random.Random(SEED)

    def keep_running(duration_s):
        stays_true(lambda: all(node.is_running for node in nodes), "all nodes run", duration_s)

    with behind_proxy(cluster) as (nodes, interrupt):
        with cluster.workload(nodes) as load:
            load.wait_progress(1)
            for _ in range(ROUNDS):
                links = draw_links(draw, nodes)
                print(f"seed {SEED}:", *(f"{source.name}>{target.name}" for source, target in links))
                interrupt(links)
                keep_running(draw.uniform(0, 2.9))
                if draw.randrange(3):
                    interrupt([])
                keep_running(draw.uniform(0, 0.9))
            interrupt([])
        assert sum(done.kind == "get" for done in load.history) > 50
        cluster.check(load)


def test_a_relayed_follower_shows_everywhere_and_its_relay_must_stay(cluster):
    with behind_proxy(cluster) as (nodes, interrupt):
        leader = cluster.leader()
        far, middle = (node for node in nodes if node is not leader)
        interrupt([(leader, far), (far, leader)])
        wait_until(lambda: f"{far.name} answers only through {middle.name}" in leader.explain(), "the relay shows")
        assert leader.status()["mayFail"] == 0
        assert leader.metric(f'follower_relayed{{follower="{far.name}"}}') == 1
        refusal = leader.admin("DELETE", f"/raft/members?id={middle.name}")
        assert refusal.is_error(503, "no_majority")
        interrupt([])
        wait_until(lambda: leader.status()["mayFail"] == 1, "the link works again")
