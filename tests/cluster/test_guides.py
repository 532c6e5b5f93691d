"""The commands of the guides work, and print what the guides show."""

import json
import re
import shutil
import socket

import pytest

from harness import PROJECT_ROOT, documents, fetch, wait_until


def json_at(url):
    reply = fetch("GET", url)
    return reply.json if reply.status == 200 else {}


def start_local_cluster(shell, command, host):
    """Runs the command of a guide that calls run-cluster.sh, on this host."""
    script, *arguments = command.split()
    started = shell.start("bash", PROJECT_ROOT / script, *arguments, "--bind", host, "--dir", shell.cwd / "cluster")
    started.wait_printed("Ctrl-C")
    wait_until(lambda: any(documents.has_settled(json_at(f"http://{host}:{port}/raft/status"))
                           for port in (9081, 9082, 9083)), "the cluster has settled")


def break_demo(url):
    """Sends the requests that the page of the demo sends when the reader clicks."""
    def click(action, node):
        assert fetch("POST", f"{url}/demo?action={action}&node={node}").status // 100 == 2

    def leader():
        return json_at(f"{url}/raft/status").get("leaderId")

    first = leader()
    assert first
    click("kill", first)
    second = wait_until(lambda: (name := leader()) != first and name, "another node leads")
    click("kill", second)
    wait_until(lambda: not leader(), "no node leads without a majority")
    click("repair", second)
    wait_until(leader, "a node leads again")


@pytest.mark.serial
def test_the_tour_is_true(cluster, shell):
    shell.need("raftctl")
    host = cluster.addresses.address(1).host
    shell.env["RAFTCTL_ENDPOINTS"] = f"{host}:9081"

    def run(commands):
        if commands.startswith("scripts/demo.sh"):
            demo = shell.start("bash", PROJECT_ROOT / commands)
            demo.wait_printed("Ctrl-C")
            break_demo(demo.wait_printed(r"(http\S*)/ui\n")[1])
            demo.stop()
        elif commands.startswith("scripts/run-cluster.sh"):
            start_local_cluster(shell, commands, host)
        else:
            return shell.bash(re.sub(r"(?m)^cmake.*", "", commands))
        return ""

    places = {"build/release/bin/": "", "localhost:808": f"{host}:808", "127.0.0.1:908": f"{host}:908"}
    assert documents.follow(documents.read("using/tour.md", places), run) >= 8


def test_the_guide_to_operations_is_true(cluster, shell):
    shell.need("raftctl")
    founders = n1, n2, n3 = cluster.start(3)
    cluster.wait_converged()
    wait_until(lambda: documents.has_settled(cluster.leader().status()), "the cluster has settled")
    n4 = cluster.add(join=n1)
    shell.env["RAFT_DATA_DIR"] = str(n2.data_root)

    def wait_voters(*nodes):
        def has_voters():
            members = json.loads(shell.attempt("raftctl", "members", "-o", "json").stdout or "{}").get("members", [])
            return {member["id"] for member in members if member["role"] == "voter"} == {node.name for node in nodes}

        wait_until(has_voters, f"the voters are {nodes}", interval_s=0.1)

    def replace(commands):
        output = shell.bash(commands)
        n4.start()
        wait_voters(n1, n2, n4)
        n3.stop()
        return output

    def back_up(commands):
        cluster.write("before", "backup")
        if cluster.leader() is n2:
            shell.run("raftctl", "transfer", "n1")
        wait_until(lambda: n2.read("before") == "backup", "n2 has the write")
        n2.stop()
        output = shell.bash(commands)
        cluster.write("after", "backup")  # the cluster continues meanwhile
        n2.start()
        return output

    def restore(commands):
        cluster.stop_nodes()
        for node in cluster.nodes:
            node.wipe()
        return shell.bash(commands)

    def recover(commands):
        done = n2.run(*commands.split()[1:], stdin="recover\n")
        assert done.returncode == 0, done.stderr
        n2.start()
        for node in (n1, n3):
            node.join_through(n2)
            node.start()
        wait_voters(*founders)
        for node in founders:
            wait_until(lambda: node.get("before").status == 200, f"{node.name} has the write of the backup")
            assert (node.read("before"), node.read("after")) == ("backup", None)
        return done.stdout

    def upgrade(commands):
        for node in founders:
            node.stop()
            cluster.write("during the restart of", node.name)
            node.list_peers(founders)
            node.start()
            output = shell.bash(commands)
        return output

    procedures = {"raftctl replace": replace, " -czf ": back_up, " -xzf ": restore, "kvserver --recover": recover,
                  "raftctl wait": upgrade}

    def run(commands):
        return next((procedures.pop(words) for words in list(procedures) if words in commands), shell.bash)(commands)

    addresses = {f"http://10.0.0.{number}:9080": node.raft_url for number, node in enumerate(cluster.nodes, 1)}
    guides = "".join(documents.read(f"operating/{name}.md", addresses)
                     for name in ("on_call", "operations", "upgrading"))
    assert documents.follow(guides, run) >= 9
    assert not procedures


def test_the_guide_to_the_kvserver_is_true(cluster, shell):
    shell.need("raftctl")
    *machines, local = (cluster.addresses.address(number).host for number in (1, 2, 3, 4))
    for address in ((host, port) for host in machines for port in (8080, 9080, 10080)):
        try:
            socket.create_server(address).close()
        except OSError as error:
            pytest.skip(f"the guide needs the address {address}: {error}")
    etc = shell.cwd / "etc"

    def start(commands, **env):
        shell.start("bash", "-euc", commands.removesuffix("kvserver") + 'exec "$KVSERVER"', env=env)

    def ask_n1(holder, port_and_path, *options):
        done = shell.attempt("curl", "--silent", "--max-time", "10", "--cacert", "certificates/ca.pem",
                             "--cert", f"{holder}.pem", "--key", f"{holder}.key", *options,
                             f"https://{machines[0]}:{port_and_path}")
        return json.loads(done.stdout or "{}")

    def status():
        return ask_n1("certificates/admin", "9080/raft/status")

    def make_leader(name):
        wait_until(lambda: '"mayFail":1' in shell.attempt("raftctl", "status", "-o", "json").stdout,
                   "the three machines have a leader", interval_s=0.1)
        shell.run("raftctl", "transfer", name)
        wait_until(lambda: status().get("leaderId") == name, f"n1 knows that {name} leads", interval_s=0.1)

    def knows_its_followers():
        # A new leader shows the versions and the round trip of a follower only after it has acknowledged an entry.
        ask_n1("clients/app", "8080/set", "-X", "PUT", "-d", '{"key":"probe","value":""}')
        return documents.has_settled(now := status()) and len(now["roundTripMicros"]) == 2

    def run(commands):
        if commands.startswith("scripts/run-cluster.sh"):
            start_local_cluster(shell, commands, local)
        elif commands.startswith("raft-make-certificates"):
            shell.bash(commands)
            shutil.copytree(shell.cwd / "certificates", etc, ignore=shutil.ignore_patterns("ca.key", "admin.*"))
            shutil.copy(shell.cwd / "clients/ca.pem", etc / "clients.pem")
        elif commands.endswith("\nkvserver"):  # on three machines, on which only the first variables differ
            own, _, common = commands.partition("\n\n")
            for number, host in enumerate(machines, 1):
                home = shell.cwd / f"machine{number}"
                home.mkdir()
                start(own.replace("n1", f"n{number}").replace(machines[0], host) + "\n" + common, HOME=str(home))
        elif commands.endswith("\nraftctl status"):
            shell.bash(commands.removesuffix("raftctl status"))
            make_leader("n2")
            shell.bash(commands)
        elif "KV_JOIN" in commands:
            start(commands, KV_BIND=local, KV_ADVERTISE=f"http://{local}:8084")
            wait_until(lambda: any(member["id"] == "n4" for member in
                                   json_at(f"http://{local}:9081/raft/members")["members"]), "n4 has joined")
        else:
            if "/raft/status" in commands:
                make_leader("n1")
                wait_until(knows_its_followers, "the followers answer n1", interval_s=0.1)
            return "".join(re.findall(r"(?m)^\{.*", shell.bash(commands))[-1:])
        return ""

    places = {"10.0.0.": machines[0].removesuffix("1"), "localhost:808": f"{local}:808",
              "localhost:908": f"{local}:908", "/etc/kvserver/": f"{etc}/"}
    assert documents.follow(documents.read("operating/kvserver.md", places), run) >= 9
    assert documents.follow(documents.read("reference/admin_endpoints.md", places), run) >= 2
    assert not ask_n1("clients/app", "9080/raft/status"), "a data client is no administrator"

    service = next(step for step in documents.steps(documents.read("reference/packages.md", places))
                   if "KV_BIND" in step.commands)
    shell.run("bash", "-aeuc", f"{service.commands}\nNODE_ID=n1 kvserver --check-config")


@pytest.mark.label("docs")
def test_the_commands_of_the_guides_to_the_tools_succeed(shell):
    shell.need("raft_linearizability", "raft_sim", "raft_explore")
    history = re.search(r"(?ms)^# CLIENT.*?(?=^```)", documents.read("using/linearizability.md"))[0]
    (shell.cwd / "history.txt").write_text(history)
    # The guides show the output of longer runs, so it is not compared.
    less_work = {"--seeds 1000 ": "--seeds 4 ", "--seeds 100\n": "--seeds 2\n", "--minutes 10 ": "--minutes 0.01 ",
                 "--minutes 5": "--minutes 0.01"}
    for guide in ("using/linearizability.md", "using/simulation.md", "../tests/explorer/README.md",
                  "using/transport.md"):
        steps = documents.steps(documents.read(guide, less_work))
        assert steps, guide
        for step in steps:
            shell.bash(step.commands)
    assert {file.name for file in (shell.cwd / "certificates").glob("[!.]*")} == {
        f"{name}.{kind}" for name in ("1", "2", "3", "ca") for kind in ("key", "pem")}
