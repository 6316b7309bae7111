# The benchmarks substitute the image and the number of nodes.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  image: $IMAGE
  storage:
    replicas: $REPLICAS
    metadata:
      size: 2Gi
    data:
      size: 10Gi
