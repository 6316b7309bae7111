# Prometheus alerting rules. The chart links each to its section of docs/runbooks.md.
- alert: HoldfastBackupOverdue
  expr: |
    time() > max by (namespace, name) (holdfast_backup_overdue_timestamp_seconds)
  for: 15m
  labels: {severity: critical}
  annotations:
    summary: >-
      Schedule {{ $labels.namespace }}/{{ $labels.name }} has had no complete backup for two of its intervals.
- alert: HoldfastBackupFailed
  expr: |
    max by (namespace, name, reason) (holdfast_backup_condition{type="LastBackupSucceeded", status="False"})
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: >-
      The last backup of schedule {{ $labels.namespace }}/{{ $labels.name }} failed or was partial: {{ $labels.reason }}.
- alert: HoldfastBackupNotPruned
  expr: |
    max by (namespace, name, reason) (
      holdfast_backup_condition{kind="HoldfastBackupSchedule", type="Pruned", status="False"}
    )
  for: 1h
  labels: {severity: warning}
  annotations:
    summary: >-
      Schedule {{ $labels.namespace }}/{{ $labels.name }} cannot remove old runs: {{ $labels.reason }}.
