"""The page /metrics, and the files for Prometheus and Grafana."""

import json
import re
from pathlib import Path

import pytest

from harness import PROJECT_ROOT, documents

FOLDER = PROJECT_ROOT / "libraft/admin/monitoring"


def test_the_metrics_are_valid_and_include_all_that_alerts_and_dashboard_use(cluster, shell):
    promtool = shell.promtool()
    nodes = cluster.start(3)
    cluster.write("name", "luffy")
    for node in nodes:
        page = node.admin("GET", "/metrics")
        assert page.status == 200
        shell.run(promtool, "check", "metrics", stdin=page.text)

    used = {name for file in FOLDER.rglob("*") if file.is_file()
            for name in re.findall("libraft_[a-z_]+", file.read_text())}
    offered = set(re.findall(r"\w+", cluster.leader().admin("GET", "/metrics").text))
    # Only hosts and nodes with TLS have these; see unit/admin.
    others = {"libraft_groups", "libraft_groups_by_state", "libraft_groups_unhealthy", "libraft_groups_without_leader",
              "libraft_replicas_set_aside", "libraft_rival_placement", "libraft_certificate_expiry_timestamp_seconds"}
    assert used and used - offered <= others


@pytest.mark.label("docs")
def test_the_alerts_fire_when_they_should_and_are_explained(shell):
    promtool = shell.promtool()
    shell.run(promtool, "check", "config", FOLDER / "prometheus.yml")  # this includes alerts.yml
    shell.run(promtool, "test", "rules", Path(__file__).with_name("alerts_test.yml"))
    alerts = re.findall("- alert: (.*)", (FOLDER / "alerts.yml").read_text())
    guide = documents.read("operating/operations.md")
    assert sorted(alerts) == sorted(re.findall(r"(?m)^\| `(Libraft[A-Za-z]*)`", guide))

    # The queries of the dashboard, in the form of recording rules.
    panels = json.loads((FOLDER / "dashboard.json").read_text())["panels"]
    rules = [{"record": f"query_{number}", "expr": query.replace("$job", "orders").replace("$__rate_interval", "1m")}
             for number, query in enumerate(target["expr"] for panel in panels for target in panel["targets"])]
    (shell.cwd / "rules.json").write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
    shell.run(promtool, "check", "rules", "rules.json")
