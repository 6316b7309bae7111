# Runs an existing Garage from its volume. Stop the old installation first, and keep its PVC.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  layoutPolicy: Manual
  replication:
    factor: 1 # replication_factor in the old garage.toml
  database:
    engine: lmdb # db_engine
  blocks:
    size: 1Mi # block_size
  s3Api:
    region: garage # s3_region
  storage:
    resources:
      requests: {cpu: 100m, memory: 256Mi}
---
# One GarageNode for each old Pod.
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageNode
metadata:
  name: garage-a
spec:
  clusterRef: {name: garage}
  zone: dc1 # as in "garage status"
  capacity: 10G
  storage:
    # The directories of metadata_dir and data_dir, relative to the root of their PVC.
    metadata: {existingClaim: garage, subPath: meta}
    data: {existingClaim: garage, subPath: data}
