# Three nodes with replication factor 3. The operator generates the RPC secret and admin token.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  storage:
    resources:
      requests:
        cpu: 100m
        memory: 512Mi
    metadata:
      size: 10Gi
    data:
      size: 100Gi
