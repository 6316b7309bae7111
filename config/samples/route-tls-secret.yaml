# Route TLS with your own certificate. The kubernetes.io/tls Secret must include ca.crt. The certificate must cover
# *.relay-headless.<namespace>.svc and allow both server and client authentication.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: relay
spec:
  version: 2.15.4
  replicas: 3
  routes:
    tls:
      secretRef:
        name: relay-routes
