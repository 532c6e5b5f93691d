"""Empty values and times with units in the arguments of the tools and in the parameters of a read."""

import json
import shlex
import time

import pytest

from harness import QUICK, wait_until


@pytest.fixture
def raftctl(cluster, shell):
    """Runs a command line on a cluster of one node."""
    shell.need("raftctl")
    [node] = cluster.start(1, env=QUICK)
    wait_until(lambda: node.status()["clusterVersion"] == node.status()["newestClusterVersion"], "the version is new")
    shell.env["RAFTCTL_ENDPOINTS"] = node.raft_url
    return lambda line, status=0: shell.run("raftctl", *shlex.split(line), status=status)


def test_an_empty_value_never_takes_the_next_word(raftctl):
    for options, expected in [("--metadata=zone=", (1, "zone=")), ("--metadata= --priority=2", (2, None)),
                              ("--metadata --zone=", (2, "--zone=")), ("--metadata ''", (2, None)),
                              ("--metadata=--priority", (2, "--priority")), ("--cacert= --metadata=", (2, None))]:
        raftctl(f"Set-Member n1 {options}")
        [member] = json.loads(raftctl("members -o json"))["members"]
        assert (member["priority"], member.get("metadata")) == expected, options
    assert "--metadata lacks its value" in raftctl("set-member n1 --metadata --priority=3", 2)
    assert "is not a whole number" in raftctl("set-member --priority= 3", 2)
    assert "is not a whole number" in raftctl("--group= members", 2)
    assert "--yes takes no empty value" in raftctl("delete-groups 1 --yes=", 2)


def test_an_empty_argument_never_selects_the_default(raftctl, shell):
    before = raftctl("options")
    for line in ("set-options '' --trailing-entries 7", "options ''", "snapshot ''", "transfer ''", "backup file ''",
                 "backup ''", "remove ''", "restore file --groups=", "recover ''", "discard-set-aside '' all"):
        assert "The value is empty." in raftctl(line, 2), line
    assert raftctl("options") == before
    shell.need("raft_wal")
    assert "The value is empty." in shell.run("raft_wal", "verify", "", status=2)


def test_a_timeout_may_have_units(raftctl, cluster):
    for text in ("10", "1e1", "10s", "' 10s '", "9000ms", "1m30s", "0.09min", "0.002h"):
        assert "n1" in raftctl(f"members --timeout {text}")
    for text in ("''", "s", "10x", "1m30", "-1s", "99ms", "0.001m", "0.00002h", "nan"):
        assert "is not a time of at least 0.1 s" in raftctl(f"members --timeout={text}", 2), text
    cluster.stop_nodes()
    begin = time.monotonic()
    raftctl("wait --timeout 0.5s500ms", 1)
    assert 0.7 < time.monotonic() - begin < 25


def test_a_maximum_age_in_another_unit_is_refused(cluster):
    [node] = cluster.start(1, env=QUICK)
    cluster.write("a", "value")
    for name in ("maxAge", "maxagems", "maxAgeSeconds", "max_age_s", "maxAgeSecs", "maxAgeInMillis", "max-age-minutes"):
        reply = node.request("GET", f"/get?key=a&{name}=5")
        assert (reply.status, reply.json["error"]) == (400, "bad_max_age"), name
    for name in ("maxAgeMs", "maxAgents"):
        assert node.request("GET", f"/get?key=a&{name}=5").json["value"] == "value"
