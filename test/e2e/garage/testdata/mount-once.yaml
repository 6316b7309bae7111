# The test substitutes the image, the number of nodes, the replication factor and the line for diskScan.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  image: $IMAGE
  replication:
    factor: $FACTOR
  network:
    rpcTimeout: 10s
  storage:
    replicas: $REPLICAS
    # diskScan
    pvcRetentionPolicy: {whenScaled: Delete}
    metadata: {size: 1Gi, accessModes: [ReadWriteOncePod]}
    data: {size: 2Gi, accessModes: [ReadWriteOncePod]}
