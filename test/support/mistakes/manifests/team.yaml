apiVersion: garage.rajsingh.info/v1beta1
kind: GarageBucket
metadata: {name: uploads, namespace: team}
spec:
  clusterRef: {name: garage, namespace: platform}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageKey
metadata: {name: uploader, namespace: team}
spec:
  clusterRef: {name: garage, namespace: platform}
  bucketPermissions:
    - {bucketRef: {name: uploads}, read: true, write: true}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata: {name: app, namespace: team}
spec:
  accountRef: {kind: NatsAccount, name: team, namespace: platform}
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata: {name: nats, namespace: team}
spec:
  servers: ["nats://demo.platform.svc:4222"]
  credentials:
    secretKeyRef: {name: app-creds}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata: {name: events, namespace: team}
spec:
  connectionRef: {name: nats}
  subjects: [events]
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsConsumer
metadata: {name: indexer, namespace: team}
spec:
  streamRef: {name: events}
