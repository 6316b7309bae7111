# An exporter from a private registry, with series for each consumer and access for Prometheus in another namespace.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: relay
spec:
  version: 2.15.4
  replicas: 3
  exporter:
    consumerMetrics: true
    image:
      repository: registry.example.com/natsio/prometheus-nats-exporter
      tag: 0.17.3
    from:
      - namespaceSelector:
          matchLabels:
            kubernetes.io/metadata.name: monitoring
    resources:
      requests:
        cpu: 20m
        memory: 64Mi
      limits:
        memory: 512Mi
