# The GarageCluster of the README.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata: {name: garage}
spec:
  storage:
    replicas: 3
    metadata: {size: 10Gi}
    data: {size: 100Gi}
