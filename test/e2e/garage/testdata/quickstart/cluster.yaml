# Three Garage nodes with replication factor 3.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  storage:
    replicas: 3
    metadata:
      size: 2Gi
    data:
      size: 10Gi
