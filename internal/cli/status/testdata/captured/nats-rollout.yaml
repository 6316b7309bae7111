capturedAt: '2027-01-04T08:56:10Z'
objects:
- apiVersion: cluster.nats.mikluko.io/v1beta1
  kind: NatsCluster
  metadata: {name: demo, namespace: default, generation: 2, creationTimestamp: '2027-01-04T08:55:04Z'}
  spec:
    jetstream:
      volumeClaimTemplate:
        spec:
          resources:
            requests: {storage: 1Gi}
          storageClassName: default
    replicas: 3
    version: 2.15.4
  status:
    conditions:
    - {message: 2 of 3 servers ready, reason: QuorumAvailable, status: 'True', type: Ready}
    - {message: 2 Raft groups have a member offline on demo-0, reason: MembersOffline, status: 'False',
      type: Settled}
    - {message: 'restarting demo-0 (3 of 3); waiting for Settled: Pod demo-0-0 is shutting down', reason: RollingRestart,
      status: 'True', type: Progressing}
    - {message: 'restarting demo-0 (3 of 3); waiting for Settled: Pod demo-0-0 is shutting down', reason: RollingRestart,
      status: 'True', type: Reconciling}
    - {message: 'some replicas are unavailable, or are still being compared', reason: NotCompared, status: Unknown,
      type: ReplicasAgree}
    endpoints: {client: 'nats://demo.default.svc:4222', monitor: 'http://demo-headless.default.svc:8222'}
    jetstream:
      limits: {maxFileStore: 768Mi}
      metaLeader: demo-2
      streamCount: 1
      streams:
      - account: $G
        behind: [demo-0]
        leader: demo-1
        name: ORDERS
        replicas: 3
    observedGeneration: 2
    readyReplicas: 2
    replicas: 3
    rollout:
      current: demo-0
      gate: {since: '2027-01-04T08:56:08Z', waitingFor: Settled}
      minors: ['2.15']
      targetRevision: 8e2d947a85
      updated: [demo-1, demo-2]
    servers:
    - message: Pod demo-0-0 is shutting down
      name: demo-0
      ready: false
      storage: {limitBytes: 805306368}
      unsettled: true
      version: 2.15.4
    - name: demo-1
      ready: true
      storage: {limitBytes: 805306368}
      version: 2.15.4
    - name: demo-2
      ready: true
      storage: {limitBytes: 805306368}
      version: 2.15.4
    verification:
      members:
      - {createdAt: '2027-01-04T08:55:14Z', name: demo-0}
      - {createdAt: '2027-01-04T08:55:15Z', name: demo-1}
      - {createdAt: '2027-01-04T08:55:16Z', name: demo-2}
      result: Unverified
    version: 2.15.4
    waits:
    - cause: Pod demo-0-0 is shutting down
      done: 2
      gate: LameDuckEnded
      members: [demo-0]
      needsUser: false
      operation: RollingRestart
      progress: {advancedAt: '2027-01-04T08:56:08Z', measuredAt: '2027-01-04T08:56:08Z', timer: '2027-01-04T09:01:08Z'}
      since: '2027-01-04T08:56:08Z'
      step: demo-0
      total: 3
- apiVersion: v1
  kind: Pod
  metadata:
    name: demo-0-0
    namespace: default
    creationTimestamp: '2027-01-04T08:55:15Z'
    deletionTimestamp: '2027-01-04T09:01:08Z'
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
    creationTimestamp: '2027-01-04T08:56:04Z'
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
    creationTimestamp: '2027-01-04T08:55:58Z'
    labels: {cluster.nats.mikluko.io/cluster: demo, cluster.nats.mikluko.io/server: demo-2}
  spec: {nodeName: node-2, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
