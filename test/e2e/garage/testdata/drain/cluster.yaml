# Three Garage nodes. Scaling down deletes the PVCs of the removed node.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  storage:
    replicas: 3
    pvcRetentionPolicy:
      whenScaled: Delete
    metadata:
      size: 2Gi
    data:
      size: 10Gi
