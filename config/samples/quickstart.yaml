# Three servers with JetStream. Routes use TLS with a controller-managed certificate. Clients connect without TLS.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: demo
spec:
  version: 2.15.4
  replicas: 3
  resources:
    requests:
      cpu: 50m
      memory: 256Mi
    limits:
      memory: 4Gi
  jetstream:
    volumeClaimTemplate:
      spec:
        resources:
          requests:
            storage: 20Gi
