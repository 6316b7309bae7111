# A key-value bucket and an object store, on the connection from quickstart-stream.yaml.
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsKeyValue
metadata:
  name: sessions
spec:
  connectionRef:
    name: demo
  history: 5
  ttl: 24h
  replicas: 3
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsObjectStore
metadata:
  name: invoices
spec:
  connectionRef:
    name: demo
  maxBytes: 100Mi
  compression: true
  replicas: 3
