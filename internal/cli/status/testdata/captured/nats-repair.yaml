capturedAt: '2027-01-04T09:18:02Z'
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
    - {message: 2 of 3 servers ready, reason: QuorumAvailable, status: 'True', type: Ready}
    - {message: 4 Raft groups have a member offline on demo-0, reason: MembersOffline, status: 'False',
      type: Settled}
    - {message: All servers match the spec., reason: UpToDate, status: 'False', type: Progressing}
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
      - account: $G
        behind: [demo-0]
        bytes: 18034200
        leader: demo-1
        name: payments
        replicas: 3
      - account: $G
        behind: [demo-0]
        bytes: 18032400
        leader: demo-1
        name: orders
        replicas: 3
    observedGeneration: 1
    readyReplicas: 2
    repair:
      groups:
      - account: $G
        keep: [demo-1, demo-2]
        messages: {lastSequence: 900}
        raftGroup: S-R3F-nKMi4FL0
        rebuild: [demo-0]
        stream: orders
      - account: $G
        keep: [demo-1, demo-2]
        messages: {lastSequence: 900}
        raftGroup: S-R3F-nCYvDp5n
        rebuild: [demo-0]
        stream: payments
      podUID: 1eb5f000-422c-4bc8-81db-b8ac40df4915
      reusesScans: true
      server: demo-0
      since: '2027-01-04T09:17:59Z'
    replicas: 3
    servers:
    - message: Pod demo-0-0 is shutting down
      name: demo-0
      ready: false
      storage: {limitBytes: 20401094656}
      unsettled: true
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
    - cause: waiting for demo-0 to restart and confirm the request
      deadline: '2027-01-04T09:28:01Z'
      gate: RepairRestart
      members: [demo-0]
      needsUser: false
      operation: Repair
      remedies:
      - {description: 'Check its Pod. If that has started without the request, delete it again', discards: false}
      - command: [kubectl, holdfast, repair, demo/demo-0, -n, default, --cancel]
        description: Or cancel the repair, which keeps any files that it set aside, and request it again
          if damage remains
        discards: false
      since: '2027-01-04T09:18:01Z'
      step: Rebuild demo-0
      total: 2
- apiVersion: v1
  kind: Pod
  metadata:
    name: demo-0-0
    namespace: default
    creationTimestamp: '2027-01-04T09:16:48Z'
    deletionTimestamp: '2027-01-04T09:23:01Z'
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
