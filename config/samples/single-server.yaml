# One standalone server. With JetStream it cannot scale up, because joining a cluster would delete its streams.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: single
spec:
  version: 2.15.4
  replicas: 1
  resources:
    requests:
      memory: 128Mi
    limits:
      memory: 512Mi
  jetstream:
    volumeClaimTemplate:
      spec:
        resources:
          requests:
            storage: 2Gi
