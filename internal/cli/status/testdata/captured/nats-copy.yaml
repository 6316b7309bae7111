capturedAt: '2027-01-04T08:53:55Z'
objects:
- apiVersion: cluster.nats.mikluko.io/v1beta1
  kind: NatsCluster
  metadata: {name: demo, namespace: default, generation: 1, creationTimestamp: '2027-01-04T08:52:46Z'}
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
    - {message: 1 Raft group has a member on demo-2 that is not current, reason: GroupsCatchingUp, status: 'False',
      type: Settled}
    - {message: All servers match the spec., reason: UpToDate, status: 'False', type: Progressing}
    - {message: 'some replicas are unavailable, or are still being compared', reason: NotCompared, status: Unknown,
      type: ReplicasAgree}
    endpoints: {client: 'nats://demo.default.svc:4222', monitor: 'http://demo-headless.default.svc:8222'}
    inventory: [Secret/demo-accounts]
    jetstream:
      limits: {maxFileStore: 19Gi, maxMemoryStore: 3Gi}
      metaLeader: demo-1
      streamCount: 1
      streams:
      - account: $G
        behind: [demo-2]
        bytes: 30054000
        leader: demo-0
        name: orders
        replicas: 3
    observedGeneration: 1
    readyReplicas: 2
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
    - message: 'Pod demo-2-0 is not Ready; the server reports: JetStream stream ''$G > orders'' is not
        current: group node unhealthy'
      name: demo-2
      ready: false
      storage: {limitBytes: 20401094656}
      unsettled: true
      version: 2.15.4
    verification:
      members:
      - {createdAt: '2027-01-04T08:52:49Z', name: demo-0}
      - {createdAt: '2027-01-04T08:52:50Z', name: demo-1}
      - {createdAt: '2027-01-04T08:52:52Z', name: demo-2}
      result: Unverified
    version: 2.15.4
    waits:
    - cause: stream replicas on demo-2 are catching up
      gate: StreamsCopied
      members: [demo-2]
      needsUser: false
      operation: Health
      progress: {advancedAt: '2027-01-04T08:53:54Z', checkpoint: '{"attempt":"a929f072","lows":[1,873,-627]}',
        item: stream $G/orders on demo-2, measuredAt: '2027-01-04T08:53:54Z', position: sequence 627 of
          1500}
      remedies:
      - command: [nats, stream, cluster, step-down, --preferred, demo-1, --, orders]
        description: As a user of the default account, move the leader of stream orders to demo-1
        discards: false
      - command: [kubectl, logs, demo-0-0, -c, nats, -n, default]
        description: If the leader logs "Error loading message for catchup", its replica is damaged. Without
          another that can lead, follow "A copy stands still" in the troubleshooting guide
        discards: false
      - command: [kubectl, delete, pod, demo-2-0, -n, default]
        description: Otherwise check the disk and routes of demo-2, and restart it while the others are
          ready
        discards: false
      since: '2027-01-04T08:53:49Z'
- apiVersion: v1
  kind: Pod
  metadata:
    name: demo-0-0
    namespace: default
    creationTimestamp: '2027-01-04T08:53:29Z'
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
    creationTimestamp: '2027-01-04T08:52:50Z'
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
    creationTimestamp: '2027-01-04T08:53:48Z'
    labels: {cluster.nats.mikluko.io/cluster: demo, cluster.nats.mikluko.io/server: demo-2}
  spec: {nodeName: node-2, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'False', reason: ContainersNotReady}
