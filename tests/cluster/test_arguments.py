"""Empty values, units and mistakes in the arguments of the tools and in the parameters of a read."""

import json
import shlex
import time

import pytest

from harness import QUICK, wait_until
from harness.sharded import start_hosts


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
                              ("--metadata --zone", (2, "--zone")), ("--metadata ''", (2, None)),
                              ("--metadata=--priority", (2, "--priority")), ("--cacert= --metadata=", (2, None))]:
        raftctl(f"Set-Member n1 {options}")
        [member] = json.loads(raftctl("members -o json"))["members"]
        assert (member["priority"], member.get("metadata")) == expected, options
    assert "--metadata: The value is missing" in raftctl("set-member n1 --metadata --priority=3", 2)
    assert "is not a whole number" in raftctl("set-member --priority= 3", 2)
    assert "is not a whole number" in raftctl("--group= members", 2)
    assert "not expected" in raftctl("delete-groups 1 --yes=", 2)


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


@pytest.mark.label("unit")
def test_the_answer_to_a_wrong_word_names_the_right_one(shell):
    shell.need("raftctl")
    for line, advice in [
            ("move-leader", "'move-leader' is not a command.\n"), ("status --json x", '"error":"usage"'),
            ("set_aside", "Did you mean 'set-aside'?"), ("member list", "Did you mean 'members'?"),
            ("stauts", "Did you mean 'status'?"),
            ("set-replicas 1-3 --replicas 3", "as in 'raftctl set-replicas 1-3 5'"),
            ("set-replicas 1-3", "count is required: the voters of each group."),
            ("restore file --group 46", "name them with --groups"), ("--group=46 restore file", "takes no --group"),
            ("recover --group 5", "Name the groups in its first argument."),
            ("delete-groups --groups 5", "Name the groups in its first argument."),
            ("set-options --election-timeout-ms 2s", "Give milliseconds, without a unit."),
            ("set-options --snapshot-after-bytes 64MiB", "Give bytes, without a unit."),
            ("set-options --scrub-bytes-per-second 1M", "Give bytes per second, without a unit.")]:
        assert advice in shell.run("raftctl", *line.split(), status=2), line
    assert "set-replicas [OPTIONS] groups count\n" in shell.run("raftctl", "set-replicas", "--help")
    assert shell.run("raftctl", "help") == shell.run("raftctl", "--help")
    assert shell.run("raftctl", "help", "recover") == shell.run("raftctl", "recover", "--help")


def test_a_command_for_hosts_names_its_counterpart_for_a_single_group(raftctl):
    for line, advice in [("restore file", "'kvserver --restore FILE'"), ("restore -", "'kvserver --restore FILE'"),
                         ("recover all", "'kvserver --recover'"), ("give-way all", "'kvserver --give-way'"),
                         ("add-host 2 localhost:1", "'raftctl add'"), ("remove-host 2", "'raftctl remove'")]:
        assert advice in raftctl(line, 1), line
    assert "help is not a member" in raftctl("remove help", 1)
    assert "the new metadata" in raftctl("set-member n1 --metadata=--json")


def test_hosts_answer_a_wrong_command_or_id_with_the_right_one(sandbox, shell):
    host = start_hosts(shell, 2, 1)[0]
    for line, status, advice in [
            ("remove 2", 1, "'raftctl remove-host'"), ("add 3 localhost:1", 1, "'raftctl add-host'"),
            ("replace 2 3 localhost:1", 1, "'raftctl add-host', and then 'raftctl remove-host'"),
            ("end-maintenance host2", 1, 'The id "host2" is not a number from 1 on. The known ids are: 1, 2.'),
            ("begin-maintenance 9", 1, "The known ids are: 1, 2."),
            ("end-maintenance ' 2 '", 0, "Host 2 is not in maintenance."),
            ("restore - --groups 46", 2, "Hosts read no pipe."), ("restore /dev/stdin", 2, "Hosts read no pipe.")]:
        assert advice in host.raftctl(*shlex.split(line), status=status), line
