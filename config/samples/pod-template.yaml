# Pod customization: labels, scheduling and an extra environment variable.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: relay
spec:
  version: 2.15.4
  replicas: 3
  podTemplate:
    metadata:
      labels:
        team: messaging
      annotations:
        example.com/reviewed: "true"
    spec:
      nodeSelector:
        kubernetes.io/os: linux
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              cluster.nats.mikluko.io/cluster: relay
      containers:
        - name: nats
          env:
            - name: GOGC
              value: "50"
