# Balancers for the cluster in auth-managed.yaml, with the login in jetstream-system-login.yaml.
# See docs/how-to/jetstream-balancing.md.
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsSystemBalancer
metadata:
  name: demo
spec:
  connectionRef: {name: system}
  moves: {leader: true, placement: true}
  interval: 1m
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsBalancer
metadata:
  name: orders
spec:
  connectionRef: {name: orders}
  interval: 1m
  pools:
    - name: busy
      selector:
        matchLabels: {traffic: high}
