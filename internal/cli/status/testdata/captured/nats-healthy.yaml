capturedAt: '2026-12-30T20:45:47Z'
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
    - {message: 3 of 3 servers ready, reason: AllServersReady, status: 'True', type: Ready}
    - {message: every Raft group has a leader and every member is current, reason: AllGroupsCurrent, status: 'True', type: Settled}
    - {message: All servers match the spec., reason: UpToDate, status: 'False', type: Progressing}
    - {message: the message counts of the replicas show no lasting difference, reason: CountsMatch, status: 'True', type: ReplicasAgree}
    config: {appliedBy: Restart, revision: 9d39978770}
    endpoints: {client: 'nats://demo.default.svc:4222', monitor: 'http://demo-headless.default.svc:8222'}
    jetstream:
      limits: {maxFileStore: 19Gi, maxMemoryStore: 3Gi}
      metaLeader: demo-0
    observedGeneration: 1
    readyReplicas: 3
    replicas: 3
    servers:
    - {configRevision: 9d39978770, inventoryVolumeUID: 353944ae-8951-4bf5-b45e-dcae93de8def, name: demo-0, ready: true,
      version: 2.15.3, volumeUID: 353944ae-8951-4bf5-b45e-dcae93de8def}
    - {configRevision: 9d39978770, inventoryVolumeUID: f97421e4-74bc-4cd7-a47d-6a6862415eaa, name: demo-1, ready: true,
      version: 2.15.3, volumeUID: f97421e4-74bc-4cd7-a47d-6a6862415eaa}
    - {configRevision: 9d39978770, inventoryVolumeUID: 4058b8d7-c22a-457e-823f-113303590f80, name: demo-2, ready: true,
      version: 2.15.3, volumeUID: 4058b8d7-c22a-457e-823f-113303590f80}
    verification:
      members:
      - {createdAt: '2026-12-30T20:45:02Z', message: 'intact file streams: 2', name: demo-0, result: Verified, startedAt: '2026-12-30T20:45:24Z',
        verifiedAt: '2026-12-30T20:45:29Z'}
      - {createdAt: '2026-12-30T20:45:02Z', message: 'intact file streams: 2', name: demo-1, result: Verified, startedAt: '2026-12-30T20:45:31Z',
        verifiedAt: '2026-12-30T20:45:36Z'}
      - {createdAt: '2026-12-30T20:45:02Z', message: 'intact file streams: 2', name: demo-2, result: Verified, startedAt: '2026-12-30T20:45:39Z',
        verifiedAt: '2026-12-30T20:45:43Z'}
      request: '0'
      requestedAt: '2026-12-30T20:45:23Z'
      result: Verified
      verifiedAt: '2026-12-30T20:45:29Z'
    version: 2.15.3
- apiVersion: v1
  kind: Pod
  metadata:
    name: demo-0-0
    namespace: default
    creationTimestamp: '2026-12-30T20:45:02Z'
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
    creationTimestamp: '2026-12-30T20:45:02Z'
    labels: {cluster.nats.mikluko.io/cluster: demo, cluster.nats.mikluko.io/server: demo-2}
  spec: {nodeName: node-2, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
