# An account with a role, a user whose credentials expire, and an MQTT user. Apply auth-managed.yaml first.
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsAccount
metadata:
  name: telemetry
spec:
  operatorRef: {name: demo}
  limits:
    jetstream: {} # MQTT needs JetStream
  roles:
    - name: reporter
      permissions:
        publish: {allow: ["reports.{{tag(namespace)}}.{{name()}}"]}
        subscribe: {allow: ["_INBOX.>"]}
  # Users in this namespace can only be reporters. They also need a NatsReferenceGrant.
  roleBindings:
    - namespace: team-a
      roles: [reporter]
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata:
  name: billing
spec:
  accountRef: {kind: NatsAccount, name: telemetry}
  role: reporter
  jwtTTL: 24h
---
# The MQTT password is the key bearer.jwt of the Secret sensor-creds.
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata:
  name: sensor
spec:
  accountRef: {kind: NatsAccount, name: telemetry}
  connectionTypes: [MQTT]
