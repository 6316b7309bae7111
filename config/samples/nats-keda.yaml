# NATS servers whose monitoring port also admits KEDA.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: scaled
spec:
  version: 2.15.4
  replicas: 3
  jetstream: {}
  monitor:
    from:
      - namespaceSelector:
          matchLabels: {kubernetes.io/metadata.name: keda}
