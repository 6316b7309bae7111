# Optional settings: database engine, listeners, an external Service and Pod customization.
# Create the admin token first:
#   kubectl create secret generic garage-admin --from-literal=admin-token=$(openssl rand -hex 32)
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: settings
spec:
  zone: ber-1
  defaultNodeTags:
    - ssd
  imageRepository: dxflrs/garage
  storage:
    replicas: 4
    metadata:
      size: 10Gi
    data:
      size: 500Gi
    metadataFsync: true
    dataFsync: true
    resources:
      requests:
        cpu: 500m
        memory: 1Gi
      limits:
        memory: 4Gi
    nodeSelector:
      kubernetes.io/os: linux
    tolerations:
      - key: storage
        operator: Exists
    podLabels:
      team: storage
    env:
      - name: TZ
        value: Europe/Berlin
    topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        labelSelector:
          matchLabels:
            garage.rajsingh.info/cluster: settings
    pvcRetentionPolicy:
      whenDeleted: Retain
      whenScaled: Delete
  replication:
    factor: 2
  database:
    engine: sqlite
  blocks:
    size: 4Mi
    compressionLevel: "3"
    maxConcurrentReads: 32
  s3Api:
    region: eu-1
    rootDomain: .s3.example.com
  webApi:
    rootDomain: .web.example.com
  k2vApi: {}
  admin:
    adminTokenSecretRef:
      name: garage-admin
      key: admin-token
    metricsRequireToken: true
  network:
    rpcTimeout: 2m
    service:
      type: LoadBalancer
      loadBalancerSourceRanges:
        - 192.0.2.0/24
  logging:
    level: garage=debug
  workers:
    resyncWorkerCount: 4
    resyncTranquility: 1
