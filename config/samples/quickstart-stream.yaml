# A replicated stream on the cluster from quickstart.yaml.
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata:
  name: demo
spec:
  # For a NatsCluster in another namespace, use nats://demo.NAMESPACE.svc:4222.
  servers: ["nats://demo:4222"]
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata:
  name: orders
spec:
  connectionRef:
    name: demo
  name: ORDERS
  subjects: ["orders.>"]
  replicas: 3
  maxAge: 72h
  duplicates: 5m
  # Deleting this resource deletes the messages. The default is Retain.
  deletionPolicy: Delete
