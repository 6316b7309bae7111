# Three servers whose disks fill up long before the JetStream limit is reached. No UID is fixed for the Pod; the
# container's stands in for one that the platform assigns.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: demo
spec:
  version: 2.15.4
  replicas: 3
  exporter: {enabled: false}
  jetstream:
    ephemeral: true
    limits: {maxFileStore: 1Gi}
  podTemplate:
    spec:
      securityContext: {$patch: replace, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers:
        - {name: nats, securityContext: {runAsUser: 54321, runAsGroup: 54321}}
      volumes:
        - {name: data, emptyDir: {medium: Memory, sizeLimit: 8Mi}}
