# Client and route certificates from the cert-manager Issuer nats-ca, which must provide ca.crt.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: issued
spec:
  version: 2.15.4
  replicas: 3
  tls:
    certManager:
      issuerRef: {name: nats-ca}
  routes:
    tls:
      certManager:
        issuerRef: {name: nats-ca}
