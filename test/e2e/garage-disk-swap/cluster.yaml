# Three Garage nodes, three copies of everything. A call to a machine without power is given up after 20 seconds, not after five minutes.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  # For tests alone, and in no registry: leave the line out elsewhere.
  image: dxflrs/garage:v2.4.1-short-block-delay
  network:
    rpcTimeout: 20s
  storage:
    replicas: 3
    metadata:
      size: 2Gi
    data:
      size: 10Gi
