# Three data volumes per node. One is read-only, so Garage writes new blocks to the other two.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: disks
spec:
  storage:
    replicas: 3
    capacityReservePercent: 10
    metadata:
      size: 20Gi
      storageClassName: ssd
    data:
      paths:
        - path: /data/hdd1
          volume:
            size: 4Ti
            storageClassName: hdd
        - path: /data/hdd2
          capacity: 3.5Ti
          volume:
            size: 4Ti
            storageClassName: hdd
        - path: /data/old
          readOnly: true
          volume:
            size: 1Ti
            storageClassName: hdd
    metadataAutoSnapshotInterval: 6h
    podDisruptionBudget:
      maxUnavailable: 1
