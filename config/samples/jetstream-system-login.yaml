# The system account's login for balancers and evacuations, in the cluster of auth-managed.yaml.
# See docs/how-to/jetstream-balancing.md.
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata:
  name: jetstream-controller
spec:
  accountRef: {kind: NatsSystemAccount, name: sys}
  preset: jetstream-controller
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata:
  name: system
spec:
  servers: ["nats://demo:4222"]
  credentials:
    secretKeyRef: {name: jetstream-controller-creds}
