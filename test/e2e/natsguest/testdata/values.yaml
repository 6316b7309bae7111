cluster:
  replicas: 1
  image: {repository: holdfast.dev/nats-cluster-controller, tag: dev}
  # The emulated CPU is slow.
  leaderElection: {leaseDuration: 3m, renewDeadline: 2m, retryPeriod: 20s}
jetstream: {enabled: false}
auth: {enabled: false}
# The example in docs/how-to/monitoring.md. The test substitutes the API server's address.
networkPolicy:
  metricsFrom:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring}
  egress:
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
    - to:
        - ipBlock: {cidr: 192.0.2.10/32}
    - to:
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: messaging}
