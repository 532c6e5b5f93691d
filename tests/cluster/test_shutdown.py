"""After SIGTERM and SIGINT, a node exits with status 0 within 5 s."""

import fcntl
import os
import re
import signal
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import wait_until

LIMIT_S = 5


def test_a_signal_does_not_kill_a_process_that_is_still_starting(kvserver):
    def blocks_signals():
        mask = int(re.search(r"SigBlk:\s*(\w+)", Path(f"/proc/{process.pid}/status").read_text())[1], 16)
        return all(mask >> (number - 1) & 1 for number in (signal.SIGINT, signal.SIGTERM))

    # The process blocks on a full pipe before it reads its settings.
    source, sink = os.pipe()
    os.write(sink, bytes(fcntl.fcntl(sink, fcntl.F_GETPIPE_SZ)))
    with subprocess.Popen([kvserver, "--help"], stdout=sink) as process, open(source, "rb") as output:
        os.close(sink)
        wait_until(blocks_signals, "SIGINT and SIGTERM are blocked")
        process.terminate()
        assert process.poll() is None
        output.read()
    assert process.returncode == 0


def test_a_node_stops_at_once_in_each_role_and_a_leader_hands_over(cluster):
    nodes = cluster.start(3)
    follower = cluster.followers()[0]
    follower.stop_within(LIMIT_S)
    follower.start()
    cluster.wait_converged()

    cluster.write("before", "handover")
    old = cluster.leader()
    term = old.status()["term"]
    old.stop_within(LIMIT_S)
    leader = cluster.leader()
    assert leader.status()["term"] == term + 1
    assert leader.read("before", "linearizable") == "handover"
    old.start()
    cluster.wait_converged()
    assert [node.read("before") for node in nodes] == ["handover"] * 3

    # Without a majority, while a write waits.
    leader = cluster.leader()
    first, second = cluster.followers()
    first.stop_within(LIMIT_S, signal.SIGINT)
    last = leader.status()["lastLogIndex"]
    second.kill()
    with ThreadPoolExecutor() as pool:
        write = pool.submit(leader.put, "waiting", "v")
        wait_until(lambda: leader.status()["lastLogIndex"] > last, "the write is appended")
        leader.stop_within(LIMIT_S)
    assert write.result().is_error(503, "timeout")

    # A node that never had a majority, with idle connections.
    leader.start()
    with (socket.create_connection((leader.address.host, leader.address.client_port)) as client,
          socket.create_connection((leader.address.host, leader.address.raft_port))):
        client.sendall(b"GET /hea")
        leader.stop_within(LIMIT_S)
