# A NatsOperator with one server, one account and one user.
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
  replicas: 1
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
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata:
  name: shop
spec:
  accountRef: {kind: NatsAccount, name: orders}
