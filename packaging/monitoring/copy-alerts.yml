# Prometheus rules for the --metrics-file of dohle backup create and dohle mirror run.
groups:
  - name: dohle-copies
    rules:
      - alert: DohleBackupStale
        expr: time() - dohle_copy_last_success_timestamp_seconds{kind="backup"} > 3600
        labels: {severity: warning}
        annotations:
          summary: The latest restore point is more than an hour old.
      - alert: DohleMirrorStale
        expr: time() - dohle_copy_last_success_timestamp_seconds{kind="mirror"} > 300 or dohle_copy_stopped > 0
        labels: {severity: warning}
        annotations:
          summary: A mirror is five minutes behind, or has stopped a partition; run dohle mirror status.
