apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata: {name: demo}
spec:
  version: 2.15.4
  replicas: 1
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 1Gi}
  jetstream:
    volumeClaimTemplate:
      spec:
        resources:
          requests: {storage: 1Gi}
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata: {name: demo}
spec:
  servers: ["nats://demo.NAMESPACE.svc:4222"]
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata: {name: orders}
spec: {connectionRef: {name: demo}, name: ORDERS, subjects: [ORDERS]}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsConsumer
metadata: {name: declared}
spec: {streamRef: {name: orders}}
