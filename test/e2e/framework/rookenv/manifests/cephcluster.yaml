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
    # The probes start Ceph's CLI. On a busy test host they time out, and the kubelet restarts healthy daemons.
    livenessProbe: {mon: {disabled: true}, mgr: {disabled: true}, osd: {disabled: true}}
    startupProbe: {mon: {disabled: true}, mgr: {disabled: true}, osd: {disabled: true}}
  # Without a request, the daemons get less CPU time than the controller's Jobs.
  resources: {mon: {requests: {cpu: 100m}}, mgr: {requests: {cpu: 100m}}, osd: {requests: {cpu: 100m}}}
  storage:
    nodes:
      - name: node-0
        devices:
          - name: /dev/disk/by-path/bay-0
          - name: /dev/disk/by-path/bay-1
          - name: /dev/disk/by-path/bay-2
