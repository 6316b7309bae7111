apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: demo
spec:
  version: 2.15.4
  replicas: 3
  podTemplate:
    metadata:
      labels: {team: messaging}
    spec:
      terminationGracePeriodSeconds: 240
      containers:
        - name: nats
          env: [{name: TZ, value: UTC}]
