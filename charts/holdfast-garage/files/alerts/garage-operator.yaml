# Prometheus alerting rules. The chart links each to its section of docs/runbooks.md.
- alert: GarageQuorumLost
  expr: |
    max by (kind, namespace, name) (garage_operator_condition{type="QuorumAtRisk", status!="False"})
  for: 5m
  labels: {severity: critical}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has lost a quorum, or no node responds.
- alert: GarageStorageLost
  expr: |
    max by (kind, namespace, name) (garage_operator_condition{
      type="StorageRecoveryReady", reason=~"DataVolumeLost|MetadataVolumeLost|RecoveryBlocked"
    })
  for: 5m
  labels: {severity: critical}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has lost a volume or cannot start a recovery.
- alert: GarageLayoutConflict
  expr: |
    max by (kind, namespace, name) (garage_operator_condition{
      type="StorageTopologyReady", reason=~"LayoutDiverged|ConcurrentLayoutWriter"
    })
  for: 15m
  labels: {severity: critical}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} disagrees with another site on the layout.
- alert: GarageSiteDisconnected
  expr: |
    max by (kind, namespace, name) (garage_operator_condition{
      type=~"RemoteClustersHealthy|GatewayConnected", status!="True"
    })
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} cannot reach another site or its storage cluster.
- alert: GarageDiskFull
  expr: |
    max by (kind, namespace, name) (garage_operator_condition{type="StoragePressure", reason="DiskFull"})
  for: 1m
  labels: {severity: critical}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has a volume that is full and refuses writes.
- alert: GarageDiskAlmostFull
  expr: |
    max by (kind, namespace, name) (garage_operator_condition{type="StoragePressure", reason="LowDiskSpace"})
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has a volume that is at least 90% full.
- alert: GarageMetadataDamaged
  expr: |
    max by (kind, namespace, name) (garage_operator_condition{
      type="StorageRecoveryReady", reason=~"MetadataDamaged|NoIntactMetadata"
    })
  for: 5m
  labels: {severity: critical}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has a node with a damaged metadata database.
- alert: GarageNotFullyReplicated
  expr: |
    max by (kind, namespace, name) (garage_operator_condition{type="FullyReplicated", status!="True"})
  for: 6h
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} may have data that lacks a replica.
- alert: GarageVerificationOverdue
  expr: |
    time() > max by (kind, namespace, name) (garage_operator_verification_overdue_timestamp_seconds)
  for: 6h
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has a node whose verification is overdue.
- alert: GarageBucketAlmostFull
  expr: |
    max by (kind, namespace, name) (garage_operator_condition{type="QuotaAvailable", status="False"})
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} is near a quota, or has reached it.
- alert: GarageBlockResyncErrors
  expr: |
    max by (namespace, pod) (block_resync_errored_blocks{job="garage"}) > 0
  for: 2h
  labels: {severity: warning}
  annotations:
    summary: >-
      Garage Pod {{ $labels.namespace }}/{{ $labels.pod }} cannot resync {{ $value }} blocks.
- alert: GarageS3Errors
  expr: |
    sum by (namespace, pod) (rate(api_s3_error_counter{job="garage", status_code=~"5.."}[5m]))
      / sum by (namespace, pod) (rate(api_s3_request_counter{job="garage"}[5m])) > 0.05
  for: 10m
  labels: {severity: warning}
  annotations:
    summary: >-
      Garage Pod {{ $labels.namespace }}/{{ $labels.pod }} fails {{ $value | humanizePercentage }} of S3 requests.
