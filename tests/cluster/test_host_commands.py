"""raftctl works through any host, and one wrong or restarting host blocks no command that does not need it."""

import json
import re

from harness import wait_until
from harness.sharded import Host, addresses, start_hosts


def test_a_group_is_shown_and_changed_through_a_host_without_a_replica(sandbox, shell):
    hosts = start_hosts(shell, 4, 7)
    wait_until(lambda: sum(7 in host.replicas() for host in hosts) == 3, "all replicas run")
    hosts[0].wait_until_safe()
    outsider, = (host for host in hosts if 7 not in host.replicas())
    members = json.loads(outsider.raftctl("members", "--group", 7, "-o", "json"))["members"]
    assert {int(each["id"]) for each in members} == {1, 2, 3, 4} - {outsider.number}
    assert "leads in term" in outsider.raftctl("status", "--group", 7)
    assert "leads now" in outsider.raftctl("transfer", "--group", 7)
    assert "is not a member of this group" in outsider.raftctl("status", "--group", 8, status=1)


def test_status_explain_and_placement_describe_the_hosts(sandbox, shell):
    first, *others = start_hosts(shell, 3, "1-3")
    first.wait_until_safe()
    for command in ("status", "explain"):
        assert "All groups are healthy." in first.raftctl(command)
    assert "Name one with --group" in first.raftctl("explain", "--entry", 1, status=1)

    for host in others:
        host.process.crash()
    assert "Host 3 does not answer" in first.raftctl("status", status=1)
    assert re.findall(r"^\d +(\w+)", first.raftctl("placement"), re.MULTILINE) == ["active", "silent", "silent"]
    assert "No node of a cluster answers" in others[0].raftctl("status", status=1)


def test_a_mistyped_id_is_refused_or_blocks_nothing(sandbox, shell):
    first = start_hosts(shell, 3, "1-3")[0]
    new = Host(shell, 4)
    waited = shell.run("raftctl", "--endpoints", first.url, "--timeout", 2, "add-host", 5, new.url, status=3)
    assert "Waiting for host 5 to answer at 127.0.0.1:7034." in waited
    wait_until(lambda: len(first.page("/raft/placement")["hosts"]) == 4, "the cluster has stored the mistake")
    new.start("sharded", *addresses(1, 2, 3, 4), "--join")

    assert "leads to host 4, and not to host 6" in first.raftctl("add-host", 6, new.url, status=1)
    assert "has 3 groups" in first.raftctl("backup", "all.backup")
    first.raftctl("add-host", "04", new.url)
    first.raftctl("remove-host", 5)
    assert [each["id"] for each in first.page("/raft/placement")["hosts"]] == ["1", "2", "3", "4"]
