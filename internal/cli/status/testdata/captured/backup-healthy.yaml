capturedAt: '2026-12-30T20:51:11Z'
objects:
- apiVersion: backup.holdfast.dev/v1alpha1
  kind: HoldfastBackupSchedule
  metadata: {name: nightly, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:50:47Z'}
  spec:
    destination:
      s3: {bucket: vault, credentialsSecretRef: {name: vault}, endpoint: 'http://127.20.119.1:3900', region: garage}
    sources:
      garage:
      - clusterRef: {name: demo}
      nats:
      - connectionRef: {name: app}
  status:
    conditions:
    - {message: 'The destination is in GarageCluster default/demo, which it backs up. Use a destination elsewhere, or
        copy the backups there.', reason: InSourceCluster, status: 'False', type: DestinationExternal}
    - {message: Create a HoldfastBackup to back up., reason: OnDemand, status: 'True', type: Ready}
    - {message: 'HoldfastBackup nightly-gctbr: The run is verified.', reason: Completed, status: 'True', type: LastBackupSucceeded}
    - {message: Every source and include pattern has selected a stream or bucket., reason: AllMatched, status: 'True',
      type: SourcesMatched}
    - {message: 'Runs pruned: 0. Runs kept: 2. Expired copies in status.held: 0.', reason: Completed, status: 'True',
      type: Pruned}
    copies:
    - {bytes: 41, checkedAt: '2026-12-30T20:50:56Z', entries: 1, kind: Stream, name: orders, run: 20261230T205105Z-8b34d6ec,
      source: app, startedAt: '2026-12-30T20:51:06Z'}
    - {bytes: 3, checkedAt: '2026-12-30T20:50:56Z', entries: 1, kind: Bucket, name: photos, run: 20261230T205105Z-8b34d6ec,
      source: demo, startedAt: '2026-12-30T20:51:06Z'}
    lastVerified: {bytes: 44, entries: 2, items: 2, name: 20261230T205105Z-8b34d6ec, startedAt: '2026-12-30T20:51:05Z',
      verified: true}
    observedGeneration: 1
    path: default/default/nightly
    runs:
    - {bytes: 44, entries: 2, items: 2, name: 20261230T205054Z-52d62312, scheduleUID: 9261bd07-522a-4e1a-aaba-5fa31eb25005,
      startedAt: '2026-12-30T20:50:55Z', verified: true}
    - {bytes: 44, entries: 2, items: 2, name: 20261230T205105Z-8b34d6ec, scheduleUID: 9261bd07-522a-4e1a-aaba-5fa31eb25005,
      startedAt: '2026-12-30T20:51:06Z', verified: true}
    sources:
    - {kind: GarageCluster, name: demo, namespace: default}
    - {kind: NatsConnection, name: app, namespace: default}
