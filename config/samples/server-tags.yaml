# Server tags for stream placement.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: tagged
spec:
  version: 2.15.4
  replicas: 3
  jetstream: {}
  serverTags:
    region: eu-1
    disk: nvme
