capturedAt: '2026-12-30T20:34:20Z'
objects:
- apiVersion: apps/v1
  kind: Deployment
  metadata:
    name: holdfast-nats-auth-controller
    namespace: default
    creationTimestamp: '2026-12-30T20:32:57Z'
    labels: {}
    annotations: {}
  spec:
    template:
      spec:
        nodeSelector: {}
- apiVersion: apps/v1
  kind: Deployment
  metadata:
    name: holdfast-nats-cluster-controller
    namespace: default
    creationTimestamp: '2026-12-30T20:32:57Z'
    labels: {}
    annotations: {}
  spec:
    template:
      spec:
        nodeSelector: {}
- apiVersion: apps/v1
  kind: Deployment
  metadata:
    name: holdfast-nats-jetstream-controller
    namespace: default
    creationTimestamp: '2026-12-30T20:32:57Z'
    labels: {}
    annotations: {}
  spec:
    template:
      spec:
        nodeSelector: {}
- apiVersion: cluster.nats.mikluko.io/v1beta1
  kind: NatsCluster
  metadata: {name: demo, namespace: default, generation: 1, creationTimestamp: '2026-12-30T20:33:00Z'}
  spec:
    jetstream:
      volumeClaimTemplate:
        spec:
          resources:
            requests: {storage: 1Gi}
          storageClassName: default
    replicas: 3
    version: 2.15.3
  status:
    conditions:
    - {message: 3 of 3 servers ready, reason: AllServersReady, status: 'True', type: Ready}
    - {message: every Raft group has a leader and every member is current, reason: AllGroupsCurrent, status: 'True', type: Settled}
    - {message: 'replacing demo-2 (Rejoining): NATS readmits a removed server after five minutes, at about 2026-12-30T20:38:36Z',
      reason: ReplacingServer, status: 'True', type: Progressing}
    - {message: 'replacing demo-2 (Rejoining): NATS readmits a removed server after five minutes, at about 2026-12-30T20:38:36Z',
      reason: ReplacingServer, status: 'True', type: Reconciling}
    - {message: the message counts of the replicas show no lasting difference, reason: CountsMatch, status: 'True', type: ReplicasAgree}
    config: {appliedBy: Restart, revision: 9ebf4ac602}
    endpoints: {client: 'nats://demo.default.svc:4222', monitor: 'http://demo-headless.default.svc:8222'}
    jetstream:
      limits: {maxFileStore: '1020054732'}
      metaLeader: demo-1
    observedGeneration: 1
    readyReplicas: 3
    removals:
    - {acceptServerLoss: true, name: demo-2, onlyIfLost: true, phase: Rejoining, rejoinAfter: '2026-12-30T20:38:36Z', since: '2026-12-30T20:33:45Z',
      volumeUID: e847148b-a0b3-422c-b03d-c78f29c15585}
    replicas: 3
    servers:
    - {configRevision: 9ebf4ac602, inventoryVolumeUID: 69b5a14c-a598-4736-aff0-96f97caf2b0d, name: demo-0, ready: true,
      version: 2.15.3, volumeUID: 69b5a14c-a598-4736-aff0-96f97caf2b0d}
    - {configRevision: 9ebf4ac602, inventoryVolumeUID: 82ddd1a3-02a6-440e-98a6-5b60dc85de02, name: demo-1, ready: true,
      version: 2.15.3, volumeUID: 82ddd1a3-02a6-440e-98a6-5b60dc85de02}
    - {configRevision: 9ebf4ac602, inventoryVolumeUID: e62f85a1-dff6-46f3-bcdb-5141d6aa00f3, name: demo-2, ready: true,
      version: 2.15.3, volumeUID: e62f85a1-dff6-46f3-bcdb-5141d6aa00f3}
    verification:
      members:
      - {createdAt: '2026-12-30T20:33:00Z', name: demo-0}
      - {createdAt: '2026-12-30T20:33:01Z', name: demo-1}
      - {createdAt: '2026-12-30T20:33:50Z', name: demo-2}
      result: Unverified
    version: 2.15.3
    waits:
    - cause: NATS readmits a removed server after five minutes, at about 2026-12-30T20:38:36Z
      deadline: '2026-12-30T20:43:50Z'
      gate: ServerReadmitted
      needsUser: false
      operation: Replacement
      remedies:
      - command: [kubectl, describe, pod, demo-2-0, -n, default]
        description: Check the state and events of Pod demo-2-0
        discards: false
      since: '2026-12-30T20:33:50Z'
      step: demo-2 Rejoining
- apiVersion: v1
  kind: Pod
  metadata:
    name: demo-0-0
    namespace: default
    creationTimestamp: '2026-12-30T20:33:01Z'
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
    creationTimestamp: '2026-12-30T20:33:01Z'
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
    creationTimestamp: '2026-12-30T20:33:50Z'
    labels: {cluster.nats.mikluko.io/cluster: demo, cluster.nats.mikluko.io/server: demo-2}
  spec: {nodeName: node-2, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
