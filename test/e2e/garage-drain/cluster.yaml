# Three Garage nodes; the claims of a node that is not asked for any more go with it.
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
