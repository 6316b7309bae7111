# Static accounts with an auth callout and subject mappings. Change the passwords and the issuer.
# See docs/how-to/nats-auth.md.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: portal
spec:
  version: 2.15.4
  replicas: 3
  staticAuth:
    authCallout:
      user: callout
      issuer: ADCZD3VJWC67L5S6MWXH3D7CPA5TPSTNOFMIROE246RWAM5E7SQ4SOCE
    accounts:
      - name: auth
        users:
          - name: callout
            passwordSecretRef: {name: portal-logins, key: callout}
      - name: orders
        users:
          - name: app
            passwordSecretRef: {name: portal-logins, key: app}
        mappings:
          - source: "legacy.>"
            destinations: [{subject: "orders.>"}]
          - source: "jobs.*"
            destinations: [{subject: "shard.{{partition(3,1)}}.{{wildcard(1)}}"}]
          - source: price
            destinations: [{subject: price.v1, weight: 90}, {subject: price.v2, weight: 10}]
---
apiVersion: v1
kind: Secret
metadata:
  name: portal-logins
stringData:
  callout: REPLACE-ME
  app: REPLACE-ME-TOO
