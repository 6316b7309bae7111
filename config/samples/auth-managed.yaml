# A NATS cluster with accounts and users. See docs/how-to/nats-accounts.md. Install the chart with auth.enabled=true.
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsOperator
metadata:
  name: demo
spec:
  systemAccountRef: {name: sys}
  systemConnectionRef: {name: auth-controller}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsSystemAccount
metadata:
  name: sys
spec:
  operatorRef: {name: demo}
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsOperatorTrust
metadata:
  name: demo
spec:
  operatorRef: {name: demo}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata:
  name: cluster-controller
spec:
  accountRef: {kind: NatsSystemAccount, name: sys}
  preset: cluster-controller
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata:
  name: auth-controller
spec:
  accountRef: {kind: NatsSystemAccount, name: sys}
  preset: auth-controller
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata:
  name: auth-controller
spec:
  servers: ["nats://demo:4222"]
  credentials:
    secretKeyRef: {name: auth-controller-creds}
---
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: demo
spec:
  version: 2.15.4
  replicas: 3
  resources:
    limits: {memory: 1Gi}
  jetstream:
    volumeClaimTemplate:
      spec:
        resources:
          requests: {storage: 20Gi}
  auth:
    trustRef: {name: demo}
    systemCredentials:
      secretKeyRef: {name: cluster-controller-creds}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsAccount
metadata:
  name: orders
spec:
  operatorRef: {name: demo}
  limits:
    connections: 500
    jetstream: {diskStorage: 10Gi}
---
# The application mounts the Secret shop-creds, and sets the inbox prefix in its client.
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata:
  name: shop
spec:
  accountRef: {kind: NatsAccount, name: orders}
  permissions:
    jetstream:
      inboxPrefix: _INBOX_shop
      streams:
        - {name: orders, publish: ["orders.>"], createConsumers: true}
---
# The JetStream controller manages the account's streams as this user.
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata:
  name: orders-admin
spec:
  accountRef: {kind: NatsAccount, name: orders}
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata:
  name: orders
spec:
  servers: ["nats://demo:4222"]
  credentials:
    secretKeyRef: {name: orders-admin-creds}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata:
  name: orders
spec:
  connectionRef: {name: orders}
  subjects: ["orders.>"]
  replicas: 3
