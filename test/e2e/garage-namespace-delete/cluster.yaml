# Three Garage nodes, three copies of everything.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  # For tests alone, and in no registry: leave the line out elsewhere.
  image: dxflrs/garage:v2.4.1-short-block-delay
  storage:
    replicas: 3
    metadata:
      size: 2Gi
    data:
      size: 10Gi
