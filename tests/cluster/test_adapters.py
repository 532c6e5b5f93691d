"""KV_STORAGE and KV_TRANSPORT: what a user who changes them meets, and a cluster with TLS."""

from harness import QUICK, wait_until


def refusal(node, status):
    done = node.run()
    assert done.returncode == status, done.stderr
    return done.stderr.splitlines()[-1]


def test_the_transport_of_a_node_can_change_and_its_storage_cannot(cluster):
    [node] = cluster.start(1, env=QUICK)
    cluster.write("first", "value")
    node.kill()
    node.env["KV_STORAGE"] = "wal"
    assert "raft_state.json was written with KV_STORAGE=json" in refusal(node, 3)
    json_folder = node.folder.rename(cluster.folder / "json")
    cluster.start_nodes([node])
    node.kill()
    node.env["KV_STORAGE"] = "json"
    assert ".wal was written with KV_STORAGE=wal" in refusal(node, 3)

    node.wipe()
    json_folder.rename(node.folder)
    node.env["KV_TRANSPORT"] = "tcp"
    cluster.start_nodes([node])
    cluster.wait_converged()
    assert node.read("first") == "value"


def test_a_cluster_works_with_tls_and_each_node_needs_its_own_certificate(cluster, shell):
    folder = cluster.folder / "certificates"
    shell.script("make-certificates.sh", folder, "n1", "n2", "n3")
    nodes = n1, n2, _ = cluster.create(3, storage="wal", transport="tcp", env={"KV_TLS_CA": f"{folder}/ca.pem"})
    for node in nodes:
        node.env.update(KV_TLS_CERT=f"{folder}/{node.name}.pem", KV_TLS_KEY=f"{folder}/{node.name}.key")
    cluster.start_nodes(nodes)
    cluster.write("secret", "value")

    def hints_name_leader():
        leader = cluster.leader()
        replies = [node.put("hint", "me") for node in nodes if node is not leader]
        return all(reply.status == 409 and (reply.json["leader"], reply.json["leaderId"]) == (leader.url, leader.name)
                   for reply in replies)

    wait_until(hints_name_leader, "the followers name the leader")
    cluster.wait_converged()
    assert [node.read("secret") for node in nodes] == ["value"] * 3

    n1.kill()
    n1.env.update(KV_TLS_CERT=n2.env["KV_TLS_CERT"], KV_TLS_KEY=n2.env["KV_TLS_KEY"])
    assert 'does not contain the DNS name of this node, "n1"' in refusal(n1, 2)
