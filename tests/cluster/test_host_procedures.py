"""The commands of docs/operating/host_procedures.md work on hosts of the example `sharded`.

A scenario does what the text asks of the operator, and calls `run` for each block of commands.
"""

import re
import shutil

import pytest

from harness import documents, wait_until
from harness.sharded import KEYS, Host, addresses, start_hosts, values_in

GROUPS = range(45, 51)
SCENARIOS = {}  # each function, with the headings of the sections that it follows


def follows(*headings):
    def register(scenario):
        SCENARIOS[scenario] = headings
        return scenario

    return register


def blocks_by_heading():
    """The blocks before the first section have the heading ""."""
    urls = {f"http://10.0.0.{number}:9080": f"http://127.0.0.1:{8030 + number}" for number in range(1, 10)}
    parts = ["", *re.split(r"(?m)^## (.*)", documents.read("operating/host_procedures.md", urls))]
    return {heading: [step.commands for step in documents.steps(text)]
            for heading, text in zip(parts[::2], parts[1::2])}


def start_cluster(shell, value="before"):
    hosts = start_hosts(shell, 3, f"{GROUPS[0]}-{GROUPS[-1]}")
    for key in KEYS.values():
        hosts[0].write(key, value)
    hosts[0].wait_until_safe()
    return hosts


def start_new(shell, number):
    host = Host(shell, number)
    host.start("sharded", *addresses(*range(1, number + 1)), "--join")
    return host


def wipe(host):
    host.process.crash()
    shutil.rmtree(host.folder)


def values(host):
    return [host.wait_read(key) for key in KEYS.values()]


def leads(host):
    return sum(replica["state"] == "leader" for replica in host.replicas().values())


def check_cluster(hosts):
    """The cluster consists of these hosts, each has replicas, each group has three, and no write is lost."""
    def is_complete():
        listed = [each["id"] for each in hosts[0].page("/raft/placement")["hosts"]]
        replicas = [list(host.replicas()) for host in hosts]
        return (listed == [str(host.number) for host in hosts] and all(replicas)
                and sorted(sum(replicas, [])) == sorted([*GROUPS] * 3))

    wait_until(is_complete, "these hosts have three replicas of each group", interval_s=0.1)
    assert [values(host) for host in hosts] == [["before", "before"]] * len(hosts)


@follows("Add a host", "Decommission a host", "Maintenance", "Upgrade or restart", "Replace a disk",
         "Change an address")
def upkeep(shell, run):
    first, second, third = hosts = start_cluster(shell)
    fourth = start_new(shell, 4)
    run("Add a host")
    check_cluster([*hosts, fourth])

    run("Decommission a host")
    fourth.process.wait_printed("You may delete its folder")
    assert fourth.process.stop() == 0
    check_cluster(hosts)

    run("Maintenance")
    assert leads(third) == 0
    assert third.process.stop() == 0
    assert values(first) == ["before", "before"]
    third.start("sharded", "--join")
    run("Maintenance")
    wait_until(lambda: leads(third), "host 3 leads again", interval_s=0.1)

    for host in hosts:  # test_upgrade_hosts.py has other releases
        run("Upgrade or restart", again=host is not first)
        assert host.process.stop() == 0
        host.start("sharded", "--join")
    assert "All groups are healthy." in run("Upgrade or restart")

    wipe(second)
    second.start("sharded", "--join")
    run("Replace a disk")
    assert sorted(second.replicas()) == [*GROUPS]

    assert third.process.stop() == 0
    third.url = Host(shell, 9).url
    third.start("sharded", *addresses(1, 2, 9), "--join")
    run("Change an address")
    check_cluster(hosts)


@follows("Replace a host")
def lost_host(shell, run):
    first, second, lost = start_cluster(shell)
    lost.process.crash()
    new = start_new(shell, 4)
    run("Replace a host")
    run("Replace a host")
    check_cluster([first, second, new])


@follows("Replace a zone")
def lost_zone(shell, run):
    # These hosts name no zones. So moves give each group at most one voter on the hosts 4 and 5, as zones would.
    hosts = start_cluster(shell)
    zone = [start_new(shell, number) for number in (4, 5)]
    for host, group in zip(zone, KEYS):
        hosts[0].raftctl("add-host", host.number, host.url)
        hosts[0].raftctl("move", group, 3, host.number)
    for host in zone:
        host.process.crash()
    new = [start_new(shell, number) for number in (6, 7)]
    run("Replace a zone")
    check_cluster(hosts + new)


@follows("Back up", "Restore groups", "Restore a cluster")
def backups(shell, run):
    hosts = start_cluster(shell)
    run("Back up")
    for key in KEYS.values():
        hosts[0].write(key, "after")
    run("Restore groups")
    assert values(hosts[1]) == ["before", "after"]

    for host in hosts:
        wipe(host)
    for host in hosts:
        host.start("sharded", "--empty")
    run("Restore a cluster")
    check_cluster(hosts)


@follows("Disaster recovery from a lost majority")
def lost_majority(shell, run):
    first, *lost = start_cluster(shell)
    for host in lost:
        host.process.crash()
    plan = run("Disaster recovery from a lost majority")
    assert "taken for lost: 2, 3" in plan and "Host 1 is the survivor of groups 45-50." in plan
    run("Disaster recovery from a lost majority")
    assert values(first) == ["before", "before"]
    new = [start_new(shell, number) for number in (4, 5)]
    run("Disaster recovery from a lost majority")
    check_cluster([first, *new])


@follows("Resolve a cluster id collision", "Save or discard quarantined replicas")
def stranger(shell, run):
    trial = start_cluster(shell, "trial")
    trial[2].process.crash()
    unwiped = trial[2].folder.rename(shell.cwd / "unwiped")
    for host in trial[:2]:
        wipe(host)
    first, _, third = hosts = start_cluster(shell)
    wipe(third)
    unwiped.rename(third.folder)
    third.start("sharded", "--join")
    wait_until(lambda: all(host.page("/raft/groups").get("stranger") for host in (first, third)),
               "the alert of both sides would fire", interval_s=0.1)

    assert "raftctl give-way" in run("Resolve a cluster id collision", status=1)
    run("Resolve a cluster id collision")
    check_cluster(hosts)

    run("Save or discard quarantined replicas")
    saved = [values_in(file.read_bytes()) for file in (shell.cwd / "saved").iterdir()]
    assert {"color": "trial"} in saved and {"shape": "trial"} in saved
    run("Save or discard quarantined replicas")
    assert third.page("/raft/set-aside")["replicas"] == []


@pytest.mark.usefixtures("sandbox")
@pytest.mark.parametrize("scenario", SCENARIOS, ids=lambda scenario: scenario.__name__)
def test_the_procedures_for_hosts_work_as_written(shell, scenario):
    blocks = blocks_by_heading()
    done = dict.fromkeys(("", *SCENARIOS[scenario]), 0)

    def run(heading, status=0, again=False):
        """Runs the next block of this section, or the last one again."""
        done[heading] += not again
        commands = blocks[heading][done[heading] - 1]
        return shell.run("bash", "-euc", commands, status=status) if status else shell.bash(commands)

    run("")
    scenario(shell, run)
    assert done == {heading: len(blocks[heading]) for heading in done}


@pytest.mark.label("docs")
def test_each_procedure_for_hosts_has_a_scenario():
    assert sorted(blocks_by_heading()) == sorted(["", *sum(SCENARIOS.values(), ())])
