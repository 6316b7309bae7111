# Prometheus alerting rules. The chart links each to its section of docs/runbooks.md.
- alert: NatsDataLossSuspected
  expr: |
    max by (kind, namespace, name) (nats_operator_condition{type="Ready", reason="DataLossSuspected"})
  for: 1m
  labels: {severity: critical}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} may have lost its messages.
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
- alert: NatsStreamAlmostFull
  expr: |
    max by (kind, namespace, name) (nats_operator_condition{kind!="NatsAccount", type="QuotaAvailable", status="False"})
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} is at or near a limit at which clients are refused.
- alert: NatsConsumerGaveUpMessages
  expr: |
    max by (kind, namespace, name) (nats_operator_consumer_given_up_messages) > 0
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has given up messages that its application failed on.
- alert: NatsConsumerNotAdvancing
  expr: |
    max by (kind, namespace, name) (nats_operator_consumer_stalled_messages) > 0
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has a backlog, and acknowledges no messages.
