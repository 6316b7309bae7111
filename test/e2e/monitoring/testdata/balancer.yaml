apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsBalancer
metadata:
  name: orders
spec:
  connectionRef: {name: orders}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsConsumer
metadata:
  name: billing
spec:
  streamRef: {name: orders}
