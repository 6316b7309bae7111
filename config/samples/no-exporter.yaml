# Servers without the exporter sidecar and without a NetworkPolicy for the monitoring port.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: relay
spec:
  version: 2.15.4
  replicas: 3
  exporter:
    enabled: false
  monitor:
    networkPolicy: false
