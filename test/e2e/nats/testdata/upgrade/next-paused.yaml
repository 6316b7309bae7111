# The next patch version, with the rollout paused.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: demo
spec:
  version: 2.15.4
  rollout: {paused: true}
  replicas: 3
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 4Gi}
  jetstream:
    volumeClaimTemplate:
      spec:
        resources:
          requests: {storage: 20Gi}
