# Host networking, with msgr2 required. Only OSDs run on node-1, which a test can turn off.
apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata:
  name: test
spec:
  dataDirHostPath: /var/lib/rook
  cephVersion: {image: CEPH_IMAGE}
  network:
    provider: host
    connections: {requireMsgr2: true}
  mon: {count: 1}
  mgr: {count: 1}
  placement:
    mon: &first
      nodeAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          nodeSelectorTerms:
            - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node-0]}]
    mgr: *first
  # cephcluster.yaml explains the settings from here to the storage.
  crashCollector: {disable: true}
  monitoring: {metricsDisabled: true}
  healthCheck:
    livenessProbe: {mon: {disabled: true}, mgr: {disabled: true}, osd: {disabled: true}}
    startupProbe: {mon: {disabled: true}, mgr: {disabled: true}, osd: {disabled: true}}
  resources: {mon: {requests: {cpu: 100m}}, mgr: {requests: {cpu: 100m}}, osd: {requests: {cpu: 100m}}}
  storage:
    nodes:
      - name: node-0
        devices:
          - name: /dev/disk/by-path/bay-0-part1
          - name: /dev/disk/by-path/bay-0-part2
      - name: node-1
        devices:
          - name: /dev/disk/by-path/bay-1
          - name: /dev/disk/by-path/bay-2-part2
