"""Today's programs go on with the data that each release has stored. tests/data/README.md describes the recordings.

The sandbox gives the nodes the addresses that they had. The node with the torn write starts last, because a quorum that
needs it would wait for the absent member.
"""

import json

import pytest

from harness import QUICK, wait_until
from harness.journal import LIKE_A_SESSION, JournalNode, commands_in, wait_level
from harness.recordings import recordings
from harness.releases import FLOOR_VERSION, NEW_VERSION
from harness.sharded import Host, addresses

pytestmark = pytest.mark.usefixtures("sandbox")


def each(*names):
    return pytest.mark.parametrize("recording", recordings(*names), ids=str)


def test_each_released_format_has_its_recordings():
    firsts = {"uneven": 1, "joint": 2, "held": 2, "risen": 3, "hosts": 7, "two-of-three": 10, "two-of-three-hosts": 10}
    wanted = {name: list(range(first, 11)) for name, first in firsts.items()} | {"upgraded": [9]}
    found = {name: sorted(json.loads(each.path.read_text())["format"] for each in recordings(name)) for name in wanted}
    assert found == wanted


def create_nodes(cluster, recording):
    """Returns the manifest, the last leader, the node that is behind, and the other nodes."""
    manifest = recording.unpack(cluster.folder)
    nodes = {node.name: node for node in cluster.create(len(manifest["nodes"]), env=QUICK | manifest["settings"])}
    return manifest, nodes.pop(manifest["leader"]), nodes.pop(manifest["behind"]), list(nodes.values())


def check_nodes(cluster, stored, version, more_keys):
    """Checks the running nodes: they rise, know the stored sessions and keys, take a write, and agree."""
    def is_acknowledged(client, key):
        session = {"X-Client-Id": client, "X-Request-Seq": "1"}
        return cluster.leader().request("PUT", "/set", {"key": key, "value": "first"}, session).status == 200

    def agree():
        reply = cluster.leader().admin("POST", "/raft/verify", {})
        assert reply.status != 200 or reply.json["divergences"] == []
        return reply.status == 200

    wait_until(lambda: {node.status().get("clusterVersion") for node in cluster.awake()} == {version},
               f"the nodes have cluster version {version}")
    for client in [*stored["sessions"], "new"]:
        wait_until(lambda: is_acknowledged(client, client), f"the request of {client} is acknowledged")
    cluster.wait_converged()
    for node in cluster.awake():
        node.check_values(stored["keys"] | more_keys | {"new": "first"})
    wait_until(agree, "the leader has compared the replicas")


@each("uneven", "two-of-three")
def test_nodes_that_were_not_level_keep_all_acknowledged_writes(cluster, recording):
    manifest, last_leader, behind, [follower] = create_nodes(cluster, recording)
    cluster.start_nodes([follower, behind if behind.folder.exists() else last_leader])
    more_keys = {"torn": None, "uncommitted": None if behind.is_running else "only on the leader"}
    check_nodes(cluster, manifest, FLOOR_VERSION, more_keys)

    (last_leader if behind.is_running else behind).start()
    check_nodes(cluster, manifest, NEW_VERSION, more_keys)

    for node in cluster.nodes:
        node.kill()
    cluster.start_nodes(cluster.nodes)
    check_nodes(cluster, manifest, NEW_VERSION, more_keys)


@each("joint")
def test_nodes_complete_a_stored_joint_configuration(cluster, recording):
    manifest, last_leader, leaving, others = create_nodes(cluster, recording)
    more_keys = {"torn": None, "uncommitted": None}
    for node in (*others, leaving):
        node.start()
    cluster.write("during", "the change", others)
    wait_until(lambda: not any(node.admin("GET", "/raft/members").json["changing"] for node in others), "it ends")
    leaving.kill()
    check_nodes(cluster, manifest, FLOOR_VERSION, more_keys)

    last_leader.start()
    check_nodes(cluster, manifest, NEW_VERSION, more_keys)
    cluster.wait_healthy()


@pytest.mark.parametrize("recording", [found for found in recordings("uneven", "two-of-three") if found.has("backup")],
                         ids=str)
def test_a_backup_of_a_node_restores_its_keys_and_sessions(cluster, shell, recording):
    (shell.cwd / "recorded").mkdir()
    manifest = recording.unpack(shell.cwd / "recorded")
    [node] = cluster.create(1, env=QUICK | manifest["settings"])
    restored = node.run("--restore", str(shell.cwd / "recorded/backup"))
    assert restored.returncode == 0, restored.stderr
    cluster.start_nodes([node])
    check_nodes(cluster, manifest["backup"], NEW_VERSION, {"c": None})


@each("held", "risen", "upgraded")
def test_each_node_replays_the_stored_commands_as_their_release_did(shell, recording):
    def check(nodes, version):
        wait_level(nodes, version)
        for session in manifest["sessions"]:
            for node in nodes:
                is_answered, answer = node.attempt(*session["request"])
                # A DurableState does not execute the entries after its snapshot again, so it lacks their replies.
                assert answer == session["answer"] if is_answered else "durable" in node.traits and "kept" in answer
        new.append(LIKE_A_SESSION + b"new %d" % len(new))
        nodes[-1].ask("submit", new[-1], "new", len(new))
        wait_level(nodes, version)
        lines = first.lines()
        assert lines[:len(stored)] == stored
        assert commands_in(lines[len(stored):]) == new
        assert [node.lines() for node in nodes] == [lines] * len(nodes)
        if "feed" in first.traits:
            assert first.lines("feed") == lines

    shell.need("journal_node")
    manifest = recording.unpack(shell.cwd)
    stored, new = manifest["journal"], [bytes.fromhex(manifest["uncommitted"])]
    first, second, third = [JournalNode(shell, number, traits) for number, traits in enumerate(manifest["traits"], 1)]
    last_version = FLOOR_VERSION if "hold" in first.traits else NEW_VERSION

    # Only the first node can lead these two, so its last command commits.
    first.start()
    third.start()
    check([first, third], FLOOR_VERSION)
    second.start()
    check([first, third, second], last_version)

    for node in (second, third):
        node.ask("snapshot")
    for node in (first, second, third):
        node.process.crash()
    for node in (first, second, third):
        node.start()
    check([first, second, third], last_version)


def wait_groups(hosts, groups, version):
    def have_risen():
        statuses = [host.page(f"/raft/status?group={group}") for host in hosts for group in groups]
        return {status.get("clusterVersion") for status in statuses if status} == {version}

    wait_until(have_risen, f"all replicas have cluster version {version}", interval_s=0.1)


def start_quickly(hosts, *arguments):
    """Starts the hosts with short election timeouts, which last until they stop."""
    for host in hosts:
        host.start("sharded", *arguments)
        timers = b'{"electionTimeoutMs": 500, "heartbeatIntervalMs": 100}'
        assert host.ask("POST", "/raft/options", timers).status == 200


@each("hosts", "two-of-three-hosts")
def test_hosts_that_were_not_level_keep_all_acknowledged_writes(shell, recording):
    shell.need("sharded", "raftctl")
    manifest = recording.unpack(shell.cwd)
    values = manifest["keys"] | {manifest["torn"]: None}
    hosts = [Host(shell, number) for number in range(1, 5 if "move" in manifest else 4)]
    arguments = *addresses(*range(1, len(hosts) + 1)), "--join"
    first, _, third = hosts[:3]
    last_leader = hosts[manifest["leader"] - 1]
    absent = last_leader if third.folder.exists() else third
    early = [host for host in hosts[:3] if host is not absent]

    start_quickly(early, *arguments)
    wait_groups(early, (46, 50), FLOOR_VERSION)
    values[manifest["uncommitted"]] = "only-on-the-leader" if last_leader in early else None
    values["color"] = "after the upgrade"
    early[0].write("color", values["color"])

    start_quickly([host for host in hosts if host not in early], *arguments)
    wait_groups(hosts, manifest["groups"], NEW_VERSION)
    if move := manifest.get("move"):
        wait_until(lambda: move["group"] not in hosts[move["from"] - 1].replicas(), "the move ends", interval_s=0.1)
        assert move["group"] in hosts[move["to"] - 1].replicas()
    third.raftctl("create-groups", 100)
    wait_until(lambda: all(host.page("/raft/placement").get("upgraded") for host in hosts), "the placement rises")
    first.wait_until_safe()
    for host in hosts:
        assert {key: host.wait_read(key) for key in values} == values
    assert {group for host in hosts for group in host.replicas()} == {*manifest["groups"], 100}
    for group in (46, 47, 50) if "move" in manifest else (46, 50):
        first.raftctl("--group", group, "verify")
    if aside := manifest.get("setAside"):
        host = hosts[aside["host"] - 1]
        assert host.saved_values(host.wait_set_aside(aside["group"])) == aside["keys"]


@pytest.mark.parametrize("recording", [found for found in recordings("hosts") if found.has("backup")], ids=str)
def test_a_backup_of_hosts_restores_its_groups(shell, recording):
    shell.need("sharded", "raftctl")
    (shell.cwd / "recorded").mkdir()
    manifest = recording.unpack(shell.cwd / "recorded")
    host = Host(shell, 1)
    host.start("sharded", *addresses(1), "--empty")
    host.raftctl("restore", "recorded/backup")
    wait_groups([host], manifest["groups"], NEW_VERSION)
    host.write("color", "after the restore")
    values = manifest["backup"]["keys"] | {"color": "after the restore"}
    assert {key: host.wait_read(key) for key in values} == values
