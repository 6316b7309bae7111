capturedAt: '2026-12-30T20:42:04Z'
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
    - {message: Recovering from a loss on garage-storage-2. Garage needs a replacement before it can remove lost node
        garage-storage-2. The recovery continues when a new node is running, reason: Recovering, status: 'False', type: Ready}
    - {message: 'A layout change is blocked: a lost node still has a role', reason: WaitingForLayoutSync, status: 'False',
      type: StorageTopologyReady}
    - {message: All nodes run the current spec., reason: Converged, status: 'True', type: StorageRolloutReady}
    - {message: No drain is in progress., reason: Idle, status: 'True', type: StorageDrainReady}
    - {message: No scale-down is blocked by the replication factor., reason: ScaleDownSafe, status: 'False', type: StorageScaleDownBlocked}
    - {message: All partitions have write quorum., reason: AllPartitionsQuorate, status: 'False', type: QuorumAtRisk}
    - {message: No node has been unreachable for ten minutes., reason: AllReachable, status: 'False', type: PeerUnreachable}
    - {message: No node reports a volume that is 90% full., reason: SufficientDiskSpace, status: 'False', type: StoragePressure}
    - {message: All extra containers and volumes are valid., reason: Valid, status: 'True', type: PodExtrasValid}
    - {message: Garage needs a replacement before it can remove lost node garage-storage-2. The recovery continues when
        a new node is running, reason: WaitingForReplacement, status: 'False', type: StorageRecoveryReady}
    - {message: 'Some data may lack a replica: garage-storage-0 does not see node 167ea01b4579d2f5; garage-storage-0 reports
        degraded: 3 of 4 storage nodes up, 64 of 256 partitions fully available; garage-storage-1 does not see node 167ea01b4579d2f5;
        and 3 more', reason: RestoringReplicas, status: 'False', type: FullyReplicated}
    credentialSnapshots: [garage-credentials-39948ba74f41245a]
    defaultImage: dxflrs/garage:v2.5.0
    drainingNodes: 0
    endpoints: {admin: 'http://garage-headless.default.svc:3903', rpc: 'garage-headless.default.svc:3901', s3: 'http://garage.default.svc:3900'}
    health: {available: true, connectedNodes: 3, healthy: false, knownNodes: 4, partitions: 256, partitionsAllOk: 64,
      partitionsQuorum: 256, status: degraded, storageNodes: 4, storageNodesOk: 3}
    layoutChange: {hash: f41566cd950176b00aad24e8c88989f305896a2860ee27ac44f4cb3b61a23274, version: 1}
    layoutDiagnosis: 'A layout change is blocked: a lost node still has a role'
    layoutVersion: 1
    lostNodes:
    - {garageNodeName: garage-storage-2, nodeId: 167ea01b4579d2f582ad98c1fcbe060d8cc13f91ac0294384fad775174a05680, removeRole: true,
      replace: true, step: WaitingForReplacement}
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
      - {createdAt: '2055-11-20T20:46:32Z', name: garage-storage-3}
      result: Unverified
    waits:
    - cause: a lost node still has a role
      deadline: '2055-11-20T21:10:39Z'
      gate: MembersConnected
      needsUser: false
      operation: LayoutChange
      remedies:
      - {description: Follow condition StorageRecoveryReady, discards: false}
      since: '2055-11-20T21:00:39Z'
      step: version 1
    - cause: Garage needs a replacement before it can remove lost node garage-storage-2. The recovery continues when a
        new node is running
      deadline: '2055-11-20T21:11:42Z'
      gate: ReplacementStarted
      members: [garage-storage-2]
      needsUser: false
      operation: Recovery
      reason: WaitingForReplacement
      remedies:
      - {description: 'Add a node, or check the Pod, zone and capacity of the new one', discards: false}
      - command: [kubectl, annotate, garagecluster, garage, -n, default, --overwrite, garage.rajsingh.info/remove-lost-role=167ea01b4579d2f582ad98c1fcbe060d8cc13f91ac0294384fad775174a05680]
        description: Or restore its replicas on the remaining nodes
        discards: true
        loss: node 167ea01b4579d2f5
      since: '2055-11-20T21:01:42Z'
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
  metadata: {name: garage-storage-2, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:42:03Z'}
  spec:
    capacity: 1Gi
    clusterRef: {name: garage}
    zone: default
  status:
    joining: true
    conditions:
    - {message: 'The node has not reported its node ID: Pod garage-storage-2-0 does not exist', reason: NodeDisconnected,
      status: 'False', type: Ready}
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
    creationTimestamp: '2026-12-30T20:42:03Z'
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
