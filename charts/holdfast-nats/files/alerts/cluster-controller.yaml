# Prometheus alerting rules. The chart links each to its section of docs/runbooks.md.
- alert: NatsQuorumLost
  expr: |
    max by (kind, namespace, name) (nats_operator_condition{
      kind="NatsCluster", type="Ready", reason="QuorumUnavailable"
    })
  for: 5m
  labels: {severity: critical}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has lost its quorum.
- alert: NatsReplicaDamaged
  expr: |
    max by (kind, namespace, name) (nats_operator_condition{type="ReplicasAgree", status="False"})
  for: 1m
  labels: {severity: critical}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has a damaged replica.
- alert: NatsDiskLost
  expr: |
    max by (kind, namespace, name, member, data) (nats_operator_lost_data)
  for: 1m
  labels: {severity: critical}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has lost {{ $labels.data }}
      with the disk of {{ $labels.member }}.
- alert: NatsReplicaSuspected
  expr: |
    max by (kind, namespace, name) (nats_operator_condition{type="ReplicasAgree", reason="DamageSuspected"})
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has replicas that differ without an explanation.
- alert: NatsVerificationOverdue
  expr: |
    time() > max by (kind, namespace, name) (nats_operator_verification_overdue_timestamp_seconds)
  for: 6h
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has a server whose verification is overdue.
- alert: NatsStorageWriteFailed
  expr: |
    max by (kind, namespace, name) (nats_operator_condition{type="StoragePressure", reason="WriteFailed"})
  for: 1m
  labels: {severity: critical}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has a server that cannot write to its storage.
- alert: NatsStorageFull
  expr: |
    max by (kind, namespace, name) (nats_operator_condition{type="StoragePressure", reason="Full"})
  for: 1m
  labels: {severity: critical}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has a server that is full and refuses writes.
- alert: NatsStorageAlmostFull
  expr: |
    max by (kind, namespace, name) (nats_operator_condition{
      type="StoragePressure", reason=~"AlmostFull|LimitExceedsCapacity|AccountAlmostFull"
    })
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} may run out of JetStream storage.
- alert: NatsSizeLimitNear
  expr: |
    max by (kind, namespace, name) (nats_operator_condition{reason=~"ConsumerLimitNear|ExporterTooSmall"})
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} is outgrowing its exporter or a limit of consumers.
- alert: NatsLinkDown
  expr: |
    max by (kind, namespace, name) (nats_operator_condition{type=~"(Gateways|Leafnodes)Connected", status="False"})
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has a disconnected gateway or leaf remote.
