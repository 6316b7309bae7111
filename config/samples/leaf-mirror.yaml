# A copy of the hub's stream "orders" on the leaf node of leaf-node.yaml. The hub needs the JetStream domain "hub".
# See docs/how-to/nats-supercluster.md.
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata:
  name: edge
spec:
  servers: ["nats://edge:4222"]
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata:
  name: edge-orders
spec:
  connectionRef: {name: edge}
  mirror:
    name: orders
    external: {apiPrefix: $JS.hub.API}
