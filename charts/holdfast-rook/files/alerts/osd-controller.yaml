# Prometheus alerting rules. The chart links each to its section of docs/runbooks.md.
- alert: RookOSDReplacementBlocked
  expr: |
    max by (namespace, name) (rook_osd_replacement_condition{status="False"})
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: >-
      The replacement of {{ $labels.namespace }}/{{ $labels.name }} needs attention.
- alert: RookOSDWaitingForDisk
  expr: |
    max by (namespace, name) (rook_osd_replacement_condition{reason="ReadyForSwap"})
  for: 5m
  labels: {severity: info}
  annotations:
    summary: >-
      The replacement of {{ $labels.namespace }}/{{ $labels.name }} is waiting for a new disk.
- alert: RookOSDReplacementSlow
  expr: |
    max by (namespace, name, reason) (rook_osd_replacement_condition{
      status="True", reason!~"ReadyForSwap|Completed|Cancelled"
    })
  for: 12h
  labels: {severity: warning}
  annotations:
    summary: >-
      The replacement of {{ $labels.namespace }}/{{ $labels.name }} has been {{ $labels.reason }} for 12 hours.
