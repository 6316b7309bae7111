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
