# Prometheus alert rules for Dohle. They assume one scrape job for each cluster.
groups:
  - name: dohle
    rules:
      - alert: DohleNodeDown
        expr: up == 0 and on (job, instance) last_over_time(dohle_ready[1d])
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The node cannot be scraped.
      - alert: DohleNodeNotReady
        expr: dohle_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The node is not ready; /readyz gives the reason.
      - alert: DohleNoQuorumLeader
        expr: dohle_quorum_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The node cannot reach an active controller; run dohle explain quorum.
      - alert: DohleSeveralActiveControllers
        expr: sum by (job) (dohle_controller_active) > 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: More than one node reports that it is the active controller.
      - alert: DohleMetadataLag
        expr: max by (job) (dohle_quorum_high_watermark offset 2m) - on (job) group_right () dohle_quorum_applied_offset > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The node has not applied metadata that was committed two minutes ago.
      - alert: DohleOfflinePartitions
        expr: max by (job) (dohle_cluster_offline_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Partitions have no leader; run dohle explain partition.
      - alert: DohleFencedBrokers
        expr: max by (job) (dohle_cluster_fenced_brokers) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A broker is fenced; run dohle explain broker, or unregister it if it was removed.
      - alert: DohleUnderMinIsr
        expr: dohle_under_min_isr_partitions > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Partitions reject writes with acks=all.
      - alert: DohleUnderReplicated
        expr: dohle_under_replicated_partitions > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Replicas are out of sync; run dohle explain partition.
      - alert: DohleIsrFlapping
        expr: rate(dohle_isr_shrinks_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Followers keep leaving the ISR.
      - alert: DohleStorageFailure
        expr: dohle_offline_replicas + dohle_log_directories_offline > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A log directory or replica is offline; see the log of the node.
      - alert: DohleDiskFull
        expr: dohle_log_directory_condition{condition="full"} == 1 or on (job, instance) dohle_log_directories_full > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The directory {{ $labels.directory }} is full and rejects writes; free some space.
      - alert: DohleRecordsSetAside
        expr: dohle_log_removals_total{action="kept", reason!="outdated"} > 0 unless dohle_log_removals_total == dohle_log_removals_total offset 1h
        labels: {severity: warning}
        annotations:
          summary: Records were set aside ({{ $labels.reason }}), and may be the only copy; the node's log names their directory.
      - alert: DohleDiskHung
        expr: dohle_log_directory_condition{condition="hung"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Syncs of the directory {{ $labels.directory }} do not return; check its disk.
      - alert: DohleDiskPersistentlySlow
        expr: dohle_log_directory_condition{condition="slow"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Syncs of the directory {{ $labels.directory }} keep exceeding dohle.disk.slow.ms; check its disk and its load.
      - alert: DohleTieredStorageFailing
        expr: dohle_remote_failing_partitions > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Segments cannot be copied to or deleted from tiered storage, so the disk fills; run dohle explain partition.
      - alert: DohleTieredCopyLagGrowing
        expr: dohle_remote_copy_lag_segments > 10 and min_over_time(dohle_remote_copy_lag_segments[10m]) > dohle_remote_copy_lag_segments offset 20m
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Segments are closed faster than they are copied to tiered storage; run dohle explain partition.
      - alert: DohleTieredReadErrors
        expr: rate(dohle_remote_fetch_errors_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Consumers cannot read from tiered storage; the log of the node names the object.
      - alert: DohleMetadataRejected
        expr: rate(dohle_metadata_refused_total[5m]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Metadata changes fail for lack of disk space or memory.
      - alert: DohleSlowDisk
        expr: histogram_quantile(0.99, rate(dohle_log_sync_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The 99th percentile of disk syncs is above 500 ms.
      - alert: DohleSlowRequests
        expr: rate(dohle_requests_slow_total[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Requests exceed dohle.request.slow.ms.
      - alert: DohleOverloaded
        expr: dohle_horizon_lag_ms > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The node is more than a second behind in reading requests.
      - alert: DohleEventLoopSaturated
        expr: dohle_event_loop_idle_ratio < 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Shard {{ $labels.shard }} is more than 90% busy; raise dohle.shards, or move partitions to other brokers.
      - alert: DohleConsumerLagGrowing
        expr: dohle_group_lag > 10000 and deriv(dohle_group_lag[10m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The lag of a group is large and growing.
      - alert: DohleConsumerLagUnknown
        expr: dohle_group_lag_unknown > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A partition leader is unreachable, or denies this broker Describe on the topic.
      - alert: DohleLongTransaction
        expr: dohle_transaction_oldest_age_seconds > 1200
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A transaction has blocked read_committed consumers for 20 minutes.
      - alert: DohleHangingTransaction
        expr: dohle_partitions_with_late_transactions > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A transaction has outlived transaction.max.timeout.ms and blocks read_committed consumers; run dohle explain partition.
      - alert: DohleFailedLogins
        expr: rate(dohle_sasl_authentications_failed_total[5m]) + rate(dohle_tls_handshakes_failed_total[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: SASL authentications or TLS handshakes keep failing.
      - alert: DohleCertificateExpiring
        expr: dohle_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The certificate of a listener expires within 14 days.
