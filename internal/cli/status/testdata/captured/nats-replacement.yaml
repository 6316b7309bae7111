capturedAt: '2027-01-04T08:56:03Z'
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
    - {message: 3 of 3 servers ready, reason: AllServersReady, status: 'True', type: Ready}
    - {message: every Raft group has a leader and every member is current, reason: AllGroupsCurrent, status: 'True',
      type: Settled}
    - {message: 'replacing demo-2 (Rejoining): NATS readmits a removed server after five minutes, at about
        2027-01-04T09:00:38Z', reason: ReplacingServer, status: 'True', type: Progressing}
    - {message: 'replacing demo-2 (Rejoining): NATS readmits a removed server after five minutes, at about
        2027-01-04T09:00:38Z', reason: ReplacingServer, status: 'True', type: Reconciling}
    - {message: the message counts of the replicas show no lasting difference, reason: CountsMatch, status: 'True',
      type: ReplicasAgree}
    endpoints: {client: 'nats://demo.default.svc:4222', monitor: 'http://demo-headless.default.svc:8222'}
    jetstream:
      limits: {maxFileStore: 768Mi}
      metaLeader: demo-1
      streamCount: 1
      streams:
      - {account: $G, leader: demo-0, name: ORDERS, replicas: 3}
    observedGeneration: 1
    readyReplicas: 3
    removals:
    - {acceptServerLoss: true, name: demo-2, onlyIfLost: true, phase: Rejoining, rejoinAfter: '2027-01-04T09:00:38Z',
      scope: 74234e98af, since: '2027-01-04T08:55:52Z', volumeUID: a0dc1330-d222-4c2b-bebc-883539511220}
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
    - name: demo-2
      ready: true
      storage: {limitBytes: 805306368}
      version: 2.15.4
    verification:
      members:
      - {createdAt: '2027-01-04T08:54:40Z', name: demo-0}
      - {createdAt: '2027-01-04T08:54:41Z', name: demo-1}
      - {createdAt: '2027-01-04T08:55:56Z', name: demo-2}
      result: Unverified
    version: 2.15.4
    waits:
    - cause: NATS readmits a removed server after five minutes, at about 2027-01-04T09:00:38Z
      deadline: '2027-01-04T09:05:56Z'
      gate: ServerReadmitted
      needsUser: false
      operation: Replacement
      remedies:
      - command: [kubectl, describe, pod, demo-2-0, -n, default]
        description: Check the state and events of Pod demo-2-0
        discards: false
      since: '2027-01-04T08:55:56Z'
      step: demo-2 Rejoining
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
    creationTimestamp: '2027-01-04T08:55:56Z'
    labels: {cluster.nats.mikluko.io/cluster: demo, cluster.nats.mikluko.io/server: demo-2}
  spec: {nodeName: node-2, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
