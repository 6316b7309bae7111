# Five NATS servers whose streams have each replica in a different zone.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: zoned
spec:
  version: 2.15.4
  replicas: 5
  zones:
    nodeLabel: topology.kubernetes.io/zone
  jetstream:
    volumeClaimTemplate:
      spec:
        resources:
          requests: {storage: 10Gi}
