# A leaf node whose clients join the account "orders" of the hub in auth-managed.yaml. Enable spec.leafnodes on the hub
# first. See docs/how-to/nats-supercluster.md.
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata:
  name: edge
spec:
  accountRef: {kind: NatsAccount, name: orders}
  preset: leafnode
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata:
  name: hub
spec:
  servers: ["nats://demo-leafnodes:7422"]
  credentials:
    secretKeyRef: {name: edge-creds}
---
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: edge
spec:
  version: 2.15.4
  replicas: 1
  jetstream:
    domain: edge
    volumeClaimTemplate:
      spec:
        resources:
          requests: {storage: 2Gi}
  leafRemotes:
    - connectionRef: {name: hub}
