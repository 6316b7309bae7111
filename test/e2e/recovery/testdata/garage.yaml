# Two nodes, so that they have to find each other again.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata: {name: garage, namespace: storage}
spec:
  # A test build that is not published in any registry.
  image: dxflrs/garage:v2.5.0-short-block-delay
  replication: {factor: 2}
  storage:
    replicas: 2
    metadata: {size: 1Gi, storageClassName: retained}
    data: {size: 10Gi, storageClassName: retained}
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
