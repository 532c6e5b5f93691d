"""A cluster keeps working with the largest values, and with a crowd of idle and slow clients."""

import contextlib
import itertools
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import fetch, stays_true, wait_until

pytestmark = pytest.mark.serial


def test_a_mebibyte_of_nuls_survives_replication_a_snapshot_and_a_restart(cluster):
    nuls = "\0" * 1024 * 1024
    # In JSON, each NUL needs six bytes. A slow build on a busy machine needs more than the default timeout for them.
    nodes = cluster.start(3, env={"RAFT_SNAPSHOT_THRESHOLD": "20", "KV_REQUEST_TIMEOUT_MS": "20000"})
    leader, down = cluster.leader(), cluster.followers()[0]

    def write(key="nuls", value=nuls):
        assert fetch("PUT", f"{leader.url}/set", {"key": key, "value": value}, timeout_s=20).status == 200

    def check_all():
        cluster.wait_converged()
        for node in cluster.awake():
            is_intact = fetch("GET", f"{node.url}/get?key=nuls", timeout_s=20).json["value"] == nuls
            assert is_intact, f"{node.name} does not have the value as it was sent"

    last = down.status()["lastLogIndex"]
    down.kill()
    write()
    check_all()

    # The leader keeps entries for a follower that was there a moment ago, so this can take several snapshots. After one
    # of 1 MiB, the next one needs 4 MiB more log, which small values would not reach. Letters cost far less than NULs.
    wait_until(lambda: leader.status()["logBaseIndex"] >= last + 2 or write("filler", "x" * 512 * 1024),
               "the leader has compacted its log", 120)
    write()  # so that the value is in the log too
    down.start()
    check_all()
    assert down.status()["logBaseIndex"] > last and down.status()["snapshotsInstalled"] >= 1

    for node in nodes:
        node.kill()
    cluster.start_nodes(nodes)
    check_all()


class Guest:
    """A connection that is idle, or that sends a request without an end. It returns if the server closes it."""

    def __init__(self, address, is_slow):
        self.address, self.is_slow = (address.host, address.client_port), is_slow
        self.connect()

    def connect(self):
        self.socket = socket.create_connection(self.address)
        self.socket.setblocking(False)
        self.request = itertools.chain(b"GET /health HTTP/1.1\r\nHost: crowd\r\nX-Slow: ", itertools.repeat(ord("x")))

    def step(self):
        try:
            with contextlib.suppress(ConnectionError):
                if self.is_slow:
                    self.socket.send(bytes([next(self.request)]))
                if self.socket.recv(256):
                    return
        except BlockingIOError:
            return
        self.close()
        self.connect()

    def close(self):
        self.socket.close()


def test_500_idle_and_100_slow_connections_delay_no_write_by_5_seconds(cluster):
    cluster.start(3)
    leader, follower = cluster.leader(), cluster.followers()[0]
    term = leader.status()["term"]
    numbers = itertools.count()
    stepped = time.monotonic()

    def serves():
        nonlocal stepped
        if time.monotonic() >= stepped + 1:  # a byte a second
            stepped = time.monotonic()
            for guest in guests:
                guest.step()
        reply = fetch("PUT", f"{leader.url}/set", {"key": f"crowd{next(numbers)}", "value": "there"}, timeout_s=5)
        assert reply.status == 200
        index = int(reply.headers["x-raft-index"])
        return wait_until(lambda: follower.status()["lastApplied"] >= index, "the write reaches a follower", 5)

    with contextlib.ExitStack() as stack:
        guests = [stack.enter_context(contextlib.closing(Guest(leader.address, is_slow=number >= 500)))
                  for number in range(600)]
        stays_true(serves, "the cluster takes writes", 15)
        assert cluster.leader() is leader and leader.status()["term"] == term


@pytest.mark.serial
@pytest.mark.parametrize("filler", ['"x":[' + "0," * 1_000_000 + "0]", ",".join(f'"{n:x}":0' for n in range(200_000))],
                         ids=("array", "members"))
def test_sixteen_bodies_of_2_mb_need_a_small_multiple_of_their_size(cluster, filler):
    [node] = cluster.start(1)
    cluster.wait_healthy()
    body = f'{{"key":"a","value":"b",{filler}}}'.encode()
    before = node.peak_memory_bytes()
    with ThreadPoolExecutor(16) as pool:
        assert set(pool.map(lambda _: node.request("PUT", "/set", body).status, range(16))) == {200}
    assert node.peak_memory_bytes() - before < 6 * 16 * len(body)
