"""The placement minds the space and the maintenance of hosts, and lets a new host take the place of a lost one."""

import pytest

from harness import wait_until
from harness.sharded import Host, addresses, start_hosts

pytestmark = pytest.mark.usefixtures("sandbox")


def leads(host):
    return host.page("/raft/groups")["roles"].get("leader", 0)


def test_a_host_in_maintenance_gets_no_leaders_with_new_replicas(shell):
    first, _, third, _ = start_hosts(shell, 4, "1-12")
    first.raftctl("begin-maintenance", 3)
    wait_until(lambda: "maintenance" in third.raftctl("placement") and leads(third) == 0, "host 3 hands over")
    assert "maintenance" not in first.raftctl("set-member", 3, "--priority", 1)
    first.raftctl("end-maintenance", 3)
    assert "Host 3 is in maintenance" in first.raftctl("set-member", 3, "--priority", 0)
    for words in (["remove-host", 4], ["create-groups", "13-18"], ["rebalance"]):
        first.raftctl(*words)
        wait_until(lambda: leads(third) == 0, f"host 3 leads nothing after {words[0]}")
    assert "Host 3 is not in maintenance" in first.raftctl("set-member", 3, "--priority", 1)
    wait_until(lambda: leads(third) > 0, "host 3 leads again", interval_s=0.2)


def test_a_drain_gives_a_small_host_only_what_fits(shell, sandbox):
    first, second, _ = start_hosts(shell, 3, "1-60")
    for number in range(400):
        first.write(f"key{number}", "x" * 60000)
    large, small = Host(shell, 4), Host(shell, 5)
    sandbox.volume(small.folder, 12)
    for host in (small, large):
        host.start("sharded", *addresses(1, 2, 3, 4, 5), "--join")
    first.raftctl("add-host", 5, small.url)
    first.raftctl("add-host", 4, large.url)
    second.raftctl("remove-host", 1)
    second.wait_until_safe()
    assert 0 < len(small.replicas()) < len(large.replicas())
    assert small.ask("GET", "/readyz").status == 200


def test_a_new_id_replaces_one_of_three_hosts_at_its_address(shell):
    first, second, lost = start_hosts(shell, 3, 46)
    first.write("color", "blue")
    first.wait_until_safe()
    lost.process.crash()
    new = Host(shell, 4)
    new.url = lost.url
    assert "Start host 4 there first" in first.raftctl("add-host", 4, new.url, status=1)
    new.start("sharded", *addresses(1, 2, 9, 3), "--join")
    first.raftctl("add-host", 4, new.url)
    first.raftctl("remove-host", 3)
    second.process.crash()
    assert new.wait_read("color") == "blue"


def test_the_groups_of_a_cluster_that_grows_from_one_host_get_three_voters(shell):
    [first] = start_hosts(shell, 1, "46,50")
    first.write("color", "blue")
    for number in (2, 3):
        host = Host(shell, number)
        host.start("sharded", *addresses(*range(1, number + 1)), "--join")
        if number == 2:
            assert "with `cluster_exists` first" in first.raftctl("add-host", number, host.url, status=1)
            assert first.process.stop() == 0
            first.start("sharded", *addresses(1), "--join")
        first.raftctl("add-host", number, host.url)
    first.raftctl("rebalance")
    assert first.page("/raft/placement")["voters"] == [{"count": 3, "groups": "46,50"}]

    wait_until(lambda: len(first.page("/raft/groups")["placementVoters"]) == 3, "the placement group has grown too")
    first.raftctl("set-replicas", 50, 1)
    wait_until(lambda: "only 1 voter, and survive no loss: 50."
               in shell.attempt("raftctl", "--endpoints", first.url, "groups").stdout, "the choice stays, and is named")
    first.process.crash()
    assert host.wait_read("color") == "blue"


def test_a_move_is_cancelled_and_a_group_gets_more_and_fewer_voters(shell):
    hosts = start_hosts(shell, 4, 46)
    hosts[0].write("color", "blue")
    hosts[0].raftctl("set-replicas", 46, 4)
    assert "exists with 4 replicas" in hosts[0].raftctl("create-groups", 46, "--replicas", 3, status=1)
    hosts[0].raftctl("set-replicas", "all", 1)
    wait_until(lambda: sum(46 in host.replicas() for host in hosts) == 1, "the old replicas leave")
    source, target = sorted(hosts, key=lambda host: 46 not in host.replicas())[:2]
    source.raftctl("rebalance")  # it waits until the map knows that they have left
    target.process.crash()
    move = shell.start("raftctl", "--endpoints", source.url, "--timeout", 60, "move", 46, source.number, target.number)
    move.wait_printed(f"moves to host {target.number}, which cannot be reached")
    source.raftctl("cancel-moves")
    assert move.wait(60) == 1 and "cancelled" in move.output()
    wait_until(lambda: not source.page("/raft/placement")["moving"], "the move ends")
    assert source.wait_read("color") == "blue"
