# Three Garage nodes that delete blocks sooner.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  # For tests alone, and in no registry: leave the line out elsewhere.
  image: dxflrs/garage:v2.4.1-short-block-delay
  network:
    rpcTimeout: 10s
  storage:
    replicas: 3
    pvcRetentionPolicy:
      whenScaled: Delete
    metadata:
      size: 2Gi
    data:
      size: 10Gi
