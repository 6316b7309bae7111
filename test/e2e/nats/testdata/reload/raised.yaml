# Adds a tag and raises the JetStream limits.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: demo
spec:
  version: 2.15.4
  replicas: 3
  serverTags: {disk: fast}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 4Gi}
  jetstream:
    limits: {maxMemoryStore: 2Gi, maxFileStore: 15Gi}
    volumeClaimTemplate:
      spec:
        resources:
          requests: {storage: 20Gi}
  auth:
    trustRef: {name: main}
    systemCredentials:
      secretKeyRef: {name: demo-system}
  tls:
    secretRef: {name: demo-client}
