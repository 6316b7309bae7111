# The pool of docs/how-to/garage-node-local-pools.md, with the K2V API.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  admin:
    adminTokenSecretRef: {name: admin}
  k2vApi: {}
  storage:
    replicas: 0
    nodeLocalPools:
    - name: ssd
      capacity: 10Gi
      selector:
        matchLabels:
          $NAMESPACE: ssd
      metadata: {hostPath: /var/lib/$NAMESPACE/metadata}
      data: {hostPath: /var/lib/$NAMESPACE/data}
