capturedAt: '2026-12-30T20:48:01Z'
objects:
- apiVersion: ceph.rook.io/v1
  kind: CephCluster
  metadata: {name: ceph, namespace: default, generation: 3, creationTimestamp: '2026-12-30T20:47:27Z'}
  spec: {}
  status:
    ceph: {health: HEALTH_OK}
- apiVersion: apps/v1
  kind: Deployment
  metadata:
    name: rook-ceph-osd-0
    namespace: default
    creationTimestamp: '2026-12-30T20:47:27Z'
    labels: {app: rook-ceph-osd, ceph-osd-id: '0'}
    annotations: {}
  spec:
    template:
      spec:
        nodeSelector: {kubernetes.io/hostname: node-0}
- apiVersion: apps/v1
  kind: Deployment
  metadata:
    name: rook-ceph-osd-1
    namespace: default
    creationTimestamp: '2026-12-30T20:47:27Z'
    labels: {app: rook-ceph-osd, ceph-osd-id: '1'}
    annotations: {osd.rook.io/replace: yes-really-replace-osd-1, osd.rook.io/replace-in-progress: 'true', osd.rook.io/replace-ready-for-swap: 'true',
      osd.rook.io/replace-status: 'ReadyForSwap: The OSD is destroyed. Replace /dev/sd1 (4000 GB hdd, serial S-sd1, /dev/disk/by-path/bay-1)
        on node-1 with a blank disk.', osd.rook.io/replace-waits: '[{"operation":"Replace","step":"osd.1","done":2,"total":5,"gate":"DiskSwapped","reason":"ReadyForSwap","members":["osd.1"],"cause":"The
        OSD is destroyed.","since":"2026-12-30T21:45:25Z","deadline":"2026-12-30T21:45:25Z","needsUser":true,"remedies":[{"description":"Replace
        /dev/sd1 (4000 GB hdd, serial S-sd1, /dev/disk/by-path/bay-1) on node-1 with a blank disk","discards":false}]}]'}
  spec:
    template:
      spec:
        nodeSelector: {kubernetes.io/hostname: node-1}
- apiVersion: apps/v1
  kind: Deployment
  metadata:
    name: rook-ceph-osd-2
    namespace: default
    creationTimestamp: '2026-12-30T20:47:27Z'
    labels: {app: rook-ceph-osd, ceph-osd-id: '2'}
    annotations: {}
  spec:
    template:
      spec:
        nodeSelector: {kubernetes.io/hostname: node-2}
- apiVersion: v1
  kind: Pod
  metadata:
    name: rook-ceph-osd-0
    namespace: default
    labels: {app: rook-ceph-osd, ceph-osd-id: '0'}
  spec: {nodeName: node-0, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
- apiVersion: v1
  kind: Pod
  metadata:
    name: rook-ceph-osd-2
    namespace: default
    labels: {app: rook-ceph-osd, ceph-osd-id: '2'}
  spec: {nodeName: node-2, restartPolicy: Always}
  status:
    conditions:
    - {type: Ready, status: 'True'}
