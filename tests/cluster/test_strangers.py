"""Two clusters with the same id refuse each other, until the operator tells one of them to give way."""

import shutil

import pytest

from harness import QUICK, wait_until
from harness.sharded import Host, addresses, raftctl, start_hosts, values_in

TRIAL_PORTS = 7130


def start_trial(shell, count):
    """Starts hosts with the ids of start_hosts(), other ports and other folders."""
    hosts = [Host(shell, number) for number in range(1, count + 1)]
    for host in hosts:
        host.url = f"http://127.0.0.1:{TRIAL_PORTS + 1000 + host.number}"
        host.wrapper = ["sh", "-ec", 'mkdir -p trial; cd trial; exec "$@"', "sh"]
        host.start("sharded", *addresses(*range(1, count + 1), ports=TRIAL_PORTS), "--empty")
    return hosts


def wipe(host):
    host.process.crash()
    shutil.rmtree(host.folder)


@pytest.mark.usefixtures("sandbox")
def test_add_host_refuses_a_host_of_another_cluster_until_that_gives_way(shell):
    live = start_hosts(shell, 2, 46)
    trial = start_trial(shell, 3)
    trial[0].raftctl("create-groups", 46)
    trial[0].write("color", "trial")
    live[0].write("color", "live")

    refusal = live[0].raftctl("add-host", 3, trial[2].url, status=1)

    placement = live[0].page("/raft/groups")["placement"]
    assert "belongs to another cluster" in refusal and f"raftctl give-way 3 --to {placement}" in refusal
    assert [host.read("color") for host in live + trial] == ["live"] * 2 + ["trial"] * 3
    assert "meets a stranger" in trial[2].raftctl("give-way", 3, status=1)
    assert "name the hosts" in trial[2].raftctl("give-way", "all", "--to", placement, status=1)
    assert "16 hex digits" in trial[2].raftctl("give-way", 3, "--to", "zz", status=2)
    trial[2].process.crash()
    trial[2].start("sharded", *addresses(1, 2), *addresses(3, ports=TRIAL_PORTS), "--join")
    trial[2].raftctl("give-way", 3, "--to", placement)
    assert "Keep its folder" in trial[2].raftctl("save-set-aside", 3, "all", "saved", status=1)
    raftctl(live, "add-host", 3, trial[2].url)
    assert trial[2].saved_values(trial[2].wait_set_aside(46)) == {"color": "trial"}
    assert [host.wait_read("color") for host in (trial[2], trial[0])] == ["live", "trial"]
    assert "has stopped serving" not in trial[2].process.output()


@pytest.mark.usefixtures("sandbox")
def test_an_unwiped_machine_of_an_earlier_cluster_stops_only_itself(shell):
    hosts = start_hosts(shell, 3, 46)
    hosts[0].write("color", "earlier")
    hosts[2].process.crash()
    hosts[2].folder.rename(shell.cwd / "unwiped")
    for host in hosts[:2]:
        wipe(host)
    first, second, third = start_hosts(shell, 3, 46)
    first.write("color", "live")
    first.wait_until_safe()
    wipe(third)
    (shell.cwd / "unwiped").rename(third.folder)

    third.start("sharded", "--join")

    wait_until(lambda: 'libraft_stranger{peer="3"} 1' in first.ask("GET", "/metrics").text, "host 1 names the stranger")
    third.process.wait_printed("has stopped serving")
    assert "raftctl give-way" in raftctl([first], "groups", status=1)
    assert third.get("color").status != 200
    first.write("color", "still live")
    assert second.read("color") == "still live"


@pytest.mark.usefixtures("sandbox")
def test_a_cluster_from_a_backup_outlasts_a_majority_of_empty_hosts(shell):
    [source] = start_hosts(shell, 1, 46)
    source.raftctl("backup", "backup")
    wipe(source)
    first, *others = hosts = [Host(shell, number) for number in (1, 2, 3)]
    for host in hosts:
        host.start("sharded", *addresses(1, 2, 3), "--empty")
    first.raftctl("restore", "backup")
    first.write("color", "kept")
    first.wait_until_safe()
    first.process.crash()
    for host in others:
        wipe(host)
    for host in others:
        host.start("sharded", *addresses(1, 2, 3), "--empty")
    attempt = ("raftctl", "--endpoints", others[0].url, "--timeout", 3, "create-groups", 46)
    wait_until(lambda: "It waits for node 1." in shell.attempt(*attempt).stderr, "the empty hosts wait for host 1")

    first.start("sharded", "--join")

    first.raftctl("recover", "all")
    assert [host.wait_read("color") for host in hosts] == ["kept"] * 3


@pytest.mark.usefixtures("sandbox")
def test_lost_hosts_that_return_after_their_removal_offer_their_writes(shell):
    first, *lost = start_hosts(shell, 3, "46,50")
    first.write("shape", "old")
    first.wait_until_safe()
    assert first.process.stop() == 0
    lost[0].write("color", "only-there")
    for host in lost:
        host.process.crash()
    first.start("sharded", "--join")
    first.raftctl("recover", "all")
    assert "only 1 of its 3 voters" in first.raftctl("groups", status=1)
    for host, number in zip(lost, (4, 5), strict=True):
        successor = Host(shell, number)
        successor.start("sharded", *addresses(1, 2, 3, 4, 5), "--join")
        first.raftctl("add-host", number, successor.url)
    for host in lost:
        first.raftctl("remove-host", host.number)

    for host in lost:
        host.start("sharded", "--join")

    for host in lost:
        host.process.wait_printed("Keep its folder")
        assert "You may delete" not in host.process.output()
    lost[0].raftctl("save-set-aside", 2, "all", "saved")
    assert {"color": "only-there"} in [values_in(file.read_bytes()) for file in (shell.cwd / "saved").iterdir()]
    raftctl([first, *lost], "save-set-aside", "all", "all", "together")
    together = [values_in(file.read_bytes()) for file in (shell.cwd / "together").glob("host-[23]-*")]
    assert {"color": "only-there"} in together


def test_one_backup_that_is_restored_on_each_node_gives_one_cluster(cluster, shell):
    nodes = cluster.start(3, env=QUICK)
    values = cluster.write_keys("kept", 2)
    shell.run("raftctl", "--endpoints", nodes[0].raft_url, "backup", "backup")
    cluster.stop_nodes()
    for node in nodes:
        node.wipe()
        assert node.run("--restore", str(shell.cwd / "backup")).returncode == 0
    for node in nodes:
        node.spawn()

    def stopped():
        found = [node for node in nodes if "restored on several nodes" in node.log()]
        return found if len(found) == 2 else None

    others = wait_until(stopped, "all nodes but one stop")
    [first] = [node for node in nodes if node not in others]
    cluster.leader([first])
    for node in others:
        node.kill()
        assert "Done" in node.run("--give-way", stdin="give way\n").stdout
        node.start()
        reply = first.admin("POST", "/raft/members", {"id": node.name, "raftUrl": node.raft_url})
        assert reply.status in (200, 202), reply

    cluster.wait_healthy()
    cluster.check_keys(values)


def test_a_node_that_a_stranger_has_stopped_resumes_when_that_is_gone(cluster):
    *strangers, node = cluster.start(3, env=QUICK | {"KV_CLUSTER": "same"})
    cluster.wait_healthy()
    cluster.stop_nodes()
    node.wipe()
    node.env.update(PEERS=node.raft_url, PEER_IDS=node.name)
    cluster.start_nodes([node])
    values = cluster.write_keys("kept", 2, among=[node])

    cluster.start_nodes(strangers)  # they have recorded an earlier disk of the node

    assert "--resume" in wait_until(lambda: node.status().get("failure"), f"{node.name} stops")
    cluster.stop_nodes()
    assert "no stranger has stopped this node" in strangers[0].run("--resume").stderr
    assert node.run("--resume").returncode == 0
    cluster.start_nodes([node])
    assert {key: node.read(key, "linearizable") for key in values} == values
