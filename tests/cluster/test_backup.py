"""raftctl backup and kvserver --restore."""

import shutil
import signal
import subprocess

from harness import QUICK, STORAGES, wait_until
from harness.matrix import matrix


def back_up(kvserver, node, file):
    return subprocess.run([kvserver.with_name("raftctl"), "--endpoints", node.raft_url, "backup", file],
                          capture_output=True, text=True, timeout=120)


@matrix({"wal-json", "json-wal"}, before=STORAGES, after=STORAGES)
def test_a_backup_under_load_restores_every_write_acknowledged_before_it(cluster, kvserver, before, after):
    old = cluster.start(3, storage=before)
    old_id = old[0].admin("GET", "/raft/members").json["cluster"]
    file = cluster.folder / "the cluster.backup"
    values = cluster.write_keys("large", 5, size=500_000)
    with cluster.workload() as load:
        load.wait_progress(30)
        values |= {done.key: done.value for done in list(load.history)
                   if done.kind == "put" and done.outcome == "ok" and not done.key.startswith("shared")}
        done = back_up(kvserver, old[1], file)
    assert done.returncode == 0, done.stderr
    assert "100 %" in done.stderr and "verified" in done.stdout
    assert [path.name for path in cluster.folder.glob("*backup*")] == [file.name]
    cluster.stop_nodes()

    first = cluster.add(storage=after, env={"KV_CLUSTER_STATE": "existing"})
    done = first.run("--restore", str(file))
    assert done.returncode == 0, done.stderr
    cluster.start_nodes([first])
    second = cluster.add(join=first, storage=after)
    second.start()
    cluster.wait_healthy()
    assert first.admin("GET", "/raft/members").json["cluster"] != old_id
    cluster.check_keys(values)


@matrix({"wal-restore", "json-recover"}, storage=STORAGES, way=("restore", "recover"))
def test_each_cluster_from_one_copy_begins_above_the_indexes_and_terms_before_it(cluster, kvserver, storage, way):
    def write(value, sequence):
        reply = node.request("PUT", "/set", {"key": "name", "value": value},
                             {"X-Client-Id": "ann", "X-Request-Seq": str(sequence)})
        assert reply.status == 200, reply.text
        return int(reply.headers["x-raft-index"]), int(reply.headers["x-raft-term"])

    node = cluster.start(1, storage=storage, env=QUICK)[0]
    first = write("first", 1)
    write("saved", 2)
    copy = cluster.folder / "copy"
    if way == "restore":
        assert back_up(kvserver, node, copy).returncode == 0
    else:
        node.stop()
        shutil.copytree(node.folder, copy)
        cluster.start_nodes([node])
    last = write("lost", 3)
    for _ in range(2):
        node.stop()
        node.wipe()
        if way == "restore":
            done = node.run("--restore", str(copy))
        else:
            shutil.copytree(copy, node.folder, dirs_exist_ok=True)
            done = node.run("--recover", stdin="recover\n")
        assert done.returncode == 0, done.stderr
        cluster.start_nodes([node])
        assert (write("first", 1), node.read("name")) == (first, "saved")
        before, last = last, write("lost", 3)
        assert last[0] > before[0] + 1000 and last[1] > before[1]


def test_a_restore_refuses_a_damaged_file_and_a_folder_with_data(cluster, kvserver):
    node = cluster.start(1, env=QUICK)[0]
    values = cluster.write_keys("kept", 3)
    file = cluster.folder / "backup"
    assert back_up(kvserver, node, file).returncode == 0
    assert back_up(kvserver, node, cluster.folder / "missing" / "backup").returncode == 1
    assert back_up(kvserver, node, cluster.folder).returncode == 2
    node.stop()
    done = node.run("--restore", str(file))
    assert done.returncode == 3 and "has data" in done.stderr

    empty = cluster.add(env=QUICK)
    whole = file.read_bytes()
    for damaged in (whole[:-1], whole[:-20] + bytes([whole[-20] ^ 1]) + whole[-19:], b"", b"no backup at all"):
        file.write_bytes(damaged)
        done = empty.run("--restore", str(file))
        assert done.returncode == 3 and str(file) in done.stderr
    file = empty.folder / "backup.json"
    file.write_bytes(whole)
    assert empty.run("--restore", str(file)).returncode == 0
    assert file.read_bytes() == whole and not (empty.folder / "before-recovery").exists()
    cluster.start_nodes([node])
    cluster.check_keys(values)


def test_a_backup_replaces_only_a_file_whose_data_it_continues(cluster, kvserver):
    def check_kept(reason):
        before = file.read_bytes()
        done = back_up(kvserver, node, file)
        assert done.returncode == 1 and reason in done.stderr and "--force" in done.stderr
        assert file.read_bytes() == before and list(cluster.folder.glob("nightly*")) == [file]

    node = cluster.start(1, env=QUICK)[0]
    file, image = cluster.folder / "nightly", cluster.folder / "image"
    file.write_text("a letter")
    check_kept("no usable backup")
    file.write_text("")
    assert back_up(kvserver, node, file).returncode == 0
    node.stop()
    shutil.copytree(node.folder, image)
    cluster.start_nodes([node])
    cluster.write_keys("kept", 20)
    assert back_up(kvserver, node, file).returncode == 0

    for source, reason in ((image, "up to entry"), (None, "another history")):
        node.stop()
        node.wipe()
        if source:
            shutil.copytree(source, node.folder, dirs_exist_ok=True)
        cluster.start_nodes([node])
        check_kept(reason)
    subprocess.run([kvserver.with_name("raftctl"), "--endpoints", node.raft_url, "backup", file, "--force"], check=True)
    assert b"kept0" not in file.read_bytes()


def test_a_node_that_has_met_no_stranger_gives_way_only_after_a_question(cluster):
    node = cluster.start(1, env=QUICK)[0]
    cluster.write_keys("kept", 1)
    node.stop()
    for answer, status in (("", 3), ("y\n", 3), ("give way\n", 0)):
        done = node.run("--give-way", stdin=answer)
        assert done.returncode == status and "no stranger has stopped this node" in done.stdout
        assert (node.folder / "before-recovery").exists() == (status == 0)


def test_the_pieces_of_a_backup_come_in_order_and_the_last_one_can_be_repeated(cluster):
    node = cluster.start(1, env=QUICK)[0]
    cluster.write_keys("kept", 3)
    query = "?id=" + node.admin("POST", "/raft/backup").json["id"]
    assert node.admin("POST", f"/raft/backup/piece{query}&offset=7").json["error"] == "bad_offset"
    first, again = (node.admin("POST", f"/raft/backup/piece{query}&offset=0") for _ in range(2))
    assert first.status == 200 and "kept0" in first.text and first == again
    assert node.admin("POST", "/raft/backup", headers={"Origin": "http://elsewhere.test"}).status == 403
    assert node.admin("DELETE", "/raft/backup" + query).status == 200
    assert node.admin("POST", f"/raft/backup/piece{query}&offset=0").status == 404


def test_an_interrupted_backup_leaves_no_file(cluster, kvserver):
    leader = cluster.start_nodes(cluster.create(2, env={"KV_ELECTION_TIMEOUT_MS": "3000"}))
    follower = cluster.followers()[0]
    follower.pause()  # a backup waits for a majority
    command = [kvserver.with_name("raftctl"), "--endpoints", leader.raft_url, "backup", cluster.folder / "backup"]
    with subprocess.Popen(command) as process:
        wait_until(lambda: list(cluster.folder.glob("backup*")), "the backup has begun")
        process.send_signal(signal.SIGTERM)
        follower.resume()
    assert process.returncode == 1 and not list(cluster.folder.glob("backup*"))
