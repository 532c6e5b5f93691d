"""Backups in scripts: pipes, links, a lost quorum, and jobs that die."""

import gzip
import http.client
import json
import os
import pty
import subprocess

import pytest

from harness import QUICK, wait_until
from harness.shell import LAUNCHER

SETTINGS = {"storage": "wal", "env": QUICK}


@pytest.fixture
def raftctl(shell, kvserver):
    """Returns the command line of raftctl for a node."""
    shell.need("raftctl")
    return lambda node, *words: [*LAUNCHER, kvserver.with_name("raftctl"), "--endpoints", node.raft_url, *words]


def run(command, **options):
    return subprocess.run(command, timeout=120, **{"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **options})


def test_a_backup_goes_through_pipes_and_links_and_is_verified_on_both_sides(cluster, shell, raftctl):
    [node] = cluster.start(1, **SETTINGS)
    values = cluster.write_keys("large", 3, size=900_000)
    streamed = run(raftctl(node, "Backup", "-", "-o", "json"), cwd=shell.cwd)
    whole = streamed.stdout
    assert streamed.returncode == 0 and not (shell.cwd / "-").exists()
    assert json.loads(streamed.stderr.splitlines()[-1])["size"] == len(whole)

    shell.env["RAFTCTL_ENDPOINTS"] = node.raft_url
    shell.bash("""set -o pipefail
        raftctl backup monday.bak; ln -s monday.bak latest.bak; raftctl verify-backup latest.bak
        raftctl backup /dev/stdout >redirected.bak; raftctl backup - | gzip -1 >packed.gz
        mkfifo fifo; raftctl backup fifo & raftctl verify-backup fifo; wait $!""")
    assert {(shell.cwd / name).read_bytes() for name in ("monday.bak", "redirected.bak")} == {whole}
    assert gzip.decompress((shell.cwd / "packed.gz").read_bytes()) == whole
    found = json.loads(run(raftctl(node, "verify-backup", "-", "-o", "json"), input=whole).stdout)
    assert (found["size"], found["cluster"]) == (len(whole), node.admin("GET", "/raft/members").json["cluster"])

    with open("/dev/full", "wb") as full:
        failed = run(raftctl(node, "backup", "-"), stdout=full)
    assert failed.returncode == 1 and b"No space left" in failed.stderr
    screen, terminal = pty.openpty()
    assert run(raftctl(node, "backup", "-"), stdout=terminal).returncode == 2
    os.close(screen), os.close(terminal)

    node.stop()
    for producer, path in (("true", "latest.bak"), ("gzip -dc packed.gz", "-"), ("cat monday.bak", "/dev/stdin"),
                           ("cp monday.bak fifo", "fifo")):
        node.wipe()
        node.wrapper = ["bash", "-c", f'cd {shell.cwd} && {producer} | "$@"', "bash"]
        done = node.run("--restore", path)
        assert done.returncode == 0, done.stderr
    node.wrapper = []
    cluster.start_nodes([node])
    cluster.check_keys(values)


def test_a_backup_syncs_a_redirected_file_but_no_pipe(cluster, shell):
    shell.need("raftctl")
    [node] = cluster.start(1, **SETTINGS)
    shell.env["RAFTCTL_ENDPOINTS"] = node.raft_url
    shell.env["ASAN_OPTIONS"] = shell.env.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    for error, status_for_file in (("ENOTSUP", 0), ("EIO", 1)):  # macOS has the first one for a pipe
        shell.run("cc", "-shared", "-fPIC", "-xc", "-", "-o", "fsync.so",
                  stdin=f"#include <errno.h>\nint fsync(int file) {{ errno = {error}; return -1; }}")
        backup = "LD_PRELOAD=./fsync.so raftctl backup -"
        shell.bash(f"set -o pipefail; {backup} | gzip | gzip -d | raftctl verify-backup -")
        shell.run("bash", "-c", f"{backup} >file", status=status_for_file)


def test_no_message_ends_up_in_a_streamed_backup(cluster, shell):
    shell.need("raftctl")
    [node] = cluster.start(1, **SETTINGS)
    shell.env["RAFTCTL_ENDPOINTS"] = node.raft_url
    shell.bash("""set -o pipefail
        ln -s /dev/stdout link; raftctl backup link | raftctl verify-backup -
        raftctl backup link >linked.bak; raftctl verify-backup linked.bak
        raftctl backup /dev/fd/3 3>&1 | raftctl verify-backup -
        raftctl backup plain.bak >plain.bak 2>&1; raftctl verify-backup plain.bak
        raftctl backup - >/dev/null 2>&1""")
    for command in ("raftctl backup - 2>&1", "raftctl backup /dev/stderr"):
        done = shell.attempt("bash", "-c", command)
        assert done.returncode == 2 and "standard error" in done.stdout + done.stderr, command
    assert shell.attempt("bash", "-c", "raftctl backup - >&-").returncode == 1


def test_a_damaged_or_compressed_backup_is_named_and_restores_nothing(cluster, shell, raftctl):
    [node] = cluster.start(1, **SETTINGS)
    cluster.write_keys("kept", 3)
    whole = run(raftctl(node, "backup", "-")).stdout
    node.stop()
    node.wipe()
    file = shell.cwd / "backup"
    node.wrapper = ["bash", "-c", f'cat {file} | "$@"', "bash"]
    flipped = whole[:-9] + bytes([whole[-9] ^ 1]) + whole[-8:]
    for content, words in ((whole[:-1], "incomplete"), (whole + b"x", "too long"), (flipped, "checksum"),
                           (b"", "empty"), (gzip.compress(whole), "compressed with gzip")):
        file.write_bytes(content)
        for path in (str(file), "-"):
            checked = run(raftctl(node, "verify-backup", path), input=content)
            assert checked.returncode == 1 and words in checked.stderr.decode()
            restored = node.run("--restore", path)
            assert restored.returncode == 3 and words in restored.stderr
    file.write_bytes(whole)
    assert node.run("--restore", "-").returncode == 0, "the folder is still empty"


def test_without_a_quorum_only_a_local_backup_saves_the_data(cluster, shell, raftctl):
    cluster.start(3, **SETTINGS)
    values = cluster.write_keys("kept", 3)
    cluster.wait_converged()
    lost, survivor = cluster.nodes[:2], cluster.nodes[2]
    for node in lost:
        node.kill()
    wait_until(lambda: not survivor.status()["leaderId"], "the survivor knows no leader")
    file = shell.cwd / "backup"
    assert "only --local" in shell.run(*raftctl(survivor, "backup", file, "--timeout", "5"), status=1)
    assert "n1 does not answer" in shell.run(*raftctl(survivor, "backup", file, "n1", "--local"), status=1)
    assert not file.exists()
    assert "acknowledged writes may be missing" in shell.run(*raftctl(survivor, "backup", file, "--local"))
    survivor.stop()

    restored = cluster.add(**SETTINGS)
    assert restored.run("--restore", str(file)).returncode == 0
    cluster.start_nodes([restored])
    cluster.check_keys(values)


def test_a_killed_download_frees_its_place_and_a_cut_one_never_counts(cluster, shell, raftctl):
    def begin_and_block():
        job = subprocess.Popen(raftctl(node, "backup", "-"), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                               bufsize=0)
        assert job.stdout.read(1) == b"r"
        return job

    [node] = cluster.start(1, **SETTINGS)
    cluster.write_keys("large", 4, size=900_000)
    for _ in range(5):
        with begin_and_block() as job:
            job.kill()
    assert node.admin("POST", "/raft/backup").status == 200

    good = shell.cwd / "backup"
    shell.run(*raftctl(node, "backup", good))
    whole = good.read_bytes()
    with begin_and_block() as job:
        node.kill()
        node.start()
        received = b"r" + job.stdout.readall()
    assert job.returncode == 1 and whole.startswith(received) and received != whole


def test_a_download_whose_client_is_connected_keeps_its_place(cluster):
    def post(connection, path):
        connection.request("POST", path)
        reply = connection.getresponse()
        return reply.status, reply.read()

    def begin():
        reply = node.admin("POST", "/raft/backup")
        return reply.status == 200 or (reply.is_error(503, "overloaded") and None)

    [node] = cluster.start(1, **SETTINGS)
    node.take_snapshot()
    clients = [http.client.HTTPConnection(node.address.host, node.address.raft_port, timeout=60) for _ in range(4)]
    pieces = [f"/raft/backup/piece?offset=0&id={json.loads(post(each, '/raft/backup')[1])['id']}" for each in clients]
    assert begin() is None
    clients.pop(2).close()
    wait_until(begin, "the node has seen the end of the connection")
    assert node.admin("POST", pieces.pop(2)).is_error(404, "no_backup")
    for client, piece in zip(clients, pieces):
        assert post(client, piece)[0] == 200
        client.close()
