apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata:
  name: test
spec:
  dataDirHostPath: /var/lib/rook
  cephVersion: {image: CEPH_IMAGE}
  mon: {count: 1}
  mgr: {count: 1}
  crashCollector: {disable: true}
  monitoring: {metricsDisabled: true}
  healthCheck:
    daemonHealth:
      osd: {interval: 15s} # Rook's own flow takes one step per interval
  storage:
    nodes:
      - name: node-0
        devices:
          - name: /dev/disk/by-path/bay-0
          - name: /dev/disk/by-path/bay-1
          - name: /dev/disk/by-path/bay-2
