# The S3 service that survives every disaster. It holds Flux's source and Velero's backups.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  # A test build that is not published in any registry.
  image: dxflrs/garage:v2.5.0-short-block-delay
  replication: {factor: 1}
  storage:
    replicas: 1
    metadata: {size: 1Gi}
    data: {size: 1Gi}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageBucket
metadata:
  name: manifests
spec:
  clusterRef: {name: garage}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageBucket
metadata:
  name: backups
spec:
  clusterRef: {name: garage}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageKey
metadata:
  name: offsite
spec:
  clusterRef: {name: garage}
  bucketPermissions:
    - {bucketRef: {name: manifests}, read: true, write: true}
    - {bucketRef: {name: backups}, read: true, write: true}
