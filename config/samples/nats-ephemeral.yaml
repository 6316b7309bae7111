# NATS servers for tests. JetStream uses an emptyDir instead of a PVC, so each server loses its streams with its Pod.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: scratch
spec:
  version: 2.15.4
  replicas: 3
  jetstream:
    ephemeral: true
