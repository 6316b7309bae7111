# Three NATS servers with operator-mode authentication and client TLS.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: demo
spec:
  version: 2.15.4
  replicas: 3
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 4Gi}
  jetstream:
    limits: {maxMemoryStore: 1Gi, maxFileStore: 10Gi}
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
