# Shares subjects between two accounts. Apply auth-managed.yaml first.
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsAccount
metadata:
  name: monitoring
spec:
  operatorRef: {name: demo}
  exports:
    - {name: alerts, type: Stream, subject: "alerts.>"}
    - name: query
      type: Service
      subject: query
      access: Private
      importers:
        - {kind: NatsAccount, name: core}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsAccount
metadata:
  name: core
spec:
  operatorRef: {name: demo}
  imports:
    - accountRef: {kind: NatsAccount, name: monitoring}
      export: alerts
    - accountRef: {kind: NatsAccount, name: monitoring}
      export: query
      localSubject: monitoring.query
---
# Publishes the account's public key and current JWT in its status.
apiVersion: nats.mikluko.io/v1beta1
kind: NatsAccountTrust
metadata:
  name: core
spec:
  accountRef: {name: core}
