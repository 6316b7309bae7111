# Three NATS servers with system credentials, which a replacement needs.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: demo
spec:
  version: 2.15.4
  replicas: 3
  tls:
    secretRef: {name: demo-client}
  auth:
    trustRef: {name: main}
    systemCredentials:
      secretKeyRef: {name: demo-system, key: user.creds}
  jetstream:
    volumeClaimTemplate:
      spec:
        resources:
          requests: {storage: 1Gi}
