# A leaf node that joins a hub with static accounts. Create the Secret branch-login with the key password.
# See docs/how-to/nats-supercluster.md.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: central
spec:
  version: 2.15.4
  replicas: 1
  leafnodes: {}
  staticAuth:
    accounts:
      - name: app
        users:
          - name: branch
            passwordSecretRef: {name: branch-login, key: password}
            connectionTypes: [LEAFNODE]
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata:
  name: central
spec:
  servers: ["nats://central-leafnodes:7422"]
  password:
    username: branch
    secretKeyRef: {name: branch-login}
---
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: branch
spec:
  version: 2.15.4
  replicas: 1
  leafRemotes:
    - connectionRef: {name: central}
