# Runs the test's own ceph commands and its load.
apiVersion: v1
kind: Pod
metadata:
  name: client
spec:
  nodeName: node-0
  containers:
    - name: client
      image: CEPH_IMAGE
      command: [sleep, infinity]
      volumeMounts:
        - {name: config, mountPath: /etc/ceph}
  volumes:
    - name: config
      projected:
        sources:
          - secret: {name: rook-ceph-admin-keyring}
          - configMap: {name: client}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: client
data:
  ceph.conf: |
    [global]
    mon_host = MON_HOST
