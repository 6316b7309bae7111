capturedAt: '2026-12-30T20:34:54Z'
objects:
- apiVersion: backup.holdfast.dev/v1alpha1
  kind: HoldfastBackup
  metadata: {name: nightly-1, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:34:50Z'}
  spec: {scheduleName: nightly}
  status:
    conditions:
    - {message: 'The result is partial. Stream retired/*: NatsConnection default/retired does not exist. Create or repair
        NatsConnection default/retired. Check its state: kubectl describe natsconnection retired -n default. Repair or
        exclude what status.missing names, and check that the Job can reach it. Create another HoldfastBackup, or delete
        this one: kubectl delete holdfastbackup nightly-1 -n default', reason: SourceFailed, status: 'False', type: Ready}
    - {message: Every source and include pattern has selected a stream or bucket., reason: AllMatched, status: 'True',
      type: SourcesMatched}
    - {message: 'Stream retired/*: NatsConnection default/retired does not exist. Create or repair NatsConnection default/retired.
        Check its state: kubectl describe natsconnection retired -n default.', reason: SourceFailed, status: 'False',
      type: Verified}
    - {message: 'Runs pruned: 0. Runs kept: 1. Expired copies in status.held: 0.', reason: Completed, status: 'True',
      type: Pruned}
    - {message: 'The result is partial. Stream retired/*: NatsConnection default/retired does not exist. Create or repair
        NatsConnection default/retired. Check its state: kubectl describe natsconnection retired -n default. Repair or
        exclude what status.missing names, and check that the Job can reach it. Create another HoldfastBackup, or delete
        this one: kubectl delete holdfastbackup nightly-1 -n default', reason: Failed, status: 'True', type: Stalled}
    copies:
    - {kind: Stream, name: '*', source: retired}
    - {bytes: 37, checkedAt: '2026-12-30T20:34:52Z', entries: 1, kind: Stream, name: PAY, run: 20261230T203551Z-9ee0a340,
      source: app, startedAt: '2026-12-30T20:34:51Z'}
    - {checkedAt: '2026-12-30T20:34:52Z', kind: Stream, name: events, run: 20261230T203551Z-9ee0a340, source: app, startedAt: '2026-12-30T20:34:51Z'}
    destination:
      s3: {bucket: vault, credentialsSecretRef: {name: vault}, endpoint: 'http://127.32.118.1:3900', region: garage}
    failure: {message: 'Stream retired/*: NatsConnection default/retired does not exist. Create or repair NatsConnection
        default/retired. Check its state: kubectl describe natsconnection retired -n default.', reason: SourceFailed}
    finishedAt: '2026-12-30T20:35:52Z'
    items:
    - {bytes: 37, entries: 1, kind: Stream, name: PAY, run: 20261230T203551Z-9ee0a340, source: app}
    - {kind: Stream, name: events, run: 20261230T203551Z-9ee0a340, source: app}
    job: {serial: 3}
    missing:
    - {kind: Stream, name: '*', problem: 'NatsConnection default/retired does not exist. Create or repair NatsConnection
        default/retired. Check its state: kubectl describe natsconnection retired -n default', source: retired}
    observedGeneration: 1
    path: default/default/nightly
    phase: Partial
    run: 20261230T203551Z-9ee0a340
    runs:
    - {bytes: 37, entries: 1, items: 2, name: 20261230T203551Z-9ee0a340, partial: true, scheduleUID: e873c984-aa80-4f53-8322-d928b82396ae,
      startedAt: '2026-12-30T20:34:51Z', verified: true}
    startedAt: '2026-12-30T20:35:51Z'
    total: {bytes: 37, entries: 1, items: 2}
    waits:
    - cause: 'The result is partial. Stream retired/*: NatsConnection default/retired does not exist. Create or repair
        NatsConnection default/retired. Check its state: kubectl describe natsconnection retired -n default.'
      deadline: '2026-12-30T20:35:52Z'
      gate: RunSucceeded
      reason: Failed
      needsUser: true
      operation: Backup
      remedies:
      - {description: 'Repair or exclude what status.missing names, and check that the Job can reach it', discards: false}
      - command: [kubectl, delete, holdfastbackup, nightly-1, -n, default]
        description: Create another HoldfastBackup, or delete this one
        discards: false
      since: '2026-12-30T20:35:52Z'
      step: Partial
- apiVersion: backup.holdfast.dev/v1alpha1
  kind: HoldfastBackupSchedule
  metadata: {name: nightly, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:34:50Z'}
  spec:
    destination:
      s3: {bucket: vault, credentialsSecretRef: {name: vault}, endpoint: 'http://127.32.118.1:3900', region: garage}
    retention: {keepLast: 1}
    sources:
      nats:
      - connectionRef: {name: app}
      - connectionRef: {name: retired}
  status:
    conditions:
    - {message: 'The destination''s address matches no source, Service or Ingress.', reason: External, status: 'True',
      type: DestinationExternal}
    - {message: 'NatsConnection default/retired does not exist. Create or repair NatsConnection default/retired. Check
        its state: kubectl describe natsconnection retired -n default', reason: SourceNotReady, status: 'False', type: Ready}
    - {message: 'HoldfastBackup nightly-1: The result is partial. Stream retired/*: NatsConnection default/retired does
        not exist. Create or repair NatsConnection default/retired. Check its state: kubectl describe natsconnection retired
        -n default.', reason: SourceFailed, status: 'False', type: LastBackupSucceeded}
    - {message: Every source and include pattern has selected a stream or bucket., reason: AllMatched, status: 'True',
      type: SourcesMatched}
    - {message: 'Runs pruned: 0. Runs kept: 1. Expired copies in status.held: 0.', reason: Completed, status: 'True',
      type: Pruned}
    - {message: 'HoldfastBackup nightly-1: The result is partial. Stream retired/*: NatsConnection default/retired does
        not exist. Create or repair NatsConnection default/retired. Check its state: kubectl describe natsconnection retired
        -n default. Repair or exclude what status.missing names, and check that the Job can reach it. When the cause is
        fixed, back up again: kubectl holdfast backup nightly -n default', reason: LastBackupFailed, status: 'True', type: Stalled}
    copies:
    - {kind: Stream, name: '*', source: retired}
    - {bytes: 37, checkedAt: '2026-12-30T20:34:52Z', entries: 1, kind: Stream, name: PAY, run: 20261230T203551Z-9ee0a340,
      source: app, startedAt: '2026-12-30T20:34:51Z'}
    - {checkedAt: '2026-12-30T20:34:52Z', kind: Stream, name: events, run: 20261230T203551Z-9ee0a340, source: app, startedAt: '2026-12-30T20:34:51Z'}
    observedGeneration: 1
    path: default/default/nightly
    runs:
    - {bytes: 37, entries: 1, items: 2, name: 20261230T203551Z-9ee0a340, partial: true, scheduleUID: e873c984-aa80-4f53-8322-d928b82396ae,
      startedAt: '2026-12-30T20:34:51Z', verified: true}
    sources:
    - {kind: NatsConnection, name: app, namespace: default}
    - {kind: NatsConnection, name: retired, namespace: default}
    waits:
    - cause: 'HoldfastBackup nightly-1: The result is partial. Stream retired/*: NatsConnection default/retired does not
        exist. Create or repair NatsConnection default/retired. Check its state: kubectl describe natsconnection retired
        -n default.'
      deadline: '2026-12-30T20:35:52Z'
      gate: LastBackupSucceeded
      reason: LastBackupFailed
      needsUser: true
      operation: Backup
      remedies:
      - {description: 'Repair or exclude what status.missing names, and check that the Job can reach it', discards: false}
      - command: [kubectl, holdfast, backup, nightly, -n, default]
        description: When the cause is fixed, back up again
        discards: false
      since: '2026-12-30T20:35:52Z'
    - cause: NatsConnection default/retired does not exist
      deadline: '2026-12-30T20:49:50Z'
      gate: SourceReady
      reason: SourceNotReady
      needsUser: false
      operation: Reconcile
      remedies:
      - command: [kubectl, describe, natsconnection, retired, -n, default]
        description: Create or repair NatsConnection default/retired. Check its state
        discards: false
      since: '2026-12-30T20:34:50Z'
