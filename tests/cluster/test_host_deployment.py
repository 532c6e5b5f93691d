"""docs/operating/host_deployment.md works as written, with its addresses in a network of the test's own."""

import re
import shutil

from harness import documents


def test_the_guide_deploys_three_hosts_with_tls_zones_and_a_cluster_id(shell, sandbox):
    shell.need("sharded", "raftctl")
    for number in (1, 2, 3, 4, 9):
        sandbox.run("ip", "address", "add", f"10.0.0.{number}/32", "dev", "lo")
    etc = shell.cwd / "etc"
    certificates, start, check, write = documents.steps(
        documents.read("operating/host_deployment.md", {"/etc/sharded": str(etc)}))

    shell.bash(certificates.commands)
    shutil.copytree(shell.cwd / "certificates", etc, ignore=shutil.ignore_patterns("ca.key", "admin.*"))
    shutil.copy(shell.cwd / "clients/ca.pem", etc / "clients.pem")
    hosts = [shell.start("bash", "-euc", start.commands.replace("rack-1", f"rack-{number}")
                         .replace("\nsharded 1 ", f"\nexec sharded {number} ")) for number in (1, 2, 3)]
    for number, host in enumerate(hosts, 1):
        host.wait_printed(f"See its groups at https://10.0.0.{number}:9080/ui")

    def first_columns(text):
        """The later columns take a moment to settle, or differ between runs."""
        return text[text.index("HOST "):].splitlines()[0].split(), re.findall(r"(?m)^(\d) +(\d+) ", text)

    groups = shell.bash(check.commands)
    healthy = re.search(r"(?s)```text\n(HOST .*?)```", documents.read("operating/on_call.md"))[1]
    assert first_columns(groups) == first_columns(healthy)
    assert groups.splitlines()[-1] == healthy.splitlines()[-1]
    assert shell.bash(write.commands) == write.output
    assert re.findall(r"(?m)^(\d) .* (rack-\d) .*(https://\S+)", shell.run("raftctl", "placement")) == [
        (f"{number}", f"rack-{number}", f"https://10.0.0.{number}:9080") for number in (1, 2, 3)]

    def ask(holder, port_and_path, *options):
        """Asks host 1 from a fourth machine. Returns the body and the status, which is 000 without an answer."""
        return shell.attempt("curl", "--silent", "--max-time", "60", "--write-out", " %{http_code}",
                             "--interface", "10.0.0.9", "--cacert", "certificates/ca.pem",
                             "--cert", f"{holder}.pem", "--key", f"{holder}.key", *options,
                             f"https://10.0.0.1:{port_and_path}").stdout

    assert ask("clients/app", "8080/values?key=color") == "blue\n 200"
    assert int(re.search(r'"cluster":"(\w+)"', ask("certificates/admin", "9080/raft/groups"))[1], 16) != 0
    assert ask("certificates/admin", "9080/raft/snapshot?group=46", "-X", "POST")[-3:] in ("200", "202")
    assert ask("clients/app", "9080/raft/groups") == " 000", "a client is no administrator"
    assert ask("clients/app", "8080/raft/groups").endswith(" 404")

    # The procedures work with https in their URLs.
    shell.run("raft-make-certificates", "certificates", "4=10.0.0.4")
    for name in ("4.pem", "4.key"):
        shutil.copy(shell.cwd / "certificates" / name, etc)
    hosts.append(shell.start("bash", "-euc", start.commands.replace("\nsharded 1 ", "\nexec sharded 4 ")
                             + " 10.0.0.4:7080 --join"))
    hosts[-1].wait_printed("See its groups")
    shell.run("raftctl", "add-host", 4, "https://10.0.0.4:9080")
    assert re.search(r"(?m)^4 +active ", shell.run("raftctl", "placement"))
    assert [host.stop() for host in hosts] == [0, 0, 0, 0]
