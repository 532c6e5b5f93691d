"""Rolling upgrades of hosts that have a placement: the example `sharded`."""

import pytest

from harness import wait_until
from harness.sharded import Host, addresses, raftctl, start_hosts
from harness.workload import Workload

pytestmark = pytest.mark.usefixtures("sandbox")


def upgrade(host, *arguments, crashes=False):
    if crashes:
        host.process.crash()
    else:
        assert host.process.stop() == 0
    host.start("sharded", *arguments, "--join")


def test_hosts_upgrade_under_load_and_in_the_middle_of_moves(shell, old_release, kvserver):
    def begin(through, *words):
        command = shell.start("raftctl", "--endpoints", through.url, "--timeout", 120, *words)
        wait_until(lambda: through.page("/raft/placement").get("moving"), "replicas move", interval_s=0.005)
        return command

    def finish(command):
        assert command.wait(240) == 0, command.output()
        load.wait_progress()
        third.wait_until_safe()

    shell.need("raft_linearizability")
    old, everyone = old_release.with_name("sharded"), addresses(1, 2, 3, 4)
    first, second, third = start_hosts(shell, 3, "1-60", program=old)
    fourth = Host(shell, 4)
    fourth.start(old, *everyone, "--join")
    first.raftctl("add-host", 4, fourth.url)
    hosts = [first, second, third, fourth]

    with Workload([first, second, third], seed=1) as load:
        load.wait_progress()
        # A move cannot end while its target is paused. Its source is upgraded, and hands over to the old release.
        fourth.pause()
        command = begin(second, "move", 7, 1, 4)
        upgrade(first, *everyone)
        fourth.resume()
        finish(command)

        # Now the target is upgraded, and its source stays old.
        fourth.pause()
        command = begin(first, "move", 8, 2, 4)
        upgrade(fourth, *everyone, crashes=True)
        finish(command)

        command = begin(third, "rebalance")
        upgrade(second, *everyone, crashes=True)
        finish(command)
        assert first.page("/raft/placement")["upgraded"]
        upgrade(third, *everyone)
        first.raftctl("begin-maintenance", 3)
        load.wait_progress()
        third.wait_until_safe()

    wait_until(lambda: [len(host.replicas()) for host in hosts] == [45] * 4, "old replicas leave", interval_s=0.2)
    assert "No host that answers has set" in raftctl(hosts, "set-aside")
    load.check(hosts, kvserver.with_name("raft_linearizability"), shell.cwd / "history")
