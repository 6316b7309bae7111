# A nats-server image from a private registry, pinned by digest. Replace the digest with that of your image for
# spec.version.
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: pinned
spec:
  version: 2.15.4
  replicas: 3
  image:
    repository: registry.example.com/library/nats
    digest: sha256:0000000000000000000000000000000000000000000000000000000000000000
