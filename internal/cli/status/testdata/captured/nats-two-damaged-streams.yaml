capturedAt: '2027-01-04T09:17:47Z'
objects:
- apiVersion: cluster.nats.mikluko.io/v1beta1
  kind: NatsCluster
  metadata: {name: demo, namespace: default, generation: 1, creationTimestamp: '2027-01-04T09:16:45Z'}
  spec:
    jetstream:
      volumeClaimTemplate:
        spec:
          resources:
            requests: {storage: 20Gi}
    replicas: 3
    version: 2.15.4
  status:
    conditions:
    - {message: 3 of 3 servers ready, reason: AllServersReady, status: 'True', type: Ready}
    - {message: every Raft group has a leader and every member is current, reason: AllGroupsCurrent, status: 'True',
      type: Settled}
    - {message: All servers match the spec., reason: UpToDate, status: 'False', type: Progressing}
    - {message: 'stream $G/orders: demo-0 has corrupt data in 2.blk (sequence 628); stream $G/payments:
        demo-0 has corrupt data in 2.blk (sequence 628). Rebuild the damaged data on demo-0 from an intact
        replica: kubectl holdfast repair demo/demo-0 -n default', reason: ReplicasRepaired, status: 'True',
      type: Stalled}
    - {message: 'stream $G/orders: demo-0 has corrupt data in 2.blk (sequence 628); stream $G/payments:
        demo-0 has corrupt data in 2.blk (sequence 628)', reason: MessagesMissing, status: 'False', type: ReplicasAgree}
    damagedStreams:
    - absent: 1
      account: $G
      created: '2027-01-04T09:16:59.571804218Z'
      damaged: [demo-0]
      examination: 6b76fe08
      examinedAt: '2027-01-04T09:17:40Z'
      id: 487f62d9
      intact: [demo-1, demo-2]
      intactProcesses: [NCRUDPQOXUG7JVSKAVMFIL5HKIYOJ25VLRSCRNAXPA23F5WMRJY23M2I, NBYXDFA7JRA4VYDP7ZI6MX2Q7ADN7G6ISUQL25K35KOQCNSE5KWMMML3]
      message: 'stream $G/orders: demo-0 has corrupt data in 2.blk (sequence 628)'
      reason: MessagesMissing
      scans:
      - {corrupt: true, corruptBlocks: 1, damage: corrupt data in 2.blk (sequence 628), discards: 1, lastSequence: 628,
        server: demo-0, unreadable: 1}
      - {discards: 0, server: demo-1}
      - {discards: 0, server: demo-2}
      stream: orders
    - absent: 1
      account: $G
      created: '2027-01-04T09:17:06.087192302Z'
      damaged: [demo-0]
      examination: 6b76fe08
      examinedAt: '2027-01-04T09:17:40Z'
      id: e3ff971d
      intact: [demo-1, demo-2]
      intactProcesses: [NCRUDPQOXUG7JVSKAVMFIL5HKIYOJ25VLRSCRNAXPA23F5WMRJY23M2I, NBYXDFA7JRA4VYDP7ZI6MX2Q7ADN7G6ISUQL25K35KOQCNSE5KWMMML3]
      message: 'stream $G/payments: demo-0 has corrupt data in 2.blk (sequence 628)'
      reason: MessagesMissing
      scans:
      - {corrupt: true, corruptBlocks: 1, damage: corrupt data in 2.blk (sequence 628), discards: 1, lastSequence: 628,
        server: demo-0, unreadable: 1}
      - {discards: 0, server: demo-1}
      - {discards: 0, server: demo-2}
      stream: payments
    endpoints: {client: 'nats://demo.default.svc:4222', monitor: 'http://demo-headless.default.svc:8222'}
    jetstream:
      limits: {maxFileStore: 19Gi, maxMemoryStore: 3Gi}
      metaLeader: demo-1
      streamCount: 2
      streams:
      - {account: $G, bytes: 18034200, leader: demo-0, name: payments, replicas: 3}
      - {account: $G, bytes: 18032400, leader: demo-0, name: orders, replicas: 3}
    observedGeneration: 1
    readyReplicas: 3
    replicas: 3
    servers:
    - name: demo-0
      ready: true
      storage: {limitBytes: 20401094656}
      version: 2.15.4
    - name: demo-1
      ready: true
      storage: {limitBytes: 20401094656}
      version: 2.15.4
    - name: demo-2
      ready: true
      storage: {limitBytes: 20401094656}
      version: 2.15.4
    verification:
      members:
      - {createdAt: '2027-01-04T09:16:48Z', message: stream $G/orders has corrupt data in 2.blk (sequence
          628); stream $G/payments has corrupt data in 2.blk (sequence 628), name: demo-0, result: Damaged,
        startedAt: '2027-01-04T09:17:26Z', verifiedAt: '2027-01-04T09:17:33Z'}
      - {createdAt: '2027-01-04T09:16:49Z', message: 'intact file streams: 2', name: demo-1, result: Verified,
        startedAt: '2027-01-04T09:17:26Z', verifiedAt: '2027-01-04T09:17:31Z'}
      - {createdAt: '2027-01-04T09:16:51Z', message: 'intact file streams: 2', name: demo-2, result: Verified,
        startedAt: '2027-01-04T09:17:26Z', verifiedAt: '2027-01-04T09:17:31Z'}
      request: '2027-01-04T09:17:24.933224073Z'
      requestedAt: '2027-01-04T09:17:25Z'
      result: Damaged
      verifiedAt: '2027-01-04T09:17:31Z'
    version: 2.15.4
    waits:
    - cause: 'stream $G/orders: demo-0 has corrupt data in 2.blk (sequence 628)'
      deadline: '2027-01-04T09:17:46Z'
      gate: ReplicasRepaired
      members: [demo-0]
      needsUser: true
      operation: Damage
      remedies:
      - command: [kubectl, holdfast, repair, demo/demo-0, -n, default]
        description: Rebuild the damaged data on demo-0 from an intact replica
        discards: false
      since: '2027-01-04T09:17:46Z'
      step: stream $G/orders
    - cause: 'stream $G/payments: demo-0 has corrupt data in 2.blk (sequence 628)'
      deadline: '2027-01-04T09:17:46Z'
      gate: ReplicasRepaired
      members: [demo-0]
      needsUser: true
      operation: Damage
      remedies:
      - command: [kubectl, holdfast, repair, demo/demo-0, -n, default]
        description: Rebuild the damaged data on demo-0 from an intact replica
        discards: false
      since: '2027-01-04T09:17:46Z'
      step: stream $G/payments
- apiVersion: v1
  kind: Pod
  metadata:
    name: demo-0-0
    namespace: default
    creationTimestamp: '2027-01-04T09:16:48Z'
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
    creationTimestamp: '2027-01-04T09:16:49Z'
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
    creationTimestamp: '2027-01-04T09:16:50Z'
    labels: {cluster.nats.mikluko.io/cluster: demo, cluster.nats.mikluko.io/server: demo-2}
  spec: {nodeName: node-2, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
