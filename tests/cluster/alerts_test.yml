# Scenarios for alerts.yml. Run them with: promtool test rules tests/cluster/alerts_test.yml
# `1x60` means the value 1, and 60 more samples of it. `0+5x60` grows by 5 with each sample.
# The job "kv" has nodes, and the job "shards" has hosts. test_monitoring.py checks that real ones offer these series.
rule_files: [../../libraft/admin/monitoring/alerts.yml]
evaluation_interval: 30s
tests:
  - name: no alert for a healthy cluster
    interval: 30s
    input_series:
      - {series: 'up{job="kv", instance="n1"}', values: 1x60}
      - {series: 'libraft_running{job="kv", instance="n1"}', values: 1x60}
      - {series: 'libraft_damage_found_total{job="kv", instance="n1"}', values: 0x60}
      - {series: 'libraft_possible_losses_total{job="kv", instance="n1"}', values: 0x60}
      - {series: 'libraft_session_filter_fill_ratio{job="kv", instance="n1"}', values: 0.19x60}
      - {series: 'libraft_repairing{job="kv", instance="n1"}', values: 0x60}
      - {series: 'libraft_abstaining{job="kv", instance="n1"}', values: 0x40 1x19}
      - {series: 'libraft_has_leader{job="kv", instance="n1"}', values: 1x60}
      - {series: 'libraft_has_leader{job="kv", instance="n2"}', values: 0x5 1x55}
      - {series: 'libraft_commit_index{job="kv", instance="n1"}', values: 0+1000x60}
      - {series: 'libraft_applied_index{job="kv", instance="n1"}', values: 0+999x60}
      - {series: 'libraft_follower_answers{job="kv", instance="n1", follower="n2"}', values: 1x60}
      - {series: 'libraft_follower_match_index{job="kv", instance="n1", follower="n2"}', values: 0+999x60}
      - {series: 'libraft_leader_changes_total{job="kv", instance="n1"}', values: 1 2x59}
      - {series: 'libraft_write_seconds_bucket{job="kv", instance="n1", le="0.01"}', values: 0+100x60}
      - {series: 'libraft_write_seconds_bucket{job="kv", instance="n1", le="+Inf"}', values: 0+100x60}
    promql_expr_test:
      - {eval_time: 25m, expr: 'ALERTS{alertstate="firing"}'}

  - name: two of three nodes are lost
    interval: 30s
    input_series:
      - {series: 'up{job="kv", instance="n1"}', values: 1x60}
      - {series: 'up{job="kv", instance="n2"}', values: 1x20 0x40}
      - {series: 'up{job="kv", instance="n3"}', values: 1x20 0x40}
      - {series: 'up{job="another service", instance="n4"}', values: 0x60}
      - {series: 'libraft_running{job="kv", instance="n1"}', values: 1x60}
      - {series: 'libraft_running{job="kv", instance="n2"}', values: 1x20 stale}
      - {series: 'libraft_running{job="kv", instance="n3"}', values: 1x20 stale}
      - {series: 'libraft_has_leader{job="kv", instance="n1"}', values: 1x20 0x40}
      - {series: 'libraft_has_leader{job="kv", instance="n2"}', values: 1x20 stale}
      - {series: 'libraft_has_leader{job="kv", instance="n3"}', values: 1x20 stale}
    promql_expr_test:
      - eval_time: 25m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftNoLeader"}', value: 1}
          - {labels: '{alertname="LibraftNodeUnreachable", instance="n2"}', value: 1}
          - {labels: '{alertname="LibraftNodeUnreachable", instance="n3"}', value: 1}

  - name: one node has failed, and the two others are slow
    interval: 30s
    input_series:
      - {series: 'libraft_running{job="kv", instance="n3"}', values: 0x60}
      - {series: 'libraft_commit_index{job="kv", instance="n1"}', values: 0+1000x60}
      - {series: 'libraft_applied_index{job="kv", instance="n1"}', values: 0+900x60}
      - {series: 'libraft_follower_answers{job="kv", instance="n1", follower="n2"}', values: 1x60}
      - {series: 'libraft_follower_answers{job="kv", instance="n1", follower="n3"}', values: 0x60}
      - {series: 'libraft_follower_relayed{job="kv", instance="n1", follower="n2"}', values: 1x60}
      - {series: 'libraft_follower_match_index{job="kv", instance="n1", follower="n2"}', values: 0+900x60}
      - {series: 'libraft_leader_changes_total{job="kv", instance="n1"}', values: 0+1x60}
      - {series: 'libraft_write_seconds_bucket{job="kv", instance="n1", le="0.1"}', values: 0+90x60}
      - {series: 'libraft_write_seconds_bucket{job="kv", instance="n1", le="0.25"}', values: 0+100x60}
      - {series: 'libraft_write_seconds_bucket{job="kv", instance="n1", le="+Inf"}', values: 0+100x60}
    promql_expr_test:
      - eval_time: 25m
        expr: count by (alertname, instance, follower) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftNodeFailed", instance="n3"}', value: 1}
          - {labels: '{alertname="LibraftFollowerSilent", follower="n3"}', value: 1}
          - {labels: '{alertname="LibraftFollowerRelayed", follower="n2"}', value: 1}
          - {labels: '{alertname="LibraftFollowerBehind", follower="n2"}', value: 1}
          - {labels: '{alertname="LibraftStateMachineBehind", instance="n1"}', value: 1}
          - {labels: '{alertname="LibraftLeaderUnstable"}', value: 1}
          - {labels: '{alertname="LibraftSlowDisk", instance="n1"}', value: 1}

  - name: n1 has repaired itself, n2 has waited for an entry since its start, and n3 abstains
    interval: 30s
    input_series:
      - {series: 'libraft_damage_found_total{job="kv", instance="n1"}', values: 0x45 1x14}
      - {series: 'libraft_repairing{job="kv", instance="n1"}', values: 0x45 1x5 0x8}
      - {series: 'libraft_damage_found_total{job="kv", instance="n2"}', values: 1x60}
      - {series: 'libraft_repairing{job="kv", instance="n2"}', values: 1x60}
      - {series: 'libraft_abstaining{job="kv", instance="n3"}', values: 1x60}
    promql_expr_test:
      - eval_time: 25m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftDamageFound", instance="n1"}', value: 1}
          - {labels: '{alertname="LibraftDamageFound", instance="n2"}', value: 1}
          - {labels: '{alertname="LibraftRepairStuck", instance="n2"}', value: 1}
          - {labels: '{alertname="LibraftNodeAbstains", instance="n3"}', value: 1}

  - name: n1 has given up on lost entries before its first scrape, and n2 later
    interval: 30s
    input_series:
      - {series: 'libraft_possible_losses_total{job="kv", instance="n1"}', values: 1x10}
      - {series: 'libraft_possible_losses_total{job="kv", instance="n2"}', values: 0x7 1x2}
      - {series: 'libraft_possible_losses_total{job="kv", instance="n3"}', values: 0x10}
    promql_expr_test:
      - eval_time: 4m
        expr: count by (alertname, instance, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftPossibleDataLoss", instance="n1", severity="critical"}', value: 1}
          - {labels: '{alertname="LibraftPossibleDataLoss", instance="n2", severity="critical"}', value: 1}

  - name: n2 and h2 wait for a voter after a torn write, and n3 has waited only for a moment
    interval: 30s
    input_series:
      - {series: 'libraft_awaits_voter{job="kv", instance="n2", peer="n1"}', values: 1x10}
      - {series: 'libraft_awaits_voter{job="kv", instance="n3", peer="n1"}', values: 1 stale}
      - {series: 'libraft_awaits_voter{job="shards", instance="h2", peer="h1"}', values: 1x10}
    promql_expr_test:
      - eval_time: 2m
        expr: count by (alertname, instance, peer, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftWaitsForVoter", instance="n2", peer="n1", severity="critical"}', value: 1}
          - {labels: '{alertname="LibraftWaitsForVoter", instance="h2", peer="h1", severity="critical"}', value: 1}

  - name: the filter of expired clients fills, until it is cleared
    interval: 30s
    input_series:
      - {series: 'libraft_session_filter_fill_ratio{job="kv", instance="n1"}', values: 0.15+0.01x10 0x5}
      - {series: 'libraft_session_filter_fill_ratio{job="kv", instance="n2"}', values: 0.15+0.01x10 0x5}
    promql_expr_test:
      - eval_time: 4m
        expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftSessionFilterFilling", job="kv"}', value: 1}
      - {eval_time: 7m, expr: 'ALERTS{alertstate="firing"}'}

  - name: two nodes know of a third one that has diverged
    interval: 30s
    input_series:
      - {series: 'libraft_divergences{job="kv", instance="n1"}', values: 0x5 1x5}
      - {series: 'libraft_divergences{job="kv", instance="n2"}', values: 0x5 1x5}
      - {series: 'libraft_divergences{job="other", instance="n1"}', values: 0x10}
    promql_expr_test:
      - eval_time: 4m
        expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftReplicasDiverged", job="kv"}', value: 1}

  - name: a node stays unreachable for two days
    interval: 4m
    input_series:
      - {series: 'up{job="kv", instance="n1"}', values: 1x3 0x750}
      - {series: 'libraft_running{job="kv", instance="n1"}', values: 1x3 stale}
    promql_expr_test:
      - eval_time: 26h
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftNodeUnreachable", instance="n1"}', value: 1}

  - name: nodes are stalled or short of space, and a certificate has expired
    interval: 30s
    input_series:
      - {series: 'libraft_stalled{job="kv", instance="n1"}', values: 1x60}
      - {series: 'libraft_out_of_space{job="kv", instance="n2"}', values: 1x60}
      - {series: 'libraft_problem{job="kv", instance="n2", kind="space_low", member="n2"}', values: 1x60}
      - {series: 'libraft_free_bytes{job="kv", instance="n3"}', values: 900-10x60}
      - {series: 'libraft_data_bytes{job="kv", instance="n3"}', values: 0+10x60}
      - {series: 'libraft_certificate_expiry_timestamp_seconds{job="kv", instance="n1"}', values: 3600x60}
      - {series: 'libraft_certificate_expiry_timestamp_seconds{job="kv", instance="n3"}', values: 600x60}
    promql_expr_test:
      - eval_time: 25m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftNodeStalled", instance="n1"}', value: 1}
          - {labels: '{alertname="LibraftOutOfSpace", instance="n2"}', value: 1}
          - {labels: '{alertname="LibraftSpaceLow", instance="n2"}', value: 1}
          - {labels: '{alertname="LibraftCertificateExpires", instance="n3"}', value: 1}

  - name: no alert for a host whose groups elect once after a restart of another
    interval: 30s
    input_series:
      - {series: 'up{job="shards", instance="h1"}', values: 1x60}
      - {series: 'libraft_groups{job="shards", instance="h1"}', values: 1000x60}
      - {series: 'libraft_groups_without_leader{job="shards", instance="h1"}', values: 0x49 333 0x10}
      - {series: 'libraft_groups_unhealthy{job="shards", instance="h1"}', values: 0x44 333x10 0x5}
      - {series: 'libraft_groups_by_state{job="shards", instance="h1", state="running"}', values: 1000x60}
      - {series: 'libraft_groups_by_state{job="shards", instance="h1", state="failed"}', values: 0x60}
      - {series: 'libraft_leader_changes_total{job="shards", instance="h1"}', values: 1000x44 1666x15}
      - {series: 'libraft_placement_has_leader{job="shards", instance="h1"}', values: 1x48 0 1x11}
      - {series: 'libraft_follower_answers{job="shards", instance="h1", follower="h2"}', values: 1x48 0 1x11}
      - {series: 'libraft_follower_behind{job="shards", instance="h1", follower="h2"}', values: 0x44 1x10 0x5}
      - {series: 'libraft_entries_to_apply{job="shards", instance="h1"}', values: 500x60}
      - {series: 'libraft_entries_applied_total{job="shards", instance="h1"}', values: 0+1000x60}
    promql_expr_test:
      - {eval_time: 25m, expr: 'ALERTS{alertstate="firing"}'}

  - name: h1 has a failed group, h2 misses a follower and changes its leaders often, and h3 is lost
    interval: 30s
    input_series:
      - {series: 'libraft_groups_without_leader{job="shards", instance="h1"}', values: 0x44 1x15}
      - {series: 'libraft_groups_unhealthy{job="shards", instance="h1"}', values: 0x44 1x15}
      - {series: 'libraft_groups_by_state{job="shards", instance="h1", state="failed"}', values: 0x44 1x15}
      - {series: 'libraft_groups{job="shards", instance="h2"}', values: 1000x60}
      - {series: 'libraft_groups_unhealthy{job="shards", instance="h2"}', values: 0x20 500x40}
      - {series: 'libraft_leader_changes_total{job="shards", instance="h2"}', values: 0+200x60}
      - {series: 'up{job="shards", instance="h3"}', values: 1x20 0x40}
      - {series: 'libraft_groups{job="shards", instance="h3"}', values: 1000x20 stale}
    promql_expr_test:
      - eval_time: 25m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftGroupsWithoutLeader", instance="h1"}', value: 1}
          - {labels: '{alertname="LibraftGroupsFailed", instance="h1"}', value: 1}
          - {labels: '{alertname="LibraftGroupsUnhealthy", instance="h2"}', value: 1}
          - {labels: '{alertname="LibraftLeaderUnstable"}', value: 1}
          - {labels: '{alertname="LibraftNodeUnreachable", instance="h3"}', value: 1}

  - name: h1 keeps replicas aside, h2 has discarded its own, h3 meets a stranger, and h4 met one for a moment
    interval: 30s
    input_series:
      - {series: 'libraft_replicas_set_aside{job="shards", instance="h1"}', values: 0x4 60x15}
      - {series: 'libraft_replicas_set_aside{job="shards", instance="h2"}', values: 0x4 60x5 0x9}
      - {series: 'libraft_stranger{job="shards", instance="h3", peer="1"}', values: _x5 1x15}
      - {series: 'libraft_stranger{job="shards", instance="h4", peer="1"}', values: _x20 1}
    promql_expr_test:
      - eval_time: 10m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftReplicasSetAside", instance="h1"}', value: 1}
          - {labels: '{alertname="LibraftStranger", instance="h3"}', value: 1}

  - name: the clock of n1 is behind, that of n2 was ahead for a moment, and one option differs for longer than a restart
    interval: 30s
    input_series:
      - {series: 'libraft_clock_error_seconds{job="kv", instance="n1"}', values: 0x5 -30x35}
      - {series: 'libraft_clock_error_seconds{job="kv", instance="n2"}', values: 0x29 30 0x10}
      - {series: 'libraft_option_differs{job="kv", instance="n3", follower="n1", option="stamps_commands"}', values: 1x40}
      - {series: 'libraft_option_differs{job="kv", instance="n3", follower="n2", option="pre_vote"}', values: _x20 1x20}
    promql_expr_test:
      - eval_time: 15m
        expr: count by (alertname, instance, option) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftClockOff", instance="n1"}', value: 1}
          - {labels: '{alertname="LibraftOptionsDiffer", option="stamps_commands"}', value: 1}

  - name: the clock of h1 is ahead, and h2 leads groups whose follower has another option
    interval: 30s
    input_series:
      - {series: 'libraft_clock_error_seconds{job="shards", instance="h1"}', values: 315360000x40}
      - {series: 'libraft_option_differs{job="shards", instance="h2", follower="3", option="sleep_interval"}', values: 1x40}
    promql_expr_test:
      - eval_time: 15m
        expr: count by (alertname, instance, option) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftClockOff", instance="h1"}', value: 1}
          - {labels: '{alertname="LibraftOptionsDiffer", option="sleep_interval"}', value: 1}

  - name: n1 meets a stranger
    interval: 30s
    input_series:
      - {series: 'libraft_stranger{job="kv", instance="n1", peer="n2"}', values: _x5 1x15}
    promql_expr_test:
      - eval_time: 10m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftStranger", instance="n1"}', value: 1}

  - name: h1 has trouble with its data, h2 with its volume, and h3 with its followers and its state machines
    interval: 30s
    input_series:
      - {series: 'libraft_damage_found_total{job="shards", instance="h1"}', values: 1x60}
      - {series: 'libraft_possible_losses_total{job="shards", instance="h1"}', values: 1x60}
      - {series: 'libraft_repairing{job="shards", instance="h1"}', values: 1x60}
      - {series: 'libraft_abstaining{job="shards", instance="h1"}', values: 1x60}
      - {series: 'libraft_divergences{job="shards", instance="h1"}', values: 3x60}
      - {series: 'libraft_session_filter_fill_ratio{job="shards", instance="h1"}', values: 0.3x60}
      - {series: 'libraft_certificate_expiry_timestamp_seconds{job="shards", instance="h1"}', values: 600x60}
      - {series: 'libraft_stalled{job="shards", instance="h2"}', values: 1x60}
      - {series: 'libraft_out_of_space{job="shards", instance="h2"}', values: 1x60}
      - {series: 'libraft_problem{job="shards", instance="h2", kind="space_low", member="2"}', values: 1x60}
      - {series: 'libraft_write_seconds_bucket{job="shards", instance="h2", le="0.1"}', values: 0+90x60}
      - {series: 'libraft_write_seconds_bucket{job="shards", instance="h2", le="0.25"}', values: 0+100x60}
      - {series: 'libraft_write_seconds_bucket{job="shards", instance="h2", le="+Inf"}', values: 0+100x60}
      - {series: 'libraft_follower_answers{job="shards", instance="h3", follower="h4"}', values: 0x60}
      - {series: 'libraft_follower_relayed{job="shards", instance="h3", follower="h1"}', values: 1x60}
      - {series: 'libraft_follower_behind{job="shards", instance="h3", follower="h2"}', values: 1x60}
      - {series: 'libraft_entries_to_apply{job="shards", instance="h3"}', values: 5000x60}
      - {series: 'libraft_entries_applied_total{job="shards", instance="h3"}', values: 0+1000x60}
      - {series: 'libraft_placement_has_leader{job="shards", instance="h3"}', values: 0x60}
    promql_expr_test:
      - eval_time: 25m
        expr: count by (alertname, instance, follower) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftDamageFound", instance="h1"}', value: 1}
          - {labels: '{alertname="LibraftPossibleDataLoss", instance="h1"}', value: 1}
          - {labels: '{alertname="LibraftRepairStuck", instance="h1"}', value: 1}
          - {labels: '{alertname="LibraftNodeAbstains", instance="h1"}', value: 1}
          - {labels: '{alertname="LibraftReplicasDiverged"}', value: 1}
          - {labels: '{alertname="LibraftSessionFilterFilling"}', value: 1}
          - {labels: '{alertname="LibraftCertificateExpires", instance="h1"}', value: 1}
          - {labels: '{alertname="LibraftNodeStalled", instance="h2"}', value: 1}
          - {labels: '{alertname="LibraftOutOfSpace", instance="h2"}', value: 1}
          - {labels: '{alertname="LibraftSpaceLow", instance="h2"}', value: 1}
          - {labels: '{alertname="LibraftSlowDisk", instance="h2"}', value: 1}
          - {labels: '{alertname="LibraftFollowerSilent", follower="h4"}', value: 1}
          - {labels: '{alertname="LibraftFollowerRelayed", follower="h1"}', value: 1}
          - {labels: '{alertname="LibraftFollowerBehind", follower="h2"}', value: 1}
          - {labels: '{alertname="LibraftStateMachineBehind", instance="h3"}', value: 1}
          - {labels: '{alertname="LibraftPlacementNoLeader"}', value: 1}

  - name: another program will have filled the volume of n1 in an hour, and n2 has no inodes
    interval: 30s
    input_series:
      - {series: 'libraft_free_bytes{job="kv", instance="n1"}', values: 15000-100x40}
      - {series: 'libraft_data_bytes{job="kv", instance="n1"}', values: 10x40}
      - {series: 'libraft_problem{job="kv", instance="n2", kind="no_inodes", member="n2"}', values: 1x40}
    promql_expr_test:
      - eval_time: 15m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftSpaceLow", instance="n1"}', value: 1}
          - {labels: '{alertname="LibraftOutOfSpace", instance="n2"}', value: 1}

  - name: the alert about a silent follower outlasts a change of the leader, and links to its section
    interval: 30s
    input_series:
      - {series: 'libraft_follower_answers{job="kv", instance="n1", follower="n3"}', values: 0x5 stale}
      - {series: 'libraft_follower_answers{job="kv", instance="n2", follower="n3"}', values: _x6 0x5}
      - {series: 'libraft_problem{job="kv", instance="n1", kind="mismatch", member="n3"}', values: 1x5 stale}
      - {series: 'libraft_problem{job="kv", instance="n2", kind="mismatch", member="n3"}', values: _x6 1x5}
    promql_expr_test:
      - eval_time: 3m
        expr: ALERTS{alertstate="firing"}
        exp_samples:
          - labels: 'ALERTS{alertname="LibraftFollowerSilent", alertstate="firing", job="kv", follower="n3", severity="warning"}'
            value: 1
    alert_rule_test:
      - eval_time: 5m
        alertname: LibraftWrongSettings
        exp_alerts:
          - exp_labels: {job: kv, member: n3, kind: mismatch, severity: warning}
            exp_annotations:
              summary: "The settings of n3 of kv do not fit its cluster: mismatch."
              description: "'raftctl explain' names the setting. The label 'kind' says whether it is the cluster id, an address or the release, or whether a removed node still runs. Correct it, and keep the data."
              runbook_url: file:///usr/share/libraft-cpp/manual/operating/on_call.md#libraftwrongsettings

  - name: n3 listens on loopback
    interval: 30s
    input_series:
      - {series: 'libraft_problem{job="kv", instance="n3", kind="loopback", member="n3"}', values: 1x20}
    promql_expr_test:
      - eval_time: 6m
        expr: count by (alertname, member) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftWrongSettings", member="n3"}', value: 1}

  - name: h3 listens on loopback, and a callback of h1 hangs
    interval: 30s
    input_series:
      - {series: 'libraft_problem{job="shards", instance="h3", kind="loopback", member="3"}', values: 1x30}
      - {series: 'libraft_problem{job="shards", instance="h1", kind="placement_blocked", member="1"}', values: 1x30}
    promql_expr_test:
      - eval_time: 11m
        expr: count by (alertname, member) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LibraftWrongSettings", member="3"}', value: 1}
          - {labels: '{alertname="LibraftHostBlocked", member="1"}', value: 1}
