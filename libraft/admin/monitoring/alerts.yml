# Prometheus alerts for any service that serves the /metrics endpoint of libraft. Each cluster needs a job of its own.
# docs/operating/on_call.md has the same advice, with links to the procedures; a test compares the two.
# Each runbook_url leads to the section of its alert, in the manual that the packages install. If you serve a copy,
# give its URL to Prometheus as the external label libraft_manual.
# A rule about a follower drops the label `instance`, which would change with each leader and restart the alert.
groups:
  - name: libraft
    rules:
      - alert: LibraftNoLeader
        expr: max by (job) (libraft_has_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader and accepts no writes."
          description: "'raftctl explain' names the nodes that do not answer. Start them. If all run, check the network between them. If a majority is lost for good, recover."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftnoleader'

      - alert: LibraftNodeFailed
        expr: libraft_running == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} does not run, although its process does."
          description: "'raftctl explain' gives the reason. Remove the cause, and restart the process. If the disk is broken, start the node empty."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftnodefailed'

      # The alert itself remembers that the target was a node, so it lasts until the target is up or removed.
      - alert: LibraftNodeUnreachable
        expr: >-
          up == 0 and on (job, instance)
          (last_over_time(libraft_running[1d]) or last_over_time(libraft_groups[1d])
          or last_over_time(ALERTS{alertname="LibraftNodeUnreachable"}[1d]))
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot reach {{ $labels.instance }} of {{ $labels.job }}."
          description: "Check the process, the machine and the network. Look at this alert first. If no node can be reached, the others cannot fire."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftnodeunreachable'

      # Not increase(): a node finds most damage while it starts, so the counter is never seen at zero.
      - alert: LibraftDamageFound
        expr: libraft_damage_found_total > 0
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} has found damaged, lost or outdated data since it started."
          description: "Its log names the damage. Keep its data, because the node repairs them. Replace the disk if this repeats. The alert ends when the process restarts."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftdamagefound'

      # Not increase(), for the same reason.
      - alert: LibraftPossibleDataLoss
        expr: libraft_possible_losses_total > 0
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} has gone on without entries that may have been acknowledged."
          description: "Its log has an error for each time. Keep the data of all nodes, also of those that are down. Check the writes from that time, and repeat the missing ones or restore a backup. The alert ends when the process restarts."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftpossibledataloss'

      # A new client is refused with the seventh power of this ratio: 1 in 78,000 here, and 1 in 128 at 0.5.
      - alert: LibraftSessionFilterFilling
        expr: max by (job) (libraft_session_filter_fill_ratio) > 0.2
        labels: {severity: warning}
        annotations:
          summary: "So many clients of {{ $labels.job }} have expired that new ones begin to get session_expired."
          description: "On a host, the log names the group. Let clients keep their ids or give 'since'. Otherwise, read how to clear the filter in the manual."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftsessionfilterfilling'

      - alert: LibraftReplicasDiverged
        expr: max by (job) (libraft_divergences) > 0
        labels: {severity: critical}
        annotations:
          summary: "The replicas of {{ $labels.job }} differ, so an answer depends on the node that gives it."
          description: "'raftctl verify' names the nodes and the entries. Find the cause in the state machine before you replace any data."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftreplicasdiverged'

      - alert: LibraftRepairStuck
        expr: libraft_repairing == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} has been repairing its data for 5 minutes."
          description: "'raftctl explain' says what it waits for. Start the nodes that are down, and delete no folder. If no node has an intact copy, restore a backup or accept the loss."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftrepairstuck'

      - alert: LibraftWaitsForVoter
        expr: libraft_awaits_voter == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} has found a torn write, and waits for the log of {{ $labels.peer }}."
          description: "The label 'peer' names the voter. Start that voter, because it may have the only copy of an acknowledged write. If it is lost for good, or its repair cannot end, run 'raftctl accept-loss'."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftwaitsforvoter'

      - alert: LibraftNodeAbstains
        expr: libraft_abstaining == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} has not counted as a full voter for 10 minutes."
          description: "'raftctl explain' gives the reason. If it is receiving a large snapshot, wait. Otherwise, start the nodes that are down."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftnodeabstains'

      - alert: LibraftNodeStalled
        expr: libraft_stalled == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} runs, but makes no progress."
          description: "'raftctl explain' names the part that stalls. Repair the disk, the state machine or the network. Restart a process that is stuck."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftnodestalled'

      - alert: LibraftClockOff
        expr: libraft_clock_error_seconds != 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} of {{ $labels.job }} is {{ $value }} s from the rest of the cluster."
          description: "Compare the clocks of all members with a true one. Repair NTP. If a majority is ahead, the time of commands jumps for good."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftclockoff'

      # A rolling restart that changes an option ends earlier.
      - alert: LibraftOptionsDiffer
        expr: max by (job, option) (libraft_option_differs) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The members of {{ $labels.job }} have different values of {{ $labels.option }}."
          description: "'raftctl explain' has both values. Give all members the same one."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftoptionsdiffer'

      - alert: LibraftOutOfSpace
        expr: max by (job, instance) (libraft_out_of_space == 1 or libraft_problem{kind="no_inodes"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The volume of {{ $labels.instance }} of {{ $labels.job }} has no room for more commands, or no free inodes."
          description: "'raftctl explain' says whether bytes or inodes are missing. Enlarge the volume, or remove other files from it. The node resumes by itself."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftoutofspace'

      # The trend counts the node's own data as free, so that the growth of its log between two snapshots is none.
      - alert: LibraftSpaceLow
        expr: >-
          max by (job, instance) (libraft_problem{kind="space_low"}
          or predict_linear((libraft_free_bytes + libraft_data_bytes)[30m:1m], 2 * 3600) < libraft_data_bytes
          and libraft_free_bytes offset 10m)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The volume of {{ $labels.instance }} of {{ $labels.job }} has little room, or will be full within two hours."
          description: "'libraft_free_bytes' and 'libraft_reserve_bytes' show the room. Enlarge the volume before it is full."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftspacelow'

      # A certificate that ends soon must also be older than a day, because short-lived ones always end soon.
      - alert: LibraftCertificateExpires
        expr: >-
          libraft_certificate_expiry_timestamp_seconds - time() <= 0
          or (libraft_certificate_expiry_timestamp_seconds - time() < 7 * 86400
          and libraft_certificate_expiry_timestamp_seconds == libraft_certificate_expiry_timestamp_seconds offset 1d)
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} of {{ $labels.job }} expires within a week, or has expired."
          description: "The node warns in its log. Renew it. No restart is needed."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftcertificateexpires'

      - alert: LibraftWrongSettings
        expr: max by (job, member, kind) (libraft_problem{kind=~"mismatch|loopback|moved|founding_risk|too_old|removed"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The settings of {{ $labels.member }} of {{ $labels.job }} do not fit its cluster: {{ $labels.kind }}."
          description: "'raftctl explain' names the setting. The label 'kind' says whether it is the cluster id, an address or the release, or whether a removed node still runs. Correct it, and keep the data."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftwrongsettings'

      - alert: LibraftFollowerSilent
        expr: >-
          max by (job, follower) (libraft_follower_answers == 0
          or label_replace(libraft_problem{kind=~"unreachable"}, "follower", "$1", "member", "(.*)"))
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.follower }} of {{ $labels.job }} does not answer the leader."
          description: "'raftctl explain' says whether it runs, and what the system reports about the connection. If it is down, start it. If it runs, check its address and the firewall. If it is lost, replace the node or the host."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftfollowersilent'

      - alert: LibraftFollowerRelayed
        expr: max by (job, follower) (libraft_follower_relayed) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.follower }} of {{ $labels.job }} answers the leader only through another member."
          description: "'raftctl explain' names that member. Repair the network between the follower and the leader. Until then, do not stop that member."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftfollowerrelayed'

      - alert: LibraftFollowerBehind
        expr: >-
          max by (job, follower) (
          libraft_follower_match_index < on (job, instance) group_left () (libraft_commit_index offset 1m)
          or libraft_follower_behind == 1
          or label_replace(libraft_problem{kind=~"behind|applying"}, "follower", "$1", "member", "(.*)"))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.follower }} of {{ $labels.job }} has lagged behind its leader for 10 minutes."
          description: "'raftctl status' shows its position, and the progress of a snapshot transfer. If it is receiving a large snapshot, wait. Otherwise, look for a slow disk or network on its machine."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftfollowerbehind'

      - alert: LibraftStateMachineBehind
        # A host has no single index. It is behind if it has more to apply than it has applied in a minute.
        expr: >-
          libraft_applied_index < libraft_commit_index offset 1m
          or libraft_entries_to_apply > 60 * rate(libraft_entries_applied_total[5m])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The state machine of {{ $labels.instance }} is more than a minute behind the log."
          description: "'libraft_apply_seconds' shows how long each batch takes. Make the slow commands faster."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftstatemachinebehind'

      - alert: LibraftLeaderUnstable
        # A host adds up the changes of its groups, so its count is divided by their number.
        expr: >-
          max by (job) (increase(libraft_leader_changes_total[15m]) / (max_over_time(libraft_groups[15m]) > 0)
          or increase(libraft_leader_changes_total[15m]) unless libraft_groups) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has changed its leader several times in 15 minutes."
          description: "Look for a node that keeps restarting, an overloaded machine or a bad network. If messages take long, use a longer election timeout."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftleaderunstable'

      - alert: LibraftSlowDisk
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(libraft_write_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} needs {{ $value | humanizeDuration }} for some writes."
          description: "Find out which other programs use this disk. Move them away, or replace the disk."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftslowdisk'

      # The rest is for hosts of many groups. The counts do not say whether the same groups are affected all the time.
      - alert: LibraftGroupsWithoutLeader
        expr: libraft_groups_without_leader > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} groups on {{ $labels.instance }} of {{ $labels.job }} know no leader, and accept no writes there."
          description: "'raftctl groups' names them. Start the hosts that are down. If all run, check the network between them. If hosts are lost for good, recover."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftgroupswithoutleader'

      - alert: LibraftGroupsFailed
        expr: libraft_groups_by_state{state="failed"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} groups on {{ $labels.instance }} of {{ $labels.job }} have failed."
          description: "'raftctl groups' gives the reasons. Remove the cause, and restart the host."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftgroupsfailed'

      - alert: LibraftGroupsUnhealthy
        expr: libraft_groups_unhealthy > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} groups on {{ $labels.instance }} of {{ $labels.job }} have a problem."
          description: "'raftctl groups' names each group and its problem. Start the hosts that are down, and replace those that are lost."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftgroupsunhealthy'

      - alert: LibraftPlacementNoLeader
        expr: max by (job) (libraft_placement_has_leader) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The placement group of {{ $labels.job }} has no leader, so no group can be created or moved."
          description: "'/ui' of any host names the voters of the placement group. Start them. If most of them are lost for good, recover."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftplacementnoleader'

      - alert: LibraftHostBlocked
        expr: libraft_problem{kind=~"lacks_groups|contradicted|placement_blocked"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.job }} does not follow the placement: {{ $labels.kind }}."
          description: "'raftctl explain' says what the host waits for. Keep its data. Add a new host, stop a removed one, and repair a callback or a disk that hangs."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#librafthostblocked'

      - alert: LibraftReplicasSetAside
        expr: libraft_replicas_set_aside > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.job }} has set {{ $value }} replicas aside."
          description: "'raftctl set-aside' says why. Save what you need, and then discard them."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftreplicassetaside'

      - alert: LibraftStranger
        expr: libraft_stranger > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.job }} meets {{ $labels.peer }}, which belongs to another cluster with the same id."
          description: "The label 'peer' names the stranger. Choose the side that gives way. Run 'kvserver --give-way' on its nodes, or 'raftctl give-way all' on its hosts."
          runbook_url: '{{ or $externalLabels.libraft_manual "file:///usr/share/libraft-cpp/manual" }}/operating/on_call.md#libraftstranger'
