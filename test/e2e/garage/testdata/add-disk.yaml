# The test substitutes the image and the data volumes.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  image: $IMAGE
  storage:
    replicas: 3
    metadata: {size: 1Gi}
    data: $DATA
