apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsOperator
metadata: {name: demo, namespace: platform}
spec:
  systemAccountRef: {name: sys}
  systemConnectionRef: {name: auth-controller}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsSystemAccount
metadata: {name: sys, namespace: platform}
spec:
  operatorRef: {name: demo}
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsOperatorTrust
metadata: {name: demo, namespace: platform}
spec:
  operatorRef: {name: demo}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata: {name: cluster-controller, namespace: platform}
spec:
  accountRef: {kind: NatsSystemAccount, name: sys}
  preset: cluster-controller
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata: {name: auth-controller, namespace: platform}
spec:
  accountRef: {kind: NatsSystemAccount, name: sys}
  preset: auth-controller
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata: {name: auth-controller, namespace: platform}
spec:
  servers: ["nats://demo.platform.svc:4222"]
  credentials:
    secretKeyRef: {name: auth-controller-creds}
---
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata: {name: demo, namespace: platform}
spec:
  version: 2.15.4
  replicas: SERVERS
  exporter: {enabled: false}
  jetstream: {}
  auth:
    trustRef: {name: demo}
    systemCredentials:
      secretKeyRef: {name: cluster-controller-creds}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsAccount
metadata: {name: orders, namespace: platform}
spec:
  operatorRef: {name: demo}
  limits:
    jetstream: {diskStorage: 100Mi}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata: {name: admin, namespace: platform}
spec:
  accountRef: {kind: NatsAccount, name: orders}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata: {name: shop, namespace: platform}
spec:
  accountRef: {kind: NatsAccount, name: orders}
  permissions:
    publish: {allow: [orders.new, orders.paid]}
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata: {name: orders, namespace: platform}
spec:
  servers: ["nats://demo.platform.svc:4222"]
  credentials:
    secretKeyRef: {name: admin-creds}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata: {name: orders, namespace: platform}
spec:
  connectionRef: {name: orders}
  subjects: [orders.new, orders.paid, orders.refunded]
  maxMsgs: 1000000
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsConsumer
metadata: {name: worker, namespace: platform}
spec:
  streamRef: {name: orders}
  ackWait: 1m
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsKeyValue
metadata: {name: settings, namespace: platform}
spec:
  connectionRef: {name: orders}
