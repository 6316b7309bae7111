capturedAt: '2026-12-30T20:45:45Z'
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
    - {message: 1 Raft group has a member on demo-2 that is not current, reason: GroupsCatchingUp, status: 'False', type: Settled}
    - {message: All servers match the spec., reason: UpToDate, status: 'False', type: Progressing}
    - {message: 'some replicas are unavailable, or are still being compared', reason: NotCompared, status: Unknown, type: ReplicasAgree}
    config: {appliedBy: Restart, revision: '7441205266'}
    endpoints: {client: 'nats://demo.default.svc:4222', monitor: 'http://demo-headless.default.svc:8222'}
    inventory: [Secret/demo-accounts]
    jetstream:
      limits: {maxFileStore: 19Gi, maxMemoryStore: 3Gi}
      metaLeader: demo-1
    observedGeneration: 1
    readyReplicas: 2
    replicas: 3
    servers:
    - {configRevision: '7441205266', inventoryVolumeUID: d5926f5f-f175-492e-bdc2-adefe2e44c2f, name: demo-0, ready: true,
      version: 2.15.3, volumeUID: d5926f5f-f175-492e-bdc2-adefe2e44c2f}
    - {configRevision: '7441205266', inventoryVolumeUID: 6d08f109-0d63-49a4-9533-4d00c7fb72eb, name: demo-1, ready: true,
      version: 2.15.3, volumeUID: 6d08f109-0d63-49a4-9533-4d00c7fb72eb}
    - {configRevision: '7441205266', inventoryVolumeUID: 931ea11e-b05e-4138-b648-80331284d223, message: 'Pod demo-2-0
        is not Ready; the server reports: JetStream is not current with the meta leader', name: demo-2, ready: false,
      unsettled: true, version: 2.15.3, volumeUID: 931ea11e-b05e-4138-b648-80331284d223}
    verification:
      members:
      - {createdAt: '2026-12-30T20:45:02Z', name: demo-0}
      - {createdAt: '2026-12-30T20:45:02Z', name: demo-1}
      - {createdAt: '2026-12-30T20:45:02Z', name: demo-2}
      result: Unverified
    version: 2.15.3
    waits:
    - cause: stream replicas on demo-2 are catching up
      gate: StreamsCopied
      members: [demo-2]
      needsUser: false
      operation: Health
      progress: {advancedAt: '2026-12-30T20:45:36Z', checkpoint: a929f072 0 1 1500 0, item: stream $G/orders on demo-2,
        measuredAt: '2026-12-30T20:45:36Z', position: sequence 0 of 1500}
      remedies:
      - command: [nats, stream, cluster, step-down, --preferred, demo-1, --, orders]
        description: As a user of account $G, move the leader of stream orders to demo-1
        discards: false
      - command: [kubectl, logs, demo-0-0, -c, nats, -n, default]
        description: If the leader logs "Error loading message for catchup", its replica is damaged. Without another that
          can lead, follow "A copy stands still" in the maintenance guide
        discards: false
      - command: [kubectl, delete, pod, demo-2-0, -n, default]
        description: Otherwise check the disk and routes of demo-2, and restart it while the others are ready
        discards: false
      since: '2026-12-30T20:45:33Z'
- apiVersion: v1
  kind: Pod
  metadata:
    name: demo-0-0
    namespace: default
    creationTimestamp: '2026-12-30T20:45:27Z'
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
    creationTimestamp: '2026-12-30T20:45:33Z'
    labels: {cluster.nats.mikluko.io/cluster: demo, cluster.nats.mikluko.io/server: demo-2}
  spec: {nodeName: node-2, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'False', reason: ContainersNotReady}
