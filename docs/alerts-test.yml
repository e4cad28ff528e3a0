# Tests for alerts.yml, for `promtool test rules` (`make verify` runs it). The first test has no
# problem and no alert. The second one makes the alerts fire, and the others cover outages.
rule_files: [alerts.yml]
evaluation_interval: 15s

tests:
  - name: no alert fires in a healthy cluster, even during a rolling restart
    interval: 15s
    input_series:
      - {series: 'up{job="rove", instance="a"}', values: '1x20 0x2 1x300'}
      - {series: 'rove_node_ready{job="rove", instance="a"}', values: '1x20 _x2 0 1x300'}
      - {series: 'rove_node_ready{job="rove", instance="b"}', values: '1x320'}
      - {series: 'rove_node_draining{job="rove", instance="a"}', values: '0x18 1x1 _x2 0x300'}
      - {series: 'rove_sessions_told_to_go_total{job="rove", instance="a"}', values: '0x17 0+500x2 _x2 0x300'}
      - {series: 'rove_refused_total{job="rove", instance="a", limit="tcp_connections"}', values: '0x20 3x300'}
      - {series: 'rove_refused_total{job="rove", instance="a", limit="tcp_connections_per_network"}', values: '0+9x320'}
      - {series: 'rove_disk_free_bytes{job="rove", instance="a"}', values: '900000000000-1000000x320'}
      - {series: 'rove_disk_low{job="rove", instance="a"}', values: '0x320'}
      - {series: 'rove_log_lines_dropped_total{job="rove", instance="a"}', values: '7x20 _x2 0x300'}
      - {series: 'rove_partitions_restoring{job="rove", instance="a"}', values: '0x320'}
      - {series: 'rove_history_reads_failed_total{job="rove", instance="a"}', values: '0x20 5x300'}
      - {series: 'rove_partitions_filling{job="rove", instance="a"}', values: '1x100 0x220'}
      - {series: 'rove_media_missing_files{job="rove", instance="a"}', values: '9000-10x320'}
      - {series: 'rove_media_damaged_files_total{job="rove", instance="a"}', values: '0x320'}
      - {series: 'rove_backup_interval_seconds{job="rove", instance="a"}', values: '600x320'}
      - {series: 'rove_backup_last_success{job="rove", instance="a"}', values: '0+14x320'}
      - {series: 'rove_backup_interval_seconds{job="rove", instance="b"}', values: '0x320'}
      - {series: 'rove_backup_last_success{job="rove", instance="b"}', values: '0x320'}
      - {series: 'rove_backend_events_lag_seconds{job="rove", instance="a"}', values: '0+15x40 0x280'}
      - {series: 'rove_backend_event_gaps_total{job="rove", instance="a"}', values: '0x320'}
      - {series: 'rove_state_damaged{job="rove", instance="a"}', values: '0x320'}
      - {series: 'rove_clock_far{job="rove", instance="a"}', values: '0x320'}
      - {series: 'rove_clock_off_milliseconds{job="rove", instance="a"}', values: '3x100 2500 3x220'}
      # The test begins at time 0, so these certificates expire after 60 days.
      - {series: 'rove_certificate_expires{job="rove", instance="a"}', values: '5184000x320'}
      # A certificate of six days has two left, and an order fails for ten minutes.
      - {series: 'rove_certificate_begins{job="rove", instance="short"}', values: '-345600x320'}
      - {series: 'rove_certificate_expires{job="rove", instance="short"}', values: '172800x320'}
      - {series: 'rove_acme_failures{job="rove", instance="short"}', values: '0x20 3x10 0x290'}
      - {series: 'rove_node_certificate_expires{job="rove", instance="a"}', values: '5184000x320'}
      - {series: 'rove_node_certificate_expires{job="rove", instance="alone"}', values: '0x320'}
      - {series: 'rove_peer_connected{job="rove", instance="b", peer="1"}', values: '1x20 0x2 1x300'}
      - {series: 'rove_peer_healthy{job="rove", instance="b", peer="1"}', values: '1x20 0x5 1x300'}
      - {series: 'rove_cluster_stall_milliseconds{job="rove", instance="b", node="1", part="log"}', values: '0x40 3500 0x280'}
      - {series: 'rove_cluster_sync_microseconds{job="rove", instance="b", node="1"}', values: '900x40 3500000 900x280'}
      - {series: 'rove_cluster_link_bad{job="rove", instance="b", node="1", peer="3"}', values: '0x22 1 0x298'}
      - {series: 'rove_peer_links{job="rove", instance="b", peer="1"}', values: '1x22 2x300'}
      - {series: 'rove_partition_leader{job="rove", instance="a", partition="1"}', values: '1x19 0 _x2 0x300'}
      - {series: 'rove_partition_leader{job="rove", instance="b", partition="1"}', values: '0x20 1x302'}
      - {series: 'rove_partition_halted{job="rove", instance="b", partition="1"}', values: '0x320'}
      - {series: 'rove_partition_term{job="rove", instance="b", partition="1"}', values: '4x20 5x302'}
      - {series: 'rove_commands_refused_no_leader_total{job="rove", instance="b"}', values: '0x20 7x302'}
      - {series: 'rove_partition_committed_index{job="rove", instance="b", partition="1"}', values: '0+1000x322'}
      - {series: 'rove_partition_applied_index{job="rove", instance="b", partition="1"}', values: '0+1000x322'}
      - {series: 'rove_snapshots_failed_total{job="rove", instance="b"}', values: '0x20 1x302'}
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 5m45s
        exp_samples: []
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples: []
      - expr: count_over_time(ALERTS{alertstate="firing"}[80m])
        eval_time: 80m
        exp_samples: []

  - name: each alert names the cluster and the node that have the problem
    interval: 15s
    input_series:
      - {series: 'up{job="rove", instance="down"}', values: '0x320'}
      - {series: 'rove_node_ready{job="rove", instance="unready"}', values: '0x320'}
      - {series: 'rove_node_ready{job="rove", instance="b"}', values: '1x320'}
      - {series: 'rove_node_draining{job="rove", instance="draining"}', values: '1x320'}
      - {series: 'rove_sessions_told_to_go_total{job="rove", instance="draining"}', values: '0+5x320'}
      - {series: 'rove_sessions_told_to_go_total{job="rove", instance="minority"}', values: '0+5x320'}
      - {series: 'rove_node_draining{job="rove", instance="minority"}', values: '0x320'}
      - {series: 'rove_refused_total{job="rove", instance="crowded", limit="quic_connections"}', values: '0+5x320'}
      # 57.6 GB, of which 10 MB are used every 15 s: full after one day.
      - {series: 'rove_disk_free_bytes{job="rove", instance="filling"}', values: '57600000000-10000000x480'}
      - {series: 'rove_disk_low{job="rove", instance="full"}', values: '1x320'}
      - {series: 'rove_log_lines_dropped_total{job="rove", instance="unread"}', values: '0x280 40x40'}
      - {series: 'rove_partitions_restoring{job="rove", instance="rotten"}', values: '6x320'}
      - {series: 'rove_state_damaged{job="rove", instance="rotten-alone"}', values: '1x320'}
      - {series: 'rove_history_reads_failed_total{job="rove", instance="thin"}', values: '0+3x320'}
      - {series: 'rove_partitions_filling{job="rove", instance="thin"}', values: '1x320'}
      - {series: 'rove_media_missing_files{job="rove", instance="lacks"}', values: '3x320'}
      - {series: 'rove_media_damaged_files_total{job="rove", instance="flips"}', values: '0x20 1x300'}
      - {series: 'rove_media_disk_low{job="rove", instance="tight"}', values: '1x320'}
      - {series: 'rove_backend_events_lag_seconds{job="rove", instance="unheard"}', values: '0+15x320'}
      - {series: 'rove_backend_event_gaps_total{job="rove", instance="unheard"}', values: '6x320'}
      - {series: 'rove_media_bucket_failing{job="rove", instance="unplugged"}', values: '1x320'}
      - {series: 'rove_backup_interval_seconds{job="rove", instance="unsaved"}', values: '600x320'}
      - {series: 'rove_backup_last_success{job="rove", instance="unsaved"}', values: '60x320'}
      - {series: 'rove_backup_stopped{job="rove", instance="unsaved"}', values: '1x320'}
      - {series: 'rove_devices_refused_outdated_total{job="rove", instance="old"}', values: '0+1x320'}
      - {series: 'rove_clock_doubted{job="rove", instance="wrong"}', values: '1x320'}
      - {series: 'rove_clock_off_milliseconds{job="rove", instance="late"}', values: '2500x320'}
      - {series: 'rove_clock_far{job="rove", instance="wrong"}', values: '1x320'}
      # The certificates expire after 20 days.
      - {series: 'rove_certificate_expires{job="rove", instance="old"}', values: '1728000x320'}
      # A certificate of six days has one left.
      - {series: 'rove_certificate_begins{job="rove", instance="late"}', values: '-432000x320'}
      - {series: 'rove_certificate_expires{job="rove", instance="late"}', values: '86400x320'}
      - {series: 'rove_acme_failures{job="rove", instance="late"}', values: '4x320'}
      - {series: 'rove_node_certificate_expires{job="rove", instance="aged"}', values: '1728000x320'}
      - {series: 'rove_peer_connected{job="rove", instance="cut", peer="2"}', values: '0x320'}
      - {series: 'rove_peer_healthy{job="rove", instance="cut", peer="2"}', values: '0x320'}
      - {series: 'rove_peer_connected{job="rove", instance="told", peer="3"}', values: '1x320'}
      - {series: 'rove_peer_healthy{job="rove", instance="told", peer="3"}', values: '0x320'}
      - {series: 'rove_cluster_stall_milliseconds{job="rove", instance="b", node="1", part="log"}', values: '3000+15000x320'}
      - {series: 'rove_cluster_sync_microseconds{job="rove", instance="b", node="2"}', values: '400000x320'}
      - {series: 'rove_cluster_link_bad{job="rove", instance="b", node="1", peer="3"}', values: '1x320'}
      - {series: 'rove_peer_links{job="rove", instance="flaps", peer="4"}', values: '0+1x320'}
      - {series: 'rove_partition_leader{job="rove", instance="none", partition="1"}', values: '0x320'}
      - {series: 'rove_partition_leader{job="rove", instance="one", partition="2"}', values: '1x320'}
      - {series: 'rove_partition_leader{job="rove", instance="two", partition="2"}', values: '1x320'}
      - {series: 'rove_partition_halted{job="rove", instance="halted", partition="5"}', values: '1x320'}
      - {series: 'rove_partition_term{job="rove", instance="elects", partition="3"}', values: '0+1x320'}
      - {series: 'rove_commands_refused_no_leader_total{job="rove", instance="refuses"}', values: '0+1x320'}
      - {series: 'rove_partition_committed_index{job="rove", instance="lags", partition="4"}', values: '0+1000x320'}
      - {series: 'rove_partition_applied_index{job="rove", instance="lags", partition="4"}', values: '0+900x320'}
      - {series: 'rove_snapshots_failed_total{job="rove", instance="sends"}', values: '0+1x320'}
    promql_expr_test:
      - expr: count by (alertname, job, instance, partition, peer, node, part) (ALERTS{alertstate="firing"})
        eval_time: 75m
        exp_samples:
          - {labels: '{alertname="RoveNodeDown", job="rove", instance="down"}', value: 1}
          - {labels: '{alertname="RoveNodeNotReady", job="rove", instance="unready"}', value: 1}
          - {labels: '{alertname="RoveNodeDraining", job="rove", instance="draining"}', value: 1}
          - {labels: '{alertname="RoveSessionsToldToGo", job="rove", instance="minority"}', value: 1}
          - {labels: '{alertname="RoveNodeFull", job="rove", instance="crowded"}', value: 1}
          - {labels: '{alertname="RoveDiskFills", job="rove", instance="filling"}', value: 1}
          - {labels: '{alertname="RoveDiskLow", job="rove", instance="full"}', value: 1}
          - {labels: '{alertname="RoveLogLinesDropped", job="rove", instance="unread"}', value: 1}
          - {labels: '{alertname="RoveStateRestoring", job="rove", instance="rotten"}', value: 1}
          - {labels: '{alertname="RoveHistoryUnreachable", job="rove", instance="thin"}', value: 1}
          - {labels: '{alertname="RoveHistoryStillMoving", job="rove", instance="thin"}', value: 1}
          - {labels: '{alertname="RoveStateDamaged", job="rove", instance="rotten-alone"}', value: 1}
          - {labels: '{alertname="RoveUploadsRefused", job="rove", instance="tight"}', value: 1}
          - {labels: '{alertname="RoveFilesMissing", job="rove", instance="lacks"}', value: 1}
          - {labels: '{alertname="RoveFilesDamaged", job="rove", instance="flips"}', value: 1}
          - {labels: '{alertname="RoveBucketFailing", job="rove", instance="unplugged"}', value: 1}
          - {labels: '{alertname="RoveBackendEventsLate", job="rove", instance="unheard"}', value: 1}
          - {labels: '{alertname="RoveBackendEventsLost", job="rove", instance="unheard"}', value: 1}
          - {labels: '{alertname="RoveBackupOld", job="rove", instance="unsaved"}', value: 1}
          - {labels: '{alertname="RoveBackupStopped", job="rove", instance="unsaved"}', value: 1}
          - {labels: '{alertname="RoveClusterOutdated", job="rove", instance="old"}', value: 1}
          - {labels: '{alertname="RoveClockDoubted", job="rove", instance="wrong"}', value: 1}
          - {labels: '{alertname="RoveClockOff", job="rove", instance="late"}', value: 1}
          - {labels: '{alertname="RoveClockFar", job="rove", instance="wrong"}', value: 1}
          - {labels: '{alertname="RoveCertificateExpires", job="rove", instance="old"}', value: 1}
          - {labels: '{alertname="RoveCertificateExpires", job="rove", instance="late"}', value: 1}
          - {labels: '{alertname="RoveAcmeFails", job="rove", instance="late"}', value: 1}
          - {labels: '{alertname="RoveNodeCertificateExpires", job="rove", instance="aged"}', value: 1}
          - {labels: '{alertname="RovePeerAway", job="rove", instance="cut", peer="2"}', value: 1}
          - {labels: '{alertname="RovePeerNotReady", job="rove", instance="told", peer="3"}', value: 1}
          - {labels: '{alertname="RoveNodeStalls", job="rove", node="1", part="log"}', value: 1}
          - {labels: '{alertname="RoveSyncsSlow", job="rove", node="2"}', value: 1}
          - {labels: '{alertname="RoveLinkBad", job="rove", node="1", peer="3"}', value: 1}
          - {labels: '{alertname="RovePeerFlaps", job="rove", instance="flaps", peer="4"}', value: 1}
          - {labels: '{alertname="RoveNoLeader", job="rove", partition="1"}', value: 1}
          - {labels: '{alertname="RoveNoLeader", job="rove", partition="2"}', value: 1}
          - {labels: '{alertname="RovePartitionHalted", job="rove", instance="halted", partition="5"}', value: 1}
          - {labels: '{alertname="RoveElections", job="rove", partition="3"}', value: 1}
          - {labels: '{alertname="RoveCommandsRefused", job="rove", instance="refuses"}', value: 1}
          - {labels: '{alertname="RoveApplyBehind", job="rove", instance="lags", partition="4"}', value: 1}
          - {labels: '{alertname="RoveSnapshotsFail", job="rove", instance="sends"}', value: 1}

  - name: one stopped node of three is only a warning
    interval: 15s
    input_series:
      - {series: 'up{job="rove", instance="a"}', values: '1x4 0x36'}
      - {series: 'rove_node_ready{job="rove", instance="a"}', values: '1x4 stale'}
      - {series: 'rove_partition_leader{job="rove", instance="a", partition="1"}', values: '1x4 stale'}
      - {series: 'rove_node_ready{job="rove", instance="b"}', values: '1x40'}
      - {series: 'rove_partition_leader{job="rove", instance="b", partition="1"}', values: '0x4 1x36'}
      - {series: 'rove_node_ready{job="rove", instance="c"}', values: '1x40'}
      - {series: 'rove_partition_leader{job="rove", instance="c", partition="1"}', values: '0x40'}
    promql_expr_test:
      - expr: count by (alertname, job, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="RoveNodeDown", job="rove", severity="warning"}', value: 1}

  - name: an outage is critical, whether the nodes are down, wait or disappear, and beside a healthy cluster
    interval: 15s
    input_series:
      - {series: 'up{job="rove-down", instance="a"}', values: '0x40'}
      - {series: 'up{job="rove-down", instance="b"}', values: '0x40'}
      - {series: 'up{job="rove-waits", instance="a"}', values: '1x40'}
      - {series: 'rove_node_ready{job="rove-waits", instance="a"}', values: '0x40'}
      - {series: 'up{job="rove-waits", instance="b"}', values: '1x40'}
      - {series: 'rove_node_ready{job="rove-waits", instance="b"}', values: '0x40'}
      - {series: 'up{job="rove-mixed", instance="a"}', values: '0x40'}
      - {series: 'up{job="rove-mixed", instance="b"}', values: '1x40'}
      - {series: 'rove_node_ready{job="rove-mixed", instance="b"}', values: '0x40'}
      - {series: 'up{job="rove-gone", instance="a"}', values: '1x4 stale'}
      - {series: 'rove_node_ready{job="rove-gone", instance="a"}', values: '1x4 stale'}
      - {series: 'up{job="rove", instance="a"}', values: '1x40'}
      - {series: 'rove_node_ready{job="rove", instance="a"}', values: '1x40'}
    promql_expr_test:
      - expr: count by (alertname, job, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="RoveClusterDown", job="rove-down", severity="critical"}', value: 1}
          - {labels: '{alertname="RoveClusterDown", job="rove-waits", severity="critical"}', value: 1}
          - {labels: '{alertname="RoveClusterDown", job="rove-mixed", severity="critical"}', value: 1}
          - {labels: '{alertname="RoveClusterDown", job="rove-gone", severity="critical"}', value: 1}
          - {labels: '{alertname="RoveNodeDown", job="rove-down", severity="warning"}', value: 2}
          - {labels: '{alertname="RoveNodeNotReady", job="rove-waits", severity="warning"}', value: 2}
          - {labels: '{alertname="RoveNodeDown", job="rove-mixed", severity="warning"}', value: 1}
          - {labels: '{alertname="RoveNodeNotReady", job="rove-mixed", severity="warning"}', value: 1}

  - name: the restart of a single server is no outage
    interval: 15s
    input_series:
      - {series: 'up{job="rove", instance="a"}', values: '1x4 0x1 1x34'}
      - {series: 'rove_node_ready{job="rove", instance="a"}', values: '1x4 stale _ 0 1x33'}
    promql_expr_test:
      - expr: count by (alertname, job, severity) (ALERTS{alertstate="firing"})
        eval_time: 1m45s
        exp_samples: []
      - expr: count by (alertname, job, severity) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: []

  - name: the leaders of two clusters do not add up
    interval: 15s
    input_series:
      - {series: 'rove_partition_leader{job="rove", instance="a", partition="1"}', values: '1x40'}
      - {series: 'rove_partition_leader{job="rove-staging", instance="b", partition="1"}', values: '1x20 0x20'}
    promql_expr_test:
      - expr: count by (alertname, job, severity) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, job, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="RoveNoLeader", job="rove-staging", severity="critical"}', value: 1}
