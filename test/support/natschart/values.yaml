# The values have the names that the NATS chart uses, so that one command installs either chart.
container:
  image: {repository: nats, tag: 2.15.4}
  env: {}
tlsCA: {enabled: false, secretName: ""}
config:
  nats:
    tls: {enabled: false, secretName: ""}
  cluster:
    enabled: false
    replicas: 3
    tls: {enabled: false, secretName: ""}
  jetstream:
    enabled: false
    fileStore:
      pvc: {size: 1Gi, storageClassName: ""}
    memoryStore: {enabled: false, maxSize: 64Mi}
  resolver:
    enabled: false
    pvc: {size: 1Gi, storageClassName: ""}
    merge: {}
  # Further top-level settings. The string "<< $NAME >>" stands for an environment variable.
  merge: {}
