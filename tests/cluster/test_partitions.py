"""While the network between the nodes breaks in random ways, clients write and read on all nodes."""

import itertools
import random

import pytest

from harness import SEED, stays_true
from harness.proxy import Proxy

ROUNDS = 12


def draw_links(draw, nodes):
    """Returns the connections of a node that is cut off, wholly or in one direction, or some single connections."""
    victim, kind = draw.choice(nodes), draw.choice(["both", "both", "outgoing", "single"])
    return [(source, target) for source, target in itertools.permutations(nodes, 2)
            if {"both": victim in (source, target), "outgoing": victim is source, "single": draw.random() < 0.5}[kind]]


@pytest.mark.serial
def test_no_read_is_stale_during_random_partitions(cluster, shell):
    shell.need("raft_linearizability")
    nodes = cluster.create(3, storage="wal", transport="tcp")
    fronts = {node: cluster.add() for node in nodes}  # never started: the proxy listens at their addresses
    for node in nodes:
        node.env["PEERS"] = ",".join(fronts[peer].raft_url for peer in nodes if peer is not node)
    draw = random.Random(SEED)

    def keep_running(duration_s):
        stays_true(lambda: all(node.is_running for node in nodes), "all nodes run", duration_s)

    with Proxy({front.address: node.address for node, front in fronts.items()}) as proxy:
        cluster.start_nodes(nodes)
        # A node tells the others its own address, which would lead past the proxy.
        for node, front in fronts.items():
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

        with cluster.workload(nodes) as load:
            load.wait_progress(1)
            for _ in range(ROUNDS):
                links = draw_links(draw, nodes)
                print(f"seed {SEED}:", *(f"{source.name}>{target.name}" for source, target in links))
                proxy.interrupt({(ids[source], target.address) for source, target in links})
                keep_running(draw.uniform(0, 2.9))
                if draw.randrange(3):
                    proxy.interrupt(set())
                keep_running(draw.uniform(0, 0.9))
            proxy.interrupt(set())
        assert sum(done.kind == "get" for done in load.history) > 50
        cluster.check(load)
