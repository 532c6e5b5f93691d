"""The settings, options, exit statuses and the log of the kvserver."""

import json
import os
import re

import pytest

from harness import PROJECT_ROOT, QUICK

# The variable that the error must name, and the settings. HOST is an address of the test.
PEERS = "PEERS=http://HOST:9082,http://HOST:9083"
WRONG_SETTINGS = [
    *(("KVSTORE_PORT", f"KVSTORE_PORT={port}") for port in ("http", "8081x", "0", "65536", "-1")),
    ("PORT", "PORT=abc"),
    ("RAFT_PORT", "RAFT_PORT=9081.5"),
    ("RAFT_PORT", "KVSTORE_PORT=65000"),  # no room for the default
    ("RAFT_PORT", "KVSTORE_PORT=8081 RAFT_PORT=8081"),
    ("RAFT_SNAPSHOT_THRESHOLD", "RAFT_SNAPSHOT_THRESHOLD=0"),
    ("RAFT_SNAPSHOT_THRESHOLD", "RAFT_SNAPSHOT_THRESHOLD=many"),
    ("KV_REQUEST_TIMEOUT_MS", "KV_REQUEST_TIMEOUT_MS=3s"),
    ("KV_ELECTION_TIMEOUT_MS", "KV_ELECTION_TIMEOUT_MS=0"),
    ("KV_HEARTBEAT_MS", "KV_HEARTBEAT_MS=5000"),  # slower than elections
    ("KV_LOG_LEVEL", "KV_LOG_LEVEL=loud"),
    ("KV_STORAGE", "KV_STORAGE=xml"),
    ("KV_TRANSPORT", "KV_TRANSPORT=udp"),
    ("KV_TLS_KEY", "KV_TRANSPORT=tcp KV_TLS_CERT=n1.pem"),
    ("KV_TRANSPORT", "KV_TLS_CERT=n1.pem KV_TLS_KEY=n1.key KV_TLS_CA=ca.pem"),
    ("KV_ALLOW_INSECURE", "KV_TRANSPORT=tcp KV_BIND=192.0.2.1"),
    ("KV_ALLOW_INSECURE", "KV_BIND=192.0.2.1"),
    ("KV_TLS_CLIENT_CA", "KV_TRANSPORT=tcp KV_HTTPS=all KV_TLS_CERT=n1.pem KV_TLS_KEY=n1.key KV_TLS_CA=ca.pem"),
    ("KV_TRANSPORT", "KV_TRANSPORT=tcp KVSTORE_PORT=8081 RAFT_PORT=65000"),  # no room for the TCP port
    ("KV_BIND", "KV_BIND=everywhere"),
    ("KV_ADVERTISE", "KV_BIND=0.0.0.0"),
    *(("NODE_ID", f"NODE_ID={name}") for name in ("../n1", "a/b", "..", "")),
    ("PEERS", "PEERS=https://HOST:9082"),
    ("PEERS", "PEERS=http://HOST:9082,http://HOST:9082/"),
    ("PEERS", "PEERS=http://HOST:9082/raft"),
    ("RAFT_NODES", f"{PEERS} RAFT_NODES=http://HOST:9082"),
    *(("PEER_IDS", f"{PEERS} PEER_IDS={names}") for names in ("n2", "n2,n3,n4", "n2,n2")),
    ("PEER_IDS", f"{PEERS} NODE_ID=n1 PEER_IDS=n1,n2"),
    ("KV_ALLOWED_ORIGINS", "KV_ALLOWED_ORIGINS=kv.example.com"),
    ("KV_ADVERTISE", "KV_ADVERTISE=localhost"),
    ("RAFT_NODES", "RAFT_NODES=nowhere"),
    ("KV_HTTPS", "KV_HTTPS=all"),
    ("KV_TLS_REQUIRE_MARK", "KV_TLS_REQUIRE_MARK=1"),
]
DEFAULTS = {
    "KVSTORE_PORT": "PORT, else 8080", "RAFT_PORT": "KVSTORE_PORT + 1000", "NODE_ID": "node-<KVSTORE_PORT>",
    "RAFT_DATA_DIR": "./data", "RAFT_SNAPSHOT_THRESHOLD": "50", "KV_STORAGE": "json", "KV_TRANSPORT": "http",
    "KV_BIND": "127.0.0.1", "KV_ADVERTISE": "http://localhost:<KVSTORE_PORT>", "KV_REQUEST_TIMEOUT_MS": "3000",
    "KV_LOG_LEVEL": "info", "KV_ELECTION_TIMEOUT_MS": "1000", "KV_HEARTBEAT_MS": "100",
}
OTHER_VARIABLES = ["PORT", "PEERS", "RAFT_NODES", "KV_JOIN", "PEER_IDS", "KV_CLUSTER_STATE", "KV_TLS_CERT",
                   "KV_TLS_KEY", "KV_TLS_CA", "KV_ALLOW_INSECURE", "KV_CLUSTER", "KV_ALLOWED_ORIGINS", "KV_HTTPS",
                   "KV_TLS_CLIENT_CA", "KV_TLS_REQUIRE_MARK"]


@pytest.fixture
def server(cluster, shell, kvserver):
    """Runs a kvserver on the host of n1 that has only the given settings, and checks its exit status."""
    def run(status, *arguments, **settings):
        env = {"KV_BIND": cluster.addresses.address(1).host, "RAFT_DATA_DIR": cluster.folder / "data"} | settings
        done = shell.attempt(kvserver, *arguments, env={name: str(value) for name, value in env.items()}, timeout_s=20)
        assert done.returncode == status, (arguments, settings, done.stderr)
        return done

    return run


def test_a_wrong_setting_is_named_in_one_line_with_status_2(cluster, server):
    host = cluster.addresses.address(1).host
    for variable, text in WRONG_SETTINGS:
        settings = dict(word.split("=") for word in text.replace("HOST", host).split())
        error = server(2, **settings).stderr
        assert variable in error and len(error.strip().splitlines()) == 1, text
        server(2, "--check-config", **settings)

    (cluster.folder / "file").write_text("a file")
    assert "RAFT_DATA_DIR" in server(2, RAFT_DATA_DIR=cluster.folder / "file").stderr
    if os.geteuid() != 0:
        (cluster.folder / "sealed").mkdir(0o555)
        assert "RAFT_DATA_DIR" in server(2, RAFT_DATA_DIR=cluster.folder / "sealed").stderr


def test_a_second_process_gets_neither_the_ports_nor_the_folder_of_the_first(cluster, server):
    [node] = cluster.start(1, env=QUICK)
    used, free = node.address, cluster.addresses.address(2)

    def refusal(**settings):
        return server(2, NODE_ID="other", **settings).stderr

    assert "KVSTORE_PORT" in refusal(KVSTORE_PORT=used.client_port, RAFT_PORT=free.raft_port)
    assert refusal(PORT=used.client_port, RAFT_PORT=free.raft_port) == (
        f"kvserver: PORT: port {used.client_port} is already in use on {used.host}. "
        "Stop the other process or choose another port.\n")
    assert "RAFT_PORT" in refusal(KVSTORE_PORT=free.client_port, RAFT_PORT=used.raft_port)
    error = refusal(KVSTORE_PORT=free.client_port, RAFT_PORT=used.client_port - 1000, KV_TRANSPORT="tcp")
    assert "KV_TRANSPORT=tcp: cannot listen on " in error.splitlines()[-1]
    assert node.status()
    assert str(node.folder) in server(3, NODE_ID="n1", KVSTORE_PORT=free.client_port).stderr
    assert node.put("still", "there").status == 200


def test_the_options_explain_the_program_and_change_nothing(cluster, server):
    usage = server(0, "--help").stdout
    assert [variable for variable in OTHER_VARIABLES if variable not in usage] == []
    for variable, default in DEFAULTS.items():
        assert re.findall(rf"(?m)^ *{variable}(?: .*)?\n *(.*)", usage) == [f"default: {default}"]
    assert re.search(r"\d+\.\d+\.\d+", server(0, "--version").stdout)

    untouched = cluster.folder / "untouched"
    settings = {"RAFT_DATA_DIR": untouched, "KVSTORE_PORT": 8081}
    server(2, "--no-such-option")
    assert "unrecognized option" in server(2, "--nonsense", **settings).stderr
    assert "unexpected argument 'serve'" in server(2, "serve", **settings).stderr
    assert "unexpected argument '--help'" in server(2, "--", "--help", **settings).stderr
    report = server(0, "--check-config", **settings).stdout
    assert f"{untouched}/node-8081" in report and "warning   KV_ADVERTISE is not set" in report
    assert "KV_ADVERTISE" not in server(0, "--check-config", KV_ADVERTISE=cluster.add().url, **settings).stdout
    assert not untouched.exists()


def test_check_config_reads_the_tls_files(shell, server):
    shell.run("bash", PROJECT_ROOT / "scripts/make-certificates.sh", ".", "node-8080", "other")
    files = {"KV_TLS_CERT": "node-8080.pem", "KV_TLS_KEY": "node-8080.key", "KV_TLS_CA": "ca.pem"}
    settings = files | {"KV_TRANSPORT": "tcp", "KV_HTTPS": "all", "KV_TLS_CLIENT_CA": "ca.pem"}
    assert "need a certificate from ca.pem" in server(0, "--check-config", **settings).stdout
    for wrong, words in [*(({name: "none.pem"}, f'{name} is "none.pem"') for name in files),
                         ({"KV_TLS_KEY": "other.key"}, "KV_TLS_KEY"), ({"KV_TLS_CLIENT_CA": "no.pem"}, "No such file"),
                         ({"KV_TLS_CERT": "other.pem", "KV_TLS_KEY": "other.key"}, 'name of this node, "node-8080"')]:
        assert words in server(2, "--check-config", **settings | wrong).stderr


def test_an_env_file_from_windows_starts_the_same_store(cluster):
    [node] = cluster.start(1, env=QUICK)
    cluster.write("name", "luffy")
    node.stop()
    node.env.update(RAFT_DATA_DIR=f'"{node.data_root}"\r', NODE_ID="n1\r", KV_STORAGE="JSON\r")
    cluster.start_nodes([node])
    assert node.read("name", "linearizable") == "luffy"


def test_the_log_says_who_the_node_is_and_what_it_found(cluster):
    [node] = cluster.start(1, env=QUICK | {"KV_CLUSTER": "orders"})
    cluster.wait_converged()
    state = json.loads((node.folder / "raft_state.json").read_text())
    host, term = node.address.host, node.status()["term"]
    for line in (f"info n1 the leader is n1 in term {term}",
                 f"info n1 kvserver [0-9.]+: node n1, known to its peers as node-{node.address.client_port}, "
                 f"id {state['nodeId']}, cluster {state['cluster']}",
                 f"info n1 listening on {host}, .*; clients use {node.url}, peers use {node.raft_url}",
                 f"info n1 data folder {node.folder}: empty, this is the first start",
                 f"warning n1 KV_BIND is {host}: anyone who can connect to the Raft port .* controls the cluster.*"):
        node.wait_logged(f" {line}$")
    for line in node.log().splitlines():
        assert re.fullmatch(r"\d{4}-\d\d-\d\dT[\d:]{8}\.\d{3}[+-]\d\d:\d\d (debug|info|warning|error) n1 .+", line)

    assert [node.put(f"banner{number}", "value").status for number in range(3)] == [200] * 3
    last = node.status()["lastLogIndex"]
    node.kill()
    node.start()
    node.wait_logged(f" info n1 data folder {node.folder}: term {term}, log entries 1 to {last}, no snapshot$")
    node.kill()
    node.env["KV_LOG_LEVEL"] = "warning"
    cluster.start_nodes([node])
    node.wait_logged(" warning n1 KV_BIND is ")
    assert not re.search(" (debug|info) n1 ", node.log())


def test_a_cluster_name_that_looks_like_another_one_gets_a_warning_and_keeps_its_id(cluster, server):
    for name, cause, cluster_id in [("my shop", None, "de99dc891f2321d2"),
                                    ("caf\xe9", None, "4c83dbd5f29d367f"),
                                    ("my\xa0shop", "a no-break space (U+00A0)", "0467bfcac9b411a0"),
                                    ("cafe\u0301", "a decomposed accent (U+0301)", "8096ed5108ffb3a1"),
                                    ("my\u2009shop", "an unusual space (U+2009)", "bd22f68353bb0985"),
                                    ("\ufeffshop", "an invisible character (U+FEFF)", "096ea7492b9a750b"),
                                    ("caf\udce9", r"invalid UTF-8 (\xe9)", "f8ff58fcba2a97c3")]:
        report = server(0, "--check-config", KV_CLUSTER=name).stdout
        assert re.findall("KV_CLUSTER contains (.*?), so", report) == ([cause] if cause else []), name
        assert f"cluster   {cluster_id} " in report, name
    assert "NODE_ID or PEER_IDS contains a no-break" in server(0, "--check-config", NODE_ID="n\xa01", PEER_IDS="n2",
                                                               PEERS="localhost:1").stdout
    assert "contains" not in server(0, "--check-config").stdout
    [node] = cluster.start(1, env=QUICK | {"KV_CLUSTER": "my\xa0shop"})
    node.wait_logged("warning .*KV_CLUSTER contains a no-break space")
