# Explicit JetStream limits, and PVCs with custom labels and a StorageClass.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: sized
spec:
  version: 2.15.4
  replicas: 3
  resources:
    requests:
      memory: 256Mi
    limits:
      memory: 1Gi
  jetstream:
    limits:
      maxMemoryStore: 256Mi
      maxFileStore: 1Gi
    volumeClaimTemplate:
      metadata:
        labels:
          backup: nightly
      spec:
        storageClassName: standard
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 2Gi
