# Garage on the local disks of labelled Kubernetes Nodes. Each directory must contain a .garage-volume-id file and be
# writable by user 1000. See docs/how-to/garage-node-local-pools.md.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: local
spec:
  zoneFrom:
    nodeLabel: topology.kubernetes.io/zone
  storage:
    replicas: 0
    nodeLocalPools:
    - name: ssd
      capacity: 700Gi
      selector:
        matchLabels:
          storage.example.com/pool: ssd
      metadata:
        hostPath: /mnt/ssd/garage/metadata
      data:
        hostPath: /mnt/ssd/garage/data
    - name: hdd
      capacity: 7Ti
      selector:
        matchLabels:
          storage.example.com/pool: hdd
      metadata:
        hostPath: /mnt/nvme/garage
      dataPaths:
      - {path: /data/hdd1, hostPath: /mnt/hdd1/garage, capacity: 4Ti}
      - {path: /data/hdd2, hostPath: /mnt/hdd2/garage, capacity: 4Ti}
      network:
        rpcPublicAddrTemplate: "{nodeName}.storage.example.com:3901"
      podTemplate:
        tolerations:
        - {key: storage.example.com/dedicated, operator: Exists}
