# A node-local pool of one member with an init container and a sidecar.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  # A test build that is not published in any registry.
  image: dxflrs/garage:v2.5.0-short-block-delay
  replication: {factor: 1}
  storage:
    replicas: 0
    nodeLocalPools:
      - name: disks
        capacity: 1Gi
        selector:
          matchLabels: {kubernetes.io/hostname: node-0}
        metadata: {hostPath: /var/lib/$NAMESPACE/metadata}
        data: {hostPath: /var/lib/$NAMESPACE/a}
        podTemplate:
          initContainers:
            - name: prepare
              image: holdfast.dev/testbox:dev
              args: [append, /shared/log, pool]
              volumeMounts: &mounts [{name: shared, mountPath: /shared}]
          extraContainers:
            - name: sidecar
              image: holdfast.dev/testbox:dev
              args: [write, /shared/log, started]
              volumeMounts: *mounts
          extraVolumes:
            - {name: shared, emptyDir: {}}
