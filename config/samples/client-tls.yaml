# TLS for client connections. No server starts until you create the kubernetes.io/tls Secret. The certificate should
# cover relay.<namespace>.svc and *.relay-headless.<namespace>.svc.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: relay
spec:
  version: 2.15.4
  replicas: 3
  # The NetworkPolicy admits clients from this namespace only.
  clientsFrom:
    - podSelector: {}
  tls:
    secretRef:
      name: relay-client
