# Prometheus alerting rules. The chart links each to its section of docs/runbooks.md.
- alert: NatsDataLossSuspected
  expr: |
    max by (kind, namespace, name) (nats_operator_condition{type="Ready", reason="DataLossSuspected"})
  for: 1m
  labels: {severity: critical}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} may have lost its messages.
- alert: NatsJetStreamResourceNotReady
  expr: |
    max by (kind, namespace, name) (nats_operator_condition{
      kind=~"Nats(Connection|Stream|Consumer|KeyValue|ObjectStore|Balancer|SystemBalancer|ClusterEvacuation)",
      type="Ready", status!="True",
      reason!~"DataLossSuspected|OriginUnreachable|Moving|DryRun"
    })
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} is not ready.
- alert: NatsOriginUnreachable
  expr: |
    max by (kind, namespace, name) (nats_operator_condition{type="Ready", reason="OriginUnreachable"})
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} receives nothing from a mirror or source.
- alert: NatsOriginLagging
  expr: |
    max by (kind, namespace, name) (nats_operator_origin_lag_messages) > 10000
  for: 30m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} is far behind a mirror or source.
- alert: NatsStreamMoveStuck
  expr: |
    max by (kind, namespace, name) (nats_operator_condition{reason="Moving"})
  for: 6h
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has been moving streams for six hours.
