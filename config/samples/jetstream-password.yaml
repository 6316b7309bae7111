# Connects to an existing NATS cluster with a user name and a password, and manages a stream in the JetStream domain of
# one of its leaf nodes. Create the Secret first:
#   kubectl create secret generic shop-login --from-file=username --from-file=password --from-file=ca.crt
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata:
  name: shop
spec:
  servers: ["tls://nats.example.com:4222"]
  tls:
    ca:
      secretKeyRef: {name: shop-login}
    handshakeFirst: true
  password:
    secretKeyRef: {name: shop-login}
  jetStreamDomain: store-1
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata:
  name: sales
spec:
  connectionRef: {name: shop}
  subjects: ["sales.>"]
