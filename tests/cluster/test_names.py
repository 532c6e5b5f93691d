"""Nodes that reach each other by name, and the names that people see."""

import re
import socket
import subprocess
from pathlib import Path

import pytest

from harness import wait_until


def use_files(sandbox, folder, **texts):
    for name, text in texts.items():
        file = folder / name
        file.write_text(text)
        sandbox.run("mount", "--bind", str(file), "/etc/" + name.replace("_", "."))


def call_by_name(nodes):
    for node in nodes:
        for peer in nodes:
            node.env["PEERS"] = node.env["PEERS"].replace(f"//{peer.address.host}:", f"//{peer.name}.raft.test:")


def test_a_cluster_forms_although_each_look_up_outlasts_an_attempt_to_connect(cluster, sandbox):
    nodes = cluster.create(2, transport="tcp")
    call_by_name(nodes)
    use_files(sandbox, cluster.folder, hosts="".join(f"{node.address.host} {node.name}.raft.test\n" for node in nodes),
              resolv_conf="nameserver 127.0.0.53\noptions timeout:4 attempts:1\n", nsswitch_conf="hosts: dns files\n")
    with socket.socket(type=socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.53", 53))
        cluster.start_nodes(nodes)
        cluster.write("name", "luffy")
        assert "the look-up of its name is slow" in nodes[0].log()


def test_a_cluster_forms_although_the_first_address_of_each_name_drops_packets(cluster, sandbox):
    nodes = cluster.create(2, transport="tcp")
    call_by_name(nodes)
    hosts = "".join(f"127.0.0.1 {node.name}.raft.test\n{node.address.host} {node.name}.raft.test\n" for node in nodes)
    use_files(sandbox, cluster.folder, hosts=hosts, host_conf="multi on\n", nsswitch_conf="hosts: files\n")
    sockets = []
    for port in {node.address.raft_port + 1000 for node in nodes}:
        # A listener whose queue is full drops further attempts without an answer.
        sockets += [socket.create_server(("127.0.0.1", port), backlog=0), socket.create_connection(("127.0.0.1", port))]
    assert socket.getaddrinfo("n1.raft.test", 1, type=socket.SOCK_STREAM)[0][4][0] == "127.0.0.1"
    cluster.start_nodes(nodes)
    cluster.write("name", "luffy")
    for each in sockets:
        each.close()


def test_with_tls_a_node_accepts_a_leader_that_joined_while_it_was_down(cluster):
    script = Path(__file__).parents[2] / "scripts" / "make-certificates.sh"
    keys = cluster.folder / "keys"
    subprocess.run([script, keys, "n1", "n2", "n3", "n4"], check=True, capture_output=True)
    founders = cluster.create(3, transport="tcp")
    new = cluster.add(join=founders[0], transport="tcp")
    for node in cluster.nodes:
        node.env.update(KV_TLS_CERT=f"{keys}/{node.name}.pem", KV_TLS_KEY=f"{keys}/{node.name}.key",
                        KV_TLS_CA=f"{keys}/ca.pem")
    cluster.start_nodes(founders)
    cluster.wait_healthy()
    founders[2].stop()
    cluster.leader().admin("POST", "/raft/members", {"id": new.name, "raftUrl": new.raft_url})
    new.start()
    wait_until(lambda: new.admin("GET", "/readyz").status == 200, "the new node counts")
    wait_until(lambda: cluster.leader().admin("POST", "/raft/transfer", {"to": new.name}).status == 200,
               "the new node leads")
    cluster.write("name", "luffy")
    founders[2].start()
    wait_until(lambda: founders[2].get("name").status == 200, "the node that was down has caught up")
    assert "belongs to another node" not in founders[2].log()


@pytest.mark.parametrize("storage, transport, as_shown",
                         [("wal", "tcp", False), ("wal", "http", False), ("wal", "http", True)])
def test_a_member_that_never_ran_is_logged_by_name_and_can_be_removed_after_a_restart(
        cluster, kvserver, storage, transport, as_shown):
    node = cluster.start(1, storage=storage, transport=transport)[0]
    cluster.wait_healthy()
    absent = cluster.add()
    node.admin("POST", "/raft/members", {"id": absent.name, "raftUrl": absent.raft_url, "role": "learner"})
    wait_until(lambda: re.search(r"node n2 .*has not answered", node.log()), "the log names the member")
    assert not re.search(r"node \d{15,}", node.log())
    node.stop()
    cluster.start_nodes([node])
    shown = node.admin("GET", "/raft/members").json["members"][1]["id"]
    assert shown == absent.name or (storage, transport) == ("wal", "http"), "only this pair stores no name"
    subprocess.run([kvserver.with_name("raftctl"), "--endpoints", node.raft_url, "remove",
                    shown if as_shown else absent.name], check=True, timeout=60)
    assert len(node.admin("GET", "/raft/members").json["members"]) == 1
