apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsOperator
metadata: {name: demo, namespace: messaging}
spec:
  systemAccountRef: {name: sys}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsSystemAccount
metadata: {name: sys, namespace: messaging}
spec:
  operatorRef: {name: demo}
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsOperatorTrust
metadata: {name: demo, namespace: messaging}
spec:
  operatorRef: {name: demo}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata: {name: cluster-controller, namespace: messaging}
spec:
  accountRef: {kind: NatsSystemAccount, name: sys}
  preset: cluster-controller
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata: {name: auth-controller, namespace: messaging}
spec:
  accountRef: {kind: NatsSystemAccount, name: sys}
  preset: auth-controller
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata: {name: auth-controller, namespace: messaging}
spec:
  servers: ["nats://demo.messaging.svc:4222"]
  credentials:
    secretKeyRef: {name: auth-controller-creds}
---
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata: {name: demo, namespace: messaging}
spec:
  version: 2.15.4
  replicas: 3
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 1Gi}
  jetstream:
    volumeClaimTemplate:
      spec:
        resources:
          requests: {storage: 2Gi}
  auth:
    trustRef: {name: demo}
    systemCredentials:
      secretKeyRef: {name: cluster-controller-creds}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsAccount
metadata: {name: orders, namespace: messaging}
spec:
  operatorRef: {name: demo}
  limits:
    jetstream: {diskStorage: 1Gi}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata: {name: app, namespace: messaging}
spec:
  accountRef: {kind: NatsAccount, name: orders}
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata: {name: orders, namespace: messaging}
spec:
  servers: ["nats://demo.messaging.svc:4222"]
  credentials:
    secretKeyRef: {name: app-creds}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsAccount
metadata: {name: billing, namespace: messaging}
spec:
  operatorRef: {name: demo}
  limits:
    jetstream: {diskStorage: 100Mi}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata: {name: billing, namespace: messaging}
spec:
  accountRef: {kind: NatsAccount, name: billing}
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata: {name: billing, namespace: messaging}
spec:
  servers: ["nats://demo.messaging.svc:4222"]
  credentials:
    secretKeyRef: {name: billing-creds}
---
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata: {name: garage, namespace: storage}
spec:
  image: dxflrs/garage:v2.2.0
  replication: {factor: 1}
  storage:
    replicas: 1
    metadata: {size: 1Gi}
    data: {size: 10Gi}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageBucket
metadata: {name: data, namespace: storage}
spec:
  clusterRef: {name: garage}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageKey
metadata: {name: app, namespace: storage}
spec:
  clusterRef: {name: garage}
  bucketPermissions:
    - {bucketRef: {name: data}, read: true, write: true}
  secretTemplate: {includeBucketName: true}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageBucket
metadata: {name: reports, namespace: storage}
spec:
  clusterRef: {name: garage}
  quotas: {maxObjects: 5000}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageKey
metadata: {name: reports, namespace: storage}
spec:
  clusterRef: {name: garage}
  bucketPermissions:
    - {bucketRef: {name: reports}, read: true, write: true}
    - {bucketRef: {name: data}, read: true}
