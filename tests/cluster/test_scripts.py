"""The scripts that users run."""

import os
import re
from pathlib import Path

import pytest

from harness import PROJECT_ROOT, fetch, wait_until
from validate import STAGES

SCRIPTS = PROJECT_ROOT / "scripts"


@pytest.mark.serial
@pytest.mark.parametrize("stage", STAGES)
def test_the_kvserver_passes_the_validation(shell, kvserver, stage):
    assert shell.script("validate.sh", stage).startswith(f"PASS [{stage}] ")


def test_the_validation_passes_settings_on_and_fails_after_a_report_of_a_sanitizer(shell, kvserver):
    wrapper = shell.cwd / "sanitized"
    wrapper.write_text(f'#!/bin/sh\necho "WARNING: ThreadSanitizer: with $KV_STORAGE"\nexec "{kvserver}"\n')
    wrapper.chmod(0o755)
    shell.env |= {"KV_STORAGE": "wal", "NODE_ID": "ignored", "PYTHONOPTIMIZE": "1"}
    output = shell.script("validate.sh", "--binary", wrapper, "A2", status=1)
    assert "FAIL: n1: WARNING: ThreadSanitizer: with wal" in output
    assert "FAIL: 1 of 1 stages: A2" in output and "PASS" not in output
    assert Path(re.search("Logs and data are in (.*)", output)[1], "data/n1").is_dir()


@pytest.mark.serial
def test_grow_replaces_all_nodes_and_loses_nothing(shell, kvserver):
    assert "acknowledged writes are there" in shell.script("grow.sh")


@pytest.mark.serial
@pytest.mark.parametrize("event", ["kill", "pause", "transfer"])
def test_kill_leader_test_replaces_the_leaders(shell, kvserver, event):
    shell.cwd = Path("/")
    output = shell.script("kill-leader-test.sh", "--rounds", 2, "--event", event)
    assert "PASS: 2 leaders replaced" in output.splitlines()[-1]


class LocalCluster:
    """The cluster of run-cluster.sh and run-node.sh, on a host and in a folder of the test."""

    def __init__(self, shell, host, folder):
        self.shell, self.host, self.folder = shell, host, folder
        self.options = ["--bind", host, "--dir", folder]

    def run(self, *arguments, script="run-cluster.sh", status=0):
        return self.shell.script(script, *self.options, *arguments, status=status)

    def start(self, script, *arguments):
        return self.shell.start("bash", SCRIPTS / script, *self.options, *arguments)

    def url(self, number):
        return f"http://{self.host}:{8080 + number}"

    def status(self, number):
        return fetch("GET", f"http://{self.host}:{9080 + number}/raft/status")


@pytest.fixture
def local(cluster, shell):
    shell.cwd = Path("/")  # the scripts work in any folder
    made = LocalCluster(shell, cluster.addresses.address(1).host, cluster.folder / "local")
    yield made
    made.run("--stop")


def test_a_detached_cluster_runs_until_stop_and_keeps_its_data_until_fresh(shell, local):
    output = local.run("--detach")
    assert f"n3    {local.url(3)}" in output and "/ui" in output
    assert f"run-cluster.sh --stop --bind {local.host} --dir {local.folder}" in output
    suggestions = re.findall("(?m)^  curl.*", output)
    assert len(suggestions) == 3 and suggestions[0].startswith("  curl -X PUT")
    assert '"message":"stored"' in shell.bash(suggestions[0])
    assert [local.status(number).status for number in (1, 2, 3)] == [200] * 3
    assert "already runs" in local.run("--detach", status=2)
    assert "is taken" in local.run("--detach", "--dir", local.folder.with_name("second"), status=2)
    assert "leads in term" in shell.script("watch-leader.sh", "--once", *map(local.url, (1, 2, 3)))
    local.run("--stop")
    assert [local.status(number).status for number in (1, 2, 3)] == [0] * 3

    node = local.start("run-node.sh", 2)
    wait_until(lambda: local.status(2).status == 200, "n2 answers")
    assert local.status(2).json["nodeId"] == "n2"
    assert "n2 already runs" in local.run(2, script="run-node.sh", status=2)
    local.run("--stop")
    assert local.status(2).status == 0 and node.poll() is not None

    # A killed node can be started again, even if its parent has not waited for it.
    other = shell.start("cat")
    started_at = "_".join(shell.run("ps", "-o", "lstart=", "-p", other.pid).split())
    (local.folder / "pids").write_text(f"n2 {other.pid} {started_at}\n")
    assert "n2 already runs" in local.run(2, script="run-node.sh", status=2)
    other.kill()
    os.waitid(os.P_PID, other.pid, os.WEXITED | os.WNOWAIT)
    local.start("run-node.sh", 2)
    wait_until(lambda: local.status(2).status == 200, "n2 answers")
    local.run("--stop")

    local.run("--detach")
    wait_until(lambda: fetch("GET", f"{local.url(1)}/get?key=name").status == 200, "the data are back")
    local.run("--stop")
    foreign = local.folder / "data/of-another-program"
    foreign.touch()
    local.run("--fresh", "--detach")
    assert foreign.exists()
    assert fetch("GET", f"{local.url(1)}/get?key=name").status == 404
    local.run("--stop")
    for size in (1, 5):
        refusal = local.run("--nodes", size, "--detach", status=2)
        assert "belongs to a cluster of 3 nodes" in refusal and "delete the data with --fresh" in refusal

    # Without --detach, the nodes end with the script.
    script = local.start("run-cluster.sh", "--fresh", "--nodes", 1)
    script.wait_printed("Ctrl-C")
    script.stop()
    assert local.status(1).status == 0


@pytest.mark.label("house")
def test_the_scripts_explain_themselves_and_refuse_wrong_calls(shell):
    shell.cwd = Path("/")
    for name in ("setup", "run-cluster", "run-node", "watch-leader", "demo", "kill-leader-test", "validate", "chaos",
                 "fuzz", "measure", "mutants", "test", "docs", "other-release", "old-release", "python",
                 "platforms"):
        usage = shell.script(f"{name}.sh", "--help")
        assert f"Usage: scripts/{name}.sh" in usage and not re.search("(?m)^(shellcheck|#)", usage)
        shell.script(f"{name}.sh", "--no-such-option", status=2)
    assert shell.script("validate.sh", "--list").split() == list(STAGES)
    for option in ("--rounds", "--writers"):  # such a run would test nothing
        assert f"{option} takes at least 1" in shell.script("chaos.sh", option, 0, status=2)

    need_bash = ("bash", "-c", '. "$0" && need_bash "$@"', SCRIPTS / "lib/common.sh")
    for version in ("5.1", "5.2", "6.0"):
        shell.run(*need_bash, *version.split("."))
    for version in ("3.2", "4.4", "5.0"):
        refusal = shell.run(*need_bash, *version.split("."), status=2)
        assert f"needs bash 5.1 or newer, and this is bash {version}" in refusal
