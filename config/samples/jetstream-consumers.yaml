# A pull consumer and a push consumer of the stream from quickstart-stream.yaml.
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsConsumer
metadata:
  name: billing
spec:
  streamRef:
    name: orders
  filterSubjects: [orders.created, orders.paid]
  ackWait: 1m
  maxDeliver: 5
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsConsumer
metadata:
  name: audit
spec:
  connectionRef:
    name: demo
  # The name on the server. This form also works for a stream without a NatsStream.
  stream: ORDERS
  deliverSubject: audit.orders
  deliverGroup: auditors
