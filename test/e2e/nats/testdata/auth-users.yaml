apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata:
  name: ledger
spec:
  accountRef: {kind: NatsAccount, name: orders}
  credentials:
    secretKeyRef: {name: ledger}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata:
  name: jetstream-controller
spec:
  accountRef: {kind: NatsSystemAccount, name: sys}
  preset: jetstream-controller
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata:
  name: jetstream-controller
spec:
  servers: ["nats://demo:4222"]
  credentials:
    secretKeyRef: {name: jetstream-controller-creds}
