# For platforms that assign a UID and fsGroup to each Pod. Replaces the default security context, which uses 1000.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: assigned-uid
spec:
  version: 2.15.4
  replicas: 3
  podTemplate:
    spec:
      securityContext:
        $patch: replace
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
