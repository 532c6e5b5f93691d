#!/usr/bin/env python3
"""Records the messages of a cluster of three kvservers. README.md describes the result."""
import argparse
import http.client
import json
import re
import socket
import subprocess
import tempfile
import threading
import time
from pathlib import Path
from typing import Any, Callable, Iterator

NAMES = ("n1", "n2", "n3")
# A node listens on NODE_HOST. Its peers reach it through a recording proxy with the same port on localhost.
NODE_HOST = "127.0.0.2"
CLIENT_PORTS = dict(zip(NAMES, (21081, 21082, 21083)))
RAFT_OFFSET, TCP_OFFSET = 1000, 2000
TCP_KINDS = ("", "pre_vote", "pre_vote_reply", "request_vote", "request_vote_reply", "append_entries",
             "append_entries_reply", "install_snapshot", "install_snapshot_reply", "timeout_now", "timeout_now_reply",
             "read_index", "read_index_reply")
NOTED_KIND = 64


class Proxy:
    """Forwards the connections to one port, and keeps the bytes of both directions."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.connections: list[tuple[bytearray, bytearray]] = []
        self.listener = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            client, _ = self.listener.accept()
            try:
                node = socket.create_connection((NODE_HOST, self.port))
            except OSError:
                client.close()
                continue
            sent, answered = bytearray(), bytearray()
            self.connections.append((sent, answered))
            for arguments in ((client, node, sent), (node, client, answered)):
                threading.Thread(target=self.forward, args=arguments, daemon=True).start()

    @staticmethod
    def forward(source: socket.socket, target: socket.socket, record: bytearray) -> None:
        try:
            while data := source.recv(65536):
                record += data
                target.sendall(data)
        except OSError:
            pass  # the node was killed
        try:
            target.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass  # the other direction has closed it


def wait_for(condition: Callable[[], Any]) -> Any:
    deadline = time.monotonic() + 30
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError("the cluster makes no progress")
        time.sleep(0.05)
    return result


def call(port: int, method: str, path: str, body: Any = None,
         headers: dict[str, str] | None = None) -> tuple[int, Any]:
    connection = http.client.HTTPConnection(NODE_HOST, port, timeout=10)
    try:
        connection.request(method, path, None if body is None else json.dumps(body), headers or {})
        reply = connection.getresponse()
        return reply.status, json.loads(reply.read())
    except OSError:
        return 0, {}
    finally:
        connection.close()


class Cluster:
    def __init__(self, kvserver: str, settings: dict[str, str]) -> None:
        self.kvserver = kvserver
        self.settings = settings
        self.running: dict[str, subprocess.Popen[bytes]] = {}

    def start(self, *names: str) -> None:
        for name in names:
            own = {"NODE_ID": name, "KVSTORE_PORT": str(CLIENT_PORTS[name])}
            self.running[name] = subprocess.Popen([self.kvserver], env=self.settings | own)

    def kill(self, *names: str) -> None:
        for name in names:
            process = self.running.pop(name)
            process.kill()
            process.wait()

    def status(self, name: str) -> Any:
        return call(CLIENT_PORTS[name] + RAFT_OFFSET, "GET", "/raft/status")[1]

    def settle(self) -> str:
        """Waits until all running nodes have committed the same log, and returns the leader."""
        def leader() -> Any:
            statuses = {name: self.status(name) for name in self.running}
            indexes = {status.get(key) for status in statuses.values() for key in ("commitIndex", "lastLogIndex")}
            leaders = [name for name, status in statuses.items() if status.get("state") == "leader"]
            return leaders[0] if leaders and len(indexes) == 1 else None
        return str(wait_for(leader))

    def expect(self, expected: int, name: str, method: str, path: str, body: Any = None) -> None:
        # Each write of a number is the first request of the client with that id.
        session = {"X-Client-Id": body["value"], "X-Request-Seq": "1"} if body and body["value"].isdigit() else {}
        status, reply = call(CLIENT_PORTS[name], method, path, body, session)
        if status != expected:
            raise RuntimeError(f"{method} {path} on {name}: {status} {reply}")

    def put(self, name: str, key: str, value: str, expected: int = 200) -> None:
        self.expect(expected, name, "PUT", "/set", {"key": key, "value": value})


def play(cluster: Cluster) -> None:
    """Causes snapshots, an installed snapshot, a truncation, a read on a follower and a leadership transfer."""
    cluster.start(*NAMES)
    leader = cluster.settle()
    followers = [name for name in NAMES if name != leader]
    for key, value in (("name", "luffy"), ("ключ", "значение"), ("lines", 'a\n"b"\t\\'), ("empty", ""), ("gone", "x")):
        cluster.put(leader, key, value)

    cluster.kill(followers[0])
    time.sleep(2.5)  # the leader keeps entries for a follower that answered within the election timeout
    for count in range(8):
        cluster.put(leader, "count", str(count))
    wait_for(lambda: cluster.status(leader)["snapshotIndex"] > 0)
    cluster.start(followers[0])
    cluster.settle()

    cluster.kill(*followers)
    cluster.put(leader, "lost", "never committed", expected=503)
    cluster.kill(leader)
    cluster.start(*followers)
    successor = cluster.settle()
    cluster.expect(200, successor, "DELETE", "/delete?key=gone")
    cluster.put(successor, "name", "zoro")
    cluster.start(leader)
    cluster.settle()

    call(CLIENT_PORTS[leader], "GET", "/get?key=name&consistency=linearizable")
    cluster.running[successor].terminate()
    cluster.running.pop(successor).wait()
    cluster.put(cluster.settle(), "last", "after the transfer")
    cluster.settle()


def http_messages(stream: bytes) -> Iterator[tuple[str, bytes]]:
    """Yields the second word of the first line, and the body."""
    while b"\r\n\r\n" in stream:
        head, stream = stream.split(b"\r\n\r\n", 1)
        length = re.search(rb"(?i)content-length: *(\d+)", head)
        size = int(length[1]) if length else 0
        if len(stream) >= size:
            yield head.split()[1].decode(), stream[:size]
        stream = stream[size:]


def http_samples(sent: bytes, answered: bytes) -> Iterator[dict[str, bytes]]:
    for (path, request), (status, reply) in zip(http_messages(sent), http_messages(answered)):
        if status != "200" or not request:  # a kvserver also asks its peers for their status
            continue
        fields = json.loads(request)
        words = [path.removeprefix("/raft/")] + sorted({entry["kind"] for entry in fields.get("entries", [])})
        words += [word for word in ("preVote", "leadershipTransfer", "note") if fields.get(word)]
        words += ["rejected"] if json.loads(reply).get("success") is False else []
        name = "-".join(words).lower()
        yield {f"{name}.request.json": request, f"{name}.reply.json": reply}


def tcp_samples(sent: bytes, answered: bytes) -> Iterator[dict[str, bytes]]:
    for stream in (sent, answered):
        while len(stream) >= (size := 18 + int.from_bytes(stream[14:18], "little")):
            frame, stream = stream[:size], stream[size:]
            is_noted = frame[19] == NOTED_KIND
            name = "hello" if frame[13] == 1 else TCP_KINDS[frame[21]] + "-note" if is_noted else TCP_KINDS[frame[19]]
            if name == "append_entries":
                name += "-configuration" if b"@localhost" in frame else "-command" if b"1 set " in frame else ""
            yield {f"{name}.frame": frame}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kvserver")
    parser.add_argument("target", type=Path, help="the folder of the release, such as tests/data/0.13.0")
    parser.add_argument("transport", choices=("http", "tcp"))
    given = parser.parse_args()
    is_tcp = given.transport == "tcp"
    proxies = [Proxy(port + (TCP_OFFSET if is_tcp else RAFT_OFFSET)) for port in CLIENT_PORTS.values()]
    with tempfile.TemporaryDirectory() as data:
        cluster = Cluster(given.kvserver, {
            "PEERS": ",".join(f"http://localhost:{port + RAFT_OFFSET}" for port in CLIENT_PORTS.values()),
            "PEER_IDS": ",".join(NAMES), "KV_BIND": NODE_HOST, "KV_TRANSPORT": given.transport,
            "RAFT_DATA_DIR": data, "RAFT_SNAPSHOT_THRESHOLD": "12", "KV_LOG_LEVEL": "error"})
        try:
            play(cluster)
        finally:
            cluster.kill(*cluster.running)
    samples: dict[str, bytes] = {}
    for sent, answered in (connection for proxy in proxies for connection in proxy.connections):
        for sample in (tcp_samples if is_tcp else http_samples)(bytes(sent), bytes(answered)):
            samples = sample | samples  # the first of each kind stays
    (given.target / given.transport).mkdir()
    for name, content in samples.items():
        (given.target / given.transport / name).write_bytes(content)


if __name__ == "__main__":
    main()
