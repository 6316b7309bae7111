# The admin token of the cluster, and a bucket that no load changes.
apiVersion: v1
kind: Secret
metadata:
  name: admin
stringData:
  admin-token: $TOKEN
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageBucket
metadata:
  name: archive
spec:
  clusterRef: {name: garage}
  quotas: {maxObjects: 1000}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageKey
metadata:
  name: archive
spec:
  clusterRef: {name: garage}
  bucketPermissions:
    - {bucketRef: {name: archive}, read: true, write: true}
