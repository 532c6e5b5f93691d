"""A cluster of hosts grows, shrinks, is backed up and is recovered: the example `sharded`, and raftctl."""

import json
import shutil

import pytest

from harness import wait_until
from harness.sharded import Host, addresses
from harness.workload import Workload

FIRST = addresses(1, 2, 3)
VALUES = {f"key{number}": f"value{number}" for number in range(150)}


@pytest.fixture
def hosts(sandbox, shell):
    """Six hosts by their numbers, of which the first three run and have all groups."""
    shell.need("sharded", "raftctl", "raft_linearizability")
    made = {number: Host(shell, number) for number in range(1, 7)}
    for number in (1, 2, 3):
        made[number].start()
    made[1].raftctl("create-groups", "1-60")
    return made


def join(host):
    host.start("sharded", *addresses(*range(1, max(host.number, 3) + 1)), "--join")


def add(host, through):
    join(host)
    assert host.ask("GET", "/readyz").status == 503
    through.raftctl("add-host", host.number, host.url)


def write_values(host):
    for key, value in VALUES.items():
        assert host.put(key, value).status == 200


def values_on(host):
    return {key: host.read(key) for key in VALUES}


def wait_spread(host, expected):
    """Waits until all groups are healthy, and the hosts have these numbers of replicas and of leaders."""
    def spread():
        done = host.shell.attempt("raftctl", "--endpoints", host.url, "groups", "-o", "json")
        seen = json.loads(done.stdout).get("hosts", []) if done.returncode == 0 else []
        return {int(each["id"]): (each["groups"], each["leads"]) for each in seen}

    wait_until(lambda: spread() == expected, f"the hosts have {expected}", interval_s=0.2)


def test_a_cluster_moves_to_other_hosts_under_load_and_kills(hosts, shell, kvserver):
    def restart(number):
        hosts[number].process.crash()
        join(hosts[number])

    def during(words, through, killed):
        command = shell.start("raftctl", "--endpoints", through.url, "--timeout", 120, *words)
        wait_until(lambda: through.ask("GET", "/raft/placement").json.get("moving"), "replicas move", interval_s=0.005)
        restart(killed)
        assert command.wait(240) == 0, command.output()

    for number in (4, 5):
        add(hosts[number], hosts[1])
    with Workload([hosts[4], hosts[5]], seed=1) as load:
        load.wait_progress()  # through hosts without a replica
        during(["rebalance"], hosts[1], killed=1)
        wait_spread(hosts[2], dict.fromkeys(range(1, 6), (36, 12)))

        hosts[4].process.crash()
        shutil.rmtree(hosts[4].folder)
        join(hosts[4])
        wait_spread(hosts[2], dict.fromkeys(range(1, 6), (36, 12)))

        add(hosts[6], hosts[5])
        hosts[1].discard_set_aside()
        during(["remove-host", 1], hosts[5], killed=6)
        hosts[2].discard_set_aside()
        hosts[2].raftctl("remove-host", 2)
        hosts[3].process.crash()
        hosts[6].raftctl("remove-host", 3)
        hosts[6].raftctl("rebalance")
        load.wait_progress()
    wait_spread(hosts[6], dict.fromkeys((4, 5, 6), (60, 20)))
    load.check([hosts[6]], kvserver.with_name("raft_linearizability"), shell.cwd / "history")

    assert "Add a host first" in hosts[6].raftctl("remove-host", 4, status=1)
    assert "an id is never used again" in hosts[6].raftctl("add-host", 1, hosts[1].url, status=1)
    for number in (1, 2):
        hosts[number].process.wait_printed("the cluster has removed this host")


def test_a_backup_of_all_groups_is_restored_in_a_cluster_of_another_size(hosts, shell):
    write_values(hosts[1])
    hosts[3].process.crash()
    assert "all.backup has 60 groups." in hosts[1].raftctl("backup", "all.backup")
    assert "has 60 groups" in shell.bash(f"raftctl --endpoints {hosts[2].url} backup - | raftctl verify-backup -")
    assert "has a group 1 already" in hosts[1].raftctl("restore", "all.backup", status=1)
    whole = (shell.cwd / "all.backup").read_bytes()
    (shell.cwd / "cut.backup").write_bytes(whole[:len(whole) // 2])
    assert " of 60" in shell.run("raftctl", "verify-backup", "cut.backup", status=1)

    for number in (1, 2, 3):
        hosts[number].process.crash()
        shutil.rmtree(hosts[number].folder)
    for number in (1, 2, 3, 4):
        hosts[number].start("sharded", *addresses(1, 2, 3, 4), "--empty")
    hosts[2].raftctl("restore", "cut.backup", status=1)
    assert "regular file" in hosts[2].raftctl("restore", "missing", status=1)
    hosts[2].raftctl("restore", "all.backup")
    assert "may have taken writes since" in hosts[2].raftctl("restore", "all.backup", status=1)
    assert "may have taken writes since" in hosts[1].raftctl("restore", "all.backup", "--groups", 46, status=1)
    wait_spread(hosts[1], dict.fromkeys((1, 2, 3, 4), (45, 15)))
    assert values_on(hosts[4]) == VALUES


def test_recovered_groups_never_yield_to_their_lost_hosts(hosts):
    write_values(hosts[1])
    hosts[1].wait_until_safe()
    for number in (2, 3):
        hosts[number].process.crash()
    assert "Host 1 has recovered the placement and groups 1-60." in hosts[1].raftctl("recover", "all")
    assert values_on(hosts[1]) == VALUES
    assert hosts[1].put("key0", "after").status == 200

    for number in (2, 3):
        hosts[number].start()
    hosts[1].raftctl("rebalance")
    wait_until(lambda: [each["replicas"] for each in hosts[1].ask("GET", "/raft/placement").json["hosts"]] == [60] * 3,
               "each group has three voters again", interval_s=0.2)
    hosts[1].wait_until_safe()
    hosts[1].process.crash()
    assert values_on(hosts[2]) == VALUES | {"key0": "after"}


def test_a_recovery_keeps_the_newest_placement_and_names_groups_without_a_survivor(hosts):
    for number in (4, 5):
        add(hosts[number], hosts[1])
    hosts[1].raftctl("create-groups", 70, "--replicas", 1)  # on one of the new hosts
    hosts[1].process.crash()
    hosts[2].raftctl("delete-groups", "2-60")
    for number in (2, 3, 4, 5):
        hosts[number].process.crash()
    for number in (1, 2):
        join(hosts[number])

    assert "No survivor for group 70." in hosts[1].raftctl("recover", "all", status=1)
    assert "Groups running: 1,70\n" in hosts[2].raftctl("placement")


def test_groups_are_created_moved_and_deleted_and_mistakes_change_nothing(hosts):
    first = hosts[1]
    add(hosts[4], first)
    first.raftctl("create-groups", " 70, 72 - 73 ", "--replicas", 4)
    first.raftctl("move", 5, 2, 4)
    wait_until(lambda: hosts[2].ask("GET", "/raft/status?group=5").status == 404, "the old replica is deleted")
    first.raftctl("delete-groups", "72,99")
    before = first.raftctl("placement")
    assert "Groups running: 1-60,70,73\n" in before

    for words, status, sentence in [
            (["create-groups", "0"], 2, "numbers from 1 on"), (["create-groups", "9-8"], 2, "such as 1-64,70"),
            (["create-groups", "72"], 1, "was deleted"), (["create-groups", 80, "--replicas", 5], 1, "need 5 hosts"),
            (["create-groups", "100-9000"], 1, "Raise `groups_max`"), (["move", 6, 1, 2], 1, "has a replica"),
            (["move", 80, 1, 4], 1, "no group 80"), (["move", "6-7", 1, 4], 1, "one group"),
            (["move", 6, 9, 2], 1, "no host 9"),
            (["move", 6, "x", 4], 1, "is not a number"), (["remove-host", 9], 1, "no host 9"),
            (["add-host", 5, hosts[4].url], 1, "leads to host 4"), (["add-host", 5, "ftp://x"], 1, "http://host:port"),
            (["recover", 80], 1, "No survivor for group 80"), (["rebalance", "--group", 1], 2, "takes no --group")]:
        assert sentence in first.raftctl(*words, status=status)
    assert first.ask("POST", "/raft/placement/create-groups", b'{"groups": [1]}').status == 400
    assert first.ask("GET", "/raft/placement/rebalance").status == 405
    assert first.raftctl("placement") == before


def test_a_host_in_maintenance_leads_no_group_and_all_hosts_take_new_options(hosts):
    def leads():
        shown = hosts[1].shell.attempt("raftctl", "--endpoints", hosts[1].url, "groups", "-o", "json").stdout
        return [each.get("leads") for each in json.loads(shown).get("hosts", [])]

    wait_spread(hosts[1], dict.fromkeys((1, 2, 3), (60, 20)))
    assert "2 has the priority 0 in all of its groups." in hosts[1].raftctl("set-member", 2, "--priority", 0)
    wait_until(lambda: (now := leads())[1:2] == [0] and sum(now) == 60, "the others lead all groups", interval_s=0.2)
    assert max(leads()) < 40, "one host has got all of these leaders"
    assert "member of no group" in hosts[1].raftctl("set-member", 9, "--priority", 0, status=1)

    hosts[1].raftctl("set-options", "--trailing-entries", 9)
    shown = json.loads(hosts[3].raftctl("options", "-o", "json"))
    assert [shown[host]["trailingEntries"] for host in "123"] == [9, 9, 9]
