# Moves the streams of "east" in supercluster.yaml to "west". With JWT accounts, the operator generates no
# balancer user, so use jetstream-evacuation.yaml. See docs/how-to/nats-supercluster.md.
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsClusterEvacuation
metadata:
  name: east
spec:
  connectionRef: {name: west-system}
  from: {cluster: east}
  to:
    serverTags: ["site:west"]
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata:
  name: west-system
spec:
  servers: ["nats://west:4222"]
  nkey:
    secretKeyRef: {name: west-balancer-user}
