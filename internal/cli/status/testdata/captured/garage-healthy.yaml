capturedAt: '2026-12-30T20:47:00Z'
objects:
- apiVersion: garage.rajsingh.info/v1beta2
  kind: GarageCluster
  metadata: {name: garage, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:45:55Z'}
  spec:
    replication: {consistencyMode: consistent, factor: 3}
  status:
    buildInfo: {version: 'cargo:2.5.0'}
    clusterId: 6165c608dfedbc5199a8d6c971b7a6a7bff902ab753d8df97bc4ec5b154383b8
    conditions:
    - {message: All 4 nodes are connected and have their roles., reason: ClusterReady, status: 'True', type: Ready}
    - {message: Layout version 1 includes every node., reason: Converged, status: 'True', type: StorageTopologyReady}
    - {message: All nodes run the current spec., reason: Converged, status: 'True', type: StorageRolloutReady}
    - {message: No drain is in progress., reason: Idle, status: 'True', type: StorageDrainReady}
    - {message: No scale-down is blocked by the replication factor., reason: ScaleDownSafe, status: 'False', type: StorageScaleDownBlocked}
    - {message: All partitions have write quorum., reason: AllPartitionsQuorate, status: 'False', type: QuorumAtRisk}
    - {message: No node has been unreachable for ten minutes., reason: AllReachable, status: 'False', type: PeerUnreachable}
    - {message: No node reports a volume that is 90% full., reason: SufficientDiskSpace, status: 'False', type: StoragePressure}
    - {message: All extra containers and volumes are valid., reason: Valid, status: 'True', type: PodExtrasValid}
    - {message: Every storage node has synced its metadata and fetched the blocks that it missed. status.verification
        shows when all of its block files were last checked., reason: ReplicasVerified, status: 'True', type: FullyReplicated}
    credentialSnapshots: [garage-credentials-39948ba74f41245a]
    defaultImage: dxflrs/garage:v2.5.0
    drainingNodes: 0
    endpoints: {admin: 'http://garage-headless.default.svc:3903', rpc: 'garage-headless.default.svc:3901', s3: 'http://garage.default.svc:3900'}
    health: {available: true, connectedNodes: 4, healthy: true, knownNodes: 4, partitions: 256, partitionsAllOk: 256,
      partitionsQuorum: 256, status: healthy, storageNodes: 4, storageNodesOk: 4}
    layoutChange: {hash: 1e30e78413ad50efc0dd89671279c08230230c823ecd17fec66fdeebd5ebfb27, version: 1}
    layoutDiagnosis: Layout version 1 matches the spec.
    layoutVersion: 1
    observedGeneration: 1
    phase: Running
    readyMembership: {replicas: 4}
    readyReplicas: 4
    replicas: 4
    replication: {layoutHash: b55699e1b2fd944f945948e632cc32180094a1ebc9dbf1704346bce6bf4d88a9, verifiedAt: '2026-12-30T20:46:04Z'}
    replicationFactor: 3
    scaleReplicas: 4
    scaleSelector: garage.rajsingh.info/cluster=garage,garage.rajsingh.info/scale-target=storage
    storageReadyReplicas: 4
    storageReplicas: 4
    verification:
      members:
      - {createdAt: '2026-12-30T20:46:04Z', name: garage-storage-0}
      - {createdAt: '2026-12-30T20:46:04Z', name: garage-storage-1}
      - {createdAt: '2026-12-30T20:46:04Z', name: garage-storage-2}
      - {createdAt: '2026-12-30T20:46:04Z', name: garage-storage-3}
      result: Unverified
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
    replication: {process: 1dff96cb-b96e-49ef-b889-ad910f1d4b62/0, state: Verified}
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
    replication: {process: e62a52f2-d619-4b82-86b3-36cab67c58df/0, state: Verified}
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
    replication: {process: fe261c0b-cf45-48d5-8c42-31f17a9ddc36/0, state: Verified}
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
    replication: {process: 78b99bdd-8cf1-46e7-b58e-410588d268bf/0, state: Verified}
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
