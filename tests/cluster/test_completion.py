"""The shells offer names and files, and neither they nor the scripts run a part of a name."""

import json
import os
import pty
import re
import select
import shlex
import subprocess
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from harness import PROJECT_ROOT, QUICK, wait_until
from harness.sharded import start_hosts
from harness.shell import LAUNCHER

COMPLETIONS = PROJECT_ROOT / "libraft/tools/raftctl/completions"
# The keys that an operator types before Tab, and the name that they stand for.
NAMES = {"a": "a$(touch ran)", "b": "b`touch ran`", "c": "c;touch ran", r"rack\ ": "rack 7", "d": "d'\"*!e",
         "zone:": "zone:a=1"}
# Each shell with the lines that load the completion.
SHELLS = {
    "bash": (["bash", "--norc", "-i"], f". {COMPLETIONS}/raftctl.bash"),
    "zsh": (["zsh", "-fi"], f"bindkey -e; fpath=({COMPLETIONS} $fpath); autoload compinit; compinit -uD"),
}


@contextmanager
def interactive(shell, name):
    """Yields a function that types a line and Tab, and returns the last argument that raftctl would get."""
    def wait_shown(pattern):
        shown = b""

        def match():
            nonlocal shown
            while select.select([keyboard], [], [], 0)[0]:
                shown += os.read(keyboard, 4096)
            return re.search(pattern, shown.decode(errors="replace"), re.DOTALL)

        return wait_until(match, f"{name} shows {pattern}")

    def complete(line):
        os.write(keyboard, f"{line}\t\x01last \n".encode())  # Ctrl-A goes to the beginning of the line
        return wait_shown(r"<<(.*)>>.*ready:")[1]

    command, setup = SHELLS[name]
    keyboard, terminal = pty.openpty()
    with subprocess.Popen([*LAUNCHER, *command], cwd=shell.cwd, env=shell.env | {"TERM": "xterm"}, stdin=terminal,
                          stdout=terminal, stderr=terminal, start_new_session=True) as process:
        try:
            os.write(keyboard, f"""{setup}; last() {{ printf '<<%s>>' "${{@: -1}}"; }}; PS1=rea''dy:\n""".encode())
            wait_shown("ready:")
            yield complete
        finally:
            process.kill()
            os.close(keyboard)
            os.close(terminal)


def offers_of_fish(shell, line):
    offers = shell.attempt("fish", "-Nc", "source $argv[1]; complete -C $argv[2]", COMPLETIONS / "raftctl.fish", line)
    return [offer.partition("\t")[0] for offer in offers.stdout.splitlines()]


@pytest.fixture
def odd_members(cluster, shell):
    shell.need("raftctl")
    [node] = cluster.start(1, env=QUICK)
    shell.env["RAFTCTL_ENDPOINTS"] = node.raft_url
    for name in NAMES.values():
        shell.run("raftctl", "add", name, cluster.add().raft_url, "--role", "learner", "--no-wait")


@pytest.mark.parametrize("name", SHELLS)
def test_tab_inserts_a_name_as_one_argument_and_runs_no_part_of_it(odd_members, shell, name):
    with interactive(shell, name) as complete:
        for typed, member in NAMES.items():
            # The completion waits only a second for the node.
            wait_until(lambda: complete(f"raftctl remove {typed}") == member, f"{name} completes {member}")
    assert not (shell.cwd / "ran").exists()


def test_fish_offers_each_name_as_it_is(odd_members, shell):
    wait_until(lambda: set(offers_of_fish(shell, "raftctl remove ")) == {"n1", *NAMES.values()}, "fish offers all")
    assert not (shell.cwd / "ran").exists()


@pytest.mark.label("unit")
def test_each_shell_offers_files_where_raftctl_takes_one(shell):
    shell.need("raftctl")
    (shell.cwd / "last night").touch()
    lines = [f"raftctl {words} las" for words in ("restore", "verify-backup", "backup", "save-set-aside 1 all",
                                                  "--cacert", "status --cert", "--key")]
    for name in SHELLS:
        with interactive(shell, name) as complete:
            assert [complete(line) for line in lines] == ["last night"] * len(lines), name
            assert complete("raftctl delete-groups las") == "las", name
    assert [offers_of_fish(shell, line) for line in lines] == [["last night"]] * len(lines)
    assert offers_of_fish(shell, "raftctl delete-groups las") == []


def test_the_hosts_are_offered_even_if_they_are_down(sandbox, shell):
    first, second = start_hosts(shell, 2, 1)
    second.process.crash()
    shell.env["RAFTCTL_ENDPOINTS"] = first.url
    for words in ("begin-maintenance", "remove-host", "move 1", "move 1 2", "give-way", "set-member"):
        wait_until(lambda: offers_of_fish(shell, f"raftctl {words} ") == ["1", "2"], f"{words} offers the hosts")


def test_watch_leader_shows_a_name_as_text(cluster, shell):
    node = cluster.add(env=QUICK)
    node.name = "$(touch ran) %s `touch ran`"
    cluster.start_nodes([node])
    assert f"{node.name} leads in term" in shell.script("watch-leader.sh", "--once", node.url)
    assert not (shell.cwd / "ran").exists()


def test_the_command_that_a_refused_node_suggests_has_its_name_as_text(cluster):
    class ReadOnlyMember(BaseHTTPRequestHandler):
        def do_GET(self):
            self.reply(200, member.admin("GET", self.path).text.encode())

        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            self.reply(403, b"{}")

        def reply(self, status, body):
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    [member] = cluster.start(1, env=QUICK)
    with HTTPServer(("127.0.0.1", 0), ReadOnlyMember) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        new = cluster.add(env=QUICK | {"KV_JOIN": f"http://127.0.0.1:{server.server_port}"})
        new.name = "o';touch ran;\"x"
        new.spawn()
        new.wait_logged("Run this command.*}'")
        server.shutdown()
    words = shlex.split(re.search("curl .*}'", new.log())[0])
    assert json.loads(words[-1]) == {"id": new.name, "raftUrl": new.raft_url}
