apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: demo
spec:
  version: 2.15.4
  replicas: 3
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}
  exporter:
    from:
      - namespaceSelector:
          matchLabels: {kubernetes.io/metadata.name: monitoring}
  jetstream:
    volumeClaimTemplate:
      spec:
        resources:
          requests: {storage: 1Gi}
