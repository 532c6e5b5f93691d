"""raftctl does what raftctl_session.md shows, explains mistakes, and is documented and completed."""

import re

import pytest

from harness import PROJECT_ROOT, documents, wait_until

SOURCE = PROJECT_ROOT / "libraft/tools/raftctl"
# Commands that print what a shell offers for the last word. They take the file of completions and the line.
COMPLETERS = {
    "raftctl.bash": ["bash", "-c", '. "$1"; COMP_LINE=$2 COMP_POINT=${#2}; _raftctl; printf "%s\\n" "${COMPREPLY[@]}"',
                     "bash"],
    "_raftctl": ["zsh", "-fc", '_describe() { print -l -- "${(@P)2}"; }; words=("${(@s: :)2}"); CURRENT=$#words; '
                 '. "$1"', "zsh"],
    "raftctl.fish": ["fish", "-Nc", "source $argv[1]; complete -C $argv[2]"],
}


def test_the_commands_report_their_results_and_mistakes_are_explained(cluster, shell):
    shell.need("raftctl")
    n1, n2, _ = cluster.start(3)
    cluster.write("name", "luffy")  # the session asks for entry 2, and a cluster may need only one to begin
    cluster.wait_converged()
    wait_until(lambda: documents.has_settled(cluster.leader().status()), "the cluster has settled")
    n4, n5 = cluster.add(join=n2), cluster.add(join=n2)
    cluster.add()  # n6 never runs
    addresses = {f"http://10.0.0.{number}:{port}": url for number, node in enumerate(cluster.nodes, 1)
                 for port, url in ((8080, node.url), (9080, node.raft_url))}

    def run(commands):
        for node in (n4, n5):
            if f" {node.name} http" in commands:
                node.spawn()  # the command waits for it
        if "--watch" in commands:
            watch = shell.start(*commands.split())
            watch.wait_printed(r"(?ms)^NODE .*^NODE ")
            watch.stop()
            return ""
        return shell.bash(commands)

    assert documents.follow(documents.read("../tests/cluster/raftctl_session.md", addresses), run) >= 15

    def says(status, arguments):
        return shell.run("raftctl", *arguments.split(), status=status)

    closed = f"{n1.address.host}:1"
    assert "'stauts' is not a command." in says(2, "stauts")
    assert "A command is missing." in says(2, "")
    assert "table,json" in says(2, "status -o xml")
    assert "'nowhere:x' has no valid port (1 to 65535). Use http://host:port." in says(
        2, "status --endpoints nowhere:x")
    assert f"http://{closed} refuses connections" in says(1, f"status --endpoints {closed}")
    assert f"{n1.url} has no admin endpoints of libraft. A kvserver has them on its Raft port" in says(
        1, f"status --endpoints {n1.url}")
    assert "n9 is not a member. The members are n1, n2, n5." in says(1, "remove n9")
    assert "may still complete it" in says(3, f"add n9 {closed} --timeout 3")
    assert "n9 is no longer a member" in says(0, "remove n9")

    n2.kill()
    n5.kill()
    wait_until(lambda: "n1 knows no leader." in shell.attempt("raftctl", "status").stdout, "n1 knows no leader",
               interval_s=0.1)
    status = says(1, "status")
    assert "A new leader needs the votes of 2 of the 3 voters." in status and "unreachable" in status
    assert "n1 knows no leader. 'raftctl explain' says why." in says(1, "remove n5 --timeout 3")


@pytest.mark.label("unit")
def test_the_man_page_and_all_shells_know_each_command_and_option(shell):
    def options_of(*command):
        return set(re.findall(r"(?m)^ +(?:-[a-z],)?(--[a-z-]+)", shell.run("raftctl", *command, "--help")))

    def check_completions(line, words):
        for file, completer in COMPLETERS.items():
            offered = shell.attempt(*completer, SOURCE / "completions" / file, line).stdout.splitlines()
            assert sorted(re.split("[:\t]", word)[0] for word in offered) == sorted(words), (file, line)

    shell.need("raftctl")
    manual = shell.run("groff", "-man", "-Tascii", "-P-cbou", "-ww", SOURCE / "raftctl.1")
    assert "raftctl.1:" not in manual, "groff warns"
    commands = re.findall(r"(?m)^ *(\S+)", shell.run("raftctl", "--help").partition("\nCommands:\n")[2])
    assert "status" in commands
    for command in commands:
        options = options_of() | options_of(command)
        for word in (command, *options):
            assert word in manual, word
        check_completions(f"raftctl {command} --", options)
    check_completions("raftctl ", commands)
    check_completions("raftctl --endpoints http://h:1 --output ", ["json", "table"])
