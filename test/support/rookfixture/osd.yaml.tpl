# An unencrypted OSD with the names, labels and disk references that Rook 1.18 to 1.20 use.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rook-ceph-osd-{{.ID}}
  labels: {app: rook-ceph-osd, rook_cluster: {{.Namespace}}, ceph-osd-id: "{{.ID}}", rook-version: v1.20.0}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: &selector {app: rook-ceph-osd, rook_cluster: {{.Namespace}}, ceph-osd-id: "{{.ID}}"}
  template:
    metadata:
      labels: *selector
    spec:
      nodeSelector: {kubernetes.io/hostname: {{.Node}}}
      initContainers:
        - name: activate
          image: {{.Image}}
          command:
            - bash
            - -ec
            - |
              ceph-bluestore-tool prime-osd-dir --no-mon-config --dev "$ROOK_BLOCK_PATH" --path /osd
              ln -sfn "$ROOK_BLOCK_PATH" /osd/block
              {{- if .DBPath}}
              ln -sfn {{.DBPath}} /osd/block.db
              {{- end}}
              grep -x {{.UUID}} /osd/fsid
          env:
            - {name: ROOK_BLOCK_PATH, value: {{.BlockPath}}}
          securityContext: {privileged: true}
          volumeMounts: &mounts
            - {name: data, mountPath: /osd}
            - {name: dev, mountPath: /dev}
            - {name: config, mountPath: /etc/ceph}
      containers:
        - name: osd
          image: {{.Image}}
          command: [ceph-osd, -d, "--id={{.ID}}", --osd-data=/osd, --conf=/etc/ceph/config, --mon-host=$(mon_host)]
          args: [--crush-location=root=default host={{.Node}}]
          envFrom:
            - secretRef: {name: rook-ceph-config}
          env:
            - {name: ROOK_OSD_UUID, value: {{.UUID}}}
            - {name: ROOK_BLOCK_PATH, value: {{.BlockPath}}}
            - {name: ROOK_CV_MODE, value: {{.Mode}}}
          securityContext: {privileged: true}
          volumeMounts: *mounts
      volumes:
        - name: data
          hostPath: {path: /var/lib/rook/{{.Namespace}}/cluster_{{.UUID}}, type: DirectoryOrCreate}
        - name: dev
          hostPath: {path: /dev}
        - name: config
          configMap: {name: rook-config-override}
