capturedAt: '2027-01-04T08:53:37Z'
objects:
- apiVersion: cluster.nats.mikluko.io/v1beta1
  kind: NatsCluster
  metadata: {name: demo, namespace: default, generation: 1, creationTimestamp: '2027-01-04T08:52:45Z'}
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
    - {message: 3 of 3 servers ready, reason: AllServersReady, status: 'True', type: Ready}
    - {message: every Raft group has a leader and every member is current, reason: AllGroupsCurrent, status: 'True',
      type: Settled}
    - {message: All servers match the spec., reason: UpToDate, status: 'False', type: Progressing}
    - {message: the message counts of the replicas show no lasting difference, reason: CountsMatch, status: 'True',
      type: ReplicasAgree}
    endpoints: {client: 'nats://demo.default.svc:4222', monitor: 'http://demo-headless.default.svc:8222'}
    jetstream:
      limits: {maxFileStore: 19Gi, maxMemoryStore: 3Gi}
      metaLeader: demo-2
      streamCount: 2
      streams:
      - {account: $G, bytes: 18032400, leader: demo-0, name: orders, replicas: 3}
      - {account: $G, bytes: 6011400, leader: demo-0, name: payments, replicas: 3}
    observedGeneration: 1
    readyReplicas: 3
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
    - name: demo-2
      ready: true
      storage: {limitBytes: 20401094656}
      version: 2.15.4
    verification:
      members:
      - {createdAt: '2027-01-04T08:52:49Z', message: 'intact file streams: 2', name: demo-0, result: Verified,
        startedAt: '2027-01-04T08:53:29Z', verifiedAt: '2027-01-04T08:53:32Z'}
      - {createdAt: '2027-01-04T08:52:49Z', message: 'intact file streams: 2', name: demo-1, result: Verified,
        startedAt: '2027-01-04T08:53:29Z', verifiedAt: '2027-01-04T08:53:33Z'}
      - {createdAt: '2027-01-04T08:52:51Z', message: 'intact file streams: 2', name: demo-2, result: Verified,
        startedAt: '2027-01-04T08:53:29Z', verifiedAt: '2027-01-04T08:53:33Z'}
      request: '2027-01-04T08:53:27.809816813Z'
      requestedAt: '2027-01-04T08:53:28Z'
      result: Verified
      verifiedAt: '2027-01-04T08:53:32Z'
    version: 2.15.4
- apiVersion: v1
  kind: Pod
  metadata:
    name: demo-0-0
    namespace: default
    creationTimestamp: '2027-01-04T08:52:49Z'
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
    creationTimestamp: '2027-01-04T08:52:49Z'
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
    creationTimestamp: '2027-01-04T08:52:51Z'
    labels: {cluster.nats.mikluko.io/cluster: demo, cluster.nats.mikluko.io/server: demo-2}
  spec: {nodeName: node-2, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
