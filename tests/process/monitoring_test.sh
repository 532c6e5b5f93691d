#!/usr/bin/env bash
# Checks the files for Prometheus and Grafana: promtool accepts them, the alerts fire when they should, and
# docs/operations.md explains each alert.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib/common.sh"
# shellcheck source=tests/process/promtool.sh
. "$(dirname "${BASH_SOURCE[0]}")/promtool.sh"
need_programs jq
cd "$project_root/libraft/admin/monitoring"

"$promtool" check config prometheus.yml # this includes alerts.yml
"$promtool" test rules "$project_root/tests/cluster/alerts_test.yml"

# The queries of the dashboard, in the form of recording rules.
jq '{groups: [{name: "dashboard", rules: [.panels[].targets[].expr] | to_entries | map({record: "query_\(.key)",
  expr: (.value | gsub("\\$job"; "orders") | gsub("\\$__rate_interval"; "1m"))})}]}' dashboard.json |
  "$promtool" check rules /dev/stdin

alerts=$(sed -n 's/.*- alert: //p' alerts.yml | sort)
# shellcheck disable=SC2016  # the backticks belong to Markdown
explained=$(grep -o '^| `Libraft[A-Za-z]*`' "$project_root/docs/operations.md" | tr -d '`| ' | sort)
diff <(echo "$alerts") <(echo "$explained") || fail "< only in alerts.yml, > only in docs/operations.md"
