# Five NATS servers in three zones, which require client certificates.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: demo
spec:
  version: 2.15.4
  podTemplate: {metadata: {annotations: {example.com/release: before}}}
  replicas: 5
  zones: {nodeLabel: topology.kubernetes.io/zone}
  lameDuck: {duration: 30s, gracePeriod: 1s}
  tls:
    secretRef: {name: demo-client}
    clientAuth:
      caSecretRef: {name: ledger, key: ca.crt}
  jetstream:
    volumeClaimTemplate:
      spec:
        resources:
          requests: {storage: 1Gi}
