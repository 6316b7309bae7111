# An account, a stream, a consumer, a key-value bucket and a login for an application in the namespace "billing".
# Apply auth-managed.yaml first. See docs/how-to/nats-clients.md.
apiVersion: nats.mikluko.io/v1beta1
kind: NatsReferenceGrant  # The cluster's owner lets the namespace have one account.
metadata: {name: billing, namespace: default}
spec:
  from: [{group: auth.nats.mikluko.io, kind: NatsAccount, namespace: billing}]
  to: [{group: auth.nats.mikluko.io, kind: NatsOperator, name: demo}]
  limits: {maxAccounts: 1, accountDiskStorage: 5Gi, accountMemoryStorage: 0}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsAccount  # Other accounts cannot see its subjects and streams.
metadata: {name: billing, namespace: billing}
spec:
  operatorRef: {name: demo, namespace: default}
  limits: {jetstream: {}}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser  # Holdfast creates the stream, the consumer and the bucket as this user.
metadata: {name: admin, namespace: billing}
spec:
  accountRef: {kind: NatsAccount, name: billing}
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata: {name: billing, namespace: billing}
spec:
  servers: ["nats://demo.default.svc:4222"]
  credentials:
    secretKeyRef: {name: admin-creds}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata: {name: invoices, namespace: billing}
spec:
  connectionRef: {name: billing}
  subjects: ["invoices.>"]
  replicas: 3
  maxBytes: 1Gi
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsConsumer
metadata: {name: mailer, namespace: billing}
spec:
  streamRef: {name: invoices}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsKeyValue
metadata: {name: settings, namespace: billing}
spec:
  connectionRef: {name: billing}
  replicas: 3
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser  # The application's login. Its credentials appear in the Secret app-creds.
metadata: {name: app, namespace: billing}
spec:
  accountRef: {kind: NatsAccount, name: billing}
  permissions:
    jetstream:
      inboxPrefix: _INBOX_app
      streams:
        - {name: invoices, publish: ["invoices.>"], consumers: [mailer]}
      keyValueBuckets:
        - {name: settings, access: ReadWrite}
