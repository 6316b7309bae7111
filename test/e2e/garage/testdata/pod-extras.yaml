# The test substitutes the images and the text that the init container writes.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  image: $IMAGE
  storage:
    replicas: 3
    metadata: {size: 1Gi}
    data: {size: 2Gi}
    initContainers:
      - name: prepare
        image: holdfast.dev/testbox:dev
        args: [append, /shared/log, $TEXT]
        volumeMounts: &mounts [{name: shared, mountPath: /shared}]
        securityContext: &restricted {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    extraContainers:
      - name: sidecar
        image: $SIDECAR
        imagePullPolicy: Never
        args: [write, /shared/log, started]
        volumeMounts: *mounts
        securityContext: *restricted
    extraVolumes:
      - {name: shared, emptyDir: {}}
