# An auth callout that admits clients to an account with a subject mapping. Apply auth-managed.yaml first.
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsAccount
metadata:
  name: login
spec:
  operatorRef: {name: demo}
  authCallout:
    users: [login-service]
    allowedAccounts: [portal]
    # Add your service's public curve key. Until then, the callout admits no client.
    # xkey: X...
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata:
  name: login-service
spec:
  accountRef: {kind: NatsAccount, name: login}
---
# Every client presents these credentials, which select the callout, together with its own token or password.
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata:
  name: sentinel
spec:
  accountRef: {kind: NatsAccount, name: login}
  permissions:
    publish: {deny: [">"]}
    subscribe: {deny: [">"]}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsAccount
metadata:
  name: portal
spec:
  operatorRef: {name: demo}
  mappings:
    - source: "legacy.>"
      destinations: [{subject: "orders.>"}]
