capturedAt: '2026-12-30T20:41:55Z'
objects:
- apiVersion: garage.rajsingh.info/v1beta2
  kind: GarageCluster
  metadata: {name: garage, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:41:29Z'}
  spec:
    replication: {consistencyMode: consistent, factor: 3}
  status:
    buildInfo: {version: 'cargo:2.5.0'}
    clusterId: 01b41eebabdcee71e684c1000f29d22c2ab2a109386964fbe2a8c9f5f10fa1c4
    conditions:
    - {message: '3 of 4 nodes are ready. Not ready: garage-storage-2 (see kubectl describe garagenode garage-storage-2
        -n default). Node node-2, which has the volume of garage-storage-2, no longer exists. If the
        Node will not return, replace garage-storage-2: kubectl holdfast replace garage-storage-2 --lost -n default',
      reason: NotAllReplicasReady, status: 'False', type: Ready}
    - {message: Layout version 1 includes every node., reason: Converged, status: 'True', type: StorageTopologyReady}
    - {message: Waiting for all nodes to become ready., reason: Initializing, status: 'False', type: StorageRolloutReady}
    - {message: No drain is in progress., reason: Idle, status: 'True', type: StorageDrainReady}
    - {message: No scale-down is blocked by the replication factor., reason: ScaleDownSafe, status: 'False', type: StorageScaleDownBlocked}
    - {message: All partitions have write quorum., reason: AllPartitionsQuorate, status: 'False', type: QuorumAtRisk}
    - {message: No node has been unreachable for ten minutes., reason: AllReachable, status: 'False', type: PeerUnreachable}
    - {message: No node reports a volume that is 90% full., reason: SufficientDiskSpace, status: 'False', type: StoragePressure}
    - {message: All extra containers and volumes are valid., reason: Valid, status: 'True', type: PodExtrasValid}
    - {message: 'Node node-2, which has the volume of garage-storage-2, no longer exists. If the Node
        will not return, replace garage-storage-2: kubectl holdfast replace garage-storage-2 --lost -n default', reason: NodeGone,
      status: 'False', type: StorageRecoveryReady}
    - {message: 'The replicas cannot be counted: no response from garage-storage-2', reason: NodesNotObserved, status: Unknown,
      type: FullyReplicated}
    - {message: 'Node node-2, which has the volume of garage-storage-2, no longer exists. If the Node
        will not return, replace garage-storage-2: kubectl holdfast replace garage-storage-2 --lost -n default', reason: NodeGone,
      status: 'True', type: Stalled}
    credentialSnapshots: [garage-credentials-39948ba74f41245a]
    defaultImage: dxflrs/garage:v2.5.0
    drainingNodes: 0
    endpoints: {admin: 'http://garage-headless.default.svc:3903', rpc: 'garage-headless.default.svc:3901', s3: 'http://garage.default.svc:3900'}
    health: {available: true, connectedNodes: 3, healthy: false, knownNodes: 4, partitions: 256, partitionsAllOk: 64,
      partitionsQuorum: 256, status: degraded, storageNodes: 4, storageNodesOk: 3}
    layoutChange: {hash: f41566cd950176b00aad24e8c88989f305896a2860ee27ac44f4cb3b61a23274, version: 1}
    layoutDiagnosis: Layout version 1 matches the spec.
    layoutVersion: 1
    observedGeneration: 1
    phase: Degraded
    readyMembership: {replicas: 4}
    readyReplicas: 3
    replicas: 4
    replication: {layoutHash: f020be180654d7f4f706b3bd757b037e501bc96cf16be239b17578a0be681499, outdated: true, verifiedAt: '2055-11-20T20:46:32Z'}
    replicationFactor: 3
    scaleReplicas: 4
    scaleSelector: garage.rajsingh.info/cluster=garage,garage.rajsingh.info/scale-target=storage
    storageReadyReplicas: 3
    storageReplicas: 4
    verification:
      members:
      - {createdAt: '2055-11-20T20:46:32Z', name: garage-storage-0}
      - {createdAt: '2055-11-20T20:46:32Z', name: garage-storage-1}
      - {createdAt: '2055-11-20T20:46:32Z', name: garage-storage-2}
      - {createdAt: '2055-11-20T20:46:32Z', name: garage-storage-3}
      result: Unverified
    waits:
    - cause: Node node-2, which has the volume of garage-storage-2, no longer exists
      deadline: '2055-11-20T20:56:46Z'
      gate: NodeExists
      members: [garage-storage-2]
      needsUser: true
      operation: Recovery
      reason: NodeGone
      remedies:
      - command: [kubectl, holdfast, replace, garage-storage-2, --lost, -n, default]
        description: If the Node will not return, replace garage-storage-2
        discards: false
      since: '2055-11-20T20:56:46Z'
      step: garage-storage-2
- apiVersion: garage.rajsingh.info/v1beta1
  kind: GarageNode
  metadata: {name: garage-storage-0, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:41:30Z'}
  spec:
    capacity: 1Gi
    clusterRef: {name: garage}
    zone: default
  status:
    connected: true
    dataPartition: {available: 49996544Ki, total: 264212084Ki, usedPercent: 81}
    replication: {minBlockReferences: 30, process: d9ac8864-d4bf-43f3-b9d1-62bfd5eb5233/0, state: Verified}
    scrub: {running: false}
    version: cargo:2.5.0
    zone: default
    conditions:
    - {message: The node is connected and has its layout role., reason: NodeReady, status: 'True', type: Ready}
- apiVersion: garage.rajsingh.info/v1beta1
  kind: GarageNode
  metadata: {name: garage-storage-1, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:41:30Z'}
  spec:
    capacity: 1Gi
    clusterRef: {name: garage}
    zone: default
  status:
    connected: true
    dataPartition: {available: 49995576Ki, total: 264212084Ki, usedPercent: 81}
    replication: {minBlockReferences: 28, process: eb35f338-daa9-424a-815a-8ecf4cb37c9e/0, state: Verified}
    scrub: {running: false}
    version: cargo:2.5.0
    zone: default
    conditions:
    - {message: The node is connected and has its layout role., reason: NodeReady, status: 'True', type: Ready}
- apiVersion: garage.rajsingh.info/v1beta1
  kind: GarageNode
  metadata: {name: garage-storage-2, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:41:30Z'}
  spec:
    capacity: 1Gi
    clusterRef: {name: garage}
    zone: default
  status:
    connected: false
    dataPartition: {available: 49996192Ki, total: 264212084Ki, usedPercent: 81}
    replication: {minBlockReferences: 29, process: d7250a8c-7679-4739-96fc-565157278a36/0, state: CatchingUp}
    scrub: {running: false}
    version: cargo:2.5.0
    zone: default
    conditions:
    - {message: 'The node is not responding or is disconnected from its peers: Pod garage-storage-2-0 has no address',
      reason: NodeDisconnected, status: 'False', type: Ready}
- apiVersion: garage.rajsingh.info/v1beta1
  kind: GarageNode
  metadata: {name: garage-storage-3, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:41:30Z'}
  spec:
    capacity: 1Gi
    clusterRef: {name: garage}
    zone: default
  status:
    connected: true
    dataPartition: {available: 49996628Ki, total: 264212084Ki, usedPercent: 81}
    replication: {minBlockReferences: 26, process: c80d0fe7-4bcb-4f86-b194-b578deacc146/0, state: Verified}
    scrub: {running: false}
    version: cargo:2.5.0
    zone: default
    conditions:
    - {message: The node is connected and has its layout role., reason: NodeReady, status: 'True', type: Ready}
- apiVersion: v1
  kind: Pod
  metadata:
    name: garage-storage-0-0
    namespace: default
    creationTimestamp: '2026-12-30T20:41:30Z'
    labels: {garage.rajsingh.info/cluster: garage, garage.rajsingh.info/node: garage-storage-0}
  spec: {nodeName: node-0, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
- apiVersion: v1
  kind: Pod
  metadata:
    name: garage-storage-1-0
    namespace: default
    creationTimestamp: '2026-12-30T20:41:30Z'
    labels: {garage.rajsingh.info/cluster: garage, garage.rajsingh.info/node: garage-storage-1}
  spec: {nodeName: node-1, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
- apiVersion: v1
  kind: Pod
  metadata:
    name: garage-storage-2-0
    namespace: default
    creationTimestamp: '2026-12-30T20:41:52Z'
    labels: {garage.rajsingh.info/cluster: garage, garage.rajsingh.info/node: garage-storage-2}
  spec: {restartPolicy: Always}
  status:
    conditions: []
- apiVersion: v1
  kind: Pod
  metadata:
    name: garage-storage-3-0
    namespace: default
    creationTimestamp: '2026-12-30T20:41:30Z'
    labels: {garage.rajsingh.info/cluster: garage, garage.rajsingh.info/node: garage-storage-3}
  spec: {nodeName: node-3, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
