"""raftctl shows how far long work is, waits while it advances, and can show a plan or write a report instead."""

import json
import os
import re
import shutil
import time
from types import SimpleNamespace

import pytest

from harness import QUICK, wait_until
from harness.sharded import Host, addresses, start_hosts
from test_set_aside import at_terminal


def test_a_slow_snapshot_transfer_shows_its_bytes_and_outlasts_the_timeout(cluster, shell):
    shell.need("raftctl")
    cluster.start(3, storage="wal", transport="tcp")
    cluster.wait_healthy()
    cluster.write_keys("key", 8, size=250_000)
    shell.env["RAFTCTL_ENDPOINTS"] = cluster.leader().raft_url
    shell.run("raftctl", "snapshot")
    shell.run("raftctl", "set-options", "--snapshot-bytes-per-second-max", 200_000)
    new = cluster.add(join=cluster.leader(), storage="wal", transport="tcp")
    begin = time.monotonic()
    new.start()

    def transfers():
        return [each for each in json.loads(shell.run("raftctl", "status", "--json"))["progress"] if each["done"]]

    [work] = wait_until(transfers, "the transfer has begun")
    assert (work["kind"], work["node"], work["unit"]) == ("snapshot_transfer", new.name, "bytes")
    assert work["done"] < 2_000_000 < work["total"]
    assert re.search(rf"Snapshot for {new.name}: \d+ %, .* of 1\.9 MiB\.", shell.run("raftctl", "status"))
    added = shell.attempt("raftctl", "add", new.name, new.raft_url, "--timeout", 4, "--json")
    assert added.returncode == 0 and time.monotonic() - begin > 8, added
    shown = [json.loads(line)["progress"][0] for line in added.stderr.splitlines() if line.startswith("{")]
    assert shown[0]["done"] < shown[-1]["done"] and shown[1]["perSecond"] > 0 and shown[1]["secondsLeft"] > 0


def test_at_a_terminal_a_backup_draws_a_bar_and_leaves_only_its_report(cluster, shell):
    shell.need("raftctl")
    [node] = cluster.start(1, storage="wal", env=QUICK)
    cluster.write_keys("key", 6, size=500_000)
    shown = at_terminal(SimpleNamespace(url=node.raft_url, shell=shell), "backup", shell.cwd / "file")
    assert re.search(r"Backup: \[#+-*\] \d+ %, [\d.]+ MiB of 2\.9 MiB", shown), shown
    assert shown.rpartition("\r\x1b[K")[2].startswith(f"{shell.cwd}/file has everything"), shown


def test_debug_has_each_member_and_none_of_the_data(cluster, shell):
    shell.need("raftctl")
    cluster.start(3)
    cluster.write("secret-key", "secret-value")
    shell.env["RAFTCTL_ENDPOINTS"] = cluster.leader().raft_url
    down = cluster.followers()[0]
    down.stop()
    for _ in range(2):
        assert "report has the reports of 2 of 3 members" in shell.run("raftctl", "debug", "report")
    text = (shell.cwd / "report").read_text()
    members = {each["url"]: each for each in json.loads(text)["members"]}
    assert "refuses connections" in members.pop(down.raft_url)["error"] and "secret" not in text
    for each in members.values():
        assert each.keys() == {"url", "status", "members", "problems", "options", "metrics"}
        assert "libraft_term" in each["metrics"]
    (shell.cwd / "backup").write_text("data")
    assert "is no report of this command" in shell.run("raftctl", "debug", "backup", status=1)
    assert (shell.cwd / "backup").read_text() == "data"


def test_a_dry_run_shows_the_plan_and_changes_nothing(sandbox, shell):
    first, second, _ = start_hosts(shell, 3, "1-6", "--replicas", 1)
    assert re.search(r"(?m)^2 .* \d+ +\d+\.\d+\.\d+ +[\d.]+ \w+ +[\d.]+ \w+$", first.raftctl("groups"))
    assert {each["groups"]["nodeId"] for each in json.loads(first.raftctl("debug", "-"))["members"]} == {"1", "2", "3"}
    backup = shell.cwd / "backup"
    first.raftctl("backup", backup)
    before = first.page("/raft/placement")

    moves = json.loads(first.raftctl("remove-host", 2, "--dry-run", "--json"))["moves"]
    assert {each["from"] for each in moves} == {"2"} and sum(each["count"] for each in moves) == 2
    assert "No replica would move." in first.raftctl("rebalance", "--dry-run")
    assert "The known ids are" in first.raftctl("remove-host", 9, "--dry-run", status=1)
    assert "the cluster has a group 1 already" in first.raftctl("restore", backup, "--dry-run", status=1).lower()
    plan = first.raftctl("restore", backup, "--groups", "2-3", "--replace", "--dry-run")
    assert "These would lack all writes since the backup: 2-3.\nNothing was changed." in plan
    after = first.page("/raft/placement")
    assert all(after[name] == before[name] for name in ("hosts", "running", "moving", "progress"))
    assert not any(host.page("/raft/set-aside")["replicas"] for host in (first, second))


def test_a_restore_that_waits_for_a_host_shows_its_bytes_and_times_out(sandbox, shell):
    hosts = start_hosts(shell, 3, "1-2")
    backup = shell.cwd / "backup"
    hosts[0].raftctl("backup", backup)
    for host in hosts:
        host.process.stop()
        shutil.rmtree(host.folder)
    hosts = [Host(shell, number) for number in (1, 2, 3)]
    for host in hosts[:2]:
        host.start("sharded", *addresses(1, 2, 3), "--empty")
    failure = shell.run("raftctl", "--endpoints", hosts[0].url, "restore", backup, "--timeout", 2, status=3)
    assert "has shown no progress for 2 s" in failure
    [work] = hosts[0].page("/raft/placement")["progress"]
    assert (work["kind"], work["done"], work["total"]) == ("verify_backup", *[backup.stat().st_size] * 2)
    hosts[2].start("sharded", *addresses(1, 2, 3), "--empty")
    wait_until(lambda: (page := hosts[0].page("/raft/placement"))["running"] == "1-2" and not page["progress"],
               "the restore goes on")


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_what_root_writes_into_the_folder_of_a_service_belongs_to_that_service(cluster, shell):
    shell.need("raftctl")
    user = 64123
    node = cluster.add(storage="wal", env=QUICK)
    node.data_root.mkdir(parents=True, exist_ok=True)
    try:
        os.chown(node.data_root, user, user)
    except OSError:
        pytest.skip("this namespace has no other user")
    cluster.start_nodes([node])
    cluster.write("name", "luffy")
    shell.run("raftctl", "--endpoints", node.raft_url, "backup", node.data_root / "backup")
    node.stop()
    assert node.run("--recover", stdin="recover\n").returncode == 0
    assert node.run("--give-way", stdin="give way\n").returncode == 0
    assert node.run("--restore", str(node.data_root / "backup")).returncode == 0
    written = [node.data_root / "backup", node.folder, *node.folder.rglob("*")]
    assert {path: (path.stat().st_uid, path.stat().st_gid) for path in written} == dict.fromkeys(written, (user, user))
