# Two Garage nodes, and one copy of everything.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  # For tests alone, and in no registry: leave the line out elsewhere.
  image: dxflrs/garage:v2.4.1-short-block-delay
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
