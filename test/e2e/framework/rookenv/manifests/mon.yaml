# The monitor and manager of a cluster without Rook. The first OSDs are also prepared here.
apiVersion: v1
kind: Pod
metadata:
  name: mon
spec:
  restartPolicy: Never
  containers:
    - name: mon
      image: CEPH_IMAGE
      command: [bash, -ec, "bootstrap.sh $(POD_IP); touch /tmp/ready; sleep infinity"]
      env:
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: CEPH_VOLUME_ALLOW_LOOP_DEVICES, value: "1"}
      startupProbe:
        exec: {command: [test, -e, /tmp/ready]}
        periodSeconds: 2
        timeoutSeconds: 30
        failureThreshold: 150
      securityContext: {privileged: true}
