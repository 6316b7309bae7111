# Unencrypted, unauthenticated routes. Use this only if the network already secures traffic between Pods.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: relay
spec:
  version: 2.15.4
  replicas: 3
  routes:
    tls:
      enabled: false
