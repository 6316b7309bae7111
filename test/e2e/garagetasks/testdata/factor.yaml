# The test substitutes the replication factor.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
  annotations:
    garage.rajsingh.info/purge-cluster-layout: factor=$FACTOR
spec:
  admin:
    adminTokenSecretRef: {name: admin}
  k2vApi: {}
  replication:
    factor: $FACTOR
  storage:
    replicas: 3
    metadata: {size: 1Gi}
    data: {size: 10Gi}
