# The bucket and the Secret for ledger-s3.yaml.
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageBucket
metadata:
  name: ledger
spec:
  clusterRef: {name: garage}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageKey
metadata:
  name: ledger
spec:
  clusterRef: {name: garage}
  bucketPermissions:
    - {bucketRef: {name: ledger}, read: true, write: true, owner: true}
  secretTemplate: {includeBucketName: true}
