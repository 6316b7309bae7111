# Each NatsStream is the stream of one scenario's ledger.
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsOperator
metadata: {name: demo, namespace: messaging}
spec:
  systemAccountRef: {name: sys}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsSystemAccount
metadata: {name: sys, namespace: messaging}
spec:
  operatorRef: {name: demo}
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsOperatorTrust
metadata: {name: demo, namespace: messaging}
spec:
  operatorRef: {name: demo}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata: {name: cluster-controller, namespace: messaging}
spec:
  accountRef: {kind: NatsSystemAccount, name: sys}
  preset: cluster-controller
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata: {name: auth-controller, namespace: messaging}
spec:
  accountRef: {kind: NatsSystemAccount, name: sys}
  preset: auth-controller
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata: {name: auth-controller, namespace: messaging}
spec:
  servers: ["nats://demo.messaging.svc:4222"]
  credentials:
    secretKeyRef: {name: auth-controller-creds}
---
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata: {name: demo, namespace: messaging}
spec:
  version: 2.15.4
  replicas: 3
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 1Gi}
  jetstream:
    volumeClaimTemplate:
      spec:
        storageClassName: retained
        resources:
          requests: {storage: 2Gi}
  auth:
    trustRef: {name: demo}
    systemCredentials:
      secretKeyRef: {name: cluster-controller-creds}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsAccount
metadata: {name: orders, namespace: messaging}
spec:
  operatorRef: {name: demo}
  limits:
    jetstream: {diskStorage: 1Gi}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata: {name: app, namespace: messaging}
spec:
  accountRef: {kind: NatsAccount, name: orders}
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata: {name: orders, namespace: messaging}
spec:
  servers: ["nats://demo.messaging.svc:4222"]
  credentials:
    secretKeyRef: {name: app-creds}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata: {name: prune, namespace: messaging}
spec:
  connectionRef: {name: orders}
  name: prune-0
  subjects: [ledger.prune.0]
  replicas: 3
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata: {name: restore, namespace: messaging}
spec:
  connectionRef: {name: orders}
  name: restore-0
  subjects: [ledger.restore.0]
  replicas: 3
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata: {name: rebuild, namespace: messaging}
spec:
  connectionRef: {name: orders}
  name: rebuild-0
  subjects: [ledger.rebuild.0]
  replicas: 3
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata: {name: undelete, namespace: messaging}
spec:
  connectionRef: {name: orders}
  name: undelete-0
  subjects: [ledger.undelete.0]
  replicas: 3
