"""Recoveries and restores on hosts of the example `sharded` lose no write that a remaining host has."""

import json
import re

import pytest

from harness import wait_until
from harness.sharded import KEYS, addresses, raftctl, start_hosts, values_in

pytestmark = pytest.mark.usefixtures("sandbox")


def cut_off_first(sandbox, hosts):
    """Lets no request reach a Raft port, except on the connections between the other two hosts."""
    def ports_between_others():
        listed = sandbox.run("ss", "-Htnp", "state", "established")
        connections = re.findall(r":(\d+) +\S+:703[23] .*pid=(\d+),", listed)
        ports = [port for port, pid in connections if int(pid) != hosts[0].process.pid]
        return ports if len(ports) == 4 else None

    for port in wait_until(ports_between_others, "hosts 2 and 3 have two connections in each direction"):
        sandbox.run("ip", "rule", "add", "pref", "1", "ipproto", "tcp", "sport", port, "lookup", "local")
    sandbox.run("ip", "rule", "add", "pref", "2", "ipproto", "tcp", "dport", "7031-7033", "blackhole")
    sandbox.run("ip", "rule", "add", "pref", "3", "lookup", "local")
    sandbox.run("ip", "rule", "del", "pref", "0")


def test_groups_with_a_quorum_are_not_recovered_on_a_host_that_is_cut_off(shell, sandbox):
    first, second, _ = hosts = start_hosts(shell, 3, "46,50")
    second.write("color", "before")
    cut_off_first(sandbox, hosts)
    second.write("color", "after")

    assert "nothing to recover" in raftctl(hosts, "recover", 46)

    second.write("shape", "after")
    sandbox.run("ip", "rule", "del", "pref", "2")
    assert [first.wait_read(key) for key in KEYS.values()] == ["after", "after"]
    assert "No host that answers has set" in raftctl(hosts, "set-aside")


def test_no_survivor_is_chosen_while_the_log_of_another_host_is_unknown(shell):
    newest, stale, lost = start_hosts(shell, 3, 46)
    newest.write("color", "old")
    stale.process.crash()
    newest.write("color", "new")
    assert newest.ask("POST", "/raft/snapshot?group=46").status == 200
    lost.process.crash()
    newest.process.crash()
    [snapshot] = (newest.folder / "log").rglob("*.snap*")
    snapshot.chmod(0)
    newest.wrapper = ["setpriv", "--bounding-set", "-dac_override,-dac_read_search"]
    for host in (newest, stale):
        host.start("sharded", "--join")

    assert "No survivor for group 46. The log on host 1 is unknown" in raftctl(
        [stale, newest], "recover", "all", "--timeout", 5, status=1)

    newest.process.crash()
    snapshot.chmod(0o600)
    newest.start("sharded", "--join")
    assert [host.wait_read("color") for host in (stale, newest)] == ["new", "new"]


def test_a_plan_changes_nothing_and_is_refused_if_other_hosts_answer(shell):
    first, second, third = start_hosts(shell, 3, "46,50")
    first.write("color", "before")
    for host in (second, third):
        host.process.crash()

    output, notice = first.raftctl("recover", "all", "--dry-run", "-o", "json").splitlines()
    assert "It takes three election timeouts" in notice
    shown = json.loads(output)
    assert (shown["ok"], shown["withoutSurvivor"], shown["lost"]) == (True, "", ["2", "3"])
    assert [(each.get("groups"), each["survivor"]) for each in shown["recoveries"]] == [(None, "1"), ("46,50", "1")]

    plan = json.dumps({"recoveries": shown["recoveries"], "groups": "", "answering": ["1", "2"], "lost": ["3"]})
    assert first.ask("POST", "/raft/placement/apply-recovery", plan.encode()).is_error(409, "plan_outdated")
    second.start("sharded", "--join")
    assert second.wait_read("color") == "before"
    assert [len(replica["peers"]) for replica in first.replicas().values()] == [2, 2]


def test_an_interrupted_recovery_gives_way_to_a_later_one(shell):
    first, second, third = start_hosts(shell, 3, "1-60")
    for key in KEYS.values():
        first.write(key, "before")
    first.wait_until_safe()
    for host in (second, third):
        host.process.crash()
    before = first.page("/raft/placement")["lastLogIndex"]
    command = shell.start("raftctl", "--endpoints", first.url, "recover", "all")
    wait_until(lambda: first.page("/raft/placement").get("lastLogIndex", 0) > before + 1000, "the recovery has begun",
               interval_s=0.001)
    first.process.crash()
    assert command.wait(60) == 3, command.output()

    second.start("sharded", "--join")
    second.raftctl("recover", "all")
    second.write("color", "after")
    first.start("sharded", "--join")

    first.give_way()
    assert [first.wait_read(key) for key in KEYS.values()] == ["after", "before"]
    first.wait_set_aside(46)
    first.write("shape", "after")
    assert [host.wait_read(key) for host in (first, second) for key in KEYS.values()] == ["after"] * 4


@pytest.mark.full
def test_two_complete_recoveries_stay_apart_and_block_no_command(shell):
    def recover(side, value):
        raftctl(side, "recover", "all")
        side[0].write("color", value)
        wait_until(lambda: all(host.replicas().get(46, {}).get("peers") for host in side), "both have the group")

    first, second, third, fourth = hosts = start_hosts(shell, 4, "46,50", "--replicas", 4)
    first.wait_until_safe()
    for host in (third, fourth):
        host.process.crash()
    recover([first, second], "left")
    for host in (first, second):
        host.pause()
    for host in (third, fourth):
        host.start("sharded", *addresses(1, 2, 3, 4), "--join")
    recover([third, fourth], "right")
    for host in (first, second):
        host.resume()

    wait_until(lambda: all(host.page("/raft/groups").get("rival") for host in hosts), "each host knows a rival")
    assert [host.wait_read("color") for host in hosts] == ["left", "left", "right", "right"]
    fourth.process.crash()
    assert "libraft_rival_placement 1" in first.ask("GET", "/metrics").text
    assert "Host 1 reports: Host " in raftctl(hosts, "groups", status=1)
    assert "Host 3 at http://127.0.0.1:8033 is left out" in raftctl([third, first, second], "backup", "backup")
    assert values_in((shell.cwd / "backup").read_bytes()) == {"color": "left"}
    raftctl([third, first, second], "delete-groups", 50)
    assert [host.page("/raft/placement")["running"] for host in (first, third)] == ["46", "46,50"]

    assert "different clusters" in raftctl([first, third], "give-way", "all", status=2)
    third.give_way()
    assert third.wait_read("color") == "left"
    wait_until(lambda: {"color": "right"} in [third.saved_values(each) for each in third.set_aside(46)],
               "the write of the other side can be saved")


def test_a_group_without_a_replica_returns_from_a_backup_while_the_others_keep_their_writes(shell):
    hosts = start_hosts(shell, 3, "46,50", "--replicas", 1)
    [lost] = [host for host in hosts if list(host.replicas()) == [46]]
    left = [host for host in hosts if host is not lost]
    for key in KEYS.values():
        lost.write(key, "saved")
    raftctl(hosts, "backup", "all")
    raftctl(hosts, "backup", "--group", 46, "one")
    lost.write("shape", "later")
    lost.process.crash()

    assert "No survivor for group 46." in raftctl(left, "recover", "all", status=1)
    raftctl(left, "restore", "all", status=1)
    raftctl(left, "restore", "all", "--groups", 50, status=1)  # it has a quorum
    raftctl(left, "restore", "all", "--groups", 7, status=1)
    raftctl(left, "restore", "all", "--groups", "", status=2)
    raftctl(left, "restore", "one", "--replicas", 1)
    assert [left[0].read(key) for key in KEYS.values()] == ["saved", "later"]

    raftctl(left, "delete-groups", 50)
    left[0].write("color", "later")
    assert "data of the backup: 50." in raftctl(left, "restore", "all", "--groups", 50, "--replicas", 1)
    assert [left[1].read(key) for key in KEYS.values()] == ["later", "saved"]

    lost.start("sharded", *addresses(1, 2, 3), "--join")
    assert lost.saved_values(lost.wait_set_aside(46)) == {"color": "saved"}
    assert lost.wait_read("color") == "later"


def test_a_group_goes_back_only_to_a_sound_backup_and_its_later_writes_are_kept(shell):
    first, second, _ = hosts = start_hosts(shell, 3, "46,50")
    first.write("color", "saved")
    raftctl(hosts, "backup", "all")
    whole = (shell.cwd / "all").read_bytes()
    assert "the data of group 50" in raftctl(hosts, "backup", "all", "--group", 46, status=1)
    (shell.cwd / "cut").write_bytes(whole[:-1])
    first.write("color", "later")

    assert "--replace" in first.raftctl("restore", "all", "--groups", 46, status=1)
    first.raftctl("restore", "all", "--replace", status=2)
    first.raftctl("restore", "cut", "--groups", 46, "--replace", status=1)
    assert second.read("color") == "later" and not first.set_aside(46)

    for _ in range(2):  # the second time, the group has come from this file
        first.raftctl("restore", "all", "--groups", 46, "--replace")
        assert first.page("/raft/placement")["voters"] == [{"count": 3, "groups": "46,50"}]
        assert [host.wait_read("color") for host in hosts] == ["saved"] * 3
        first.write("color", "again")
    kept = {host.saved_values(each).get("color") for host in hosts for each in host.set_aside(46)}
    assert kept >= {"later", "again"}
