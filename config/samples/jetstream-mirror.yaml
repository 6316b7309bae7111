# A mirror of the stream from quickstart-stream.yaml, and a stream that sources some of its subjects.
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata:
  name: orders-archive
spec:
  connectionRef:
    name: demo
  mirror:
    name: ORDERS
  compression: S2
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata:
  name: orders-paid
spec:
  connectionRef:
    name: demo
  sources:
    - name: ORDERS
      filterSubject: orders.paid
