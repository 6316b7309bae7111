# WebSocket and MQTT listeners, larger messages and a static user. Change the password.
# See docs/how-to/nats-upgrade.md.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: devices
spec:
  version: 2.15.4
  replicas: 3
  jetstream:
    volumeClaimTemplate:
      spec:
        resources:
          requests: {storage: 2Gi}
  maxPayload: 4Mi
  websocket: {}
  mqtt: {}
  extraConfig:
    inline:
      max_connections: 10000
      websocket: {compression: true}
  staticAuth:
    users:
      - name: app
        passwordSecretRef: {name: devices-users, key: app}
---
apiVersion: v1
kind: Secret
metadata:
  name: devices-users
stringData:
  app: REPLACE-ME
