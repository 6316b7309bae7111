# The test substitutes the image. The blocks are small and uncompressed, so that it can find each one on the disks.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  image: $IMAGE
  blocks:
    size: 8Ki
    compressionLevel: none
  network:
    rpcTimeout: 12s # a verification waits twice this long on each node
  workers: {resyncWorkerCount: 4, resyncTranquility: 0} # a verification otherwise pauses after each block
  storage:
    replicas: 3
    metadata:
      size: 2Gi
    data:
      size: 10Gi
---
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
