"""raftctl and the kvserver in scripts and terminals: JSON, waiting, mistakes, signals and control characters."""

import json
import re
import signal
import unicodedata

import pytest

from harness import QUICK, fetch, wait_until


def has_control(text):
    return any(unicodedata.category(each) in ("Cc", "Cf", "Zl", "Zp") for each in text.replace("\n", ""))


def test_each_outcome_of_raftctl_is_one_line_of_json(cluster, shell):
    def outcome(status, *words):
        done = shell.attempt("raftctl", *words)
        assert done.returncode == status and done.stdout.count("\n") == 1, (words, done)
        return json.loads(done.stdout)

    shell.need("raftctl")
    node = cluster.add(env=QUICK)
    shell.env["RAFTCTL_ENDPOINTS"] = node.raft_url
    for command in ("status", "members", "explain", "groups", "snapshot", "verify", "cancel", "transfer", "remove n2",
                    "forget-clients", "add n2 localhost:1", "backup file", "verify-backup file", "wait --timeout 0.5"):
        failed = outcome(1, *command.split(), "-o", "json")
        assert (failed["ok"], failed["error"]) == (False, "not_done") and failed["message"], command
    for words in ("-o json", "-ojson stauts", "--output=JSON remove", "--timeout x --output json status",
                  "status -o json --endpoints nowhere:x"):
        assert outcome(2, *words.split())["error"] == "usage"
    watch = shell.start("raftctl", "status", "--watch", "-o", "json")
    assert json.loads(watch.wait_printed(r"(?m)^.+\n")[0])["ok"] is False
    watch.stop()

    cluster.start_nodes([node])
    assert "fewer than 3 voters" in outcome(1, "wait", "-o", "json", "--timeout", "600")["message"]
    absent = cluster.add()
    assert outcome(3, "add", absent.name, absent.raft_url, "--timeout", "2", "-o", "json")["error"] == "outcome_unknown"
    partly = outcome(1, "snapshot", "-o", "json")
    assert partly["n1"] > 0 and partly["ok"] is False and "n2 does not answer" in partly["message"]
    assert shell.attempt("bash", "-c", "raftctl members >/dev/full").returncode == 3
    assert "has no effect.\n" in shell.attempt("raftctl", "members", env={"RAFTCTL_COLOR": "x"}).stderr
    assert "Did you mean RAFTCTL_CACERT?" in shell.attempt("raftctl", "members", env={"RAFTCTL_CA_CERT": "x"}).stderr


def test_wait_ends_only_when_all_nodes_have_caught_up(cluster, shell):
    shell.need("raftctl")
    nodes = cluster.start(5, storage="wal", transport="tcp")
    cluster.wait_healthy()
    shell.env["RAFTCTL_ENDPOINTS"] = ",".join(node.raft_url for node in nodes)
    follower = cluster.followers()[0]
    follower.stop()
    values = cluster.write_keys("missed", 5, size=200_000)
    waiting = shell.start("raftctl", "wait", "--timeout", "120")
    waiting.wait_printed(f"Waiting. {follower.name} does not answer at {follower.raft_url}.")
    follower.spawn()
    assert waiting.wait(120) == 0
    assert {key: follower.read(key) for key in values} == values
    with cluster.workload() as load:
        load.wait_progress()
        assert "It is safe to stop one of them." in shell.run("raftctl", "wait", "--timeout", "120")


def test_wait_lets_hosts_restart_one_after_the_other(sandbox, shell):
    def start(number):
        hosts[number] = shell.start("sharded", number)

    def progress(number):
        replicas = fetch("GET", f"http://127.0.0.1:803{number}/raft/replicas").json["replicas"]
        return {each["group"]: each["lastApplied"] for each in replicas}

    shell.need("raftctl", "sharded")
    shell.env["RAFTCTL_ENDPOINTS"] = "127.0.0.1:8031"
    hosts = {}
    for number in (1, 2, 3):
        start(number)
    shell.run("raftctl", "wait", "--timeout", "120")
    assert hosts[3].stop() == 0
    refusal = shell.run("raftctl", "wait", "--timeout", "3", status=1)
    assert "Host 3 does not answer at http://127.0.0.1:8033." in refusal
    for key in range(20):
        wait_until(lambda: fetch("PUT", f"http://127.0.0.1:8031/values?key={key}", b"x" * 60_000).status == 200,
                   "two hosts take a write")
    written = progress(1)
    start(3)
    shell.run("raftctl", "wait", "--timeout", "120")
    caught_up = progress(3)
    assert len(written) == 60 and all(caught_up[group] >= written[group] for group in written)
    shell.run("raftctl", "wait", "--group", "7", "--timeout", "120")


def test_a_misspelled_variable_is_named_with_the_nearest_setting(cluster):
    typos = {"KV_CLUSTER_STATUS": "KV_CLUSTER_STATE", "KV_STORGE": "KV_STORAGE", "KV_DATA_DIR": "RAFT_DATA_DIR",
             "kv_bind": "KV_BIND", "RAFT_PEERS": "PEERS", "KV_PORT": "KVSTORE_PORT"}
    node = cluster.add(env=QUICK | dict.fromkeys(typos, "secret") | {"KV_EMPTY": "", "KVM": "1"})

    def warnings_in(text):
        assert "secret" not in text
        return dict(re.findall(r"(\w+) is unknown, and has no effect. Did you mean (\w+)\?", text))

    checked = node.run("--check-config")
    assert checked.returncode == 0 and warnings_in(checked.stdout) == typos
    assert warnings_in(node.run("--recover").stderr) == typos
    node.start()
    node.wait_logged("warning n1 kv_bind is unknown")
    assert warnings_in(node.log()) == typos
    node.env["KV_STORAGE"] = "xml"
    refused = node.run()
    assert refused.returncode == 2 and warnings_in(refused.stderr) == typos


def test_check_config_changes_nothing_whatever_other_options_follow(cluster, shell):
    shell.need("raftctl")
    [node] = cluster.start(1, env=QUICK)
    backup = cluster.folder / "backup"
    shell.run("raftctl", "--endpoints", node.raft_url, "backup", backup)
    node.stop()
    files, empty = node.files(), cluster.add()
    for target, other in ((node, ["--recover"]), (empty, ["--restore", str(backup)]), (empty, ["--demo"])):
        for words in (["--check-config", *other], [*other, "--check-config"]):
            done = target.run(*words, stdin="recover\n")
            assert done.returncode == 0 and f"folder    {target.folder}" in done.stdout
    assert node.files() == files and not empty.folder.exists()


@pytest.mark.parametrize("number", (signal.SIGINT, signal.SIGTERM))
def test_a_signal_ends_the_prompt_of_a_recovery(cluster, shell, number):
    [node] = cluster.start(1, env=QUICK)
    cluster.write("name", "luffy")
    node.stop()
    files = node.files()
    prompt = shell.start("kvserver", "--recover", env={
        "NODE_ID": node.name, "RAFT_DATA_DIR": str(node.data_root), "KVSTORE_PORT": str(node.address.client_port)})
    prompt.wait_printed("continue: ")
    prompt.send_signal(number)
    assert prompt.wait(60) == 128 + number and node.files() == files


def test_no_control_character_of_a_name_reaches_a_log_or_a_terminal(cluster, shell):
    shell.need("raftctl")
    odd, shown = "\x9b2J\u202e\u2028é", r"\xc2\x9b2J\xe2\x80\xae\xe2\x80\xa8é"
    first, second = cluster.add(transport="tcp"), cluster.add(transport="tcp")  # a transfer has one election timeout
    second.name += odd
    second.data_root /= "\x1b[1m\nforged"
    first.list_peers(cluster.nodes), second.list_peers(cluster.nodes)
    cluster.start_nodes(cluster.nodes)
    shell.env["RAFTCTL_ENDPOINTS"] = first.raft_url
    shell.run("raftctl", "transfer", second.name)
    first.wait_logged(f"the leader is n2{re.escape(shown)} in term")

    texts = [shell.run("raftctl", *words) for words in (["status"], ["members"], ["explain"], ["snapshot"],
                                                        ["backup", "\x1b" + odd])]
    listed = shell.run("raftctl", "members", "-o", "json")
    assert not has_control(listed) and json.loads(listed)["members"][1]["name"] == second.name
    texts += [shell.run("raftctl", *words, status=2) for words in ([odd], ["status", odd], ["add", odd, "localhost:1"])]
    texts += [shell.run("kvserver", word, status=2) for word in (odd, "--" + odd)]
    texts += [second.run("--check-config").stdout, second.run("--restore", odd).stderr, second.explain()]
    second.wait_logged("data folder")
    for text in (*texts, first.log(), second.log()):
        assert shown in text and not has_control(text) and "\nforged" not in text, text
    assert second.admin("POST", "/raft/members", {"id": "n3" + odd, "raftUrl": "localhost:1"}).is_error(400, "bad_id")
