"""Rolling upgrades of hosts with a shared log: the example `sharded`. Its ports are fixed, so it gets a sandbox."""

import pytest

from harness import wait_until
from harness.releases import FLOOR_VERSION, NEW_VERSION
from harness.sharded import GROUPS, Host, addresses, start_hosts
from harness.workload import Workload

pytestmark = pytest.mark.usefixtures("sandbox")


@pytest.fixture
def old(shell, old_release):
    shell.need("sharded", "holding_sharded", "raftctl", "raft_linearizability")
    return old_release.with_name("sharded")


def wait_version(hosts, version, groups=GROUPS):
    def versions():
        return {host.page(f"/raft/status?group={group}").get("clusterVersion") for host in hosts for group in groups}

    wait_until(lambda: versions() == {version}, f"all groups have version {version}", interval_s=0.2)


def take_snapshots(hosts):
    """Leaves snapshots of the running programs, which the next ones must read."""
    for host in hosts:
        for group in GROUPS[::6]:
            assert host.ask("POST", f"/raft/snapshot?group={group}", b"{}").status in (200, 202)


def switch(load, host, program, crashes=False):
    """Restarts the host with another program. The others serve meanwhile."""
    host.wait_until_safe()
    if crashes:
        host.process.crash()
    else:
        assert host.process.stop() == 0
    load.wait_progress()
    host.start(program, "--join")
    host.wait_until_safe()


def test_hosts_upgrade_one_by_one_under_load_and_lose_nothing(shell, old, kvserver):
    first, second, third = hosts = start_hosts(shell, 3, "1-60", program=old)
    wait_version(hosts, FLOOR_VERSION)

    with Workload(hosts, seed=1) as load:
        load.wait_progress()
        # The old third host keeps the version of all groups, so the others can go back with the files that they wrote.
        for program in ("sharded", old, "sharded"):
            take_snapshots(hosts)
            for host in (first, second):
                switch(load, host, program, crashes=host is second)
                load.wait_progress()
                wait_version(hosts, FLOOR_VERSION)

        switch(load, third, "sharded")
        wait_version(hosts, NEW_VERSION)
        load.wait_progress()
        switch(load, first, "sharded", crashes=True)  # its log has records from before and after the rise
        wait_version(hosts, NEW_VERSION)

    load.check(hosts, kvserver.with_name("raft_linearizability"), shell.cwd / "history")


def test_hosts_that_hold_the_version_can_all_go_back(shell, old, kvserver):
    hosts = start_hosts(shell, 3, "1-60", program=old)
    wait_version(hosts, FLOOR_VERSION)

    with Workload(hosts, seed=1) as load:
        for program, new_group in (("holding_sharded", 61), (old, 62)):
            for host in hosts:
                switch(load, host, program, crashes=host is hosts[1])
            hosts[0].raftctl("create-groups", new_group)
            load.wait_progress()
            take_snapshots(hosts)
            wait_version(hosts, FLOOR_VERSION, range(1, new_group + 1))

    load.check(hosts, kvserver.with_name("raft_linearizability"), shell.cwd / "history")


def test_mixed_hosts_below_the_floor_rise_where_an_upgraded_one_leads(shell, old):
    first, second, third = hosts = [Host(shell, number) for number in (1, 2, 3)]
    for host in (first, second):
        host.start(old, *addresses(1, 2, 3), "--empty")
    first.raftctl("create-groups", "46,50")
    values = {"color": "before", "shape": "before"}
    for key, value in values.items():
        first.write(key, value)
    assert first.page("/raft/status?group=46")["clusterVersion"] < FLOOR_VERSION
    assert not first.page("/raft/placement")["upgraded"]

    def leads(group):
        second.ask("POST", f"/raft/transfer?group={group}", b'{"to": "1"}')
        return first.page(f"/raft/status?group={group}").get("state") == "leader"

    assert first.process.stop() == 0
    first.start("sharded", "--join")
    for group in (46, 50):
        wait_until(lambda: leads(group), f"the upgraded host leads group {group}", interval_s=0.2)
    wait_version([first, second], FLOOR_VERSION, (46, 50))
    assert [host.wait_read("color") for host in (first, second)] == ["before"] * 2
    second.write("color", "through the old host")
    first.write("shape", "through the new host")

    third.start(old, "--join")
    third.wait_until_safe()
    wait_until(lambda: all(host.page("/raft/placement").get("upgraded") for host in hosts), "the placement rises")
    assert {(host.wait_read("color"), host.wait_read("shape")) for host in hosts} == {
        ("through the old host", "through the new host")}


def test_the_old_release_refuses_a_shared_log_after_idle_groups_raised_their_version(shell, old):
    def data():
        """Each opening of the shared log renews its marks and its roster, and the old release refuses after that."""
        return {path: content for path, content in host.files().items()
                if path.parent.name != "log" or not path.name.startswith(("mark.", "roster."))}

    hosts = start_hosts(shell, 3, "1-60", program=old)
    host = hosts[0]
    host.write("before", "1")
    for each in hosts:
        each.wait_until_safe()
        wait_version(hosts, FLOOR_VERSION)
        assert each.process.stop() == 0
        each.start("sharded", "--join")
    wait_version(hosts, NEW_VERSION)
    host.write("after", "2")
    assert host.wait_read("after") == "2"
    assert host.process.stop() == 0
    files = data()

    refusal = shell.run(old, host.number, "--join", status=1, timeout_s=60)

    assert "version" in refusal or "newer release" in refusal
    assert data() == files
    host.start("sharded", "--join")
    wait_version(hosts, NEW_VERSION)
    assert (host.wait_read("before"), host.wait_read("after")) == ("1", "2")
