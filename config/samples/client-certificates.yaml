# Clients log in with a certificate alone. Create the kubernetes.io/tls Secrets secure-server and orders-client, each
# with ca.crt, and the Secret client-ca. See docs/how-to/nats-tls.md.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: secure
spec:
  version: 2.15.4
  replicas: 3
  tls:
    secretRef: {name: secure-server}
    clientAuth:
      caSecretRef: {name: client-ca, key: ca.crt}
      mapUsers: true
  staticAuth:
    users:
      - name: orders
        certificate: CN=orders,O=Example
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata:
  name: secure
spec:
  servers: ["tls://secure:4222"]
  tls:
    ca:
      secretKeyRef: {name: secure-server}
    clientCertificate: {secretRef: {name: orders-client}}
