"""The kvserver and sharded within 1 GiB and 64 threads, under crowds of slow and waiting clients."""

import collections
import contextlib
import os
import re
import resource
import select
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from harness import fetch, wait_until

pytestmark = pytest.mark.serial  # they load the machine, and the ports of sharded are fixed

THREADS_MAX = 64
MEBIBYTE = 1 << 20
# The number of clients, and how soon the service must work after they have left.
CROWDS = [pytest.param(1200, 60, id="1200"), pytest.param(5000, 5, id="5000", marks=pytest.mark.full)]


class Container:
    """`wrapper` runs a program with limits. Its address space is limited, which is stricter than its memory."""

    def __init__(self, folder):
        # The limit counts the threads of a user in a user namespace, and does not apply to root.
        user = str(200_000 + os.getpid() % 100_000)
        self._as_user = [] if os.geteuid() != 0 else [
            "setpriv", "--reuid", user, "--regid", user, "--clear-groups", "--inh-caps", "+dac_override",
            "--ambient-caps", "+dac_override", "--pdeathsig", "KILL"]
        alone = self._as_user or ["unshare", "--map-current-user"]
        if subprocess.run([*alone, "prlimit", "--nproc=4", "sh", "-c", "true & wait"]).returncode != 0:
            pytest.skip("this system cannot limit the threads of one process")
        if self._as_user:
            (folder / "data").mkdir()
            for path in (folder, folder / "data"):
                os.chown(path, int(user), int(user))
        # Each arena of glibc reserves 64 MiB of addresses.
        self.wrapper = [*alone, "env", "MALLOC_ARENA_MAX=2", "prlimit", f"--nproc={THREADS_MAX}",
                        f"--as={1024 * MEBIBYTE}", f"--stack={8 * MEBIBYTE}"]

    def refuse_threads(self, pid):
        subprocess.run([*self._as_user, "prlimit", f"--pid={pid}", "--nproc=1"], check=True)


@pytest.fixture
def container(kvserver, scratch):
    if re.search(rb"__[at]san_init", kvserver.read_bytes()):
        pytest.skip("a sanitizer needs more than 1 GiB of addresses")
    return Container(scratch)


@contextlib.contextmanager
def crowd(url, size, requests):
    """Connects clients on a slow link. Each sends as much of one of the requests as fits, and reads nothing."""
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if hard < size + 100:
        pytest.skip(f"a process may open only {hard} files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    host, port = url.removeprefix("http://").split(":")
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(socket.socket()) for _ in range(size)]
        for number, client in enumerate(clients):
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            client.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 128 * 1024)
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
            client.settimeout(60)
            client.connect((host, int(port)))
            with contextlib.suppress(ConnectionError):
                client.send(requests[number % len(requests)])
        yield clients


def statuses_of(clients):
    """Waits for the beginning of each reply, and counts the statuses. 0 stands for a connection that just ends."""
    def status_of(client):
        try:
            return int(client.recv(12)[9:] or 0)
        except ConnectionError:
            return 0

    return collections.Counter(map(status_of, clients))


def request_of(method, target, body=b""):
    return f"{method} {target} HTTP/1.1\r\nHost: crowd\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


def check_probes(url, query=""):
    assert fetch("GET", f"{url}/livez{query}").text == "ok\n"
    assert "\nlibraft_" in fetch("GET", f"{url}/metrics{query}").text
    ready = fetch("GET", f"{url}/readyz{query}")
    assert ready.text == "ok\n" or ready.text.endswith("readyz check failed\n"), ready


def figure_of(pid, name):
    return int(re.findall(rf"{name}:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0])


def print_usage(pid):
    print({name: figure_of(pid, name) for name in ("Threads", "VmHWM", "VmPeak")})


def start_limited_leader(cluster, container, **settings):
    nodes = cluster.create(3, storage="wal", **settings)
    nodes[0].wrapper = container.wrapper
    cluster.start_nodes(nodes)
    wait_until(lambda: cluster.leader() is nodes[0] or
               cluster.leader().admin("POST", "/raft/transfer", {"to": "n1"}).status == 200, "n1 leads")
    return nodes


@pytest.mark.parametrize("size, recovery_s", CROWDS)
def test_the_kvserver_outlasts_slow_and_waiting_clients(cluster, container, size, recovery_s):
    def check_alive():
        assert node.request("GET", "/health").status == 200
        check_probes(node.raft_url)

    def check_recovered():
        def serves():
            return (any(each.put("small", "v").status == 200 for each in cluster.nodes)
                    and node.get("large", "linearizable").status == 200 and node.admin("GET", "/readyz").status == 200)

        wait_until(serves, "the node serves again", recovery_s)

    node, *peers = start_limited_leader(cluster, container, transport="tcp")
    cluster.write("large", "x" * MEBIBYTE)
    cluster.wait_converged()

    with crowd(node.url, size, [request_of("GET", "/get?key=large")]) as readers:
        check_alive()
        assert set(statuses_of(readers)) - {0} == {200, 503}
        check_alive()
    check_recovered()

    write = request_of("PUT", "/set", b'{"key":"a","value":"%s"}' % (b"x" * 100_000))
    with crowd(node.url, size, [b"", write[:20], write[:-1], write[:-1]]):
        check_alive()
    check_recovered()

    for peer in peers:
        peer.pause()
    waiting = [request_of("PUT", "/set", b'{"key":"a","value":"b"}'),
               request_of("GET", "/get?key=large&consistency=linearizable")] * 10 + [write]
    with crowd(node.url, size, waiting):
        check_alive()
    for peer in peers:
        peer.resume()
    check_recovered()
    print_usage(node.pid)
    node.stop()


def test_a_request_that_gets_no_thread_is_refused_and_the_protocol_goes_on(cluster, container):
    node, *peers = start_limited_leader(cluster, container, env={"KV_REQUEST_TIMEOUT_MS": "60000"})
    for peer in peers:
        peer.pause()
    # Each of these blocks a thread until the peers are back. 150 are fewer than the server itself allows.
    with crowd(node.raft_url, 150, [request_of("POST", "/raft/forget-clients")]) as clients:
        refused = wait_until(lambda: select.select(clients, [], [], 0)[0], "a client gets an answer")[0]
        assert b"Too many requests are being served" in refused.recv(1000, socket.MSG_PEEK)
        check_probes(node.raft_url)
        wait_until(lambda: figure_of(node.pid, "Threads") < THREADS_MAX, "the handlers leave some threads free")
        for peer in peers:
            peer.resume()
        assert 0 not in statuses_of(clients)
    container.refuse_threads(node.pid)
    wait_until(lambda: any(each.put("key", "value").status == 200 for each in cluster.nodes), "a write succeeds")
    wait_until(lambda: node.get("key", "linearizable").status == 200, "the node has the write")
    node.stop()


@pytest.mark.parametrize("files", [1024, pytest.param(None, marks=pytest.mark.full)])
@pytest.mark.parametrize("size, recovery_s", CROWDS)
def test_sharded_outlasts_slow_and_waiting_clients(shell, container, size, recovery_s, files):
    """With 1024 files, the clients also use up all connections."""
    def put(key, value=b"v"):
        return fetch("PUT", f"{url}/values?key={key}", value, timeout_s=15).status == 200

    def check_alive():
        check_probes(url)
        check_probes(url, "?group=7")

    def check_recovered():
        wait_until(lambda: all(put(f"key{number}") for number in range(60)), "the host serves again", recovery_s)

    shell.need("sharded")
    url = "http://127.0.0.1:8031"
    host = shell.start(*container.wrapper, *([f"--nofile={files}"] if files else []), "sharded", 1)
    peers = [shell.start("sharded", number) for number in (2, 3)]
    large = b"x" * 60_000
    wait_until(lambda: put("large", large), "the hosts serve")

    write = request_of("PUT", "/values?key=a", large)
    with crowd(url, size, [request_of("GET", "/values?key=large") * 4, write[:-1], write[:20], b""]):
        check_alive()
    check_recovered()

    for peer in peers:
        peer.pause()
    try:
        waiting = [request_of(method, f"/values?key=c{number}") for number in range(100) for method in ("PUT", "GET")]
        waiting += [request_of("PUT", f"/values?key=c{number}", large) for number in range(10)]
        with crowd(url, size, waiting):
            check_alive()
            assert figure_of(host.pid, "Threads") < THREADS_MAX
    finally:
        for peer in peers:
            peer.send_signal(signal.SIGCONT)
    check_recovered()
    print_usage(host.pid)
    assert host.stop() == 0
