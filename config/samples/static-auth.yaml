# Two accounts with passwords from a Secret, and a NatsConnection for one of them. Change the passwords.
# See docs/how-to/nats-auth.md.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: shop
spec:
  version: 2.15.4
  replicas: 3
  jetstream:
    volumeClaimTemplate:
      spec:
        resources:
          requests: {storage: 10Gi}
  staticAuth:
    accounts:
      - name: orders
        jetstream: {maxFileStore: 15Gi}
        users:
          - name: orders
            passwordSecretRef: {name: shop-logins, key: orders}
        exports:
          - {type: Stream, subject: "events.>", importers: [billing]}
      - name: billing
        users:
          - name: billing
            passwordSecretRef: {name: shop-logins, key: billing}
            permissions:
              publish: {deny: [">"]}
        imports:
          - {account: orders, type: Stream, subject: "events.>", localSubject: "orders.>"}
---
apiVersion: v1
kind: Secret
metadata:
  name: shop-logins
stringData:
  orders: REPLACE-ME
  billing: REPLACE-ME-TOO
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata:
  name: shop-orders
spec:
  servers: ["nats://shop:4222"]
  password:
    username: orders
    secretKeyRef: {name: shop-logins, key: orders}
