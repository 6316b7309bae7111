capturedAt: '2026-12-30T20:47:41Z'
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
    annotations: {osd.rook.io/replace: yes-really-replace-osd-1, osd.rook.io/replace-status: 'NoRoom: The OSD''s data
        has nowhere to go: pool test spreads 3 replicas by host, and the other OSDs can hold 2. Add an OSD or free space,
        and the replacement continues. Or run with one replica fewer until the new disk is filled (can discard the OSD''s
        replicas of pool test): kubectl annotate deployment rook-ceph-osd-1 -n default --overwrite osd.rook.io/accept-degraded=osd.1',
      osd.rook.io/replace-waits: '[{"operation":"Replace","step":"osd.1","gate":"RoomForData","reason":"NoRoom","members":["osd.1"],"cause":"The
        OSD''s data has nowhere to go: pool test spreads 3 replicas by host, and the other OSDs can hold 2.","since":"2026-12-30T21:10:25Z","deadline":"2026-12-30T21:10:25Z","needsUser":true,"remedies":[{"description":"Add
        an OSD or free space, and the replacement continues","discards":false},{"description":"Or run with one replica
        fewer until the new disk is filled","command":["kubectl","annotate","deployment","rook-ceph-osd-1","-n","default","--overwrite","osd.rook.io/accept-degraded=osd.1"],"discards":true,"loss":"the
        OSD''s replicas of pool test"}]}]'}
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
    name: rook-ceph-osd-1
    namespace: default
    labels: {app: rook-ceph-osd, ceph-osd-id: '1'}
  spec: {nodeName: node-1, restartPolicy: Always}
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
