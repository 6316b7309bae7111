# The next minor version.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  image: dxflrs/garage:v2.5.0
  storage:
    replicas: 3
    metadata:
      size: 2Gi
    data:
      size: 10Gi
