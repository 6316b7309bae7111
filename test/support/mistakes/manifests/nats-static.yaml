apiVersion: v1
kind: Secret
metadata: {name: logins, namespace: platform}
stringData:
  sales: first-password
  auditor: second-password
---
apiVersion: v1
kind: Secret
metadata: {name: guest-login, namespace: platform}
stringData:
  password: third-password
---
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata: {name: static, namespace: platform}
spec:
  version: 2.15.4
  replicas: 1
  exporter: {enabled: false}
  jetstream: {}
  staticAuth:
    accounts:
      - name: sales
        jetstream: {maxFileStore: 100Mi}
        users:
          - name: sales
            passwordSecretRef: {name: logins, key: sales}
          - name: auditor
            passwordSecretRef: {name: logins, key: auditor}
            permissions:
              publish: {deny: [sales.closed]}
      - name: guests
        users:
          - name: guest
            passwordSecretRef: {name: guest-login, key: password}
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata: {name: sales, namespace: platform}
spec:
  servers: ["nats://static.platform.svc:4222"]
  password:
    username: sales
    secretKeyRef: {name: logins, key: sales}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata: {name: sales, namespace: platform}
spec:
  connectionRef: {name: sales}
  subjects: [sales.opened, sales.closed]
