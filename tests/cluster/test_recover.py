"""kvserver --recover on a volume of its own, and on damaged data."""

from harness import QUICK, STORAGES, wal
from harness.matrix import matrix


def start_alone(cluster, node):
    cluster.start_nodes([node])
    return node


@matrix({"wal-mount", "json-link"}, storage=STORAGES, folder_is=("mount", "link"))
def test_old_and_new_data_stay_on_the_volume_of_the_node(cluster, sandbox, storage, folder_is):
    node = cluster.add(storage=storage, env=QUICK)
    volume = sandbox.volume(node.folder if folder_is == "mount" else cluster.folder / "disk", size_mib=80)
    (volume / "lost+found").mkdir()
    (volume / "n1.pem").write_text("not data")
    if folder_is == "link":
        node.data_root.mkdir()
        node.folder.symlink_to(volume)
    start_alone(cluster, node)
    values = {}

    for kept in ("before-recovery", "before-recovery-2"):
        values |= cluster.write_keys(kept, 3)
        old_id = node.admin("GET", "/raft/members").json["cluster"]
        node.stop()
        old_log = next(volume.glob("*.wal" if storage == "wal" else "*.jsonl"))
        old_content = old_log.read_bytes()
        done = node.run("--recover", stdin="recover\n")
        assert done.returncode == 0, done.stderr
        assert f"The old data are in {node.folder / kept}." in done.stdout
        assert (volume / kept / old_log.name).read_bytes() == old_content
        assert node.folder.resolve() == volume.resolve() and old_log.exists() and (volume / "n1.pem").exists()
        assert list(node.data_root.iterdir()) == [node.folder]
        start_alone(cluster, node)
        assert node.admin("GET", "/raft/members").json["cluster"] != old_id
        cluster.check_keys(values)


@matrix({"entry"}, damage=("entry", "lines"))
def test_the_lost_entries_are_named_before_the_confirmation(cluster, damage):
    node = start_alone(cluster, cluster.add(storage="wal" if damage == "entry" else "json", env=QUICK))
    values = cluster.write_keys("early", 3)
    node.take_snapshot()
    values |= cluster.write_keys("kept", 3)
    kept = node.status()
    last_kept, term = kept["lastLogIndex"], kept["lastLogTerm"]
    lost = cluster.write_keys("lost", 4)
    node.stop()
    if damage == "entry":
        wal.entry_with(node.folder, "<lost0>").flip_bit()
    else:
        log = node.folder / "raft_log.jsonl"
        log.write_bytes(b"".join(log.read_bytes().splitlines(keepends=True)[:-4]))

    for answer, status in (("no", 3), ("recover", 0)):
        done = node.run("--recover", stdin=answer + "\n")
        question = done.stdout.partition("Type 'recover'")[0]
        assert done.returncode == status, done.stderr
        assert f"Entries {last_kept + 1} to {last_kept + 4} are lost." in question
        assert f"ends with entry {last_kept} of term {term}" in question
    start_alone(cluster, node)
    cluster.check_keys(values | dict.fromkeys(lost))
