# Alert rules for Prometheus: `rule_files: [alerts.yml]`. reference/alerts.md is generated from this
# file, with the comments of the rules. alerts-test.yml tests when each alert fires and when not
# (`make verify` runs it).
#
# The rules expect one scrape job for each cluster, with a name that begins with "rove" and an
# interval of 15 s. Every aggregation keeps the label `job`, so that clusters do not mix.
groups:
  - name: rove-node
    rules:
      - alert: RoveNodeDown
        # The other nodes serve meanwhile. If they cannot, RoveClusterDown or RoveNoLeader fires.
        expr: up{job=~"rove.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          action: Start the node, or replace it if its disk is lost. Do not stop another node before it is ready again.

      - alert: RoveNodeNotReady
        expr: rove_node_ready == 0
        # A restart takes seconds. A node that was offline for long must catch up first.
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          action: Request /readyz of the node. It returns the reason.

      - alert: RoveNodeDraining
        expr: rove_node_draining == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has been draining for a quarter of an hour"
          action: If this is not intended, run `rove-server cluster drain --undo` on the node.

      - alert: RoveSessionsToldToGo
        expr: increase(rove_sessions_told_to_go_total[5m]) > 0 unless max_over_time(rove_node_draining[10m]) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot take messages and asks its sessions to reconnect to other nodes"
          action: The node reaches no majority, or its disk is almost full or hangs. `rove-server cluster status` says which. See docs/operating/failover.md.

      - alert: RoveNodeFull
        # These are the limits of the whole node. A single network or account cannot reach them.
        expr: sum by (job, instance) (increase(rove_refused_total{limit=~"quic_connections|websockets|tcp_connections|http_requests|passwords"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is full and refuses clients"
          action: Add a node, or raise the limit in docs/reference/limits.md that has a setting.

      - alert: RoveLogLinesDropped
        expr: increase(rove_log_lines_dropped_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops lines of its log"
          action: Check the reader of its standard error, such as journald or the container runtime, and the disk of the log. Or lower log_level.

      - alert: RoveDiskFills
        expr: predict_linear(rove_disk_free_bytes[6h], 3 * 86400) < 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} will be full within three days"
          action: Use a larger disk, or move other data away from this one.

      - alert: RoveDiskLow
        expr: rove_disk_low == 1
        labels: {severity: critical}
        annotations:
          summary: "the disk of {{ $labels.instance }} is almost full: the node rejects messages and leads no partition"
          action: Free some space outside of data_dir. The node recovers when the free space is 1.25 times disk_reserve.

      - alert: RoveUploadsRefused
        expr: rove_media_disk_low == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no room for uploads"
          action: Free some space on the disk of the files, use an object store, or lower disk_reserve. Uploads need 10 times disk_reserve. See docs/operating/files.md.

      - alert: RoveFilesMissing
        # A new node may copy for hours. That is no problem while the number falls.
        expr: rove_media_missing_files > 0 and delta(rove_media_missing_files[15m]) >= 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks {{ $value }} files, and does not get them from other nodes"
          action: Start the other nodes, free disk space, or restore the files from a backup. The log of the node says which. See docs/operating/files.md.

      - alert: RoveFilesDamaged
        expr: increase(rove_media_damaged_files_total[6h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found files with a wrong hash"
          action: The node copies them from other nodes. Check its disk, and run `rove-server media check`. See docs/operating/files.md.

      - alert: RoveBucketFailing
        expr: rove_media_bucket_failing == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use the object store: old files cannot be downloaded"
          action: The log of the node has the reason. New files stay on its disk, so watch the free space. See docs/operating/files.md.

      - alert: RoveBackendEventsLate
        expr: rove_backend_events_lag_seconds > 900
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "events have waited at {{ $labels.instance }} for a backend's webhook for 15 minutes"
          action: Run `rove-server admin bot lag NAME`, which shows the error. The events are lost after seven days. See docs/backend/events.md.

      - alert: RoveBackendEventsLost
        # After a restore, the counter has risen before the first scrape.
        expr: increase(rove_backend_event_gaps_total[6h]) > 0
          or (rove_backend_event_gaps_total > 0 unless rove_backend_event_gaps_total offset 6h)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found a gap in the events of a backend"
          action: Tell the app's team. docs/backend/events.md says how the backend catches up.

      - alert: RoveBackupOld
        expr: time() - rove_backup_last_success > 3 * (rove_backup_interval_seconds > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not written a backup for three intervals, or has written none"
          action: Run `rove-server backup run` on the node. If it fails, it prints the reason. See docs/operating/backup.md.

      - alert: RoveBackupStopped
        expr: rove_backup_stopped == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports that the backups of the cluster have stopped"
          action: Run `rove-server cluster status`, which names the cause and the command that continues them. See docs/operating/backup.md.

      - alert: RoveClusterOutdated
        expr: increase(rove_devices_refused_outdated_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "devices that connect to {{ $labels.instance }} know a later restore of the cluster"
          action: If a restored cluster has replaced this one, stop this node. See docs/operating/backup.md.

      - alert: RoveStateRestoring
        expr: rove_partitions_restoring > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} copies its state from the others: files were damaged, or it has missed too much"
          action: If its log names damaged files, check the disk with dmesg and smartctl. The node recovers without your help.

      - alert: RoveHistoryUnreachable
        expr: rate(rove_history_reads_failed_total[1m]) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot read sharded history from the nodes that have them"
          action: Run `rove-server cluster status` on this node, and start the nodes that it names. See docs/operating/scaling.md.

      - alert: RoveHistoryStillMoving
        expr: rove_partitions_filling > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has been copying history for an hour"
          action: Run `rove-server cluster status`. If the percentage does not rise, check the free disk space and the network. See docs/operating/scaling.md.

      - alert: RoveStateDamaged
        expr: rove_state_damaged == 1
        labels: {severity: critical}
        annotations:
          summary: "files of {{ $labels.instance }} are damaged, and no other node has a copy"
          action: Check the disk, and restore a backup with `rove-server restore`.

      - alert: RoveClockOff
        expr: rove_clock_off_milliseconds > 2000
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the clock skew between {{ $labels.instance }} and the other nodes is {{ $value }} ms"
          action: Synchronize the clock by NTP, with chrony or systemd-timesyncd. From 10 s on, the node leads no partition.

      - alert: RoveClockFar
        expr: rove_clock_far == 1
        labels: {severity: critical}
        annotations:
          summary: "the clock of {{ $labels.instance }} is wrong by more than 10 s: the node leads no partition"
          action: Set the clock, and synchronize it by NTP, with chrony or systemd-timesyncd.

      - alert: RoveClockDoubted
        expr: rove_clock_doubted == 1 or rove_log_ahead_seconds > 600
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the clock of {{ $labels.instance }} is far from its last known time"
          action: Check the clock, and run `rove-server doctor`, which says how to go on. See docs/operating/safeguards.md.

      - alert: RoveAcmeFails
        expr: rove_acme_failures > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports that the certificate for clients cannot be ordered"
          action: Read the reason in `rove-server cluster status`, repair it, and run `rove-server reload`. See docs/operating/certificates.md.

      - alert: RoveCertificateExpires
        # It fires only in the last fifth of the certificate's life: ACME renews with a third left.
        expr: rove_certificate_expires - time() < 30 * 86400 unless rove_certificate_expires - time() > (rove_certificate_expires - rove_certificate_begins) / 5
        labels: {severity: warning}
        annotations:
          summary: "the certificate for clients at {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          action: With ACME, see `rove-server cluster status`. Otherwise replace tls_cert on every node, and reload. The alert ends only after the reload. See docs/operating/certificates.md.

      - alert: RoveNodeCertificateExpires
        # The metric is 0 for a node without [cluster], which has no such certificate.
        expr: rove_node_certificate_expires > 0 and rove_node_certificate_expires - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "the certificate of {{ $labels.instance }} for other nodes expires within 30 days"
          action: With cluster.ca_key, see the log. Otherwise replace it with one from `rove-server pki node`.

  - name: rove-cluster
    rules:
      - alert: RoveClusterDown
        # It also covers a single server. If the nodes disappear from service discovery, as pods do
        # that cannot start, it fires for an hour.
        expr: count by (job) (up{job=~"rove.*"} == 0 or last_over_time(rove_node_ready[1h]))
          unless on (job) rove_node_ready == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "no node of {{ $labels.job }} is ready"
          action: Start the nodes. If they run, request /readyz of each, which returns the reason. If they are ready, check that Prometheus can scrape them.

      - alert: RovePeerAway
        expr: rove_peer_connected == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not connected to node {{ $labels.peer }}"
          action: Start that node, or repair the network between the two. Two of three nodes must run.

      - alert: RovePeerNotReady
        expr: rove_peer_healthy == 0 and rove_peer_connected == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "node {{ $labels.peer }} reports to {{ $labels.instance }} that it is not ready"
          action: Request /readyz of node {{ $labels.peer }}. It returns the reason.

      - alert: RoveNodeStalls
        expr: max by (job, node, part) (rove_cluster_stall_milliseconds) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "node {{ $labels.node }} of {{ $labels.job }} has a hanging disk or a stuck thread ({{ $labels.part }}: {{ $value }} ms)"
          action: Check the disk and the load of that node. The others serve meanwhile, unless they are slow too. See docs/operating/failover.md.

      - alert: RoveSyncsSlow
        expr: max by (job, node) (avg_over_time(rove_cluster_sync_microseconds[2m])) > 250000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the disk of node {{ $labels.node }} of {{ $labels.job }} is slow: its users wait for each message"
          action: Run `rove-server doctor` on that node. Use a faster disk, or move other work away from it.

      - alert: RoveLinkBad
        expr: max by (job, node, peer) (rove_cluster_link_bad) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the link between nodes {{ $labels.node }} and {{ $labels.peer }} of {{ $labels.job }} is broken, lossy or very slow"
          action: Repair the network between the two. Do not stop another node before that.

      - alert: RovePeerFlaps
        expr: delta(rove_peer_links[15m]) > 5
        labels: {severity: warning}
        annotations:
          summary: "the connection between {{ $labels.instance }} and node {{ $labels.peer }} is unstable"
          action: Check the network between the two nodes, and the logs of both.

      - alert: RoveNoLeader
        # While leaders change, there can be two or none for a moment. Also, nodes are not scraped
        # at the same instant.
        expr: sum by (job, partition) (rove_partition_leader) != 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "partition {{ $labels.partition }} of {{ $labels.job }} has {{ $value }} leaders"
          action: Run `rove-server cluster status`. A partition has a leader only while a majority of its nodes is ready.

      - alert: RovePartitionHalted
        expr: rove_partition_halted == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot apply an entry of partition {{ $labels.partition }}, and rejects its messages"
          action: Install a newer release. It continues with this entry. If there is none, report a bug with the log of the node.

      - alert: RoveElections
        expr: max by (job, partition) (delta(rove_partition_term[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: "partition {{ $labels.partition }} of {{ $labels.job }} keeps electing new leaders"
          action: Look for a slow disk, a slow network, or a node that keeps restarting.

      - alert: RoveCommandsRefused
        expr: rate(rove_commands_refused_no_leader_total[1m]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} rejects messages because it reaches no leader"
          action: Repair the network between the nodes, or start the other nodes. Clients retry rejected messages.

      - alert: RoveApplyBehind
        expr: rove_partition_committed_index - rove_partition_applied_index > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lags by {{ $value }} entries in partition {{ $labels.partition }}"
          action: The CPU or the disk of the node is too slow for the load. Use a faster one.

      - alert: RoveSnapshotsFail
        expr: increase(rove_snapshots_failed_total[30m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot send snapshots to another node"
          action: Check the log of the node that should receive them.
