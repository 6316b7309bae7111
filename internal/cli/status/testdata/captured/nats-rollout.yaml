capturedAt: '2026-12-30T20:46:12Z'
objects:
- apiVersion: apps/v1
  kind: Deployment
  metadata:
    name: holdfast-nats-auth-controller
    namespace: default
    creationTimestamp: '2026-12-30T20:45:27Z'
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
    creationTimestamp: '2026-12-30T20:45:27Z'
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
    creationTimestamp: '2026-12-30T20:45:27Z'
    labels: {}
    annotations: {}
  spec:
    template:
      spec:
        nodeSelector: {}
- apiVersion: cluster.nats.mikluko.io/v1beta1
  kind: NatsCluster
  metadata: {name: demo, namespace: default, generation: 2, creationTimestamp: '2026-12-30T20:45:30Z'}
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
    - {message: 2 of 3 servers ready, reason: QuorumAvailable, status: 'True', type: Ready}
    - {message: 2 Raft groups have a member offline on demo-0, reason: MembersOffline, status: 'False', type: Settled}
    - {message: 'restarting demo-0 (3 of 3); waiting for Settled: Pod demo-0-0 is shutting down', reason: RollingRestart,
      status: 'True', type: Progressing}
    - {message: 'restarting demo-0 (3 of 3); waiting for Settled: Pod demo-0-0 is shutting down', reason: RollingRestart,
      status: 'True', type: Reconciling}
    - {message: 'some replicas are unavailable, or are still being compared', reason: NotCompared, status: Unknown, type: ReplicasAgree}
    config: {appliedBy: Restart, restartReason: 'another client changed the Pod template, for example for a rollout restart',
      revision: 2a460382af}
    endpoints: {client: 'nats://demo.default.svc:4222', monitor: 'http://demo-headless.default.svc:8222'}
    jetstream:
      limits: {maxFileStore: '1020054732'}
      metaLeader: demo-1
    observedGeneration: 2
    readyReplicas: 2
    recreations:
    - {count: 1, object: pod/demo-2-0, spec: 0abcb77c, uid: 90491f40-bc95-4f3b-8781-071d3a85e1a8}
    - {count: 1, object: pod/demo-1-0, spec: 0abcb77c, uid: 89655324-21eb-4ba9-b9dc-a63086907eb5}
    - {count: 1, object: pod/demo-0-0, spec: 0abcb77c, uid: 71820c11-4461-4a60-ac30-4d6fdd65de6f}
    replicas: 3
    rollout:
      current: demo-0
      gate: {since: '2026-12-30T20:46:07Z', waitingFor: Settled}
      minors: ['2.15']
      targetRevision: 2a460382af
      updated: [demo-1, demo-2]
    servers:
    - {configRevision: 2a460382af, inventoryVolumeUID: d1718fcf-6b9b-4559-8578-542979cd5a48, message: Pod demo-0-0 is
        shutting down, name: demo-0, ready: false, unsettled: true, version: 2.15.3, volumeUID: d1718fcf-6b9b-4559-8578-542979cd5a48}
    - {configRevision: 2a460382af, inventoryVolumeUID: 4b2498bd-23a8-4551-9c42-0a57104d5dcf, name: demo-1, ready: true,
      version: 2.15.3, volumeUID: 4b2498bd-23a8-4551-9c42-0a57104d5dcf}
    - {configRevision: 2a460382af, inventoryVolumeUID: a13054b8-ea3a-4c19-a5b2-50e0ea92cd0b, name: demo-2, ready: true,
      version: 2.15.3, volumeUID: a13054b8-ea3a-4c19-a5b2-50e0ea92cd0b}
    verification:
      members:
      - {createdAt: '2026-12-30T20:45:32Z', name: demo-0}
      - {createdAt: '2026-12-30T20:45:33Z', name: demo-1}
      - {createdAt: '2026-12-30T20:45:34Z', name: demo-2}
      result: Unverified
    version: 2.15.3
    waits:
    - cause: Pod demo-0-0 is shutting down
      done: 2
      gate: LameDuckEnded
      members: [demo-0]
      needsUser: false
      operation: RollingRestart
      progress: {advancedAt: '2026-12-30T20:46:07Z', measuredAt: '2026-12-30T20:46:07Z', timer: '2026-12-30T20:51:06Z'}
      since: '2026-12-30T20:46:07Z'
      step: demo-0
      total: 3
- apiVersion: v1
  kind: Pod
  metadata:
    name: demo-0-0
    namespace: default
    creationTimestamp: '2026-12-30T20:45:32Z'
    deletionTimestamp: '2026-12-30T20:51:06Z'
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
    creationTimestamp: '2026-12-30T20:46:04Z'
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
    creationTimestamp: '2026-12-30T20:46:00Z'
    labels: {cluster.nats.mikluko.io/cluster: demo, cluster.nats.mikluko.io/server: demo-2}
  spec: {nodeName: node-2, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
