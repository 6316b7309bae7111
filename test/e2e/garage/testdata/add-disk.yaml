# The test substitutes the image, the number of nodes and the data volumes.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  image: $IMAGE
  replication: {factor: $NODES}
  storage:
    replicas: $NODES
    metadata: {size: 1Gi}
    data: $DATA
