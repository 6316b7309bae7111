# The test substitutes the image, the number of nodes and the replication factor.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
  annotations:
    garage.rajsingh.info/purge-cluster-layout: factor=$FACTOR
spec:
  image: $IMAGE
  replication:
    factor: $FACTOR
  network:
    rpcTimeout: 10s
  storage:
    replicas: $REPLICAS
    podLabels: {example.com/team: storage}
    podAnnotations: {example.com/mesh: internal}
    pvcRetentionPolicy: {whenScaled: Delete}
    metadata: {size: 1Gi}
    data: {size: 2Gi}
