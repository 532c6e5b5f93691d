"""Faults strike real nodes and hosts, one at a time. Each is named, measured and explained, and ends with its cure."""

import contextlib
import os
import re
import shutil

from harness import documents, fetch, wait_until, wal
from harness.sharded import Host, addresses

MIB = 1 << 20
CURE_S = 10
DOWN = r"If it is down, start it"
RUNS = r"Its process runs\. .* no firewall blocks the port"


class Operator:
    """Knows only the admin endpoints."""

    def __init__(self, shell, urls):
        shell.need("raftctl")
        self.shell, self.urls = shell, urls

    def explain(self):
        done = self.shell.attempt("raftctl", "--endpoints", ",".join(self.urls), "--timeout", 4, "explain")
        print(done.stdout, done.stderr)
        return done.returncode, done.stdout + done.stderr

    def reporters(self, kind, member):
        series = f'\nlibraft_problem{{kind="{kind}",member="{member}"}} '
        return [url for url in self.urls if series in fetch("GET", f"{url}/metrics", timeout_s=1).text]

    def finds(self, kind, member, line):
        def is_named():
            status, text = self.explain()
            return status == 1 and re.search(line, text)

        def alerts():
            return [problem["alert"] for url in self.reporters(kind, member)
                    for problem in fetch("GET", f"{url}/raft/problems").json["problems"] if problem["kind"] == kind]

        for alert in wait_until(alerts, f"a metric shows {kind} for {member}", interval_s=0.1):
            assert f"\n### {alert}\n" in documents.read("operating/on_call.md")
        wait_until(is_named, f"explain prints {line}", interval_s=0.1)

    def sees_health(self, timeout_s=CURE_S):
        def has_series(url):
            kinds = set(re.findall(r'libraft_problem{kind="(\w+)"', fetch("GET", f"{url}/metrics").text))
            return kinds - {"damage_found"}  # this notice stays until the next start

        wait_until(lambda: not any(map(has_series, self.urls)) and self.explain()[0] == 0, "all clears", timeout_s, 0.1)

    @contextlib.contextmanager
    def until_cured(self, kind, member, line):
        """The fault has struck, and the block cures it."""
        self.finds(kind, member, line)
        yield
        self.sees_health()


def allow_firewall(sandbox):
    """Rules can then come before the routes of this machine."""
    sandbox.run("ip", "rule", "add", "pref", "100", "lookup", "local")
    sandbox.run("ip", "rule", "del", "pref", "0")


def firewall(sandbox, action, port):
    sandbox.run("ip", "rule", action, "pref", "10", "ipproto", "tcp", "dport", str(port), "prohibit")


def strike_the_volume(operator, sandbox, volume, member, name):
    filler = volume / "filler"
    sandbox.run("fallocate", "--length", str(shutil.disk_usage(volume).free - 50 * MIB), str(filler))
    with operator.until_cured("space_low", member, rf"{name} has little room on its volume \(\d+ bytes are free"):
        filler.unlink()

    sandbox.run("fallocate", "--length", str(shutil.disk_usage(volume).free - 50 * MIB), str(filler))
    with contextlib.suppress(OSError), filler.open("ab", buffering=0) as file:  # the member may allocate meanwhile
        while file.write(bytes(MIB)):
            pass
    with operator.until_cured("no_space", member, rf"{name} has .*no room for more commands.* Enlarge the volume"):
        filler.unlink()

    inodes = os.statvfs(volume)
    sandbox.run("mount", "-o", f"remount,nr_inodes={inodes.f_files - inodes.f_ffree}", str(volume))
    with operator.until_cured("no_inodes", member, rf"{name} has no free inodes on its volume"):
        sandbox.run("mount", "-o", "remount,nr_inodes=10000", str(volume))


def start_nodes(cluster, shell, **parts):
    settings = {"KV_CLUSTER": "orders", "KV_ELECTION_TIMEOUT_MS": "400", "KV_HEARTBEAT_MS": "40",
                "RAFT_SNAPSHOT_THRESHOLD": "1000"}
    nodes = cluster.create(3, env=settings, **parts)
    return nodes, Operator(shell, [node.raft_url for node in nodes])


def strike_the_process_and_its_settings(cluster, operator, refusal, other_cluster, other_id):
    node = cluster.followers()[0]
    node.kill()
    with operator.until_cured("unreachable", node.name, rf"that {node.name} does not answer .*{refusal}.* {DOWN}"):
        node.start()

    for setting, cause in (({"KV_CLUSTER": "billing"}, other_cluster), ({"NODE_ID": "n9"}, other_id)):
        node = cluster.followers()[0]
        node.kill()
        right = node.env, node.data_root
        node.env, node.data_root = node.env | setting, cluster.folder / "empty"
        node.start()
        with operator.until_cured("mismatch", node.name, rf"{node.name} has another cluster id .*{cause}.*KV_CLUSTER"):
            node.kill()
            node.env, node.data_root = right
            node.start()


def test_faults_of_nodes_are_named_and_clear_after_their_cure(cluster, sandbox, shell):
    nodes, operator = start_nodes(cluster, shell, storage="wal", transport="tcp")
    for node in nodes:
        node.data_root = sandbox.volume(cluster.folder / f"volume-{node.name}", size_mib=400)
    allow_firewall(sandbox)
    cluster.start_nodes(nodes)
    cluster.write("first", "<first>")
    cluster.wait_healthy()
    operator.sees_health()

    strike_the_process_and_its_settings(cluster, operator, "Connection refused", "it belongs to cluster",
                                        "has this address")

    node = cluster.followers()[0]
    node.pause()
    with operator.until_cured("unreachable", node.name, rf"(?s){node.name} at \S+ does not answer.* {DOWN}"):
        node.resume()

    node = cluster.followers()[0]
    node.kill()
    firewall(sandbox, "add", node.address.tcp_port)
    node.start()
    with operator.until_cured("unreachable", node.name, rf"{node.name} does not answer .*Permission denied.* {RUNS}"):
        firewall(sandbox, "del", node.address.tcp_port)

    node = cluster.followers()[0]
    node.folder.rename(node.data_root / "moved")
    with operator.until_cured("failed", node.name, rf"{node.name} has failed: .*moved or unmounted"):
        for words in (["status"], ["status", "-o", "json"]):
            assert "moved or unmounted" in shell.attempt("raftctl", "--endpoints", node.raft_url, *words).stdout
        node.kill()
        (node.data_root / "moved").rename(node.folder)
        node.start()

    node = cluster.followers()[0]
    strike_the_volume(operator, sandbox, node.data_root, node.name, node.name)

    node = cluster.followers()[0]
    assert node.admin("POST", "/raft/options", {"electionTimeoutMs": 777}).status == 200
    with operator.until_cured("options_differ", node.name, rf"{node.name} has election_timeout = 777 ms"):
        assert node.admin("POST", "/raft/options", {"electionTimeoutMs": 400}).status == 200

    node, *others = nodes
    for other in others:
        other.kill()
    with operator.until_cured("no_leader", node.name, rf"{node.name} knows no leader"):
        for other in others:
            other.start()

    cluster.stop_nodes()
    node.wipe()
    node.start()
    with operator.until_cured("abstains", node.name, rf"{node.name} abstains: this node has no data"):
        for other in others:
            other.start()

    cluster.wait_converged()
    cluster.stop_nodes()
    copies = [wal.entry_with(each.folder, "<first>") for each in nodes]
    for copy, each in zip(copies, nodes):
        copy.flip_bit()
        each.start()
    with operator.until_cured("repairing", node.name, rf"{node.name} repairs its data: .*entry {copies[0].index}\b"):
        node.stop()
        copies[0].flip_bit()
        node.start()

    leader, (torn, behind) = cluster.leader(), cluster.followers()
    behind.kill()
    cluster.write("paid", "<paid>")
    torn.kill()
    leader.kill()
    wal.entry_with(torn.folder, "<paid>").flip_bit()
    torn.start()
    behind.start()
    with operator.until_cured("awaits_voter", torn.name, rf"{torn.name} has found a torn write, .* of {leader.name}\."):
        leader.start()

    slow = cluster.followers()[0]
    slow.kill()
    cluster.write("large", "x" * 500_000)
    for each in cluster.awake():
        assert each.admin("POST", "/raft/options", {"snapshotBytesPerSecondMax": 20_000}).status == 200
    large_at = cluster.leader().status()["commitIndex"]

    def is_compacted():  # the leader keeps its log for a member that has answered lately
        cluster.write("small", "x")
        for each in cluster.awake():
            each.take_snapshot()
        return all(each.status()["logBaseIndex"] >= large_at for each in cluster.awake())

    wait_until(is_compacted, "only snapshots have the large value", interval_s=0.2)
    slow.start()
    with operator.until_cured("behind", slow.name, rf"{slow.name} lags \(it receives a snapshot\)"):
        for each in cluster.others(slow):
            assert each.admin("POST", "/raft/options", {"snapshotBytesPerSecondMax": 0}).status == 200


def test_the_http_transport_names_its_causes_too(cluster, shell):
    nodes, operator = start_nodes(cluster, shell)
    cluster.start_nodes(nodes)
    cluster.wait_healthy()
    strike_the_process_and_its_settings(cluster, operator, "connection is refused", "wrong_cluster", "wrong_receiver")


def test_faults_of_hosts_are_named_and_clear_after_their_cure(sandbox, shell):
    shell.need("sharded")
    hosts = first, second, third = [Host(shell, number) for number in (1, 2, 3)]
    operator = Operator(shell, [host.url for host in hosts])
    volume = sandbox.volume(shell.cwd / "volume", size_mib=400)
    allow_firewall(sandbox)

    def start(host, *settings, folder=volume):
        host.wrapper = ["env", "--chdir", str(folder if host is third else shell.cwd), *settings]
        host.start("sharded", *addresses(1, 2, 3), "--empty")

    for host in hosts:
        start(host)
    first.raftctl("create-groups", "1-6")
    first.wait_until_safe()
    operator.sees_health()

    third.process.crash()
    operator.finds("unreachable", "3", rf"(?s)Host 3 at \S+ .*host 3 does not answer .*Connection refused.* {DOWN}")
    firewall(sandbox, "add", 7033)
    start(third)
    with operator.until_cured("unreachable", "3", rf"host 3 does not answer .*Permission denied.* {RUNS}"):
        firewall(sandbox, "del", 7033)

    third.process.crash()
    (shell.cwd / "empty").mkdir()
    start(third, "SHARDED_CLUSTER=billing", folder=shell.cwd / "empty")
    with operator.until_cured("mismatch", "3", r"host 3 has another cluster id .*it belongs to cluster"):
        third.process.crash()
        start(third)

    strike_the_volume(operator, sandbox, volume, "3", "[Hh]ost 3")

    (volume / "shards-3").rename(volume / "moved")
    with operator.until_cured("failed", "3", r"[Hh]ost 3 has .*failed: .*moved or unmounted"):
        third.process.crash()
        (volume / "moved").rename(volume / "shards-3")
        start(third)

    for host in (second, third):
        host.process.crash()
    operator.finds("no_leader", "1", r"In 6 groups, such as 1, host 1 knows no leader\.")
    with operator.until_cured("no_placement_leader", "1", "Host 1 knows no leader of the placement"):
        for host in (second, third):
            start(host)
