"""Hosts of the example `sharded` set a replica of another history aside, and only an operator deletes it."""

import json
import os
import pty
import re
import select
import shutil
import subprocess

import pytest

from harness import wait_until
from harness.sharded import KEYS, addresses, raftctl, restore_on_spare, start_hosts
from harness.shell import LAUNCHER
from harness.waiting import TIMEOUT_S

pytestmark = pytest.mark.usefixtures("sandbox")


def at_terminal(host, *words, answer=None, status=0):
    """Runs raftctl at a terminal, types the answer when it asks, and returns all that the terminal shows."""
    keyboard, terminal = pty.openpty()
    command = [*LAUNCHER, "raftctl", "--endpoints", host.url, *map(str, words)]
    with subprocess.Popen(command, env=host.shell.env, stdin=terminal, stdout=terminal, stderr=terminal) as process:
        os.close(terminal)
        shown = b""
        try:
            while select.select([keyboard], [], [], TIMEOUT_S)[0]:
                shown += os.read(keyboard, 4096)
                if shown.endswith(b"[y/N] "):
                    assert answer is not None, f"it asks: {shown}"
                    os.write(keyboard, answer.encode())
        except OSError:  # the program has closed the terminal
            process.wait(TIMEOUT_S)
        finally:
            process.kill()
            os.close(keyboard)
    assert process.returncode == status and (answer is None or b"[y/N]" in shown), shown
    return shown.decode()


def wait_ready(host):
    wait_until(lambda: host.ask("GET", "/readyz").status == 200, f"{host.name} is ready", interval_s=0.1)


def test_a_list_with_a_thousands_separator_deletes_no_group(shell):
    [host] = start_hosts(shell, 1, "1,24,1024")
    for command in ("delete-groups", "recover", "create-groups"):
        for typed in ("1,024", "1.024", "1 024"):
            assert "Write 1024 for one group" in host.raftctl(command, typed, status=2)
    assert host.ask("POST", "/raft/placement/delete-groups", b'{"groups": "1,024"}').is_error(400, "bad_groups")
    assert host.page("/raft/placement")["running"] == "1,24,1024"
    assert "2 groups on all hosts, for good: 1, 234" in at_terminal(host, "delete-groups", "1,234", answer="n\n",
                                                                    status=1)


def test_at_a_terminal_each_command_that_destroys_data_asks_first(shell):
    first, second = start_hosts(shell, 2, "1-4,46")
    first.write("color", "before")
    for answer in ("\n", "no\n", "\x04"):  # the last is Ctrl-D
        shown = at_terminal(first, "delete-groups", "1,2", answer=answer, status=1)
        assert "the data of 2 groups on all hosts, for good: 1-2" in shown and "Nothing was changed." in shown
    at_terminal(first, "delete-groups", 2, answer="Y\n")
    at_terminal(first, "delete-groups", 3, "--yes")
    assert "deletes 1 of the 2 copies" in at_terminal(first, "set-replicas", 4, 1, answer="n\n", status=1)
    for words in (["restore", "file", "--groups", 46, "--replace"], ["forget-clients", "--group", 46],
                  ["remove", 2, "--group", 46]):
        assert "Nothing was changed." in at_terminal(first, *words, answer="n\n", status=1)
    first.raftctl("delete-groups", 4)
    assert first.page("/raft/placement")["running"] == "1,46"

    second.process.crash()
    plan, _, result = at_terminal(first, "recover", "all", answer="yes\n").partition("[y/N]")
    assert "taken for lost: 2" in plan and "will lack the acknowledged writes" in plan and "has recovered" in result
    assert re.findall(r"'raftctl ([a-z-]+)'", result) == ["add-host", "remove-host", "rebalance"]

    second.start("sharded", *addresses(1, 2), "--join")
    replica = second.wait_set_aside(46)["id"]
    assert replica in at_terminal(second, "discard-set-aside", 2, replica, answer="n\n", status=1)
    assert second.set_aside(46)
    at_terminal(second, "discard-set-aside", 2, replica, answer="y\n")
    assert not second.set_aside(46)


def test_writes_that_a_recovery_has_left_behind_are_saved_restored_and_discarded(shell):
    first, second, third = hosts = start_hosts(shell, 3, "46,50")
    first.process.crash()
    # These keys belong to group 46, and fill more than one piece of a download.
    numbers = [7, 41, 181, 334, 467, 541, 839, 1019, 1084, 1152, 1176, 1208, 1238, 1475, 1525, 1531, 1668, 1816, 1860]
    values = {f"k{number}": str(number).ljust(60_000, "v") for number in numbers}
    for key, value in values.items():
        second.write(key, value)
    wait_until(lambda: second.replicas()[46]["lastLogIndex"] == third.replicas()[46]["lastLogIndex"], "both have all")
    for host in (second, third):
        host.process.crash()
    first.start("sharded", "--join")
    first.raftctl("recover", "all")
    for host in (second, third):
        host.start("sharded", "--join")
    replica = second.wait_set_aside(46)
    assert second.wait_read(next(iter(values))) is None

    assert re.search(rf"(?m)^2 +{replica['id']} +46 +1\.\d MiB +\d+ +possible +\w.*\.$", raftctl(hosts, "set-aside"))
    assert replica | {"host": "2"} in json.loads(raftctl(hosts, "set-aside", "-o", "json"))["replicas"]
    assert "Host 2 has set " in raftctl(hosts, "placement")
    assert "Host 2 has set " in shell.attempt("raftctl", "--endpoints", first.url, "groups").stdout
    assert not re.search(r"(?m)^libraft_(replicas_set_aside|set_aside_bytes) 0$", second.ask("GET", "/metrics").text)
    assert replica in second.page("/raft/overview")["setAsideReplicas"]
    assert 'no replica "x"' in first.raftctl("discard-set-aside", 2, replica["id"] + ",x", status=1)
    assert "No host 9 answers" in first.raftctl("save-set-aside", 9, replica["id"], "saved", status=1)

    second.process.crash()
    second.start("sharded", "--join")
    assert second.saved_values(replica) == values
    assert "group 46" in shell.bash(
        f"raftctl --endpoints {second.url} save-set-aside 2 {replica['id']} - | raftctl verify-backup -")
    assert "raftctl save-set-aside 2 all" in first.raftctl("remove-host", 2, status=1)
    first.raftctl("delete-groups", 46)
    first.raftctl("restore", f"h2-{replica['id']}", "--groups", 46)
    assert {key: third.wait_read(key) for key in values} == values

    assert "Host 2 has discarded 1 replica." in raftctl(hosts, "discard-set-aside", 2, replica["id"])
    assert not second.set_aside(46) and third.set_aside(46)
    raftctl(hosts, "discard-set-aside", 3, "all", "--force")
    third.process.wait_printed("audit: POST /raft/set-aside/discard query 'force=true&.*status 200")
    assert not third.set_aside(46)
    second.process.wait_printed(f"audit: POST /raft/set-aside/discard query 'replica={replica['id']}'.*status 200")


def test_a_replica_from_an_old_disk_image_never_replaces_the_group_that_has_moved(shell):
    hosts = start_hosts(shell, 3, 46, "--replicas", 1)
    old, new, _ = sorted(hosts, key=lambda host: not host.replicas())
    old.write("color", "before")
    old.pause()
    shutil.copytree(old.folder, shell.cwd / "image")
    old.resume()
    new.raftctl("move", 46, old.number, new.number)
    new.write("color", "after")
    old.process.crash()
    shutil.rmtree(old.folder)
    (shell.cwd / "image").rename(old.folder)
    old.start("sharded", "--join")

    replica = old.wait_set_aside(46)

    assert [host.wait_read("color") for host in hosts] == ["after"] * 3
    for number in range(30):  # more entries than the group has had
        old.write("color", str(number))
    assert new.read("color") == "29" and list(new.replicas()) == [46] and not old.replicas()
    assert old.saved_values(replica) == {"color": "before"}


def test_a_spare_that_has_restored_a_backup_does_not_roll_the_cluster_back(shell):
    first, second, third = hosts = start_hosts(shell, 3, "46,50")
    for key in KEYS.values():
        first.write(key, "saved")
    raftctl(hosts, "backup", "backup")
    spare = restore_on_spare(shell, shell.cwd / "backup")
    for key in KEYS.values():
        second.write(key, "later")
    first.process.crash()
    shutil.rmtree(first.folder)
    spare.rename(first.folder)
    first.start("sharded", "--join")

    assert "Groups running: 46,50" in raftctl(hosts, "placement")
    first.give_way()
    replicas = [first.wait_set_aside(group) for group in KEYS]

    assert [host.wait_read(key) for host in hosts for key in KEYS.values()] == ["later"] * 6
    assert first.saved_values(replicas[0]) == {"color": "saved"}
    wait_ready(first)
    assert [host.page("/raft/groups")["setAside"] for host in (second, third)] == [0, 0]


def test_a_host_that_has_bootstrapped_its_groups_again_serves_those_of_the_cluster(shell):
    first, second, _ = hosts = start_hosts(shell, 3, "46,50")
    second.write("color", "cluster")
    for host in hosts:
        host.process.crash()
    shutil.rmtree(first.folder)
    [alone] = start_hosts(shell, 1, "46,50")
    alone.write("color", "alone")
    alone.process.crash()
    for host in hosts[1:]:
        host.start("sharded", "--join")
    assert second.wait_read("color") == "cluster"
    first.start("sharded", "--join")

    first.process.wait_printed("bootstrapped by mistake. So this host has stopped serving")
    assert first.put("color", "lost").status != 200 and not first.set_aside(46)
    first.give_way()
    replica = first.wait_set_aside(46)

    assert first.wait_read("color") == "cluster"
    assert first.saved_values(replica) == {"color": "alone"}
    first.write("shape", "shared")
    assert second.read("shape") == "shared"
    first.wait_until_safe()
