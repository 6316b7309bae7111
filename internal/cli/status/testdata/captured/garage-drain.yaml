capturedAt: '2026-12-30T20:48:00Z'
objects:
- apiVersion: garage.rajsingh.info/v1beta2
  kind: GarageCluster
  metadata: {name: garage, namespace: default, generation: 2, creationTimestamp: '2026-12-30T20:45:55Z'}
  spec:
    replication: {consistencyMode: consistent, factor: 3}
  status:
    buildInfo: {version: 'cargo:2.5.0'}
    clusterId: 6165c608dfedbc5199a8d6c971b7a6a7bff902ab753d8df97bc4ec5b154383b8
    conditions:
    - {message: '3 of 4 nodes are ready. Not ready: garage-storage-3 (see kubectl describe garagenode garage-storage-3
        -n default).', reason: NotAllReplicasReady, status: 'False', type: Ready}
    - {message: garage-storage-3 is draining. See condition StorageDrainReady., reason: DrainingMember, status: 'False',
      type: StorageTopologyReady}
    - {message: garage-storage-3 is draining. Rollouts wait until the drain ends., reason: Waiting, status: 'False', type: StorageRolloutReady}
    - {message: 'garage-storage-3 is draining, phase CopyingBlocks, earliest completion 2026-12-30 20:58:30 UTC. Waiting:
        garage-storage-0 is still resyncing blocks; garage-storage-1 is still resyncing blocks; garage-storage-2 is running
        a repair. To cancel the drain, set spec.storage.replicas back to 4.', reason: Draining, status: 'False', type: StorageDrainReady}
    - {message: No scale-down is blocked by the replication factor., reason: ScaleDownSafe, status: 'False', type: StorageScaleDownBlocked}
    - {message: All partitions have write quorum., reason: AllPartitionsQuorate, status: 'False', type: QuorumAtRisk}
    - {message: No node has been unreachable for ten minutes., reason: AllReachable, status: 'False', type: PeerUnreachable}
    - {message: No node reports a volume that is 90% full., reason: SufficientDiskSpace, status: 'False', type: StoragePressure}
    - {message: All extra containers and volumes are valid., reason: Valid, status: 'True', type: PodExtrasValid}
    - {message: 'Some data may lack a replica: the recovery, restart or drain of garage-storage-3 must finish first',
      reason: RestoringReplicas, status: 'False', type: FullyReplicated}
    credentialSnapshots: [garage-credentials-39948ba74f41245a]
    defaultImage: dxflrs/garage:v2.5.0
    drainingNodes: 1
    endpoints: {admin: 'http://garage-headless.default.svc:3903', rpc: 'garage-headless.default.svc:3901', s3: 'http://garage.default.svc:3900'}
    health: {available: true, connectedNodes: 4, healthy: true, knownNodes: 4, partitions: 256, partitionsAllOk: 256,
      partitionsQuorum: 256, status: healthy, storageNodes: 3, storageNodesOk: 3}
    layoutChange: {hash: 1e30e78413ad50efc0dd89671279c08230230c823ecd17fec66fdeebd5ebfb27, version: 1}
    layoutDiagnosis: Layout version 2 matches the spec.
    layoutVersion: 2
    observedGeneration: 2
    phase: Running
    progress: {remainingBlocks: 2421, remainingRows: 1240, state: Unknown}
    readyMembership: {replicas: 4}
    readyReplicas: 3
    replicas: 4
    replication: {layoutHash: b55699e1b2fd944f945948e632cc32180094a1ebc9dbf1704346bce6bf4d88a9, outdated: true, verifiedAt: '2026-12-30T20:46:04Z'}
    replicationFactor: 3
    scaleReplicas: 3
    scaleSelector: garage.rajsingh.info/cluster=garage,garage.rajsingh.info/scale-target=storage
    storageDrain:
      copies:
      - {baseline: 51, doneAt: '2026-12-30T20:47:58Z', life: 1dff96cb-b96e-49ef-b889-ad910f1d4b62/0, nodeId: 78dfd42a65c6b4a16ba3fef619dba09ed0dab2706727e6e222c089f9de801fd9,
        startedAt: '2026-12-30T20:47:50Z', worker: 52}
      - {baseline: 51, doneAt: '2026-12-30T20:47:58Z', life: e62a52f2-d619-4b82-86b3-36cab67c58df/0, nodeId: e4d41174c299429458b7245af28a51e7f44f517525217bab1f63f39ba22a8aa8,
        startedAt: '2026-12-30T20:47:50Z', worker: 52}
      - {baseline: 51, life: fe261c0b-cf45-48d5-8c42-31f17a9ddc36/0, nodeId: 6165c608dfedbc5199a8d6c971b7a6a7bff902ab753d8df97bc4ec5b154383b8,
        startedAt: '2026-12-30T20:47:50Z', worker: 52}
      destinationsLeft: 1
      earliestEnd: '2026-12-30T20:58:30Z'
      garageNodeId: 649190cf45f0a16cae557bc765b675cd185d450005f8f30cbac134e6b3e2a8ff
      garageNodeName: garage-storage-3
      layoutVersion: 2
      quietSince: '2026-12-30T20:47:50Z'
      role:
        capacity: 1Gi
        tags: ['cluster:garage/default', 'cluster-uid:0cf56bba-97bb-4726-8842-d6111176bf8a', 'tier:storage', garage-storage-3-0]
        zone: default
      roleHash: 67fb202677e99db7cdb761ccbd828a8c6a84ed4e5ce22952781b34896a8e1148
      seenLayoutVersion: 2
      settledAt: '2026-12-30T20:47:40Z'
      startedAt: '2026-12-30T20:47:26Z'
      step: CopyingBlocks
      targetHash: a3d93122b599ac2d8b6310482d78a782b9d7ae8c5d5cabcebed3421a1fd5eaf0
    storageReadyReplicas: 3
    storageReplicas: 4
    verification:
      members:
      - {createdAt: '2026-12-30T20:46:04Z', name: garage-storage-0}
      - {createdAt: '2026-12-30T20:46:04Z', name: garage-storage-1}
      - {createdAt: '2026-12-30T20:46:04Z', name: garage-storage-2}
      - {createdAt: '2026-12-30T20:46:04Z', name: garage-storage-3}
      result: Unverified
    waits:
    - cause: garage-storage-0 is still resyncing blocks; garage-storage-1 is still resyncing blocks; garage-storage-2
        is running a repair
      done: 3
      gate: DestinationsCopied
      members: [garage-storage-0, garage-storage-1, garage-storage-2]
      needsUser: false
      operation: Drain
      progress: {advancedAt: '2026-12-30T20:47:50Z', measuredAt: '2026-12-30T20:47:50Z', timer: '2026-12-30T20:57:40Z'}
      remedies:
      - command: [kubectl, edit, garagecluster, garage, -n, default]
        description: To cancel the drain, set spec.storage.replicas back to 4
        discards: false
      since: '2026-12-30T20:47:50Z'
      step: garage-storage-3 CopyingBlocks
      total: 9
- apiVersion: garage.rajsingh.info/v1beta1
  kind: GarageNode
  metadata: {name: garage-storage-0, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:45:56Z'}
  spec:
    capacity: 1Gi
    clusterRef: {name: garage}
    zone: default
  status:
    connected: true
    dataPartition: {available: 47777980Ki, total: 264212084Ki, usedPercent: 81}
    replication: {backlog: 10000, fetching: true, minBlockReferences: 395, process: 1dff96cb-b96e-49ef-b889-ad910f1d4b62/0,
      state: Resyncing}
    scrub: {running: false}
    version: cargo:2.5.0
    zone: default
    conditions:
    - {message: The node is connected and has its layout role., reason: NodeReady, status: 'True', type: Ready}
- apiVersion: garage.rajsingh.info/v1beta1
  kind: GarageNode
  metadata: {name: garage-storage-1, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:45:56Z'}
  spec:
    capacity: 1Gi
    clusterRef: {name: garage}
    zone: default
  status:
    connected: true
    dataPartition: {available: 47777804Ki, total: 264212084Ki, usedPercent: 81}
    replication: {backlog: 1000, fetching: true, minBlockReferences: 410, process: e62a52f2-d619-4b82-86b3-36cab67c58df/0,
      state: Resyncing}
    scrub: {running: false}
    version: cargo:2.5.0
    zone: default
    conditions:
    - {message: The node is connected and has its layout role., reason: NodeReady, status: 'True', type: Ready}
- apiVersion: garage.rajsingh.info/v1beta1
  kind: GarageNode
  metadata: {name: garage-storage-2, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:45:57Z'}
  spec:
    capacity: 1Gi
    clusterRef: {name: garage}
    zone: default
  status:
    connected: true
    dataPartition: {available: 47777600Ki, total: 264212084Ki, usedPercent: 81}
    replication: {backlog: 1000, fetching: true, minBlockReferences: 391, process: fe261c0b-cf45-48d5-8c42-31f17a9ddc36/0,
      state: Resyncing}
    scrub: {running: false}
    version: cargo:2.5.0
    zone: default
    conditions:
    - {message: The node is connected and has its layout role., reason: NodeReady, status: 'True', type: Ready}
- apiVersion: garage.rajsingh.info/v1beta1
  kind: GarageNode
  metadata: {name: garage-storage-3, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:45:57Z'}
  spec:
    capacity: 1Gi
    clusterRef: {name: garage}
    zone: default
  status:
    connected: true
    dataPartition: {available: 47777520Ki, total: 264212084Ki, usedPercent: 81}
    replication: {backlog: 10000, fetching: true, process: 78b99bdd-8cf1-46e7-b58e-410588d268bf/0, state: Resyncing}
    scrub: {running: false}
    version: cargo:2.5.0
    conditions:
    - {message: The node is draining and no longer has a layout role. See the GarageCluster's StorageDrainReady condition.,
      reason: NotInLayout, status: 'False', type: Ready}
    - {message: 'The node is draining, phase CopyingBlocks: garage-storage-0 is still resyncing blocks; garage-storage-1
        is still resyncing blocks; garage-storage-2 is running a repair', reason: Preparing, status: 'False', type: DrainPrepared}
- apiVersion: v1
  kind: Pod
  metadata:
    name: garage-storage-0-0
    namespace: default
    creationTimestamp: '2026-12-30T20:45:57Z'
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
    creationTimestamp: '2026-12-30T20:45:58Z'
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
    creationTimestamp: '2026-12-30T20:45:58Z'
    labels: {garage.rajsingh.info/cluster: garage, garage.rajsingh.info/node: garage-storage-2}
  spec: {nodeName: node-2, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
- apiVersion: v1
  kind: Pod
  metadata:
    name: garage-storage-3-0
    namespace: default
    creationTimestamp: '2026-12-30T20:45:58Z'
    labels: {garage.rajsingh.info/cluster: garage, garage.rajsingh.info/node: garage-storage-3}
  spec: {nodeName: node-3, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
