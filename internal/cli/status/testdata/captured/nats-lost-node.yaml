capturedAt: '2027-01-04T08:55:16Z'
objects:
- apiVersion: cluster.nats.mikluko.io/v1beta1
  kind: NatsCluster
  metadata: {name: demo, namespace: default, generation: 1, creationTimestamp: '2027-01-04T08:54:32Z'}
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
    - {message: '2 of 3 servers ready: Pod demo-2-0 is not Ready: not scheduled (Unschedulable)', reason: QuorumAvailable,
      status: 'True', type: Ready}
    - {message: demo-2 does not answer, reason: ServersSilent, status: 'False', type: Settled}
    - {message: All servers match the spec., reason: UpToDate, status: 'False', type: Progressing}
    - {message: 'Node node-2, which has the volume of demo-2, no longer exists. If the Node is powered
        off for good, replace demo-2, which then starts with an empty volume: kubectl holdfast replace
        demo/demo-2 -n default --lost', reason: NodeGone, status: 'True', type: Stalled}
    - {message: 'some replicas are unavailable, or are still being compared', reason: NotCompared, status: Unknown,
      type: ReplicasAgree}
    endpoints: {client: 'nats://demo.default.svc:4222', monitor: 'http://demo-headless.default.svc:8222'}
    jetstream:
      limits: {maxFileStore: 768Mi}
      metaLeader: demo-1
      streamCount: 1
      streams:
      - account: $G
        behind: [demo-2]
        leader: demo-0
        name: ORDERS
        replicas: 3
    observedGeneration: 1
    readyReplicas: 2
    replicas: 3
    servers:
    - name: demo-0
      ready: true
      storage: {limitBytes: 805306368}
      version: 2.15.4
    - name: demo-1
      ready: true
      storage: {limitBytes: 805306368}
      version: 2.15.4
    - message: 'Pod demo-2-0 is not Ready: not scheduled (Unschedulable)'
      name: demo-2
      ready: false
      storage: {limitBytes: 805306368}
      unsettled: true
      version: 2.15.4
    verification:
      members:
      - {createdAt: '2027-01-04T08:54:40Z', name: demo-0}
      - {createdAt: '2027-01-04T08:54:41Z', name: demo-1}
      - {createdAt: '2027-01-04T08:54:43Z', name: demo-2}
      result: Unverified
    version: 2.15.4
    waits:
    - cause: Node node-2, which has the volume of demo-2, no longer exists
      deadline: '2027-01-04T08:55:14Z'
      gate: NodeExists
      members: [demo-2]
      needsUser: true
      operation: Recovery
      reason: NodeGone
      remedies:
      - command: [kubectl, holdfast, replace, demo/demo-2, -n, default, --lost]
        description: If the Node is powered off for good, replace demo-2, which then starts with an empty
          volume
        discards: false
        withoutPlugin: [kubectl, annotate, natscluster, demo, -n, default, --overwrite, cluster.nats.mikluko.io/replace-server=demo-2,
          'cluster.nats.mikluko.io/accept-server-loss=demo-2:a0dc1330-d222-4c2b-bebc-883539511220:74234e98af']
      since: '2027-01-04T08:55:14Z'
      step: demo-2
- apiVersion: v1
  kind: Pod
  metadata:
    name: demo-0-0
    namespace: default
    creationTimestamp: '2027-01-04T08:54:40Z'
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
    creationTimestamp: '2027-01-04T08:54:41Z'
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
    creationTimestamp: '2027-01-04T08:55:13Z'
    labels: {cluster.nats.mikluko.io/cluster: demo, cluster.nats.mikluko.io/server: demo-2}
  spec: {restartPolicy: Always}
  status:
    conditions:
    - {type: PodScheduled, status: 'False', reason: Unschedulable}
