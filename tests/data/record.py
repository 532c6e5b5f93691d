#!/usr/bin/env python3
"""Records what the programs of a release store. README.md describes the recordings."""
import argparse
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "cluster"))
from harness import Cluster, Node, Sandbox, Shell, fetch, wait_until  # noqa: E402
from harness.journal import LIKE_A_SESSION, JournalNode, commands_in, wait_level  # noqa: E402
from harness.recordings import Recording  # noqa: E402
from harness.sharded import Host, addresses  # noqa: E402

Manifest = dict[str, Any]
Files = dict[Path, bytes]

# The newest cluster version of each format.
VERSIONS = {1: 2, 2: 2, 3: 3, 4: 4, 5: 5, 6: 6, 7: 6, 8: 7, 9: 8, 10: 9, 11: 10}
POSITION = ("lastApplied", "logBaseIndex", "lastLogIndex", "snapshotIndex", "clusterVersion", "stateMachineVersion")
SECTOR_BYTES = 512
HEAD_BYTES = 8 << 20  # no story writes further into a file
TORN_VALUE = "t" * 20_000
# Keys of the example `sharded`, by group.
KEYS = {46: ["k7", "k41", "k181", "k334"], 47: ["k74", "k202", "k208", "k282"], 48: ["k68"], 49: ["k6", "k82"],
        50: ["k23", "k34", "k53", "k115", "k141", "k278"]}


@dataclass(frozen=True)
class Stage:
    format: int
    programs: Path
    earlier: Sequence[Path]  # the programs of the formats from 2 on, for a cluster that has run them all
    cluster: Cluster
    shell: Shell


def position(status: dict[str, Any]) -> dict[str, Any]:
    return {name: status[name] for name in POSITION if name in status}


def has_risen(status: dict[str, Any], version: int) -> bool:
    """The oldest formats do not show their version. Their third entry raises it."""
    if "clusterVersion" in status:
        return bool(status["clusterVersion"] == version)
    return bool(version == 2 or status.get("commitIndex", 0) >= 3)


def files_in(folder: Path) -> Files:
    def head_of(path: Path) -> bytes:
        with path.open("rb") as file:
            return file.read(HEAD_BYTES)

    return {path: head_of(path) for path in folder.rglob("*") if path.is_file()}


def wait_stored(folder: Path, text: str) -> None:
    wait_until(lambda: any(text.encode() in content for content in files_in(folder).values()), f"{folder} is written")


def tear(folder: Path, before: Files) -> None:
    """Leaves what a power failure leaves: the files as they were before, and the first sectors of the last write."""
    after = files_in(folder)
    [log] = [path for path, content in after.items() if TORN_VALUE.encode() in content]
    cut = (after[log].index(TORN_VALUE.encode()) + len(TORN_VALUE) // 2) // SECTOR_BYTES * SECTOR_BYTES
    assert after.keys() == before.keys(), "the write has begun a new file"
    for path, content in before.items():
        with path.open("r+b") as file:
            file.write(after[log][:cut] + content[cut:] if path == log else content)
            if len(content) < HEAD_BYTES:
                file.truncate()


# --- Clusters of the kvserver -----------------------------------------------------------------------------------------

def write_keys(stage: Stage, leader: Node, manifest: Manifest, prefix: str) -> None:
    """Writes three keys, and one more twice. Where sessions exist, the first of those writes must never run again."""
    def put(key: str, value: str, headers: dict[str, str] | None = None) -> None:
        reply = leader.request("PUT", "/set", {"key": key, "value": value}, headers)
        assert reply.status == 200, reply
        manifest["keys"][key] = value

    for key, value in (("ключ", "значение"), ("lines", 'a\n"b"\t\\'), ("empty", "")):
        put(f"{prefix}-{key}", value)
    if leader.status().get("clusterVersion", 2) >= 6:  # the kvserver of format 5 ignores these headers
        put(prefix, "first", {"X-Client-Id": prefix, "X-Request-Seq": "1"})
        manifest["sessions"].append(prefix)
    put(prefix, "second")


def save_backup(node: Node, file: Path) -> None:
    backup = node.admin("POST", "/raft/backup").json
    piece = urllib.request.Request(f"{node.raft_url}/raft/backup/piece?id={backup['id']}&offset=0", method="POST")
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(piece) as reply:
        file.write_bytes(reply.read())
    assert file.stat().st_size == backup["size"]


def record_nodes(stage: Stage, storage: str, *, is_joint: bool = False, all_start: bool = True) -> Manifest:
    def kill(node: Node) -> None:
        manifest["nodes"][node.name] = position(node.status())
        node.kill()

    cluster = stage.cluster
    settings = {"KV_STORAGE": storage, "KV_TRANSPORT": "tcp" if storage == "wal" else "http"}
    nodes = cluster.create(4 if is_joint else 3, env=settings | {"KV_ELECTION_TIMEOUT_MS": "3000"})
    for node, threshold in zip(nodes, (17, 19, 23, 29)):  # format 1 takes no snapshot on request
        node.env["RAFT_SNAPSHOT_THRESHOLD"] = str(threshold if stage.format == 1 else 1000)
    leader = cluster.start_nodes(nodes if all_start else nodes[:-1])
    version = VERSIONS[stage.format] if all_start else 2
    wait_until(lambda: all(has_risen(node.status(), version) for node in cluster.awake()), "it rises")
    follower, *more, behind = cluster.others(leader)
    manifest: Manifest = {"settings": settings, "leader": leader.name, "behind": behind.name,
                          "keys": {}, "sessions": [], "nodes": {}}

    write_keys(stage, leader, manifest, "a")
    cluster.wait_converged()
    kill(behind)
    time.sleep(7)  # a leader keeps entries for a follower that has answered within the election timeout
    assert leader.request("DELETE", "/delete?key=a-empty").status == 200
    manifest["keys"]["a-empty"] = None
    write_keys(stage, leader, manifest, "b")
    if stage.format >= 5 and not is_joint:
        save_backup(leader, cluster.folder / "backup")
        manifest["backup"] = {"keys": dict(manifest["keys"]), "sessions": list(manifest["sessions"])}
    for node, prefix in ((leader, "c"), (follower, "d")):
        write_keys(stage, leader, manifest, prefix)
        cluster.wait_converged()
        if stage.format > 1:
            node.take_snapshot()
    for prefix in "ef" if stage.format == 1 else "e":
        write_keys(stage, leader, manifest, prefix)
    cluster.wait_converged()

    impatient = replace(leader, request_timeout_s=0.1)
    if is_joint:
        # The goal commits, because three nodes have stored it one after the other. Only two get the next entry.
        [third], goal = more, leader.status()["lastLogIndex"] + 1
        follower.pause()
        impatient.admin("DELETE", f"/raft/members?id={behind.name}")
        wait_until(lambda: bool(leader.status()["matchIndex"][third.name] == goal), f"{third.name} has the goal")
        kill(third)
        follower.resume()
        wait_stored(follower.folder, '"outgoingVoters":[{')
    kill(follower)
    impatient.put("uncommitted", "only on the leader")
    wait_stored(leader.folder, "only on the leader")
    manifest["nodes"][leader.name] = position(leader.status())
    if all_start:
        leader.pause()
        before = files_in(leader.folder)
        leader.resume()
        impatient.put("torn", TORN_VALUE)
        wait_stored(leader.folder, TORN_VALUE)
        leader.kill()
        tear(leader.folder, before)

    first, second, last = (manifest["nodes"][node.name] for node in (leader, follower, behind))
    assert first["snapshotIndex"] != second["snapshotIndex"], manifest["nodes"]
    assert last.get("lastLogIndex", 0) < min(first["logBaseIndex"], second["logBaseIndex"]), manifest["nodes"]
    return manifest


# --- Clusters of journal_node -----------------------------------------------------------------------------------------

def record_journal(stage: Stage, *, rises: bool) -> Manifest:
    def restart(programs: Path, version: int) -> list[str]:
        more_traits = ["hold"] if version == 2 else ["stamps"] if version >= 8 else []
        for node in nodes if commands else []:
            node.process.crash()
        for node in nodes:
            node.start(programs / "journal_node", *more_traits)
        while (leader := wait_level(nodes, version)) is not first:
            leader.ask("transfer", first.number)
        return more_traits

    def write(prefix: bytes, version: int) -> None:
        for command in (prefix, LIKE_A_SESSION, LIKE_A_SESSION + b"\x01\x04" + prefix * 20):
            first.ask("propose", command)
            commands.append(command)
        if version >= 5:
            commands.append(prefix + b" submitted")
            request = ["submit", commands[-1].hex(), prefix.decode(), 1]
            sessions.append({"request": request, "answer": first.ask(*request)})
        if version >= 8:
            commands.append(prefix + b" ordered")
            first.ask("order", commands[-1])
        wait_level([node for node in nodes if node.process.poll() is None], version)

    commands: list[bytes] = []
    sessions: list[Manifest] = []
    has_feed = stage.format >= 8 and rises and not stage.earlier
    traits: list[list[str]] = [["feed"] if has_feed else [], ["durable"] if stage.format >= 7 else [], []]
    first, second, third = nodes = [JournalNode(stage.shell, number, traits[number - 1]) for number in (1, 2, 3)]
    restart(stage.earlier[0] if stage.earlier else stage.programs, 2)
    write(b"a", 2)
    third.ask("snapshot")
    write(b"b", 2)
    for number, programs in enumerate(stage.earlier[1:], 3):
        restart(programs, VERSIONS[number])
        write(b"%d" % number, VERSIONS[number])
        if number == 6:  # it has sessions, and they lack the digests of their commands
            third.ask("snapshot")

    version = VERSIONS[stage.format] if rises else 2
    later_traits = restart(stage.programs, version)
    write(b"c", version)
    statuses = {third.name: third.status()}
    third.process.crash()
    for node, prefix in ((second, b"d"), (first, b"e")):
        write(prefix, version)
        node.ask("snapshot")
    write(b"f", version)

    lines = first.lines()
    assert commands_in(lines) == commands and second.lines() == lines
    statuses[second.name] = second.status()
    second.process.crash()
    uncommitted = LIKE_A_SESSION + b"only on the leader"
    first.ask("begin", uncommitted)
    wait_stored(first.folder, "only on the leader")
    statuses[first.name] = first.status()
    first.process.crash()
    return {"traits": [each + later_traits for each in traits], "journal": lines, "uncommitted": uncommitted.hex(),
            "sessions": sessions, "nodes": {node.name: position(statuses[node.name]) for node in nodes}}


# --- Hosts of the example `sharded` -----------------------------------------------------------------------------------

def status_of(host: Host, group: int) -> dict[str, Any]:
    return host.page(f"/raft/status?group={group}")


def write_values(host: Host, manifest: Manifest, keys: Sequence[str], value: str) -> None:
    for key in keys:
        host.write(key, f"{key}-{value}")
        manifest["keys"][key] = f"{key}-{value}"


def wait_groups_level(hosts: Sequence[Host], groups: Sequence[int]) -> None:
    def is_level(group: int) -> bool:
        indexes = {status_of(host, group).get(name) for host in hosts for name in ("lastApplied", "lastLogIndex")}
        return len(indexes) == 1 and None not in indexes

    wait_until(lambda: all(map(is_level, groups)), "the replicas have applied the same log", interval_s=0.1)


def note_positions(host: Host, manifest: Manifest) -> None:
    statuses = {group: status_of(host, group) for group in KEYS}
    manifest.setdefault("hosts", {})[host.name] = {group: position(each) for group, each in statuses.items() if each}


def end_with_a_tail(hosts: Sequence[Host], manifest: Manifest, *, tears: bool = True) -> None:
    """Leaves an uncommitted command and a torn one on the leader of group 50."""
    def begin_write(key: str, value: str) -> None:
        fetch("PUT", f"{leader.url}/values?key={key}", value.encode(), timeout_s=0.1)
        wait_stored(leader.folder, value)

    leader, follower = sorted(hosts, key=lambda host: str(status_of(host, 50)["state"]) != "leader")
    note_positions(follower, manifest)
    follower.process.crash()
    manifest |= {"leader": leader.number, "uncommitted": KEYS[50][-2], "torn": KEYS[50][-1]}
    begin_write(manifest["uncommitted"], "only-on-the-leader")
    note_positions(leader, manifest)
    if tears:
        leader.pause()
        before = files_in(leader.folder)
        leader.resume()
        begin_write(manifest["torn"], TORN_VALUE)
        leader.process.crash()
        tear(leader.folder, before)
    leader.process.crash()


def record_unplaced_hosts(stage: Stage) -> Manifest:
    """The pages of these hosts are read-only, so they take no snapshot on request."""
    first, second, third = hosts = [Host(stage.shell, number) for number in (1, 2, 3)]
    for host in hosts:
        host.start(stage.programs / "sharded")
    manifest: Manifest = {"keys": {}, "groups": list(range(1, 61))}
    write_values(first, manifest, [keys[0] for keys in KEYS.values()], "a")
    wait_until(lambda: all(status["clusterVersion"] == VERSIONS[stage.format] for host in hosts
                           for status in host.statuses()), "the versions rise", interval_s=0.2)
    note_positions(third, manifest)
    third.process.crash()
    while status_of(first, 46)["snapshotIndex"] == 0 or status_of(second, 46)["snapshotIndex"] == 0:
        first.write(KEYS[46][1], "v" * 60_000)
    write_values(first, manifest, KEYS[46] + KEYS[47] + KEYS[50][:4], "b")
    wait_groups_level([first, second], list(KEYS))
    end_with_a_tail([first, second], manifest)
    return manifest


def record_placed_hosts(stage: Stage) -> Manifest:
    def start(host: Host, count: int, mode: str) -> None:
        host.start(stage.programs / "sharded", *addresses(*range(1, count + 1)), mode)

    first, second, third, fourth = [Host(stage.shell, number) for number in (1, 2, 3, 4)]
    manifest: Manifest = {"keys": {}, "groups": [46, 47, 49, 50], "deleted": [48]}
    for host in (first, second, third):
        start(host, 3, "--empty")
    first.raftctl("create-groups", 46)
    write_values(first, manifest, KEYS[46][:2], "a")
    wait_groups_level([first, second, third], [46])

    # A recovery leaves a write behind, which the other hosts set aside.
    first.process.crash()
    second.write(KEYS[46][2], "left-behind")
    wait_groups_level([second, third], [46])
    for host in (second, third):
        host.process.crash()
    start(first, 3, "--join")
    first.raftctl("recover", "all")
    for host in (second, third):
        start(host, 3, "--join")
    if stage.format >= 9:
        manifest["setAside"] = {"host": 2, "group": 46, "keys": second.saved_values(second.wait_set_aside(46))}
    manifest["keys"][KEYS[46][2]] = None
    first.raftctl("rebalance")
    wait_groups_level([first, second, third], [46])
    first.wait_until_safe()

    first.raftctl("create-groups", "47-50")
    write_values(first, manifest, [KEYS[group][0] for group in (47, 49, 50)], "b")
    first.write(KEYS[48][0], "deleted")
    first.raftctl("delete-groups", 48)
    wait_until(lambda: not any(48 in host.replicas() for host in (first, second, third)), "it is gone", interval_s=0.1)
    first.raftctl("backup", "backup")
    manifest["backup"] = {"keys": dict(manifest["keys"])}

    # A finished move leaves a tombstone. The next one cannot end, because its target is down.
    start(fourth, 4, "--join")
    first.raftctl("add-host", 4, fourth.url)
    first.raftctl("move", 49, 3, 4)
    wait_until(lambda: 49 not in third.replicas(), "the old replica leaves", interval_s=0.1)
    first.wait_until_safe()
    fourth.pause()
    move = stage.shell.start("raftctl", "--endpoints", first.url, "--timeout", 120, "move", 47, 3, 4)
    wait_until(lambda: len(status_of(first, 47)["peers"]) == 3, "the group has a learner", interval_s=0.1)
    move.crash()
    fourth.process.crash()
    manifest["move"] = {"group": 47, "from": 3, "to": 4}

    write_values(first, manifest, KEYS[49] + KEYS[50][:1], "c")
    wait_groups_level([first, second, third], [46, 47, 50])
    note_positions(third, manifest)
    third.process.crash()
    for host, value in ((first, "d"), (second, "e")):
        assert host.ask("POST", "/raft/options", b'{"trailingEntries": 0}').status == 200
        write_values(first, manifest, KEYS[46][:2] + KEYS[47] + KEYS[50][:4], value)
        wait_groups_level([first, second], [46, 47, 50])
        for group in (46, 50):
            assert host.ask("POST", f"/raft/snapshot?group={group}", b"{}").status == 200
    write_values(first, manifest, KEYS[50][:2], "f")
    wait_groups_level([first, second], [50])
    manifest["placement"] = first.page("/raft/placement")
    end_with_a_tail([first, second], manifest)
    return manifest


def record_hosts_without_the_third(stage: Stage) -> Manifest:
    first, second = hosts = [Host(stage.shell, number) for number in (1, 2)]
    for host in hosts:
        host.start(stage.programs / "sharded", *addresses(1, 2, 3), "--empty")
    first.raftctl("create-groups", "46,50")
    manifest: Manifest = {"keys": {}, "groups": [46, 50]}
    for host, value in ((first, "a"), (second, "b")):
        write_values(first, manifest, KEYS[46] + KEYS[50][:4], value)
        wait_groups_level(hosts, [46, 50])
        assert host.ask("POST", "/raft/snapshot?group=50", b"{}").status == 200
    manifest["placement"] = first.page("/raft/placement")
    assert not manifest["placement"]["upgraded"]
    end_with_a_tail(hosts, manifest, tears=False)
    return manifest


# The first format of each recording, and its story.
STORIES: dict[str, tuple[int, Callable[[Stage], Manifest]]] = {
    "uneven": (1, lambda stage: record_nodes(stage, "wal" if stage.format > 1 else "json")),
    "joint": (2, lambda stage: record_nodes(stage, "json", is_joint=True)),
    "two-of-three": (10, lambda stage: record_nodes(stage, "wal", all_start=False)),
    "held": (2, lambda stage: record_journal(stage, rises=False)),
    "risen": (3, lambda stage: record_journal(stage, rises=True)),
    "hosts": (7, lambda stage: record_placed_hosts(stage) if stage.format > 7 else record_unplaced_hosts(stage)),
    "two-of-three-hosts": (10, record_hosts_without_the_third),
}


def record(story: Callable[[Stage], Manifest], given: argparse.Namespace, recording: Recording) -> None:
    number, programs, earlier = given.format, given.programs.resolve(), [each.resolve() for each in given.earlier]
    with tempfile.TemporaryDirectory() as name, closing(Sandbox()):
        folder, kvserver = Path(name), programs / "kvserver"
        with closing(Cluster(kvserver, folder)) as cluster, closing(Shell(kvserver, folder)) as shell:
            try:
                manifest = {"format": number} | story(Stage(number, programs, earlier, cluster, shell))
            except Exception:
                print(cluster.describe(), file=sys.stderr)
                raise
        patterns = ("data", "backup", "j?", "shards-?")
        recording.save(folder, [path.name for each in patterns for path in sorted(folder.glob(each))], manifest)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("format", type=int, choices=VERSIONS)
    parser.add_argument("programs", type=Path, help="the folder with kvserver, journal_node, sharded and raftctl")
    parser.add_argument("target", type=Path, help="the folder of the release, such as tests/data/0.13.0")
    parser.add_argument("--only", choices=STORIES, nargs="+", default=list(STORIES))
    parser.add_argument("--earlier", type=Path, nargs="+", default=[], metavar="PROGRAMS",
                        help="record only `upgraded`, with these programs of each earlier format from 2 on")
    given = parser.parse_args()
    stories = {"upgraded": STORIES["risen"]} if given.earlier else {name: STORIES[name] for name in given.only}
    for name, (first_format, story) in stories.items():
        recording = Recording(given.target.resolve() / f"{name}.json")
        if given.format >= first_format and not recording.path.exists():
            record(story, given, recording)
            print(f"recorded {recording}")


if __name__ == "__main__":
    main()
