# Access that is removed from Git after the backup.
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata: {name: contractor, namespace: messaging}
spec:
  accountRef: {kind: NatsAccount, name: orders}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageKey
metadata: {name: contractor, namespace: storage}
spec:
  clusterRef: {name: garage}
  bucketPermissions:
    - {bucketRef: {name: data}, read: true, write: true}
  secretTemplate: {includeBucketName: true}
