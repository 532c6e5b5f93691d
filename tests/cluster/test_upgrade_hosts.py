"""Rolling upgrades of hosts with a shared log: the example `sharded`. Its ports are fixed, so it gets a sandbox."""

import re

import pytest

from harness import wait_until
from harness.releases import NEW_VERSION
from harness.sharded import GROUPS, Host, addresses
from harness.workload import Workload

# Release 0.1.0 has no hosts, and test_upgrade_placement.py has the hosts of later releases.
pytestmark = pytest.mark.parametrize("release", ["0.10.0"])


@pytest.fixture
def hosts(sandbox, shell, old_release):
    """Three running hosts of the old release."""
    shell.need("sharded", "raftctl", "raft_linearizability")
    made = [Host(shell, number) for number in (1, 2, 3)]
    for host in made:
        host.start(old_release.kvserver.with_name("sharded"))
    wait_settled(made, old_release.cluster_version)
    return made


def wait_settled(hosts, version):
    """Waits until all groups have this version, and each host leads its third of them again."""
    def is_settled(host):
        statuses = host.statuses()
        return ({status.get("clusterVersion") for status in statuses} == {version}
                and [status["state"] for status in statuses].count("leader") == len(GROUPS) // len(hosts))

    wait_until(lambda: all(map(is_settled, hosts)), f"all groups have leaders and version {version}", interval_s=0.2)


def write_snapshots(hosts):
    """Fills one group until each host has a new snapshot of it, and so more than one file in its log. The pages of the
    old example are read-only, so they take no snapshot on request."""
    def write():
        return hosts[0].put("large", "v" * 60_000)

    def status(host):
        return host.ask("GET", f"/raft/status?group={group}").json

    def has_snapshots():
        for _ in range(50):
            write()
        return all(status(host)["snapshotIndex"] > applied for host in hosts)

    group = wait_until(lambda: re.findall(r"done in group (\d+)", write().text), "the group takes a write")[0]
    applied = status(hosts[0])["lastApplied"]
    wait_until(has_snapshots, f"each host has a snapshot of group {group} after entry {applied}", timeout_s=180)


def switch(load, host, program, crashes=False):
    """Restarts the host with another program. The others serve meanwhile."""
    if crashes:
        host.process.crash()
    else:
        assert host.process.stop() == 0
    load.wait_progress()
    host.start(program)


def test_hosts_upgrade_and_go_back_under_load_and_lose_nothing(hosts, shell, old_release, kvserver):
    old, new = old_release.kvserver.with_name("sharded"), kvserver.with_name("sharded")
    first, second, third = hosts

    with Workload(hosts, seed=1) as load:
        load.wait_progress()
        # The third host holds the version of all groups, so the others can go back with the files that they wrote.
        for program in (new, old, new):
            write_snapshots(hosts)
            for host in (first, second):
                switch(load, host, program, crashes=host is second)
                wait_settled(hosts, old_release.cluster_version)
                load.wait_progress()

        third.wait_until_safe()
        switch(load, third, new)
        wait_settled(hosts, NEW_VERSION)
        load.wait_progress()
        switch(load, first, new, crashes=True)  # its log now has records from before and after the rise
        wait_settled(hosts, NEW_VERSION)

        # The placement adopts the groups that the old release has created.
        fourth = Host(shell, 4)
        fourth.start(new, *addresses(1, 2, 3, 4), "--join")
        first.raftctl("add-host", 4, fourth.url)
        first.raftctl("move", 7, 1, 4)
        assert first.ask("GET", "/raft/placement").json["running"] == "1-60"
        load.wait_progress()

    load.check([*hosts, fourth], kvserver.with_name("raft_linearizability"), shell.cwd / "history")


def test_the_old_release_refuses_a_shared_log_after_idle_groups_raised_their_version(hosts, shell, old_release,
                                                                                     kvserver):
    old, new = old_release.kvserver.with_name("sharded"), kvserver.with_name("sharded")
    host = hosts[0]
    assert host.put("before", "1").status == 200
    for each in hosts:
        wait_settled(hosts, old_release.cluster_version)
        assert each.process.stop() == 0
        each.start(new)
        hosts[-1].wait_until_safe()
    wait_settled(hosts, NEW_VERSION)
    assert host.put("after", "2").status == 200
    assert host.read("after") == "2"
    assert host.process.stop() == 0
    files = host.files()

    refusal = shell.run(old, host.number, status=1, timeout_s=60)

    assert "version" in refusal or "newer release" in refusal
    assert host.files() == files
    host.start(new)
    wait_settled(hosts, NEW_VERSION)
    assert (host.read("before"), host.read("after")) == ("1", "2")
