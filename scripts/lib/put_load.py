"""Sends puts to a kvserver for bench-snapshots.sh, and prints their latencies as JSON.

With --rate, the load is open-loop: each put is due at a fixed time, and its latency counts from that time, even if
it has to wait for a connection. A closed-loop generator such as wrk would send less during a stall, and so hide it.
"""

import argparse
import gc
import http.client
import json
import math
import random
import select
import socket
import sys
import time
import urllib.parse
from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

CONNECTIONS = 256
# The puts of one tick are due together. A wake-up for each put would take CPU time from the nodes.
TICKS_PER_S = 1000
ANSWER_TIMEOUT_S = 10
SNAPSHOT_TIMEOUT_S = 120
# Both kinds of rounds leave out their first puts, which open the connections.
WARM_UP_S = 0.5
# A node removes its old snapshot and log after it has reported the new snapshot.
AFTERMATH_S = 1.0


class Failure(Exception):
    pass


class Client:
    """Connections to one node. Each is idle or has one put in flight."""

    def __init__(self, url: str, value_bytes: int) -> None:
        address = urllib.parse.urlsplit(url)
        body = b'{"key":"key-%012d","value":"' + b"v" * value_bytes + b'"}'
        head = f"PUT /set HTTP/1.1\r\nHost: {address.netloc}\r\nContent-Length: {len(body % 0)}\r\n\r\n"
        self.template = head.encode() + body
        self.poller = select.epoll()
        # The connections take turns, because the server closes those that stay idle.
        self.idle: deque[socket.socket] = deque()
        self.in_flight: dict[int, tuple[socket.socket, float, bytes]] = {}
        self.latencies_s: list[float] = []
        for _ in range(CONNECTIONS):
            connection = socket.create_connection((address.hostname, address.port or 80))
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.poller.register(connection, select.EPOLLIN)
            self.idle.append(connection)

    def put(self, key: int, due: float) -> None:
        connection = self.idle.popleft()
        self.in_flight[connection.fileno()] = (connection, due, b"")
        connection.sendall(self.template % key)

    def receive(self, timeout_s: float | None = None) -> None:
        """Takes the answers that arrive first. Without a timeout, there must be one."""
        # epoll alone would round the timeout up to a millisecond.
        if not select.select([self.poller], [], [], ANSWER_TIMEOUT_S if timeout_s is None else timeout_s)[0]:
            if timeout_s is None:
                raise Failure(f"no answer within {ANSWER_TIMEOUT_S} s")
            return
        for descriptor, _ in self.poller.poll(0):
            if descriptor not in self.in_flight:
                raise Failure("the server closed an idle connection")
            connection, due, answer = self.in_flight.pop(descriptor)
            part = connection.recv(4096)
            if not part:
                raise Failure("the server closed a connection without an answer")
            answer += part
            if not answer.rstrip().endswith(b"}"):  # each body is one flat JSON object
                self.in_flight[descriptor] = (connection, due, answer)
            elif answer.startswith(b"HTTP/1.1 200"):
                self.latencies_s.append(time.monotonic() - due)
                self.idle.append(connection)
            else:
                raise Failure(f"a put failed: {answer.decode(errors='replace')}")

    def drain(self) -> None:
        while self.in_flight:
            self.receive()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("url", help="the client URL of the leader")
    parser.add_argument("--keys", type=int, required=True, help="the number of keys")
    parser.add_argument("--value-bytes", type=int, default=256)
    parser.add_argument("--rate", type=int, help="puts a second to random keys; default: each key once, at full speed")
    parser.add_argument("--seconds", type=float, default=10, help="the least duration with --rate")
    parser.add_argument("--snapshot", nargs="+", action="append", default=[], metavar="RAFT_URL",
                        help="nodes that take a snapshot together; repeat it for the nodes that take the next turn")
    arguments = parser.parse_args()
    gc.disable()  # its pauses would count as latency
    try:
        client = Client(arguments.url, arguments.value_bytes)
        if arguments.rate is None:
            fill(client, arguments.keys)
            return 0
        with ThreadPoolExecutor(1) as pool:
            snapshots = pool.submit(take_snapshots, arguments.snapshot)
            drive(client, arguments.keys, arguments.rate, arguments.seconds, snapshots.done)
            print(json.dumps(summary(client.latencies_s) | {"snapshots_s": round(snapshots.result(), 2)}))
    except (Failure, OSError) as reason:
        print(f"put_load.py: {reason}", file=sys.stderr)
        return 1
    return 0


def fill(client: Client, keys: int) -> None:
    for key in range(keys):
        while not client.idle:
            client.receive()
        client.put(key, 0)
    client.drain()


def drive(client: Client, keys: int, rate: int, seconds: float, may_end: Callable[[], bool]) -> None:
    start = time.monotonic()
    warm_up_puts = int(WARM_UP_S * rate)
    sent = 0
    while sent < warm_up_puts + seconds * rate or not may_end():
        due = start + sent * TICKS_PER_S // rate / TICKS_PER_S
        while not client.idle:
            client.receive()
        while (wait_s := due - time.monotonic()) > 0:
            client.receive(wait_s)
        client.put(random.randrange(keys), due)
        sent += 1
    client.drain()
    del client.latencies_s[:warm_up_puts]


def take_snapshots(turns: list[list[str]]) -> float:
    """Returns the seconds until the last node has its snapshot."""
    if not turns:
        return 0
    time.sleep(2 * WARM_UP_S)
    start = time.monotonic()
    for urls in turns:
        with ThreadPoolExecutor(len(urls)) as pool:
            list(pool.map(take_snapshot, urls))
    took_s = time.monotonic() - start
    time.sleep(AFTERMATH_S)
    return took_s


def take_snapshot(url: str) -> None:
    deadline = time.monotonic() + SNAPSHOT_TIMEOUT_S
    before = snapshot_index("GET", f"{url}/raft/status")
    index = snapshot_index("POST", f"{url}/raft/snapshot")
    while index == before:
        if time.monotonic() > deadline:
            raise Failure(f"{url} has no new snapshot after {SNAPSHOT_TIMEOUT_S} s")
        time.sleep(0.2)
        index = snapshot_index("GET", f"{url}/raft/status")


def snapshot_index(method: str, url: str) -> int:
    address = urllib.parse.urlsplit(url)
    with closing(http.client.HTTPConnection(address.netloc, timeout=SNAPSHOT_TIMEOUT_S)) as connection:
        connection.request(method, address.path)
        answer = connection.getresponse()
        body = answer.read()
    if answer.status not in (200, 202):
        raise Failure(f"{method} {url} failed: {body.decode(errors='replace')}")
    return int(json.loads(body)["snapshotIndex"])


def summary(latencies_s: list[float]) -> dict[str, float]:
    ordered = sorted(latencies_s)
    shares = {"p50_ms": 0.5, "p99_ms": 0.99, "p999_ms": 0.999, "max_ms": 1}
    return {"puts": len(ordered)} | {name: round(1000 * ordered[math.ceil(share * len(ordered)) - 1], 2)
                                     for name, share in shares.items()}


if __name__ == "__main__":
    sys.exit(main())
