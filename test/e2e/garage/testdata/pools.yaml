# One PVC node and a node-local pool.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  # A test build that is not published in any registry.
  image: dxflrs/garage:v2.5.0-short-block-delay
  zoneFrom:
    nodeLabel: kubernetes.io/hostname
  network:
    rpcTimeout: 10s
  blocks:
    compressionLevel: "$LEVEL"
  storage:
    replicas: 1
    metadata:
      size: 2Gi
    data:
      size: 10Gi
    nodeLocalPools:
    - name: disks
      capacity: 10Gi
      selector:
        matchLabels:
          $NAMESPACE: "true"
      metadata:
        hostPath: /var/lib/$NAMESPACE/metadata
      dataPaths:
      - {path: /data/a, hostPath: /var/lib/$NAMESPACE/a, capacity: 5Gi}
      - {path: /data/b, hostPath: /var/lib/$NAMESPACE/b, capacity: 5Gi}
