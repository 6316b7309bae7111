# Prepares the first LVM OSDs of a cluster without Rook.
apiVersion: v1
kind: Pod
metadata:
  name: prepare
spec:
  nodeName: node-1
  terminationGracePeriodSeconds: 1
  containers:
    - name: prepare
      image: CEPH_IMAGE
      command: [sleep, infinity]
      env:
        - {name: DM_DISABLE_UDEV, value: "1"}  # The container cannot synchronize with the host's udev.
        - {name: CEPH_VOLUME_SKIP_RESTORECON, value: "1"}
      securityContext: {privileged: true}
      volumeMounts:
        - {name: dev, mountPath: /dev}
        - {name: udev, mountPath: /run/udev, readOnly: true}
        - {name: run, mountPath: /run/ceph}
        # ceph-volume enters the host's namespaces through /rootfs to run LVM.
        - {name: rootfs, mountPath: /rootfs, readOnly: true}
      terminationMessagePath: /run/termination-log  # The default would create a file in the host's /dev.
  volumes:
    - {name: dev, hostPath: {path: /dev}}
    - {name: udev, hostPath: {path: /run/udev}}
    - {name: run, emptyDir: {}}
    - {name: rootfs, hostPath: {path: /}}
