# Two Garage nodes with replication factor 1.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  # A test build that is not published in any registry.
  image: dxflrs/garage:v2.5.0-short-block-delay
  replication:
    factor: 1
  network:
    rpcTimeout: 10s
  storage:
    replicas: 2
    pvcRetentionPolicy:
      whenScaled: Delete
    metadata:
      size: 2Gi
    data:
      size: 10Gi
