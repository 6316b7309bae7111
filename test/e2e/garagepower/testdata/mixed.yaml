# One node on PVCs, and two in a node-local pool.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata: {name: garage}
spec:
  storage:
    replicas: 1
    metadata: {size: 2Gi}
    data: {size: 10Gi}
    nodeLocalPools:
    - name: disks
      capacity: 10Gi
      selector:
        matchExpressions:
        - {key: kubernetes.io/hostname, operator: In, values: [node-0, node-1]}
      metadata: {hostPath: /var/lib/$NAMESPACE/metadata}
      data: {hostPath: /var/lib/$NAMESPACE/data}
