# Prometheus alerts for any service that serves the /metrics endpoint of libraft. Each cluster needs a job of its own.
# docs/operating/operations.md explains the alerts. On a host, /raft/groups takes the place of /explain: it names the
# groups that have a problem.
groups:
  - name: libraft
    rules:
      - alert: LibraftNoLeader
        expr: max by (job) (libraft_has_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader and accepts no writes."
          description: "Start the nodes that are down. The endpoint /explain of any node says which ones do not answer."

      - alert: LibraftNodeFailed
        expr: libraft_running == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} does not run, although its process does."
          description: "The endpoint /livez?verbose of the node gives the reason. Repair the cause and restart the process."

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
          description: "Check the process, its machine and the network. If all nodes of the job are unreachable, no other alert can fire."

      # Not increase(): a node finds most damage while it starts, so the counter is never seen at zero.
      - alert: LibraftDamageFound
        expr: libraft_damage_found_total > 0
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} has found damaged, lost or outdated data since it started."
          description: "Its log names the damage. Check its disk. Keep its data: the node repairs them from its peers."

      # Not increase(), for the same reason.
      - alert: LibraftPossibleDataLoss
        expr: libraft_possible_losses_total > 0
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} has gone on without entries that may have been acknowledged."
          description: "Its log has an error that names the entries. Keep the data of all nodes, and check the writes from that time."

      # A new client is refused with the seventh power of this ratio: 1 in 78,000 here, and 1 in 128 at 0.5.
      - alert: LibraftSessionFilterFilling
        expr: max by (job) (libraft_session_filter_fill_ratio) > 0.2
        labels: {severity: warning}
        annotations:
          summary: "So many clients of {{ $labels.job }} have expired that new ones begin to get session_expired."
          description: "Let clients keep their ids, or send 'since'. 'raftctl forget-clients' clears the filter; read docs/using/sessions.md first."

      - alert: LibraftReplicasDiverged
        expr: max by (job) (libraft_divergences) > 0
        labels: {severity: critical}
        annotations:
          summary: "The replicas of {{ $labels.job }} differ, so an answer depends on the node that gives it."
          description: "'raftctl verify' names the nodes and the entries. Find the cause in the state machine before you replace any data."

      - alert: LibraftRepairStuck
        expr: libraft_repairing == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} has been repairing its data for 5 minutes."
          description: "The endpoint /explain of the node says what it waits for. Start the nodes that are down, and delete no data."

      - alert: LibraftNodeAbstains
        expr: libraft_abstaining == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} has not counted as a full voter for 10 minutes."
          description: "The cluster tolerates fewer failures. The endpoint /explain of the node gives the reason."

      - alert: LibraftNodeStalled
        expr: libraft_stalled == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} of {{ $labels.job }} runs, but makes no progress."
          description: "The endpoint /explain of the node says whether its disk, its state machine or its network is the cause."

      - alert: LibraftClockOff
        expr: libraft_clock_error_seconds != 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} of {{ $labels.job }} is {{ $value }} s from the rest of the cluster."
          description: "Check the clocks of all members. If a majority of them is ahead, the time of commands jumps for good."

      # A rolling restart that changes an option ends earlier.
      - alert: LibraftOptionsDiffer
        expr: max by (job, option) (libraft_option_differs) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The members of {{ $labels.job }} have different values of {{ $labels.option }}."
          description: "The endpoint /explain of the leader names the members and the values. Give all members the same one."

      - alert: LibraftOutOfSpace
        expr: libraft_out_of_space == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The volume of {{ $labels.instance }} of {{ $labels.job }} has no room for more commands."
          description: "Enlarge the volume, or remove other files from it. The node then resumes by itself."

      # The reserve is smallest just after a snapshot.
      - alert: LibraftSpaceLow
        expr: max_over_time((libraft_free_bytes / libraft_reserve_bytes)[30m:1m]) < 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The volume of {{ $labels.instance }} of {{ $labels.job }} has little more room than its next snapshot needs."
          description: "The node compacts more often, and refuses commands when the room is used up. Enlarge the volume."

      # A certificate that ends soon must also be older than a day, because short-lived ones always end soon.
      - alert: LibraftCertificateExpires
        expr: >-
          libraft_certificate_expiry_timestamp_seconds - time() <= 0
          or (libraft_certificate_expiry_timestamp_seconds - time() < 7 * 86400
          and libraft_certificate_expiry_timestamp_seconds == libraft_certificate_expiry_timestamp_seconds offset 1d)
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} of {{ $labels.job }} expires within a week, or has expired."
          description: "Renew its files. After the end, open connections continue, but no new one succeeds."

      - alert: LibraftFollowerSilent
        expr: libraft_follower_answers == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.follower }} of {{ $labels.job }} does not answer the leader."
          description: "The cluster tolerates fewer failures until it returns. The endpoint /explain of the leader says how many."

      - alert: LibraftFollowerRelayed
        expr: libraft_follower_relayed == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.follower }} of {{ $labels.job }} answers the leader only through another member."
          description: "It fails with that member, which the endpoint /explain of the leader names. Check the network between it and the leader."

      - alert: LibraftFollowerBehind
        expr: >-
          libraft_follower_match_index < on (job, instance) group_left () (libraft_commit_index offset 1m)
          or libraft_follower_behind == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.follower }} of {{ $labels.job }} has lagged behind its leader for 10 minutes."
          description: "It may be receiving a large snapshot. Otherwise, its disk or its network is too slow for the load."

      - alert: LibraftStateMachineBehind
        # A host has no single index. It is behind if it has more to apply than it has applied in a minute.
        expr: >-
          libraft_applied_index < libraft_commit_index offset 1m
          or libraft_entries_to_apply > 60 * rate(libraft_entries_applied_total[5m])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The state machine of {{ $labels.instance }} is more than a minute behind the log."
          description: "Reads on this node wait or are outdated. libraft_apply_seconds shows how long each batch takes."

      - alert: LibraftLeaderUnstable
        # A host adds up the changes of its groups, so its count is divided by their number.
        expr: >-
          max by (job) (increase(libraft_leader_changes_total[15m]) / (max_over_time(libraft_groups[15m]) > 0)
          or increase(libraft_leader_changes_total[15m]) unless libraft_groups) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has changed its leader several times in 15 minutes."
          description: "Look for a slow disk, an overloaded machine or a bad network. If messages take long, use a longer election timeout."

      - alert: LibraftSlowDisk
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(libraft_write_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} needs {{ $value | humanizeDuration }} for some writes."
          description: "Commands wait for the disks of a majority. Check the disk, and which other programs use it."

      # The rest is for hosts of many groups. The counts do not say whether the same groups are affected all the time.
      - alert: LibraftGroupsWithoutLeader
        expr: libraft_groups_without_leader > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} groups on {{ $labels.instance }} of {{ $labels.job }} know no leader, and accept no writes there."
          description: "Start the hosts that are down, and create each group on all of its members. 'raftctl groups' names the groups."

      - alert: LibraftGroupsFailed
        expr: libraft_groups_by_state{state="failed"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} groups on {{ $labels.instance }} of {{ $labels.job }} have failed."
          description: "The endpoint /raft/groups of the host gives the reasons. Repair the cause, and create the groups again or restart the process."

      - alert: LibraftGroupsUnhealthy
        expr: libraft_groups_unhealthy > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} groups on {{ $labels.instance }} of {{ $labels.job }} have a problem."
          description: "They may tolerate fewer failures. The endpoint /raft/groups of the host names each group and its problem."

      - alert: LibraftPlacementNoLeader
        expr: max by (job) (libraft_placement_has_leader) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The placement group of {{ $labels.job }} has no leader, so no group can be created or moved."
          description: "The other groups do not need it. Start the hosts that are down. The endpoint /ui of any host names the voters."

      - alert: LibraftReplicasSetAside
        expr: libraft_replicas_set_aside > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.job }} has set {{ $value }} replicas aside."
          description: "They may have acknowledged writes that the cluster lacks. 'raftctl set-aside' says why. Save what you need, and then discard them."

      - alert: LibraftStranger
        expr: libraft_stranger > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.job }} meets {{ $labels.peer }}, which belongs to another cluster with the same id."
          description: "Both sides may acknowledge writes. Choose the side that sets its data aside, and run 'raftctl give-way all' on its hosts, or 'kvserver --give-way' on its nodes."
