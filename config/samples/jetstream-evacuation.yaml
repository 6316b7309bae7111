# Empties the NATS cluster "east" of a supercluster with JWT accounts, with the login in jetstream-system-login.yaml.
# See docs/how-to/nats-supercluster.md.
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsClusterEvacuation
metadata:
  name: east
spec:
  connectionRef: {name: system}
  from: {cluster: east}
  to:
    serverTags: ["site:west"]
