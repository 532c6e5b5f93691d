"""One kvserver: its settings, its process and its HTTP endpoints."""

import http.client
import json
import os
import re
import shutil
import signal
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlencode, urljoin, urlsplit

from .addresses import Address
from .waiting import TIMEOUT_S, wait_until

# Nodes inherit nothing else, so that a KV_STORAGE or PEERS in the developer's shell cannot change a test.
INHERITED_VARIABLES = ("PATH", "LD_LIBRARY_PATH", "ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS")
REQUEST_TIMEOUT_S = 10.0


@dataclass(frozen=True)
class Reply:
    status: int  # 0 if no answer arrived; `text` then has the reason
    text: str
    was_sent: bool = True  # false if the connection was refused
    headers: dict[str, str] = field(default_factory=dict, repr=False, compare=False)  # the names are in lower case

    @property
    def json(self) -> Any:
        return json.loads(self.text)

    def is_error(self, status: int, code: str = "[a-z_]+") -> bool:
        """Tells whether this is an error with this status and code, in the form of docs/operating/kvserver.md."""
        return (self.status == status and "application/json" in self.headers.get("content-type", "")
                and sorted(self.json) == ["error", "message", "ok"] and self.json["ok"] is False
                and bool(re.fullmatch(code, self.json["error"]) and self.json["message"]))


def fetch(method: str, url: str, body: object = None, timeout_s: float = REQUEST_TIMEOUT_S) -> Reply:
    """Sends a request to a server that is no Node, and follows redirects."""
    parts = urlsplit(url)
    with closing(http.client.HTTPConnection(parts.netloc, timeout=timeout_s)) as connection:
        reply = _send(connection, method, url.partition(parts.netloc)[2], body, {})
    if reply.status // 100 == 3:
        return fetch(method, urljoin(url, reply.headers["location"]), body, timeout_s)
    return reply


@dataclass(eq=False)
class Node:
    """A test may change the public fields while the node is down. They take effect at the next start."""

    name: str
    address: Address = field(repr=False)
    binary: Path = field(repr=False)
    data_root: Path = field(repr=False)  # RAFT_DATA_DIR
    log_file: Path = field(repr=False)
    env: dict[str, str] = field(repr=False)  # overrides the variables that follow from the other fields
    wrapper: list[str] = field(default_factory=list, repr=False)  # a command that execs the kvserver, such as prlimit
    request_timeout_s: float = field(default=REQUEST_TIMEOUT_S, repr=False)
    start_timeout_s: float = field(default=TIMEOUT_S, repr=False)
    is_paused: bool = field(default=False, init=False, repr=False)
    _process: subprocess.Popen[bytes] | None = field(default=None, init=False, repr=False)
    _log_offset: int = field(default=0, init=False, repr=False)

    @property
    def url(self) -> str:
        return f"http://{self.address.host}:{self.address.client_port}"

    @property
    def raft_url(self) -> str:
        return f"http://{self.address.host}:{self.address.raft_port}"

    @property
    def folder(self) -> Path:
        return self.data_root / self.name

    @property
    def pid(self) -> int:
        assert self._process is not None, f"{self.name} was not started"
        return self._process.pid

    @property
    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    @property
    def unclaimed_exit(self) -> int | None:
        """The exit status of a process that has ended although no test waited for that."""
        return None if self._process is None else self._process.poll()

    def start(self) -> None:
        """Starts the process and waits until it answers. Fails if the process ends instead."""
        self.spawn()
        self.wait_up()

    def spawn(self) -> None:
        """Starts the process without waiting. The process is killed when the calling thread ends."""
        assert self._process is None, f"{self.name} was started before: call stop, kill or wait_exit first"
        with self.log_file.open("ab", buffering=0) as log:
            log.write(f"--- start of {self.binary}\n".encode())
            self._log_offset = log.tell()
            self._process = subprocess.Popen(
                self._command(), env=self._environment(), stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def run(self, *arguments: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Runs the kvserver with the settings of this node until it exits, such as for --recover."""
        return subprocess.run([*self._command(), *arguments], env=self._environment(), input=stdin,
                              capture_output=True, text=True, timeout=TIMEOUT_S)

    def wait_up(self) -> None:
        def answers() -> bool:
            assert self.is_running, f"{self.name} exited with status {self.unclaimed_exit}:\n{self.log()}"
            return bool(self.status())

        wait_until(answers, f"{self.name} answers", self.start_timeout_s)

    def wait_serving(self) -> None:
        """Waits until the node has read its data. Its ports answer before that."""
        def serves() -> bool:
            assert self.is_running, f"{self.name} exited with status {self.unclaimed_exit}:\n{self.log()}"
            return self.get("any").status in (200, 404)

        wait_until(serves, f"{self.name} serves reads", self.start_timeout_s)

    def stop(self) -> None:
        """Sends SIGTERM and expects a clean exit."""
        self.send_signal(signal.SIGTERM)
        status = self.wait_exit()
        assert status == 0, f"{self.name} exited with status {status} after SIGTERM"

    def kill(self) -> None:
        """Sends SIGKILL and waits for the exit. Does nothing if the node is down."""
        if self._process is not None:
            self._process.kill()
            self.wait_exit()

    def stop_within(self, timeout_s: float, number: signal.Signals = signal.SIGTERM) -> None:
        """Sends the signal and expects a clean exit within this time."""
        self.send_signal(number)
        wait_until(lambda: not self.is_running, f"{self.name} exits after {number.name}", timeout_s)
        status = self.wait_exit()
        assert status == 0, f"{self.name} exited with status {status} after {number.name}"

    def wait_exit(self) -> int:
        """Waits until the process ends, and returns its exit status."""
        assert self._process is not None, f"{self.name} was not started"
        status = self._process.wait(TIMEOUT_S)
        self._process = None
        self.is_paused = False
        return status

    def pause(self) -> None:
        self.send_signal(signal.SIGSTOP)
        assert self._process is not None
        os.waitid(os.P_PID, self._process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        self.is_paused = True

    def resume(self) -> None:
        self.send_signal(signal.SIGCONT)
        self.is_paused = False

    def send_signal(self, number: signal.Signals) -> None:
        assert self._process is not None and self.is_running, f"{self.name} does not run"
        self._process.send_signal(number)

    def peak_memory_bytes(self) -> int:
        assert self._process is not None
        return 1024 * int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{self._process.pid}/status").read_text())[0])

    def wipe(self) -> None:
        shutil.rmtree(self.folder)

    def files(self) -> dict[str, bytes]:
        """Returns the content of the data folder by relative path."""
        return {str(path.relative_to(self.folder)): path.read_bytes()
                for path in self.folder.rglob("*") if path.is_file()}

    def log(self) -> str:
        """Returns the log since the latest start."""
        return self.log_file.read_bytes()[self._log_offset:].decode(errors="replace")

    def wait_logged(self, pattern: str) -> re.Match[str]:
        """Waits until the log since the latest start matches. ^ and $ match at each line."""
        return wait_until(lambda: re.search(pattern, self.log(), re.MULTILINE), f"{self.name} logs {pattern}")

    def status(self) -> dict[str, Any]:
        """Returns /raft/status, or an empty dictionary if the node does not answer with 200."""
        reply = self.admin("GET", "/raft/status")
        return dict(reply.json) if reply.status == 200 else {}

    def metric(self, name: str) -> float:
        """Returns the value of libraft_NAME on /metrics."""
        lines = self.admin("GET", "/metrics").text.splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith(f"libraft_{name} "))

    def explain(self) -> str:
        return self.admin("GET", "/explain").text

    def take_snapshot(self) -> int:
        """Lets the node save all that it has applied, and returns the last entry of that snapshot."""
        applied: int = self.status()["lastApplied"]
        self.admin("POST", "/raft/snapshot", {})
        wait_until(lambda: int(self.status()["snapshotIndex"]) >= applied, f"{self.name} has saved entry {applied}")
        return int(self.status()["snapshotIndex"])

    def join_through(self, member: "Node") -> None:
        """Replaces PEERS by KV_JOIN."""
        self.env.update(PEERS="", PEER_IDS="", KV_JOIN=member.raft_url)

    def list_peers(self, nodes: Sequence["Node"]) -> None:
        """Replaces KV_JOIN by PEERS."""
        peers = [node for node in nodes if node is not self]
        self.env.update(PEERS=",".join(peer.raft_url for peer in peers), PEER_IDS=",".join(peer.name for peer in peers),
                        KV_JOIN="")

    def put(self, key: str, value: str) -> Reply:
        return self.request("PUT", "/set", {"key": key, "value": value})

    def get(self, key: str, consistency: str = "local") -> Reply:
        return self.request("GET", "/get?" + urlencode({"key": key, "consistency": consistency}))

    def read(self, key: str, consistency: str = "local") -> str | None:
        """Returns the value, or None if the key does not exist. Fails on any other answer."""
        reply = self.get(key, consistency)
        assert reply.status in (200, 404), f"{self.name} cannot read {key}: {reply}"
        return str(reply.json["value"]) if reply.status == 200 else None

    def write_all(self, values: Mapping[str, str]) -> list[float]:
        """Writes over one connection, and returns the seconds that each write took. Fails unless all succeed."""
        durations_s = []
        with closing(self._connection(self.address.client_port)) as connection:
            for key, value in values.items():
                begin = time.monotonic()
                reply = _send(connection, "PUT", "/set", {"key": key, "value": value}, {})
                durations_s.append(time.monotonic() - begin)
                assert reply.status == 200, f"{self.name} did not acknowledge the write of {key}: {reply}"
        return durations_s

    def check_values(self, values: Mapping[str, str | None]) -> None:
        """Checks the results of local reads. A key with the value None must be absent."""
        wrong = [key for key, value in values.items() if self.read(key) != value]
        assert not wrong, f"{self.name} has lost or changed {len(wrong)} of {len(values)} keys: {wrong[:10]}"

    def request(self, method: str, path: str, body: object = None, headers: dict[str, str] | None = None) -> Reply:
        """Sends one request to the client port. A body is sent as it is if it is bytes, and otherwise as JSON."""
        return self._exchange(self.address.client_port, method, path, body, headers or {})

    def admin(self, method: str, path: str, body: object = None, headers: dict[str, str] | None = None) -> Reply:
        """Sends one request to the Raft port."""
        return self._exchange(self.address.raft_port, method, path, body, headers or {})

    def _exchange(self, port: int, method: str, path: str, body: object, headers: dict[str, str]) -> Reply:
        with closing(self._connection(port)) as connection:
            return _send(connection, method, path, body, headers)

    def _connection(self, port: int) -> http.client.HTTPConnection:
        return http.client.HTTPConnection(self.address.host, port, timeout=self.request_timeout_s)

    def _command(self) -> list[str]:
        # The parent-death signal ends the node even if ctest kills pytest after a timeout.
        return ["setpriv", "--pdeathsig", "KILL", *self.wrapper, str(self.binary)]

    def _environment(self) -> dict[str, str]:
        return {
            **{name: os.environ[name] for name in INHERITED_VARIABLES if name in os.environ},
            "NODE_ID": self.name,
            "KV_BIND": self.address.host,
            "KVSTORE_PORT": str(self.address.client_port),
            "RAFT_PORT": str(self.address.raft_port),
            "KV_ADVERTISE": self.url,
            "RAFT_DATA_DIR": str(self.data_root),
            **self.env,
        }


def _send(connection: http.client.HTTPConnection, method: str, path: str, body: object,
          headers: dict[str, str]) -> Reply:
    content = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
    try:
        connection.request(method, path, content, headers)
        response = connection.getresponse()
        return Reply(response.status, response.read().decode(errors="replace"),
                     headers={name.lower(): value for name, value in response.getheaders()})
    except (OSError, http.client.HTTPException) as error:
        return Reply(0, repr(error), was_sent=not isinstance(error, ConnectionRefusedError))
