capturedAt: '2026-12-30T20:33:17Z'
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
    - {message: '2 of 3 servers ready: Pod demo-2-0 is not Ready: not scheduled (Unschedulable)', reason: QuorumAvailable,
      status: 'True', type: Ready}
    - {message: demo-2 does not answer, reason: ServersSilent, status: 'False', type: Settled}
    - {message: All servers match the spec., reason: UpToDate, status: 'False', type: Progressing}
    - {message: 'Node node-2, which has the volume of demo-2, no longer exists. If the Node is powered off for good,
        replace demo-2, which keeps its PersistentVolume: kubectl holdfast replace demo/demo-2 -n default --lost', reason: NodeGone,
      status: 'True', type: Stalled}
    - {message: 'some replicas are unavailable, or are still being compared', reason: NotCompared, status: Unknown, type: ReplicasAgree}
    config: {appliedBy: Restart, revision: 9ebf4ac602}
    endpoints: {client: 'nats://demo.default.svc:4222', monitor: 'http://demo-headless.default.svc:8222'}
    jetstream:
      limits: {maxFileStore: '1020054732'}
      metaLeader: demo-1
    observedGeneration: 1
    readyReplicas: 2
    replicas: 3
    servers:
    - {configRevision: 9ebf4ac602, inventoryVolumeUID: 69b5a14c-a598-4736-aff0-96f97caf2b0d, name: demo-0, ready: true,
      version: 2.15.3, volumeUID: 69b5a14c-a598-4736-aff0-96f97caf2b0d}
    - {configRevision: 9ebf4ac602, inventoryVolumeUID: 82ddd1a3-02a6-440e-98a6-5b60dc85de02, name: demo-1, ready: true,
      version: 2.15.3, volumeUID: 82ddd1a3-02a6-440e-98a6-5b60dc85de02}
    - {configRevision: 9ebf4ac602, inventoryVolumeUID: e847148b-a0b3-422c-b03d-c78f29c15585, message: 'Pod demo-2-0 is
        not Ready: not scheduled (Unschedulable)', name: demo-2, ready: false, unsettled: true, version: 2.15.3, volumeUID: e847148b-a0b3-422c-b03d-c78f29c15585}
    verification:
      members:
      - {createdAt: '2026-12-30T20:33:00Z', name: demo-0}
      - {createdAt: '2026-12-30T20:33:01Z', name: demo-1}
      - {createdAt: '2026-12-30T20:33:01Z', name: demo-2}
      result: Unverified
    version: 2.15.3
    waits:
    - cause: Node node-2, which has the volume of demo-2, no longer exists
      deadline: '2026-12-30T20:33:12Z'
      gate: NodeExists
      reason: NodeGone
      members: [demo-2]
      needsUser: true
      operation: Recovery
      remedies:
      - command: [kubectl, holdfast, replace, demo/demo-2, -n, default, --lost]
        description: If the Node is powered off for good, replace demo-2, which keeps its PersistentVolume
        discards: false
      since: '2026-12-30T20:33:12Z'
      step: demo-2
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
    creationTimestamp: '2026-12-30T20:33:12Z'
    labels: {cluster.nats.mikluko.io/cluster: demo, cluster.nats.mikluko.io/server: demo-2}
  spec: {restartPolicy: Always}
  status:
    conditions:
    - {type: PodScheduled, status: 'False', reason: Unschedulable}
