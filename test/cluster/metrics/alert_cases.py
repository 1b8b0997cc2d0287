"""For each alert: its input series, with healthy and with failing values in promtool's notation, one a minute."""
CASES = {
    "DohleNodeDown": [
        ('up{instance="a"}', "1x60", "1 0x59"),
        ('dohle_ready{instance="a"}', "1x60", "1 stale"),
    ],
    "DohleNodeNotReady": [
        ('dohle_ready{instance="a"}', "1x60", "0x60"),
    ],
    "DohleNoQuorumLeader": [
        ('dohle_quorum_has_leader{instance="a"}', "1x60", "0x60"),
    ],
    "DohleSeveralActiveControllers": [
        ('dohle_controller_active{instance="a"}', "1x60", "1x60"),
        ('dohle_controller_active{instance="b"}', "0x60", "1x60"),
    ],
    "DohleMetadataLag": [
        ('dohle_quorum_high_watermark{instance="b"}', "9+9x60", "9+9x60"),
        ('dohle_quorum_applied_offset{instance="a"}', "0+9x60", "9x60"),
    ],
    "DohleOfflinePartitions": [
        ('dohle_cluster_offline_partitions{instance="a"}', "0x60", "1x60"),
    ],
    "DohleFencedBrokers": [
        ('dohle_cluster_fenced_brokers{instance="a"}', "0x60", "1x60"),
    ],
    "DohleUnderMinIsr": [
        ('dohle_under_min_isr_partitions{instance="a"}', "0x60", "1x60"),
    ],
    "DohleUnderReplicated": [
        ('dohle_under_replicated_partitions{instance="a"}', "0x60", "1x60"),
    ],
    "DohleIsrFlapping": [
        ('dohle_isr_shrinks_total{instance="a"}', "5x60", "0+60x60"),
    ],
    "DohleStorageFailure": [
        ('dohle_offline_replicas{instance="a"}', "0x60", "1x60"),
        ('dohle_log_directories_offline{instance="a"}', "0x60", "0x60"),
    ],
    "DohleProblem": [
        ('dohle_problems{instance="a",problem="replica-damaged",kind="error"}', "0x60", "1x60"),
        ('dohle_problems{instance="a",problem="disk-full",kind="error"}', "1x60", "0x60"),
        ('dohle_problems{instance="a",problem="records-set-aside",kind="note"}', "1x60", "0x60"),
    ],
    "DohleDiskFull": [
        ('dohle_log_directories_full{instance="a"}', "0x60", "1x60"),
        ('dohle_log_directory_condition{instance="a",directory="/d",condition="full"}', "0x60", "1x60"),
    ],
    "DohleDiskFillingUp": [
        ('dohle_log_dir_free_bytes{instance="a",directory="/d"}', "4000-1x60", "4000-12x60"),
        ('dohle_log_dir_size_bytes{instance="a",directory="/d"}', "10000x60", "10000x60"),
    ],
    "DohleTieredStorageFailing": [
        ('dohle_remote_failing_partitions{instance="a"}', "0x60", "1x60"),
    ],
    "DohleTieredCopyLagGrowing": [
        ('dohle_remote_copy_lag_segments{instance="a"}', "50x60", "0+1x60"),
    ],
    "DohleTieredReadErrors": [
        ('dohle_remote_fetch_errors_total{instance="a"}', "5x60", "0+60x60"),
    ],
    "DohleRecordsSetAside": [
        ('dohle_log_removals_total{instance="a",reason="diverged",action="kept"}', "0x60", "1x60"),
        ('dohle_log_removals_total{instance="a",reason="outdated",action="kept"}', "0+1x60", "0x60"),
        ('dohle_log_removals_total{instance="a",reason="retention",action="deleted"}', "0+1x60", "0x60"),
    ],
    "DohleDiskHung": [
        ('dohle_log_directory_condition{instance="a",directory="/d",condition="hung"}', "0x60", "1x60"),
    ],
    "DohleDiskPersistentlySlow": [
        ('dohle_log_directory_condition{instance="a",directory="/d",condition="slow"}', "0x60", "1x60"),
    ],
    "DohleMetadataRejected": [
        ('dohle_metadata_refused_total{instance="a"}', "5x60", "0+60x60"),
    ],
    "DohleSlowDisk": [
        ('dohle_log_sync_duration_seconds_bucket{instance="a",le="0.5"}', "0+9x60", "0x60"),
        ('dohle_log_sync_duration_seconds_bucket{instance="a",le="1"}', "0+9x60", "0+9x60"),
        ('dohle_log_sync_duration_seconds_bucket{instance="a",le="+Inf"}', "0+9x60", "0+9x60"),
    ],
    "DohleSlowRequests": [
        ('dohle_requests_slow_total{instance="a"}', "5x60", "0+60x60"),
    ],
    "DohleOverloaded": [
        ('dohle_horizon_lag_ms{instance="a"}', "0x60", "2000x60"),
    ],
    "DohleEventLoopSaturated": [
        ('dohle_event_loop_idle_ratio{instance="a",shard="0"}', "0.3x60", "0.05x60"),
    ],
    "DohleConsumerLagGrowing": [
        ('dohle_group_lag{instance="a"}', "20000+100x60", "1x60"),
        ('dohle_group_lag_seconds{instance="a"}', "5x60", "0+60x60"),
    ],
    "DohleConsumerLagUnknown": [
        ('dohle_group_lag_unknown{instance="a"}', "0x60", "1x60"),
    ],
    "DohleLongTransaction": [
        ('dohle_transaction_oldest_age_seconds{instance="a"}', "60x60", "0+60x60"),
    ],
    "DohleHangingTransaction": [
        ('dohle_partitions_with_late_transactions{instance="a"}', "0x60", "1x60"),
    ],
    "DohleFailedLogins": [
        ('dohle_sasl_authentications_failed_total{instance="a"}', "5x60", "0+60x60"),
        ('dohle_tls_handshakes_failed_total{instance="a"}', "0x60", "0x60"),
    ],
    "DohleCertificateExpiring": [
        ('dohle_tls_certificate_expiry_timestamp_seconds{instance="a"}', "9000000x60", "900000x60"),
    ],
}
