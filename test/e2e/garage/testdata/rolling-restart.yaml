# The test substitutes the image and the compression level.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  image: $IMAGE
  blocks:
    compressionLevel: "$LEVEL"
  storage:
    replicas: 3
    metadata:
      size: 2Gi
    data:
      size: 10Gi
---
# The bucket and key of the load generator are applied before the cluster runs.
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
    - {bucketRef: {name: ledger}, read: true, write: true}
  secretTemplate: {includeBucketName: true}
