# The demo's node-local pool. Its directories are on the disks whose unflushed writes a power cut discards.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  image: $IMAGE
  storage:
    replicas: 0
    nodeLocalPools:
    - name: ssd
      capacity: 10Gi
      selector:
        matchLabels:
          storage.example.com/pool: ssd
      metadata: {hostPath: /var/lib/holdfast-volumes/pool/metadata}
      data: {hostPath: /var/lib/holdfast-volumes/pool/data}
      podTemplate:
        extraContainers:
        - name: sidecar
          image: holdfast.dev/testbox:dev
          args: [write, /shared/log, started]
          volumeMounts: [{name: shared, mountPath: /shared}]
        extraVolumes:
        - {name: shared, emptyDir: {}}
