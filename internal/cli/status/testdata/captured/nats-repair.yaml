capturedAt: '2026-12-30T20:46:38Z'
objects:
- apiVersion: cluster.nats.mikluko.io/v1beta1
  kind: NatsCluster
  metadata: {name: demo, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:45:01Z'}
  spec:
    jetstream:
      volumeClaimTemplate:
        spec:
          resources:
            requests: {storage: 20Gi}
    replicas: 3
    version: 2.15.3
  status:
    conditions:
    - {message: 2 of 3 servers ready, reason: QuorumAvailable, status: 'True', type: Ready}
    - {message: 4 Raft groups have a member offline on demo-0, reason: MembersOffline, status: 'False', type: Settled}
    - {message: All servers match the spec., reason: UpToDate, status: 'False', type: Progressing}
    - {message: 'stream $G/orders: demo-0 has corrupt data in 2.blk (sequence 628); stream $G/payments: demo-0 has corrupt
        data in 1.blk (sequence 210)', reason: MessagesMissing, status: 'False', type: ReplicasAgree}
    config: {appliedBy: Restart, revision: 9d39978770}
    damagedStreams:
    - absent: 1
      account: $G
      created: '2026-12-30T20:45:05.63667962Z'
      damaged: [demo-0]
      examination: aba5db90
      id: 7e60982a
      intact: [demo-1, demo-2]
      intactProcesses: [NAWUKA66RZEETUCMMJW24F7HNNF5FFWQXQDW7ASCBBAR662BBSUWUCBG, NCPVBBTAV3XRNG7XMYDUDQ5NALJHQQXV3VNTEKJY7EBGG3RVI7MRR4QR]
      message: 'stream $G/orders: demo-0 has corrupt data in 2.blk (sequence 628)'
      reason: MessagesMissing
      scans:
      - {corrupt: true, corruptBlocks: 1, damage: corrupt data in 2.blk (sequence 628), discards: 1, server: demo-0, unreadable: 1}
      - {discards: 0, server: demo-1}
      - {discards: 0, server: demo-2}
      stream: orders
    - absent: 1
      account: $G
      created: '2026-12-30T20:45:13.175069808Z'
      damaged: [demo-0]
      examination: aba5db90
      id: dabaccab
      intact: [demo-1, demo-2]
      intactProcesses: [NAWUKA66RZEETUCMMJW24F7HNNF5FFWQXQDW7ASCBBAR662BBSUWUCBG, NCPVBBTAV3XRNG7XMYDUDQ5NALJHQQXV3VNTEKJY7EBGG3RVI7MRR4QR]
      message: 'stream $G/payments: demo-0 has corrupt data in 1.blk (sequence 210)'
      reason: MessagesMissing
      scans:
      - {corrupt: true, corruptBlocks: 1, damage: corrupt data in 1.blk (sequence 210), discards: 1, server: demo-0, unreadable: 1}
      - {discards: 0, server: demo-1}
      - {discards: 0, server: demo-2}
      stream: payments
    endpoints: {client: 'nats://demo.default.svc:4222', monitor: 'http://demo-headless.default.svc:8222'}
    jetstream:
      limits: {maxFileStore: 19Gi, maxMemoryStore: 3Gi}
      metaLeader: demo-1
    observedGeneration: 1
    readyReplicas: 2
    repair:
      groups:
      - account: $G
        keep: [demo-1, demo-2]
        messages: {lastSequence: 900}
        raftGroup: S-R3F-n7f0LNKm
        rebuild: [demo-0]
        stream: orders
      - account: $G
        keep: [demo-1, demo-2]
        messages: {lastSequence: 900}
        raftGroup: S-R3F-QZDO45t0
        rebuild: [demo-0]
        stream: payments
      podUID: a1384c41-a692-4c8c-b186-835da42a191f
      server: demo-0
      since: '2026-12-30T20:46:20Z'
    replicas: 3
    servers:
    - {configRevision: 9d39978770, inventoryVolumeUID: 353944ae-8951-4bf5-b45e-dcae93de8def, message: Pod demo-0-0 is
        shutting down, name: demo-0, ready: false, unsettled: true, version: 2.15.3, volumeUID: 353944ae-8951-4bf5-b45e-dcae93de8def}
    - {configRevision: 9d39978770, inventoryVolumeUID: f97421e4-74bc-4cd7-a47d-6a6862415eaa, name: demo-1, ready: true,
      version: 2.15.3, volumeUID: f97421e4-74bc-4cd7-a47d-6a6862415eaa}
    - {configRevision: 9d39978770, inventoryVolumeUID: 4058b8d7-c22a-457e-823f-113303590f80, name: demo-2, ready: true,
      version: 2.15.3, volumeUID: 4058b8d7-c22a-457e-823f-113303590f80}
    verification:
      members:
      - {createdAt: '2026-12-30T20:45:02Z', message: stream $G/orders has corrupt data in 2.blk (sequence 628); stream
          $G/payments has corrupt data in 1.blk (sequence 210), name: demo-0, result: Damaged, startedAt: '2026-12-30T20:45:51Z',
        verifiedAt: '2026-12-30T20:45:58Z'}
      - {createdAt: '2026-12-30T20:45:02Z', message: 'intact file streams: 2', name: demo-1, result: Verified, startedAt: '2026-12-30T20:46:00Z',
        verifiedAt: '2026-12-30T20:46:05Z'}
      - {createdAt: '2026-12-30T20:45:02Z', message: 'intact file streams: 2', name: demo-2, result: Verified, startedAt: '2026-12-30T20:46:07Z',
        verifiedAt: '2026-12-30T20:46:12Z'}
      request: '1'
      requestedAt: '2026-12-30T20:45:49Z'
      result: Damaged
      verifiedAt: '2026-12-30T20:45:58Z'
    version: 2.15.3
    waits:
    - cause: waiting for demo-0 to restart and confirm the request
      deadline: '2026-12-30T20:56:33Z'
      gate: RepairRestart
      members: [demo-0]
      needsUser: false
      operation: Repair
      progress: {advancedAt: '2026-12-30T20:46:21Z', checkpoint: 3a9a28da 0 0, item: 'the scan of demo-0, demo-1, demo-2',
        measuredAt: '2026-12-30T20:46:21Z', position: 0 B of 0 B}
      remedies:
      - {description: 'Check its Pod. If that has started without the request, delete it again', discards: false}
      - command: [kubectl, holdfast, repair, demo/demo-0, -n, default, --cancel]
        description: Or cancel the repair, which keeps any files that it set aside, and request it again if damage remains
        discards: false
      since: '2026-12-30T20:46:33Z'
      step: Rebuild demo-0
      total: 2
- apiVersion: v1
  kind: Pod
  metadata:
    name: demo-0-0
    namespace: default
    creationTimestamp: '2026-12-30T20:45:02Z'
    deletionTimestamp: '2026-12-30T20:51:32Z'
    finalizers: [example.com/captured]
    labels: {cluster.nats.mikluko.io/cluster: demo, cluster.nats.mikluko.io/server: demo-0}
  spec: {nodeName: node-0, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
- apiVersion: v1
  kind: Pod
  metadata:
    name: demo-1-0
    namespace: default
    creationTimestamp: '2026-12-30T20:45:02Z'
    labels: {cluster.nats.mikluko.io/cluster: demo, cluster.nats.mikluko.io/server: demo-1}
  spec: {nodeName: node-1, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
- apiVersion: v1
  kind: Pod
  metadata:
    name: demo-2-0
    namespace: default
    creationTimestamp: '2026-12-30T20:45:02Z'
    labels: {cluster.nats.mikluko.io/cluster: demo, cluster.nats.mikluko.io/server: demo-2}
  spec: {nodeName: node-2, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
