# Prometheus alert rules for Dohle. They assume one scrape job for each cluster.
groups:
  - name: dohle
    rules:
      - alert: DohleNodeDown
        expr: up == 0 and on (job, instance) last_over_time(dohle_ready[1d])
        for: 2m
        labels: {severity: critical, problem: broker-down}
        annotations:
          summary: The node cannot be scraped.
          repair: dohle help broker-down
      - alert: DohleNodeNotReady
        expr: dohle_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The node is not ready; /readyz gives the reason.
      - alert: DohleNoQuorumLeader
        expr: dohle_quorum_has_leader == 0
        for: 1m
        labels: {severity: critical, problem: quorum-no-leader}
        annotations:
          summary: The node cannot reach an active controller; run dohle explain quorum.
          repair: dohle help quorum-no-leader
      - alert: DohleSeveralActiveControllers
        expr: sum by (job) (dohle_controller_active) > 1
        for: 2m
        labels: {severity: critical, problem: quorum-diverged}
        annotations:
          summary: More than one node reports that it is the active controller.
          repair: dohle help quorum-diverged
      - alert: DohleMetadataLag
        expr: max by (job) (dohle_quorum_high_watermark offset 2m) - on (job) group_right () dohle_quorum_applied_offset > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The node has not applied metadata that was committed two minutes ago.
      - alert: DohleOfflinePartitions
        expr: max by (job) (dohle_cluster_offline_partitions) > 0
        for: 1m
        labels: {severity: critical, problem: partition-offline}
        annotations:
          summary: Partitions have no leader; run dohle explain partition.
          repair: dohle help partition-offline
      - alert: DohleFencedBrokers
        expr: max by (job) (dohle_cluster_fenced_brokers) > 0
        for: 10m
        labels: {severity: warning, problem: broker-down}
        annotations:
          summary: A broker is fenced; run dohle explain broker, or unregister it if it was removed.
          repair: dohle help broker-down
      - alert: DohleUnderMinIsr
        expr: dohle_under_min_isr_partitions > 0
        for: 1m
        labels: {severity: critical, problem: partition-under-replicated}
        annotations:
          summary: Partitions reject writes with acks=all.
          repair: dohle help partition-under-replicated
      - alert: DohleUnderReplicated
        expr: dohle_under_replicated_partitions > 0
        for: 10m
        labels: {severity: warning, problem: partition-under-replicated}
        annotations:
          summary: Replicas are out of sync; run dohle explain partition.
          repair: dohle help partition-under-replicated
      - alert: DohleIsrFlapping
        expr: rate(dohle_isr_shrinks_total[5m]) > 0
        for: 15m
        labels: {severity: warning, problem: partition-under-replicated}
        annotations:
          summary: Followers keep leaving the ISR.
          repair: dohle help partition-under-replicated
      - alert: DohleStorageFailure
        expr: dohle_offline_replicas + dohle_log_directories_offline > 0
        for: 1m
        labels: {severity: critical, problem: replica-offline}
        annotations:
          summary: A log directory or replica is offline; see the log of the node.
          repair: dohle help replica-offline
      # Every problem that makes `dohle cluster health` fail, unless another alert reports it.
      - alert: DohleProblem
        expr: dohle_problems{kind="error", problem!~"disk-full|disk-hung|partition-offline|quorum-no-leader|replica-offline|tier-copy-failing"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The node has the problem {{ $labels.problem }}; dohle repair says where.
          repair: dohle help {{ $labels.problem }}
      - alert: DohleDiskFull
        expr: dohle_log_directory_condition{condition="full"} == 1 or on (job, instance) dohle_log_directories_full > 0
        for: 1m
        labels: {severity: critical, problem: disk-full}
        annotations:
          summary: The directory {{ $labels.directory }} is full and rejects writes; free some space.
          repair: dohle help disk-full
      # The second condition keeps a burst of writes to a nearly empty disk from firing it.
      - alert: DohleDiskFillingUp
        expr: predict_linear(dohle_log_dir_free_bytes[1h], 6 * 3600) < 0 and dohle_log_dir_free_bytes < dohle_log_dir_size_bytes / 2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: At the rate of the last hour, the disk of {{ $labels.directory }} will be full within six hours; dohle topic usage shows which topics grow.
      - alert: DohleRecordsSetAside
        expr: dohle_log_removals_total{action="kept", reason!="outdated"} > 0 unless dohle_log_removals_total == dohle_log_removals_total offset 1h
        labels: {severity: warning, problem: records-set-aside}
        annotations:
          summary: Records were set aside ({{ $labels.reason }}), and may be the only copy; the node's log names their directory.
          repair: dohle help records-set-aside
      - alert: DohleDiskHung
        expr: dohle_log_directory_condition{condition="hung"} == 1
        for: 1m
        labels: {severity: critical, problem: disk-hung}
        annotations:
          summary: Syncs of the directory {{ $labels.directory }} do not return; check its disk.
          repair: dohle help disk-hung
      - alert: DohleDiskPersistentlySlow
        expr: dohle_log_directory_condition{condition="slow"} == 1
        for: 1m
        labels: {severity: warning, problem: disk-slow}
        annotations:
          summary: Syncs of the directory {{ $labels.directory }} keep exceeding dohle.disk.slow.ms; check its disk and its load.
          repair: dohle help disk-slow
      - alert: DohleTieredStorageFailing
        expr: dohle_remote_failing_partitions > 0
        for: 10m
        labels: {severity: warning, problem: tier-copy-failing}
        annotations:
          summary: Segments cannot be copied to or deleted from tiered storage, so the disk fills; run dohle explain partition.
          repair: dohle help tier-copy-failing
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
        labels: {severity: warning, problem: disk-slow}
        annotations:
          summary: The 99th percentile of disk syncs is above 500 ms.
          repair: dohle help disk-slow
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
        # The second line is for a node that hides the names of groups, and the third for partitions whose leader is Apache Kafka.
        expr: |
          (last_over_time(dohle_group_lag_seconds[5m]) > 600 and deriv(dohle_group_lag_seconds[10m]) > -0.1)
          or (dohle_group_lag_max_seconds > 600 and deriv(dohle_group_lag_max_seconds[10m]) > -0.1 unless on (job, instance) dohle_group_members)
          or (dohle_group_lag > 10000 and deriv(dohle_group_lag[10m]) > 0 unless last_over_time(dohle_group_lag_seconds[5m]))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A group is far behind and is not catching up; run dohle group list --lag.
      - alert: DohleConsumerLagUnknown
        expr: dohle_group_lag_unknown > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A partition leader is unreachable, or denies this broker Describe on the topic.
      - alert: DohleLongTransaction
        expr: dohle_transaction_oldest_age_seconds > 1200
        for: 1m
        labels: {severity: warning, problem: transaction-hanging}
        annotations:
          summary: A transaction has blocked read_committed consumers for 20 minutes.
          repair: dohle help transaction-hanging
      - alert: DohleHangingTransaction
        expr: dohle_partitions_with_late_transactions > 0
        for: 5m
        labels: {severity: warning, problem: transaction-hanging}
        annotations:
          summary: A transaction has outlived transaction.max.timeout.ms and blocks read_committed consumers; run dohle explain partition.
          repair: dohle help transaction-hanging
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
