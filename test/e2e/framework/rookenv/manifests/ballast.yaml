# Makes the scheduler prefer the node that is not emulated. Rook creates no OSD on a node with any taint.
apiVersion: v1
kind: Pod
metadata:
  name: ballast
spec:
  nodeName: node-1
  containers:
    - name: ballast
      image: CEPH_IMAGE
      command: [sleep, infinity]
      resources: {requests: {cpu: 1500m, memory: 3Gi}}
