"""The page /metrics, and the files for Prometheus and Grafana."""

import json
import re
from pathlib import Path

import pytest

from harness import PROJECT_ROOT, wait_until
from harness.sharded import start_hosts

FOLDER = PROJECT_ROOT / "libraft/admin/monitoring"
SCENARIOS = Path(__file__).with_name("alerts_test.yml")
ALERTS = re.findall("- alert: (.*)", (FOLDER / "alerts.yml").read_text())
OF_NODES = {"LibraftNoLeader", "LibraftNodeFailed"}  # a host has alerts about its groups instead
OF_HOSTS = {"LibraftGroupsWithoutLeader", "LibraftGroupsFailed", "LibraftGroupsUnhealthy", "LibraftPlacementNoLeader",
            "LibraftReplicasSetAside", "LibraftHostBlocked"}
# The first needs TLS, the second another cluster (see test_strangers.py), and the others have tests of their own.
SOMETIMES = {"libraft_certificate_expiry_timestamp_seconds", "libraft_stranger", "libraft_option_differs",
             "libraft_awaits_voter"}
DASHBOARD = (FOLDER / "dashboard.json").read_text()
NODES_ROW, HOSTS_ROW = (DASHBOARD.index(title) for title in ("Nodes of a single group", "Hosts of many groups"))


def names_in(text):
    return set(re.findall(r"libraft_\w+", text)) - SOMETIMES


def alerts_that_can_fire(job, metrics):
    """Returns the alerts of the scenarios of this job, after a check that they use only these metrics."""
    scenarios = "".join(each for each in SCENARIOS.read_text().split("- name:") if f'job="{job}"' in each)
    assert names_in(scenarios) - names_in(metrics) == set()
    return set(re.findall(r'alertname="(\w+)"', scenarios))


def test_the_metrics_of_a_node_are_valid_and_serve_the_dashboard_and_each_alert(cluster, shell):
    promtool = shell.promtool()
    nodes = cluster.start(3)
    cluster.write("name", "luffy")
    for node in nodes:
        page = node.admin("GET", "/metrics")
        assert page.status == 200
        shell.run(promtool, "check", "metrics", stdin=page.text)

    metrics = cluster.leader().admin("GET", "/metrics").text
    assert names_in(DASHBOARD[:HOSTS_ROW]) - names_in(metrics) == set()
    assert alerts_that_can_fire("kv", metrics) == set(ALERTS) - OF_HOSTS


def test_the_leader_names_an_option_that_differs_in_its_metrics_and_its_status(cluster, shell):
    nodes = cluster.create(3)
    nodes[2].env["KV_ELECTION_TIMEOUT_MS"] = "1234"
    cluster.start_nodes(nodes)

    def metrics():
        text = cluster.leader().admin("GET", "/metrics").text
        return re.search(r'\nlibraft_option_differs{follower="\w+",option="election_timeout"} 1\n', text) and text

    shell.run(shell.promtool(), "check", "metrics", stdin=wait_until(metrics, "the leader names the option"))
    differences = wait_until(lambda: cluster.leader().status().get("optionDifferences"), "its status names it too")
    assert "1234 ms" in {each[key] for each in differences for key in ("value", "leaderValue")}


def test_the_metrics_of_a_host_are_valid_and_serve_each_alert(sandbox, shell):
    promtool = shell.promtool()
    first, second, third = start_hosts(shell, 3, "1-6")

    def wait_for(*lines):
        def metrics():
            text = first.ask("GET", "/metrics").text
            return all(f"\nlibraft_{line}\n" in text for line in lines) and text

        return wait_until(metrics, f"the host reports {lines}", interval_s=0.1)

    metrics = wait_for('follower_answers{follower="3"} 1', "placement_has_leader 1", "out_of_space 0")
    shell.run(promtool, "check", "metrics", stdin=metrics)
    assert names_in(DASHBOARD[:NODES_ROW] + DASHBOARD[HOSTS_ROW:]) - names_in(metrics) == set()
    assert alerts_that_can_fire("shards", metrics) == set(ALERTS) - OF_NODES

    assert "libraft_option_differs" not in metrics

    third.process.crash()
    wait_for('follower_answers{follower="2"} 1', 'follower_answers{follower="3"} 0', "placement_has_leader 1")
    second.process.crash()
    wait_for("placement_has_leader 0")
    assert "The placement group has no leader." in first.raftctl("placement")


@pytest.mark.label("docs")
def test_the_alerts_fire_when_they_should(shell):
    promtool = shell.promtool()
    shell.run(promtool, "check", "config", FOLDER / "prometheus.yml")  # this includes alerts.yml
    shell.run(promtool, "test", "rules", SCENARIOS)

    # The queries of the dashboard, in the form of recording rules.
    panels = [panel for panel in json.loads(DASHBOARD)["panels"] if panel["type"] != "row"]
    rules = [{"record": f"query_{number}", "expr": query.replace("$job", "orders").replace("$__rate_interval", "1m")}
             for number, query in enumerate(target["expr"] for panel in panels for target in panel["targets"])]
    (shell.cwd / "rules.json").write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
    shell.run(promtool, "check", "rules", "rules.json")
