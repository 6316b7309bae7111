---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: garageclusters.garage.rajsingh.info
spec:
  group: garage.rajsingh.info
  names:
    categories:
    - holdfast
    - garage
    kind: GarageCluster
    listKind: GarageClusterList
    plural: garageclusters
    shortNames:
    - gc
    singular: garagecluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.storageReplicas
      name: Storage
      type: integer
    - jsonPath: .status.gatewayReplicas
      name: Gateway
      type: integer
    - jsonPath: .status.readyReplicas
      name: Ready
      type: integer
    - jsonPath: .spec.zone
      name: Zone
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.conditions[?(@.type=="FullyReplicated")].status
      name: Replicated
      priority: 1
      type: string
    - jsonPath: .status.layoutDiagnosis
      name: Diagnosis
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta2
    schema:
      openAPIV3Schema:
        description: 'GarageCluster is a Garage object storage cluster: its storage
          nodes, their configuration and their shared layout.'
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: |-
              spec is the desired state. A change that is made during a drain or a Pod replacement waits for it to end, except
              that a node that is down restarts with the new settings at once.
            properties:
              admin:
                description: admin configures the Admin API, which is always enabled.
                  Changing it restarts the nodes one at a time.
                properties:
                  adminTokenSecretRef:
                    description: |-
                      adminTokenSecretRef selects the Admin API token, which consists of 1 to 512 printable ASCII characters without
                      spaces or dots. The key defaults to admin-token. If unset, the operator generates a token. Changing it restarts
                      the nodes one at a time.
                    properties:
                      key:
                        description: |-
                          key is the key in the Secret. Defaults to rpc-secret, admin-token or metrics-token, depending on the referring
                          field.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[-._a-zA-Z0-9]+$
                        type: string
                      name:
                        description: name is the Secret's name.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  bindAddress:
                    description: |-
                      bindAddress is the listen address, 0.0.0.0:<port> or [::]:<port>. It overrides bindPort. Defaults to
                      [::]:<bindPort>. Changing it restarts the nodes one at a time.
                    maxLength: 13
                    minLength: 6
                    pattern: ^(0\.0\.0\.0|\[::\]):[1-9][0-9]{0,4}$
                    type: string
                  bindPort:
                    default: 3903
                    description: bindPort is the Admin API port. Defaults to 3903.
                      Changing it restarts the nodes one at a time.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  metricsRequireToken:
                    description: |-
                      metricsRequireToken rejects unauthenticated requests to /metrics. Defaults to false. Changing it restarts the
                      nodes one at a time.
                    type: boolean
                  metricsTokenSecretRef:
                    description: |-
                      metricsTokenSecretRef selects an additional token for /metrics, in the same format as the admin token. The key
                      defaults to metrics-token. If unset, there is no metrics token. Changing it restarts the nodes one at a time.
                    properties:
                      key:
                        description: |-
                          key is the key in the Secret. Defaults to rpc-secret, admin-token or metrics-token, depending on the referring
                          field.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[-._a-zA-Z0-9]+$
                        type: string
                      name:
                        description: name is the Secret's name.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  traceSink:
                    description: |-
                      traceSink is the URL of an OpenTelemetry collector. Tracing is disabled by default. Garage cannot authenticate to
                      the collector, so a user, password or query in the URL is dropped. Changing it restarts the nodes one at a time.
                    maxLength: 512
                    minLength: 1
                    pattern: ^https?://[^\s"\\]+$
                    type: string
                  webUI:
                    description: |-
                      webUI has no effect, because the operator does not expose the Admin API. It is accepted with a warning, so that
                      manifests of other operators apply.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                type: object
              automaticRecovery:
                description: automaticRecovery replaces a storage node whose Kubernetes
                  Node and local volume are gone. Off by default.
                properties:
                  enabled:
                    description: |-
                      enabled lets the operator replace a member whose Node and local volume are gone, recover a Garage node whose disk
                      is empty, and repair a damaged NATS replica. Setting it asserts that a deleted Node is powered off. It needs the
                      chart value of the same name.
                    type: boolean
                  gracePeriod:
                    description: |-
                      gracePeriod is how long a Node must be gone, or a Garage disk empty, before the operator acts. It is 15m by
                      default, and at least 30s.
                    maxLength: 32
                    minLength: 1
                    pattern: ^([0-9]{1,5}[hms]){1,3}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be at least 30s
                      rule: duration(self) >= duration('30s')
                type: object
              blocks:
                description: |-
                  blocks configures how Garage splits objects into blocks and stores them. Changing it restarts the nodes one at a
                  time.
                minProperties: 1
                properties:
                  compressionLevel:
                    description: |-
                      compressionLevel is "none" or a zstd level from -99 to 22, where 0 selects zstd's default. Defaults to 1.
                      Changing it restarts the nodes one at a time.
                    maxLength: 4
                    minLength: 1
                    pattern: ^(none|0|-?[1-9][0-9]*)$
                    type: string
                    x-kubernetes-validations:
                    - message: must be none or a level from -99 to 22
                      rule: '!self.matches(''^-?[0-9]+$'') || (int(self) >= -99 &&
                        int(self) <= 22)'
                  disableScrub:
                    description: |-
                      disableScrub turns off the periodic scan for corrupt blocks. Defaults to false. Changing it restarts the nodes
                      one at a time.
                    type: boolean
                  maxConcurrentReads:
                    description: |-
                      maxConcurrentReads limits concurrent block reads per node. It requires Garage 2.1. Defaults to 16. Changing it
                      restarts the nodes one at a time.
                    format: int32
                    maximum: 65536
                    minimum: 1
                    type: integer
                  maxConcurrentWritesPerRequest:
                    description: |-
                      maxConcurrentWritesPerRequest limits concurrent block writes per request. It requires Garage 2.2. Defaults to 3.
                      Changing it restarts the nodes one at a time.
                    format: int32
                    maximum: 65536
                    minimum: 1
                    type: integer
                  ramBufferMax:
                    description: |-
                      ramBufferMax limits the memory, in bytes, for blocks waiting to be sent to other nodes. Defaults to 256Mi.
                      Changing it restarts the nodes one at a time.
                    maxLength: 20
                    minLength: 1
                    pattern: ^[1-9][0-9]{0,9}(\.[0-9]{1,3})?([kMG]|[KMG]i)?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be a positive size
                      rule: '!(type(self) in [int]) || self > 0'
                    - message: write the unit as Ki, Mi or Gi, such as 8Mi for 8MB
                      rule: type(self) == int || !(self.endsWith('B') || self.endsWith('b')
                        || self.endsWith('K'))
                  size:
                    description: |-
                      size is the block size for new objects in bytes, as a number with an optional suffix (k, M, G, Ki, Mi or Gi).
                      Defaults to 1Mi. Changing it restarts the nodes one at a time.
                    maxLength: 20
                    minLength: 1
                    pattern: ^[1-9][0-9]{0,9}(\.[0-9]{1,3})?([kMG]|[KMG]i)?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be a positive size
                      rule: '!(type(self) in [int]) || self > 0'
                    - message: write the unit as Ki, Mi or Gi, such as 8Mi for 8MB
                      rule: type(self) == int || !(self.endsWith('B') || self.endsWith('b')
                        || self.endsWith('K'))
                  useLocalTZ:
                    description: |-
                      useLocalTZ runs lifecycle rules at midnight in the node's time zone instead of UTC. Defaults to false. Changing
                      it restarts the nodes one at a time.
                    type: boolean
                type: object
              connectTo:
                description: |-
                  connectTo makes this GarageCluster a management handle: it runs no Pods, and manages buckets, keys and external
                  GarageNodes in an existing Garage cluster. replication, s3Api and webApi then describe that cluster.
                  With gateway, it runs edge gateways for that cluster instead.
                properties:
                  adminApiEndpoint:
                    description: |-
                      adminApiEndpoint is the URL of the Admin API, such as https://garage.example.com:3903. It should lead to a single
                      node, because Garage serializes bucket and layout changes only within a node. Mutable.
                    maxLength: 300
                    minLength: 1
                    pattern: ^https?://(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+)(:[0-9]{1,5})?/?$
                    type: string
                  adminTokenSecretRef:
                    description: adminTokenSecretRef is the token for adminApiEndpoint.
                      Mutable.
                    properties:
                      key:
                        description: |-
                          key is the key in the Secret. Defaults to rpc-secret, admin-token or metrics-token, depending on the referring
                          field.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[-._a-zA-Z0-9]+$
                        type: string
                      name:
                        description: name is the Secret's name.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  bootstrapPeers:
                    description: |-
                      bootstrapPeers has no effect, because the operator finds the peers through the Admin API. It is accepted with a
                      warning, so that manifests of other operators apply.
                    items:
                      maxLength: 330
                      minLength: 1
                      type: string
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: atomic
                  clusterRef:
                    description: |-
                      clusterRef makes this GarageCluster another name for one in the same namespace, for use by buckets and keys.
                      Immutable.
                    properties:
                      name:
                        description: name is the name of the GarageCluster.
                        maxLength: 63
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                    x-kubernetes-validations:
                    - message: clusterRef is immutable
                      rule: self == oldSelf
                  rpcSecretRef:
                    description: |-
                      rpcSecretRef selects the cluster's RPC secret, for edge gateways. The key defaults to rpc-secret. Defaults to
                      network.rpcSecretRef, or to the secret of clusterRef. It is read once.
                    properties:
                      key:
                        description: |-
                          key is the key in the Secret. Defaults to rpc-secret, admin-token or metrics-token, depending on the referring
                          field.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[-._a-zA-Z0-9]+$
                        type: string
                      name:
                        description: name is the Secret's name.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  s3Endpoint:
                    description: |-
                      s3Endpoint is the S3 URL for the Secrets of GarageKeys. Defaults to the host of adminApiEndpoint with
                      s3Api.bindPort, or to the endpoint of clusterRef. Mutable.
                    maxLength: 300
                    minLength: 1
                    pattern: ^https?://(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+)(:[0-9]{1,5})?/?$
                    type: string
                type: object
                x-kubernetes-validations:
                - message: set either clusterRef, or both adminApiEndpoint and adminTokenSecretRef
                  rule: has(self.clusterRef) != has(self.adminApiEndpoint) && has(self.adminApiEndpoint)
                    == has(self.adminTokenSecretRef)
                - message: clusterRef is immutable
                  rule: has(self.clusterRef) == has(oldSelf.clusterRef)
              database:
                description: database configures the metadata database of each node.
                properties:
                  engine:
                    default: lmdb
                    description: |-
                      engine is lmdb (the default), sqlite or fjall. fjall is experimental, requires Garage 2.1 and does not support
                      drains. Only lmdb flushes each write to disk. Immutable once a layout exists.
                    enum:
                    - lmdb
                    - sqlite
                    - fjall
                    type: string
                  fjallBlockCacheSize:
                    description: |-
                      fjallBlockCacheSize is the size of Fjall's memory cache in bytes, such as 64Mi. Defaults to Fjall's built-in
                      value. Changing it restarts the nodes one at a time.
                    maxLength: 20
                    minLength: 1
                    pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be a positive size
                      rule: '!(type(self) in [int]) || self > 0'
                    - message: write the unit as Ki, Mi or Gi, such as 8Mi for 8MB
                      rule: type(self) == int || !(self.endsWith('B') || self.endsWith('b')
                        || self.endsWith('K'))
                  lmdbMapSize:
                    description: |-
                      lmdbMapSize is the maximum size of the LMDB database in bytes, as a number with an optional suffix (k, M, G, T,
                      P, Ki, Mi, Gi, Ti or Pi). Defaults to 1Ti. Changing it restarts the nodes one at a time.
                    maxLength: 20
                    minLength: 1
                    pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be a positive size
                      rule: '!(type(self) in [int]) || self > 0'
                    - message: write the unit as Ki, Mi or Gi, such as 8Mi for 8MB
                      rule: type(self) == int || !(self.endsWith('B') || self.endsWith('b')
                        || self.endsWith('K'))
                type: object
                x-kubernetes-validations:
                - message: fjallBlockCacheSize requires engine fjall
                  rule: '!has(self.fjallBlockCacheSize) || self.engine == ''fjall'''
                - message: lmdbMapSize requires engine lmdb
                  rule: '!has(self.lmdbMapSize) || self.engine == ''lmdb'''
              defaultNodeTags:
                description: |-
                  defaultNodeTags are added to the layout role of every node, along with the operator's tags. Mutable.
                  A tag with one of the operator's prefixes, such as cluster:, is ignored with a warning if it differs from the
                  operator's own.
                items:
                  maxLength: 128
                  minLength: 1
                  type: string
                maxItems: 32
                type: array
                x-kubernetes-list-type: set
                x-kubernetes-validations:
                - message: 'the only valid tag with the prefix tier: is tier:storage'
                  rule: self.all(t, !t.startsWith('tier:') || t == 'tier:storage')
              deletionPolicy:
                description: |-
                  deletionPolicy selects what happens when the GarageCluster is deleted. Destroy, the default,
                  deletes all nodes even if buckets contain data. PVCs follow storage.pvcRetentionPolicy.whenDeleted.
                  Edge gateways first leave the layout, unless Destroy is set explicitly.
                  Drain blocks the deletion of a federated site until it has been retired with the garage.rajsingh.info/drain
                  annotation. A federated site must set one of the two before it is deleted. Mutable.
                enum:
                - Destroy
                - Drain
                type: string
              discovery:
                description: |-
                  discovery has no effect, because the operator connects the nodes itself. It is accepted with a warning, so that
                  manifests of other operators apply. List nodes that run elsewhere in network.bootstrapPeers.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              gateway:
                description: |-
                  gateway adds nodes that serve S3 requests and store no objects. With connectTo, they are edge gateways for that
                  cluster, and the field cannot be added or removed later.
                properties:
                  affinity:
                    description: |-
                      affinity replaces the default affinity, which prefers a different Kubernetes node for each Pod. Changing it
                      restarts its nodes one at a time.
                    properties:
                      nodeAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                preference:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  type: object
                                  x-kubernetes-map-type: atomic
                                weight:
                                  format: int32
                                  maximum: 2147483647
                                  minimum: -2147483648
                                  type: integer
                              required:
                              - preference
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            properties:
                              nodeSelectorTerms:
                                items:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  type: object
                                  x-kubernetes-map-type: atomic
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - nodeSelectorTerms
                            type: object
                            x-kubernetes-map-type: atomic
                        type: object
                      podAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  maximum: 2147483647
                                  minimum: -2147483648
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                      podAntiAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  maximum: 2147483647
                                  minimum: -2147483648
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                    type: object
                  containerSecurityContext:
                    description: |-
                      containerSecurityContext overrides fields of the default container security context: no privilege escalation, no
                      capabilities and a read-only root file system. It is used as it is if it is empty or privileged, or if Garage runs
                      as root. Changing it restarts its nodes one at a time.
                    properties:
                      allowPrivilegeEscalation:
                        type: boolean
                      appArmorProfile:
                        properties:
                          localhostProfile:
                            type: string
                          type:
                            type: string
                        required:
                        - type
                        type: object
                      capabilities:
                        properties:
                          add:
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                          drop:
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                      privileged:
                        type: boolean
                      procMount:
                        type: string
                      readOnlyRootFilesystem:
                        type: boolean
                      runAsGroup:
                        format: int64
                        type: integer
                      runAsNonRoot:
                        type: boolean
                      runAsUser:
                        format: int64
                        type: integer
                      seLinuxOptions:
                        properties:
                          level:
                            type: string
                          role:
                            type: string
                          type:
                            type: string
                          user:
                            type: string
                        type: object
                      seccompProfile:
                        properties:
                          localhostProfile:
                            type: string
                          type:
                            type: string
                        required:
                        - type
                        type: object
                      windowsOptions:
                        properties:
                          gmsaCredentialSpec:
                            type: string
                          gmsaCredentialSpecName:
                            type: string
                          hostProcess:
                            type: boolean
                          runAsUserName:
                            type: string
                        type: object
                    type: object
                  env:
                    description: |-
                      env adds environment variables to the garage container. The variables for Garage's configuration file and secrets
                      are reserved. Changing it restarts its nodes one at a time.
                    items:
                      properties:
                        name:
                          type: string
                        value:
                          type: string
                        valueFrom:
                          properties:
                            configMapKeyRef:
                              properties:
                                key:
                                  type: string
                                name:
                                  default: ""
                                  type: string
                                optional:
                                  type: boolean
                              required:
                              - key
                              type: object
                              x-kubernetes-map-type: atomic
                            fieldRef:
                              properties:
                                apiVersion:
                                  type: string
                                fieldPath:
                                  type: string
                              required:
                              - fieldPath
                              type: object
                              x-kubernetes-map-type: atomic
                            fileKeyRef:
                              properties:
                                key:
                                  type: string
                                optional:
                                  default: false
                                  type: boolean
                                path:
                                  type: string
                                volumeName:
                                  type: string
                              required:
                              - key
                              - path
                              - volumeName
                              type: object
                              x-kubernetes-map-type: atomic
                            resourceFieldRef:
                              properties:
                                containerName:
                                  type: string
                                divisor:
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                resource:
                                  type: string
                              required:
                              - resource
                              type: object
                              x-kubernetes-map-type: atomic
                            secretKeyRef:
                              properties:
                                key:
                                  type: string
                                name:
                                  default: ""
                                  type: string
                                optional:
                                  type: boolean
                              required:
                              - key
                              type: object
                              x-kubernetes-map-type: atomic
                          type: object
                      required:
                      - name
                      type: object
                    maxItems: 256
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                    x-kubernetes-validations:
                    - message: GARAGE_CONFIG_FILE, GARAGE_RPC_SECRET, GARAGE_ADMIN_TOKEN,
                        GARAGE_METRICS_TOKEN and their _FILE variants are reserved;
                        use network.rpcSecretRef, admin.adminTokenSecretRef or admin.metricsTokenSecretRef
                      rule: self.all(e, !(e.name in ['GARAGE_CONFIG_FILE', 'GARAGE_RPC_SECRET',
                        'GARAGE_RPC_SECRET_FILE', 'GARAGE_ADMIN_TOKEN', 'GARAGE_ADMIN_TOKEN_FILE',
                        'GARAGE_METRICS_TOKEN', 'GARAGE_METRICS_TOKEN_FILE']))
                  envFrom:
                    description: |-
                      envFrom adds environment variables from ConfigMaps or Secrets. Each source needs a prefix that cannot produce a
                      name starting with GARAGE_. Changing it restarts its nodes one at a time.
                    items:
                      properties:
                        configMapRef:
                          properties:
                            name:
                              default: ""
                              type: string
                            optional:
                              type: boolean
                          type: object
                          x-kubernetes-map-type: atomic
                        prefix:
                          type: string
                        secretRef:
                          properties:
                            name:
                              default: ""
                              type: string
                            optional:
                              type: boolean
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - message: each source needs a prefix, such as EXTRA_, that cannot
                        produce a reserved GARAGE_ variable
                      rule: self.all(e, has(e.prefix) && e.prefix != '' && !(e.prefix
                        in ['G', 'GA', 'GAR', 'GARA', 'GARAG', 'GARAGE']) && !e.prefix.startsWith('GARAGE_'))
                  extraContainers:
                    description: |-
                      extraContainers run alongside Garage and count towards the Pod's readiness. They can mount only extraVolumes.
                      Changing it restarts its nodes one at a time.
                    items:
                      description: PodExtraContainer is a Kubernetes Container. The
                        operator validates its other fields.
                      properties:
                        name:
                          description: name is the container's name. garage, purge-cluster-layout
                            and the prefix garage-operator- are reserved.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                          x-kubernetes-validations:
                          - message: this container name is reserved for the operator
                            rule: '!(self in [''garage'', ''purge-cluster-layout''])
                              && !self.startsWith(''garage-operator-'')'
                      required:
                      - name
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 16
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  extraVolumes:
                    description: |-
                      extraVolumes are the volumes of initContainers and extraContainers. They cannot refer to the PVC of a Garage node.
                      Changing it restarts its nodes one at a time.
                    items:
                      description: PodExtraVolume is a Kubernetes Volume. The operator
                        validates its other fields.
                      properties:
                        name:
                          description: name is the volume's name. config, metadata,
                            data, data-N, rpc-secret, admin-token and metrics-token
                            are reserved.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                          x-kubernetes-validations:
                          - message: this volume name is reserved for the operator
                            rule: '!(self in [''config'', ''metadata'', ''data'',
                              ''rpc-secret'', ''admin-token'', ''metrics-token''])
                              && !self.matches(''^data-[0-9]+$'')'
                      required:
                      - name
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 32
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  initContainers:
                    description: |-
                      initContainers run in order before Garage starts. With restartPolicy: Always, an entry is a native sidecar, which
                      requires Kubernetes 1.29. They can mount only extraVolumes. Changing it restarts its nodes one at a time.
                    items:
                      description: PodExtraContainer is a Kubernetes Container. The
                        operator validates its other fields.
                      properties:
                        name:
                          description: name is the container's name. garage, purge-cluster-layout
                            and the prefix garage-operator- are reserved.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                          x-kubernetes-validations:
                          - message: this container name is reserved for the operator
                            rule: '!(self in [''garage'', ''purge-cluster-layout''])
                              && !self.startsWith(''garage-operator-'')'
                      required:
                      - name
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 16
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  metadata:
                    description: |-
                      metadata is the volume for a gateway's node ID, access keys and bucket list. Defaults to a 1Gi PVC, which is
                      deleted with the gateway. Except for labels, annotations and volumeAttributesClassName, a change applies only to
                      new gateways.
                    minProperties: 1
                    properties:
                      accessModes:
                        description: accessModes are the access modes of the PVC.
                          Defaults to [ReadWriteOnce]. A change applies to new PVCs.
                        items:
                          enum:
                          - ReadWriteOnce
                          - ReadWriteOncePod
                          - ReadWriteMany
                          type: string
                        maxItems: 2
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: set
                      annotations:
                        additionalProperties:
                          type: string
                        description: annotations are added to the PVC. Mutable.
                        maxProperties: 64
                        type: object
                      dataSourceRef:
                        description: |-
                          dataSourceRef fills the PVCs from a snapshot, another PVC or a volume populator. {ordinal} in its name is replaced
                          by the node's ordinal. Nodes that are created after the cluster has a layout start empty.
                        properties:
                          apiGroup:
                            description: apiGroup is the group of the source. Omit
                              it for a PersistentVolumeClaim.
                            maxLength: 253
                            type: string
                          kind:
                            description: kind is the kind of the source, such as VolumeSnapshot.
                            maxLength: 63
                            minLength: 1
                            type: string
                          name:
                            description: name is the name of the source.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - kind
                        - name
                        type: object
                      labels:
                        additionalProperties:
                          pattern: ^([-\w.]{0,63})$
                          type: string
                        description: labels are added to the PVC. Mutable.
                        maxProperties: 64
                        type: object
                      selector:
                        description: selector restricts the PersistentVolumes that
                          the PVC can bind to. A change applies to new PVCs.
                        properties:
                          matchExpressions:
                            items:
                              properties:
                                key:
                                  type: string
                                operator:
                                  type: string
                                values:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                              required:
                              - key
                              - operator
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          matchLabels:
                            additionalProperties:
                              type: string
                            type: object
                        type: object
                        x-kubernetes-map-type: atomic
                      size:
                        description: |-
                          size is the size of the PVC in bytes, as a number with an optional suffix (k, M, G, T, P, Ki, Mi, Gi, Ti or Pi).
                          It can increase if the StorageClass allows expansion, and cannot decrease once a layout exists. The size of a
                          data volume sets the node's layout capacity, so an increase rebalances data. For EmptyDir, it sets only the
                          capacity and defaults to 10Gi.
                        maxLength: 20
                        minLength: 1
                        pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be a positive size
                          rule: '!(type(self) in [int]) || self > 0'
                      storageClassName:
                        description: |-
                          storageClassName is the StorageClass of the PVC. Defaults to the default StorageClass. A change applies to new
                          PVCs.
                        maxLength: 253
                        type: string
                      type:
                        description: type is PersistentVolumeClaim (the default) or
                          EmptyDir. Immutable once nodes have started.
                        enum:
                        - PersistentVolumeClaim
                        - EmptyDir
                        type: string
                      volumeAttributesClassName:
                        description: |-
                          volumeAttributesClassName is the VolumeAttributesClass of the PVC. A change applies to bound PVCs without a
                          restart. Removing it leaves their class unchanged. It requires Kubernetes 1.34.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: size is required for a PVC
                      rule: has(self.type) && self.type == 'EmptyDir' || has(self.size)
                    - message: 'volumeAttributesClassName, storageClassName, selector,
                        dataSourceRef, accessModes, labels and annotations cannot
                        be set with type: EmptyDir'
                      rule: '!has(self.type) || self.type != ''EmptyDir'' || !(has(self.storageClassName)
                        || has(self.volumeAttributesClassName) || has(self.selector)
                        || has(self.dataSourceRef) || has(self.accessModes) || has(self.labels)
                        || has(self.annotations))'
                  nodeSelector:
                    additionalProperties:
                      pattern: ^([-\w.]{0,63})$
                      type: string
                    description: |-
                      nodeSelector restricts the Pods to Kubernetes nodes with these labels. Changing it restarts its nodes
                      one at a time.
                    maxProperties: 64
                    type: object
                  podAnnotations:
                    additionalProperties:
                      type: string
                    description: podAnnotations are added to the Pods. Changing it
                      restarts its nodes one at a time.
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: annotations with the prefix garage.rajsingh.info/ are
                        reserved for the operator
                      rule: self.all(k, !k.startsWith('garage.rajsingh.info/'))
                  podDisruptionBudget:
                    description: podDisruptionBudget limits concurrent evictions of
                      gateways. By default it allows one at a time. Mutable.
                    properties:
                      enabled:
                        default: true
                        description: enabled creates a PodDisruptionBudget. Defaults
                          to true. Mutable.
                        type: boolean
                      maxUnavailable:
                        anyOf:
                        - type: integer
                        - type: string
                        description: |-
                          maxUnavailable is the number (1) or percentage (25%) of Pods that can be unavailable, as an alternative to
                          minAvailable. Mutable.
                        x-kubernetes-int-or-string: true
                        maximum: 2147483647
                        minimum: -2147483648
                        x-kubernetes-validations:
                        - message: must be a non-negative integer or a percentage
                            such as 50%
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^([0-9]|[1-9][0-9]|100)%$'')'
                      minAvailable:
                        anyOf:
                        - type: integer
                        - type: string
                        description: |-
                          minAvailable is the number (2) or percentage (50%) of Pods that must stay available. Defaults to all but one in a
                          cluster with several Pods. Mutable.
                        x-kubernetes-int-or-string: true
                        maximum: 2147483647
                        minimum: -2147483648
                        x-kubernetes-validations:
                        - message: must be a non-negative integer or a percentage
                            such as 50%
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^([0-9]|[1-9][0-9]|100)%$'')'
                    type: object
                    x-kubernetes-validations:
                    - message: minAvailable and maxUnavailable are mutually exclusive
                      rule: '!(has(self.minAvailable) && has(self.maxUnavailable))'
                  podLabels:
                    additionalProperties:
                      pattern: ^([-\w.]{0,63})$
                      type: string
                    description: podLabels are added to the Pods. Changing it restarts
                      its nodes one at a time.
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: the labels garage.rajsingh.info/* and app.kubernetes.io/{name,instance,component,managed-by}
                        are reserved for the operator
                      rule: self.all(k, !k.startsWith('garage.rajsingh.info/') &&
                        !(k in ['app.kubernetes.io/name', 'app.kubernetes.io/instance',
                        'app.kubernetes.io/component', 'app.kubernetes.io/managed-by']))
                  priorityClassName:
                    pattern: ^([-a-z\d.]+)$
                    description: |-
                      priorityClassName is the PriorityClass of the Pods. Defaults to the default PriorityClass. Changing it restarts
                      its nodes one at a time.
                    maxLength: 253
                    minLength: 1
                    type: string
                  pvcRetentionPolicy:
                    description: |-
                      pvcRetentionPolicy has no effect, because a gateway stores no objects and its PVC is always deleted with it. It is
                      accepted with a warning, so that manifests of other operators apply.
                    properties:
                      whenDeleted:
                        default: Retain
                        description: |-
                          whenDeleted applies to a node's PVCs when its GarageNode or the GarageCluster is deleted. Defaults to Retain.
                          Mutable.
                        enum:
                        - Retain
                        - Delete
                        type: string
                      whenScaled:
                        default: Retain
                        description: |-
                          whenScaled applies to the PVCs of a node that was drained by lowering storage.replicas. Defaults to Retain.
                          Mutable.
                        enum:
                        - Retain
                        - Delete
                        type: string
                    type: object
                  readinessProbe:
                    description: |-
                      readinessProbe replaces the default TCP check of the port named s3. Changing it restarts the gateways one at a
                      time.
                    properties:
                      exec:
                        properties:
                          command:
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                      failureThreshold:
                        format: int32
                        maximum: 2147483647
                        minimum: -2147483648
                        type: integer
                      grpc:
                        properties:
                          mode:
                            type: string
                          port:
                            format: int32
                            maximum: 2147483647
                            minimum: -2147483648
                            type: integer
                          service:
                            default: ""
                            type: string
                        required:
                        - port
                        type: object
                      httpGet:
                        properties:
                          host:
                            type: string
                          httpHeaders:
                            items:
                              properties:
                                name:
                                  type: string
                                value:
                                  type: string
                              required:
                              - name
                              - value
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          path:
                            type: string
                          port:
                            anyOf:
                            - type: integer
                            - type: string
                            x-kubernetes-int-or-string: true
                            maximum: 2147483647
                            minimum: -2147483648
                          protocol:
                            type: string
                          scheme:
                            type: string
                        required:
                        - port
                        type: object
                      initialDelaySeconds:
                        format: int32
                        maximum: 2147483647
                        minimum: -2147483648
                        type: integer
                      periodSeconds:
                        format: int32
                        maximum: 2147483647
                        minimum: -2147483648
                        type: integer
                      successThreshold:
                        format: int32
                        maximum: 2147483647
                        minimum: -2147483648
                        type: integer
                      tcpSocket:
                        properties:
                          host:
                            type: string
                          port:
                            anyOf:
                            - type: integer
                            - type: string
                            x-kubernetes-int-or-string: true
                            maximum: 2147483647
                            minimum: -2147483648
                        required:
                        - port
                        type: object
                      terminationGracePeriodSeconds:
                        format: int64
                        type: integer
                      timeoutSeconds:
                        format: int32
                        maximum: 2147483647
                        minimum: -2147483648
                        type: integer
                    type: object
                    x-kubernetes-validations:
                    - message: exactly one of exec, httpGet, tcpSocket and grpc must
                        be set
                      rule: '[has(self.exec), has(self.httpGet), has(self.tcpSocket),
                        has(self.grpc)].exists_one(x, x)'
                  replicas:
                    default: 2
                    description: |-
                      replicas is the number of gateways, from 0 to 50. Defaults to 2. Ignored when spec.layoutPolicy is Manual.
                      Mutable.
                    format: int32
                    maximum: 50
                    minimum: 0
                    type: integer
                  resources:
                    description: |-
                      resources are the requests and limits of the garage container. None are set by default. Changing it restarts its
                      nodes one at a time.
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                      limits:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        type: object
                    type: object
                  rpcPublicAddr:
                    description: |-
                      rpcPublicAddr is the host:port that each gateway advertises, with {ordinal} replaced by its ordinal. Defaults to
                      the Pod's address. Changing it restarts the gateways one at a time.
                    maxLength: 262
                    minLength: 3
                    pattern: ^(\[[0-9A-Fa-f:.]+\]|([A-Za-z0-9._-]|\{ordinal\})+):([0-9]|\{ordinal\})+$
                    type: string
                  securityContext:
                    description: |-
                      securityContext overrides fields of the default Pod security context: non-root, with user, group and fsGroup 1000,
                      fsGroupChangePolicy OnRootMismatch and the RuntimeDefault seccomp profile. runAsNonRoot without runAsUser leaves
                      all three IDs to the platform. An empty context, or user 0, keeps only the policy. Changing it restarts its
                      nodes one at a time.
                    properties:
                      appArmorProfile:
                        properties:
                          localhostProfile:
                            type: string
                          type:
                            type: string
                        required:
                        - type
                        type: object
                      fsGroup:
                        format: int64
                        type: integer
                      fsGroupChangePolicy:
                        type: string
                      runAsGroup:
                        format: int64
                        type: integer
                      runAsNonRoot:
                        type: boolean
                      runAsUser:
                        format: int64
                        type: integer
                      seLinuxChangePolicy:
                        type: string
                      seLinuxOptions:
                        properties:
                          level:
                            type: string
                          role:
                            type: string
                          type:
                            type: string
                          user:
                            type: string
                        type: object
                      seccompProfile:
                        properties:
                          localhostProfile:
                            type: string
                          type:
                            type: string
                        required:
                        - type
                        type: object
                      supplementalGroups:
                        items:
                          format: int64
                          type: integer
                        type: array
                        x-kubernetes-list-type: atomic
                      supplementalGroupsPolicy:
                        type: string
                      sysctls:
                        items:
                          properties:
                            name:
                              type: string
                            value:
                              type: string
                          required:
                          - name
                          - value
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      windowsOptions:
                        properties:
                          gmsaCredentialSpec:
                            type: string
                          gmsaCredentialSpecName:
                            type: string
                          hostProcess:
                            type: boolean
                          runAsUserName:
                            type: string
                        type: object
                    type: object
                  tolerations:
                    description: tolerations are added to the Pods. Changing it restarts
                      its nodes one at a time.
                    items:
                      properties:
                        effect:
                          enum: ["", NoSchedule, PreferNoSchedule, NoExecute]
                          type: string
                        key:
                          type: string
                        operator:
                          type: string
                        tolerationSeconds:
                          format: int64
                          type: integer
                        value:
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  topologySpreadConstraints:
                    description: topologySpreadConstraints without a labelSelector
                      count the Pods of the tier. Changing it restarts its nodes.
                    items:
                      properties:
                        labelSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        matchLabelKeys:
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                        maxSkew:
                          format: int32
                          maximum: 2147483647
                          minimum: -2147483648
                          type: integer
                        minDomains:
                          format: int32
                          maximum: 2147483647
                          minimum: -2147483648
                          type: integer
                        nodeAffinityPolicy:
                          type: string
                        nodeTaintsPolicy:
                          type: string
                        topologyKey:
                          type: string
                        whenUnsatisfiable:
                          enum: [DoNotSchedule, ScheduleAnyway]
                          type: string
                      required:
                      - maxSkew
                      - topologyKey
                      - whenUnsatisfiable
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
                x-kubernetes-validations:
                - message: a container name cannot be in both initContainers and extraContainers
                  rule: '!has(self.initContainers) || !has(self.extraContainers) ||
                    self.initContainers.all(i, self.extraContainers.all(e, e.name
                    != i.name))'
              hostUsers:
                description: |-
                  hostUsers set to false runs the Pods in their own user namespaces. The Nodes and the volumes must support that.
                  Defaults to true. Changing it restarts the nodes one at a time.
                type: boolean
              image:
                description: |-
                  image is the Garage image, with a tag or digest. It overrides imageRepository. Defaults to status.defaultImage.
                  Changing it restarts the nodes one at a time.
                maxLength: 512
                minLength: 1
                pattern: ^[A-Za-z0-9][A-Za-z0-9._/:@+-]*$
                type: string
              imagePullPolicy:
                default: IfNotPresent
                description: |-
                  imagePullPolicy is the pull policy of the Garage image. Defaults to IfNotPresent. Changing it restarts the nodes
                  one at a time.
                enum:
                - Always
                - IfNotPresent
                - Never
                type: string
              imagePullSecrets:
                description: imagePullSecrets are the Secrets used to pull the Garage
                  image. Changing it restarts the nodes one at a time.
                items:
                  properties:
                    name:
                      default: ""
                      type: string
                  type: object
                  x-kubernetes-map-type: atomic
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              imageRepository:
                description: |-
                  imageRepository replaces the repository of status.defaultImage, keeping its tag and digest.
                  Changing it restarts the nodes one at a time.
                maxLength: 255
                minLength: 1
                pattern: ^([a-z0-9]+([.-][a-z0-9]+)*(:[0-9]+)?/)?[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*$
                type: string
              k2vApi:
                description: k2vApi enables the K2V (key-value) API. Disabled by default.
                  Changing it restarts the nodes one at a time.
                properties:
                  bindAddress:
                    description: |-
                      bindAddress is the listen address, 0.0.0.0:<port> or [::]:<port>. It overrides bindPort. Defaults to
                      [::]:<bindPort>. Changing it restarts the nodes one at a time.
                    maxLength: 13
                    minLength: 6
                    pattern: ^(0\.0\.0\.0|\[::\]):[1-9][0-9]{0,4}$
                    type: string
                  bindPort:
                    default: 3904
                    description: bindPort is the K2V port. Defaults to 3904. Changing
                      it restarts the nodes one at a time.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  publicEndpoint:
                    description: publicEndpoint has no effect. It is accepted with
                      a warning, so that manifests of other operators apply.
                    maxLength: 2048
                    minLength: 1
                    type: string
                type: object
              layoutManagement:
                description: layoutManagement configures how the operator changes
                  the layout.
                minProperties: 1
                properties:
                  autoApply:
                    description: autoApply removes the roles in status.pendingGatewayTombstones.
                      Defaults to false. Mutable.
                    type: boolean
                  drain:
                    description: drain configures how nodes are drained before removal.
                    properties:
                      unverifiedPeersPolicy:
                        default: Block
                        description: |-
                          unverifiedPeersPolicy applies when the operator cannot inspect a node's configuration and process, as with
                          external nodes. Block (the default) blocks drains. AssumeConsistent assumes that those nodes run in consistent
                          mode. Mutable.
                        enum:
                        - Block
                        - AssumeConsistent
                        type: string
                    type: object
                  minNodesHealthy:
                    description: |-
                      minNodesHealthy blocks a layout change or drain that would leave fewer connected nodes in the layout. Defaults to
                      0. Mutable.
                    format: int32
                    maximum: 256
                    minimum: 0
                    type: integer
                  readOnly:
                    description: |-
                      readOnly stops the operator from applying layout versions and starting drains. Set it at all sites but one, so
                      that a federation has one layout writer. Defaults to false. Mutable.
                    type: boolean
                  redundancyVerification:
                    description: |-
                      redundancyVerification has no effect, because drains and recoveries always verify the replicas. It is accepted
                      with a warning, so that manifests of other operators apply.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  siteRole:
                    description: siteRole is Writer (the default) or Follower. Follower
                      is the same as readOnly. Mutable.
                    enum:
                    - Writer
                    - Follower
                    type: string
                type: object
                x-kubernetes-validations:
                - message: siteRole contradicts readOnly; remove one of them
                  rule: '!has(self.siteRole) || !has(self.readOnly) || self.readOnly
                    == (self.siteRole == ''Follower'')'
              layoutPolicy:
                default: Auto
                description: |-
                  layoutPolicy selects who creates the GarageNodes. With Auto (the default), the operator creates storage.replicas
                  of them. With Manual, the user does. storage.layoutPolicy overrides it. Changing Auto to Manual keeps the
                  existing GarageNodes and cannot be reversed once a layout exists.
                enum:
                - Auto
                - Manual
                type: string
              logging:
                description: logging configures the logs of the nodes. Changing it
                  restarts the nodes one at a time.
                minProperties: 1
                properties:
                  journald:
                    enum: [false]
                    description: journald can only be false, because Garage exits
                      if it finds no journal, and its container has none.
                    type: boolean
                  level:
                    description: |-
                      level is a log filter in RUST_LOG syntax, such as garage=debug. Defaults to garage=info. Changing it restarts its
                      nodes one at a time.
                    maxLength: 255
                    minLength: 1
                    type: string
                  syslog:
                    description: syslog sends logs to syslog. Defaults to false. Changing
                      it restarts its nodes one at a time.
                    type: boolean
                type: object
              maintenance:
                description: |-
                  maintenance suspends changes to the cluster and its automatic recovery. The operator still updates status and
                  handles deletion. A suspension cannot begin during a drain, a metadata repair or the recovery from a loss.
                minProperties: 1
                properties:
                  suspended:
                    description: |-
                      suspended stops the operator from changing the resource, except to handle its deletion. Defaults to false.
                      Mutable.
                    type: boolean
                type: object
              monitoring:
                description: monitoring creates a ServiceMonitor for the nodes. Mutable.
                properties:
                  additionalLabels:
                    additionalProperties:
                      type: string
                    description: additionalLabels are added to the ServiceMonitor,
                      so that Prometheus selects it.
                    maxProperties: 64
                    type: object
                  enabled:
                    description: enabled creates the ServiceMonitor. Defaults to false.
                    type: boolean
                  interval:
                    description: interval is the scrape interval, such as 30s. Defaults
                      to Prometheus's own.
                    maxLength: 32
                    minLength: 1
                    pattern: ^([0-9]+h)?([0-9]+m)?([0-9]+s)?$
                    type: string
                  metricRelabelings:
                    description: metricRelabelings are applied to samples before ingestion.
                    items:
                      description: RelabelConfig is a Prometheus relabeling rule.
                        Unset fields have the Prometheus defaults.
                      properties:
                        action:
                          description: action is the operation, such as replace, keep
                            or drop.
                          maxLength: 16
                          minLength: 1
                          type: string
                        modulus:
                          description: modulus is the divisor of the hashmod action.
                          format: int64
                          minimum: 1
                          type: integer
                        regex:
                          description: regex is matched against the joined values.
                          maxLength: 4096
                          minLength: 1
                          type: string
                        replacement:
                          description: replacement is the result, with references
                            to the groups of regex.
                          maxLength: 1024
                          minLength: 0
                          type: string
                        separator:
                          description: separator joins the values.
                          maxLength: 16
                          minLength: 0
                          type: string
                        sourceLabels:
                          description: sourceLabels are the labels whose values are
                            joined and matched.
                          items:
                            maxLength: 253
                            minLength: 1
                            type: string
                          maxItems: 32
                          type: array
                          x-kubernetes-list-type: atomic
                        targetLabel:
                          description: targetLabel receives the result.
                          maxLength: 253
                          minLength: 1
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              network:
                description: network configures RPC between nodes and the client Service.
                properties:
                  bootstrapPeers:
                    description: |-
                      bootstrapPeers lists additional nodes to connect to, as id@host:port. Garage resolves host names every minute.
                      Changing it restarts the nodes one at a time.
                    items:
                      maxLength: 330
                      minLength: 68
                      pattern: ^[0-9a-f]{64}@(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):[0-9]{1,5}$
                      type: string
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: set
                  rpcBindAddress:
                    description: |-
                      rpcBindAddress is the RPC listen address, 0.0.0.0:<port> or [::]:<port>. It overrides rpcBindPort. Defaults to
                      [::]:<rpcBindPort>. Changing it restarts the nodes one at a time.
                    maxLength: 13
                    minLength: 6
                    pattern: ^(0\.0\.0\.0|\[::\]):[1-9][0-9]{0,4}$
                    type: string
                  rpcBindOutgoing:
                    description: |-
                      rpcBindOutgoing uses the IP address of rpcBindAddress as the source of outgoing connections. Defaults to false.
                      Changing it restarts the nodes one at a time.
                    type: boolean
                  rpcBindPort:
                    default: 3901
                    description: rpcBindPort is the port for RPC between nodes. Defaults
                      to 3901. Changing it restarts the nodes one at a time.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  rpcPingTimeout:
                    description: |-
                      rpcPingTimeout is the timeout for pings between nodes, a duration from 1ms to 24h. Defaults to 10s. Changing it
                      restarts the nodes one at a time.
                    maxLength: 32
                    minLength: 2
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ns|us|ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 1ms and 24h
                      rule: duration(self) >= duration('1ms') && duration(self) <=
                        duration('24h')
                  rpcPublicAddr:
                    description: |-
                      rpcPublicAddr is the host:port that every node advertises, so it suits clusters with one managed node.
                      storage.rpcPublicAddr and the GarageNode setting override it. Changing it restarts the nodes one at a time.
                    maxLength: 262
                    minLength: 3
                    pattern: ^(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):[0-9]{1,5}$
                    type: string
                  rpcPublicAddrSubnet:
                    description: |-
                      rpcPublicAddrSubnet is a CIDR range, such as 10.0.0.0/8. If no rpcPublicAddr is set, each node advertises one of
                      its addresses in this range. Changing it restarts the nodes one at a time.
                    maxLength: 49
                    minLength: 4
                    pattern: ^[0-9A-Fa-f:.]+/[0-9]{1,3}$
                    type: string
                  rpcSecretRef:
                    description: |-
                      rpcSecretRef selects the RPC secret that all nodes share, 64 hexadecimal digits. The key defaults to rpc-secret.
                      If unset, the operator generates a secret. Immutable once the operator has accepted the credentials.
                    properties:
                      key:
                        description: |-
                          key is the key in the Secret. Defaults to rpc-secret, admin-token or metrics-token, depending on the referring
                          field.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[-._a-zA-Z0-9]+$
                        type: string
                      name:
                        description: name is the Secret's name.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  rpcTimeout:
                    description: |-
                      rpcTimeout is the timeout for RPC calls, a duration from 1ms to 24h. A longer timeout makes drains take longer.
                      Defaults to 5m, or to 90s in a single-site cluster with LMDB that was created without this field and with the image
                      tag of Garage 2.6 or later. Changing it restarts the nodes one at a time. It cannot change during a drain.
                    maxLength: 32
                    minLength: 2
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ns|us|ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 1ms and 24h
                      rule: duration(self) >= duration('1ms') && duration(self) <=
                        duration('24h')
                  service:
                    description: service configures the client Service, which is named
                      after the GarageCluster. Changes apply without a restart.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: annotations are added to the Service. Mutable.
                        maxProperties: 64
                        type: object
                      externalTrafficPolicy:
                        description: |-
                          externalTrafficPolicy is Cluster (the default) or Local. Local routes only to Pods on the receiving Kubernetes
                          node and preserves the client address. It requires type NodePort or LoadBalancer. Mutable.
                        enum:
                        - Cluster
                        - Local
                        type: string
                      ipFamilies:
                        description: ipFamilies lists IPv4, IPv6 or both. Kubernetes
                          cannot change the first family of an existing Service.
                        items:
                          description: |-
                            IPFamily represents the IP Family (IPv4 or IPv6). This type is used
                            to express the family of an IP expressed by a type (e.g. service.spec.ipFamilies).
                          enum:
                          - IPv4
                          - IPv6
                          type: string
                        maxItems: 2
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                        - message: must not repeat a family
                          rule: size(self) < 2 || self[0] != self[1]
                      ipFamilyPolicy:
                        description: ipFamilyPolicy is SingleStack (the default),
                          PreferDualStack or RequireDualStack. Mutable.
                        enum:
                        - SingleStack
                        - PreferDualStack
                        - RequireDualStack
                        type: string
                      labels:
                        additionalProperties:
                          pattern: ^([-\w.]{0,63})$
                          type: string
                        description: labels are added to the Service. Mutable.
                        maxProperties: 64
                        type: object
                      loadBalancerIP:
                        description: loadBalancerIP requests a specific IP address.
                          By default, the load balancer chooses one. Mutable.
                        maxLength: 45
                        minLength: 2
                        pattern: ^[0-9A-Fa-f:.]+$
                        type: string
                      loadBalancerSourceRanges:
                        description: |-
                          loadBalancerSourceRanges restricts clients of the load balancer to these CIDR ranges. By default, all clients are
                          allowed. Mutable.
                        items:
                          pattern: ^( *(((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])) *)$
                          maxLength: 49
                          minLength: 4
                          type: string
                        maxItems: 64
                        type: array
                        x-kubernetes-list-type: set
                      ports:
                        description: ports changes the name or number under which
                          the Service exposes a listener, also for the gateways. Mutable.
                        items:
                          description: ServicePort configures one port of the client
                            Service.
                          properties:
                            listener:
                              description: listener is s3 or web.
                              enum:
                              - s3
                              - web
                              type: string
                            name:
                              description: name is the name of the Service port. Defaults
                                to the listener. Mutable.
                              maxLength: 63
                              minLength: 1
                              pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                              type: string
                            nodePort:
                              description: nodePort is the port on every Kubernetes
                                node. By default, Kubernetes chooses one. Mutable.
                              format: int32
                              maximum: 65535
                              minimum: 1
                              type: integer
                            port:
                              description: port is the number of the Service port.
                                Defaults to the listener's port. Mutable.
                              format: int32
                              maximum: 65535
                              minimum: 1
                              type: integer
                          required:
                          - listener
                          type: object
                        maxItems: 2
                        type: array
                        x-kubernetes-list-map-keys:
                        - listener
                        x-kubernetes-list-type: map
                      serveWithoutOperator:
                        description: |-
                          serveWithoutOperator lets the recreated Pod of a serving node receive requests as soon as it has its own metadata
                          volume, even while the operator is down. Nothing checks its access keys first: a node that was down during a
                          revocation, or whose volume was rolled back, accepts revoked keys until its peers or the operator correct that.
                          It also applies to gateways, but not to node-local pools or metadata on an EmptyDir. Defaults to false. Mutable.
                        type: boolean
                      type:
                        default: ClusterIP
                        description: type is ClusterIP (the default), NodePort or
                          LoadBalancer. Mutable.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: externalTrafficPolicy requires type LoadBalancer or
                        NodePort
                      rule: '!has(self.externalTrafficPolicy) || self.type != ''ClusterIP'''
                    - message: loadBalancerIP and loadBalancerSourceRanges require
                        type LoadBalancer
                      rule: '!(has(self.loadBalancerIP) || has(self.loadBalancerSourceRanges))
                        || self.type == ''LoadBalancer'''
                    - message: nodePort requires type LoadBalancer or NodePort
                      rule: '!has(self.ports) || self.type != ''ClusterIP'' || self.ports.all(p,
                        !has(p.nodePort))'
                    - message: two ipFamilies require ipFamilyPolicy PreferDualStack
                        or RequireDualStack
                      rule: '!has(self.ipFamilies) || size(self.ipFamilies) < 2 ||
                        has(self.ipFamilyPolicy) && self.ipFamilyPolicy != ''SingleStack'''
                  tcpRetries:
                    description: |-
                      tcpRetries sets the sysctl net.ipv4.tcp_retries2 in the Pods, which bounds how long requests wait for a node that
                      lost power. 4 closes an unresponsive connection after about 6 seconds, and each step doubles that. Every kubelet
                      must allow this sysctl, and the baseline Pod Security Standard forbids it. An entry in securityContext.sysctls takes
                      precedence. Changing it restarts the nodes one at a time.
                    format: int32
                    maximum: 8
                    minimum: 4
                    type: integer
                type: object
              publicEndpoint:
                description: |-
                  publicEndpoint exposes the RPC port of the storage nodes, except for node-local pools. Each node's address is
                  published in its layout tag rpc-address, unless it has its own rpcPublicAddr. Changes need no restart.
                properties:
                  loadBalancer:
                    description: loadBalancer configures Services of type LoadBalancer.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: annotations are added to each Service.
                        maxProperties: 64
                        type: object
                      ipFamilies:
                        description: ipFamilies lists IPv4, IPv6 or both. Kubernetes
                          cannot change the first family of an existing Service.
                        items:
                          description: |-
                            IPFamily represents the IP Family (IPv4 or IPv6). This type is used
                            to express the family of an IP expressed by a type (e.g. service.spec.ipFamilies).
                          enum:
                          - IPv4
                          - IPv6
                          type: string
                        maxItems: 2
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                        - message: must not repeat a family
                          rule: size(self) < 2 || self[0] != self[1]
                      ipFamilyPolicy:
                        description: ipFamilyPolicy is SingleStack (the default),
                          PreferDualStack or RequireDualStack. Mutable.
                        enum:
                        - SingleStack
                        - PreferDualStack
                        - RequireDualStack
                        type: string
                      labels:
                        additionalProperties:
                          pattern: ^([-\w.]{0,63})$
                          type: string
                        description: labels are added to each Service.
                        maxProperties: 64
                        type: object
                      perNode:
                        description: |-
                          perNode creates one Service for each node. Defaults to false, which creates a shared Service and suits only a
                          site with one node. The publicEndpoint of a GarageNode is always its own.
                        type: boolean
                    type: object
                    x-kubernetes-validations:
                    - message: two ipFamilies require ipFamilyPolicy PreferDualStack
                        or RequireDualStack
                      rule: '!has(self.ipFamilies) || size(self.ipFamilies) < 2 ||
                        has(self.ipFamilyPolicy) && self.ipFamilyPolicy != ''SingleStack'''
                  nodePort:
                    description: nodePort configures Services of type NodePort. Each
                      node gets its own.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: annotations are added to each Service.
                        maxProperties: 64
                        type: object
                      basePort:
                        description: |-
                          basePort is the node port of ordinal 0, followed by those of the other ordinals. On a GarageNode it is that
                          node's port. By default, and for nodes without an ordinal, Kubernetes assigns the port.
                        format: int32
                        maximum: 32767
                        minimum: 30000
                        type: integer
                      externalAddresses:
                        description: externalAddresses are the hosts at which other
                          sites reach the Kubernetes nodes. Ordinals use them in rotation.
                        items:
                          maxLength: 100
                          minLength: 1
                          pattern: ^[A-Za-z0-9.:_-]+$
                          type: string
                        maxItems: 64
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                      ipFamilies:
                        description: ipFamilies lists IPv4, IPv6 or both. Kubernetes
                          cannot change the first family of an existing Service.
                        items:
                          description: |-
                            IPFamily represents the IP Family (IPv4 or IPv6). This type is used
                            to express the family of an IP expressed by a type (e.g. service.spec.ipFamilies).
                          enum:
                          - IPv4
                          - IPv6
                          type: string
                        maxItems: 2
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                        x-kubernetes-validations:
                        - message: must not repeat a family
                          rule: size(self) < 2 || self[0] != self[1]
                      ipFamilyPolicy:
                        description: ipFamilyPolicy is SingleStack (the default),
                          PreferDualStack or RequireDualStack. Mutable.
                        enum:
                        - SingleStack
                        - PreferDualStack
                        - RequireDualStack
                        type: string
                      labels:
                        additionalProperties:
                          pattern: ^([-\w.]{0,63})$
                          type: string
                        description: labels are added to each Service.
                        maxProperties: 64
                        type: object
                    required:
                    - externalAddresses
                    type: object
                    x-kubernetes-validations:
                    - message: two ipFamilies require ipFamilyPolicy PreferDualStack
                        or RequireDualStack
                      rule: '!has(self.ipFamilies) || size(self.ipFamilies) < 2 ||
                        has(self.ipFamilyPolicy) && self.ipFamilyPolicy != ''SingleStack'''
                  type:
                    description: type is LoadBalancer or NodePort.
                    enum:
                    - LoadBalancer
                    - NodePort
                    type: string
                required:
                - type
                type: object
                x-kubernetes-validations:
                - message: type NodePort requires nodePort, and only the settings
                    of the selected type may be set
                  rule: 'self.type == ''NodePort'' ? has(self.nodePort) && !has(self.loadBalancer)
                    : !has(self.nodePort)'
              remoteClusters:
                description: |-
                  remoteClusters lists the other sites of this Garage cluster. All sites need the same RPC secret and replication
                  settings. An entry with this site's own zone is ignored, so every site can use the same list. Mutable.
                items:
                  description: RemoteCluster is another site of the same Garage cluster.
                  properties:
                    connection:
                      description: connection describes how to reach the site.
                      properties:
                        adminApiEndpoint:
                          description: adminApiEndpoint is the URL of the Admin API
                            of one of the site's storage nodes.
                          maxLength: 300
                          minLength: 1
                          pattern: ^https?://(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+)(:[0-9]{1,5})?/?$
                          type: string
                        adminTokenSecretRef:
                          description: adminTokenSecretRef selects the site's admin
                            token. Defaults to spec.admin.adminTokenSecretRef.
                          properties:
                            key:
                              description: |-
                                key is the key in the Secret. Defaults to rpc-secret, admin-token or metrics-token, depending on the referring
                                field.
                              maxLength: 253
                              minLength: 1
                              pattern: ^[-._a-zA-Z0-9]+$
                              type: string
                            name:
                              description: name is the Secret's name.
                              maxLength: 253
                              minLength: 1
                              type: string
                          required:
                          - name
                          type: object
                        gatewayRpcEndpointTemplate:
                          description: gatewayRpcEndpointTemplate is the same for
                            the site's gateways.
                          maxLength: 262
                          minLength: 3
                          pattern: ^(\[[0-9A-Fa-f:.]+\]|([A-Za-z0-9._-]|\{ordinal\})+):([0-9]|\{ordinal\})+$
                          type: string
                        storageRpcEndpointTemplate:
                          description: |-
                            storageRpcEndpointTemplate is the host:port of the site's storage nodes, with {ordinal} replaced by each node's
                            ordinal. It applies to nodes that publish no address. Defaults to the address that the site reports.
                          maxLength: 262
                          minLength: 3
                          pattern: ^(\[[0-9A-Fa-f:.]+\]|([A-Za-z0-9._-]|\{ordinal\})+):([0-9]|\{ordinal\})+$
                          type: string
                      required:
                      - adminApiEndpoint
                      type: object
                    defaultCapacity:
                      description: |-
                        defaultCapacity has no effect, because each site sets the capacity of its own nodes. It is accepted with a
                        warning, so that manifests of other operators apply.
                      maxLength: 20
                      minLength: 1
                      pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                      - message: must be a positive size
                        rule: '!(type(self) in [int]) || self > 0'
                    name:
                      description: name identifies the site in the status.
                      maxLength: 63
                      minLength: 1
                      type: string
                    zone:
                      description: zone is the layout zone of the site's nodes.
                      maxLength: 63
                      minLength: 1
                      type: string
                  required:
                  - connection
                  - name
                  - zone
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: each site needs its own zone
                  rule: self.all(a, self.exists_one(b, a.zone == b.zone))
              replication:
                default:
                  factor: 3
                description: replication configures the number and placement of data
                  replicas.
                minProperties: 1
                properties:
                  consistencyMode:
                    default: consistent
                    description: |-
                      consistencyMode is consistent (the default), degraded or dangerous. The last two lower the quorums and block
                      drains. Changing it restarts the nodes one at a time.
                    enum:
                    - consistent
                    - degraded
                    - dangerous
                    type: string
                  factor:
                    default: 3
                    description: |-
                      factor is the number of replicas of each object, from 1 to 7. Defaults to 3. Once the cluster has formed, a
                      change causes downtime and must be confirmed with the garage.rajsingh.info/purge-cluster-layout annotation.
                    format: int32
                    maximum: 7
                    minimum: 1
                    type: integer
                  zoneRedundancyMinZones:
                    description: |-
                      zoneRedundancyMinZones is the minimum number of zones that store each object, from 1 to factor. It requires
                      zoneRedundancyMode AtLeast. Changing it rebalances data.
                    format: int32
                    maximum: 7
                    minimum: 1
                    type: integer
                  zoneRedundancyMode:
                    description: |-
                      zoneRedundancyMode selects how many zones the replicas span. Maximum, Garage's default, uses as many as possible.
                      AtLeast requires zoneRedundancyMinZones. Changing it rebalances data.
                    enum:
                    - Maximum
                    - AtLeast
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'zoneRedundancyMinZones and zoneRedundancyMode: AtLeast
                    must be set together'
                  rule: (has(self.zoneRedundancyMode) && self.zoneRedundancyMode ==
                    'AtLeast') == has(self.zoneRedundancyMinZones)
                - message: zoneRedundancyMinZones must not exceed the replication
                    factor
                  rule: '!has(self.zoneRedundancyMinZones) || self.zoneRedundancyMinZones
                    <= self.factor'
              role:
                description: |-
                  role states which of storage, gateway and connectTo the spec has: Storage (storage), Unified (storage and
                  gateway), EdgeGateway (connectTo and gateway) or ManagementHandle (connectTo). The API server rejects a spec that
                  contradicts it. Unset by default.
                enum:
                - Storage
                - Unified
                - EdgeGateway
                - ManagementHandle
                type: string
              s3Api:
                description: s3Api configures the S3 API, which is always enabled.
                  Changing it restarts the nodes one at a time.
                properties:
                  bindAddress:
                    description: |-
                      bindAddress is the listen address, 0.0.0.0:<port> or [::]:<port>. It overrides bindPort. Defaults to
                      [::]:<bindPort>. Changing it restarts the nodes one at a time.
                    maxLength: 13
                    minLength: 6
                    pattern: ^(0\.0\.0\.0|\[::\]):[1-9][0-9]{0,4}$
                    type: string
                  bindPort:
                    default: 3900
                    description: bindPort is the S3 port. Defaults to 3900. Changing
                      it restarts the nodes one at a time.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  clientEndpoint:
                    description: |-
                      clientEndpoint is the S3 URL for the Secrets of GarageKeys, such as that of s3Exposure. Defaults to the Service.
                      Changing it restarts no node.
                    maxLength: 300
                    minLength: 1
                    pattern: ^https?://(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+)(:[0-9]{1,5})?/?$
                    type: string
                  publicEndpoint:
                    description: |-
                      publicEndpoint is the S3 URL that Garage 2.5 and later put into object locations and client configurations. For
                      the Secrets of GarageKeys, set clientEndpoint. Changing it restarts the nodes one at a time.
                    maxLength: 300
                    minLength: 1
                    pattern: ^https?://(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+)(:[0-9]{1,5})?(/[A-Za-z0-9._~/-]*)?$
                    type: string
                  publicEndpointPathStyle:
                    description: |-
                      publicEndpointPathStyle puts the bucket into the path of those URLs instead of the host. Defaults to true, unless
                      rootDomain is set. Changing it restarts the nodes one at a time.
                    type: boolean
                  region:
                    default: garage
                    description: |-
                      region is the S3 region that clients use to sign requests. Defaults to "garage". Changing it restarts the nodes
                      one at a time.
                    maxLength: 63
                    minLength: 1
                    pattern: ^[A-Za-z0-9][A-Za-z0-9._-]*$
                    type: string
                  rootDomain:
                    description: |-
                      rootDomain is the domain suffix for virtual-hosted-style requests, with an optional leading dot. By default, only
                      path-style requests work. Changing it restarts the nodes one at a time.
                    maxLength: 253
                    minLength: 1
                    pattern: ^\.?[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$
                    type: string
                type: object
                x-kubernetes-validations:
                - message: publicEndpointPathStyle can be false only with a rootDomain
                  rule: '!has(self.publicEndpointPathStyle) || self.publicEndpointPathStyle
                    || has(self.rootDomain)'
              s3Exposure:
                description: s3Exposure publishes the S3 endpoint through an Ingress
                  or HTTPRoute named <name>-s3. Mutable.
                properties:
                  gateway:
                    description: gateway creates a Gateway API HTTPRoute.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: annotations are added to the object.
                        maxProperties: 64
                        type: object
                      labels:
                        additionalProperties:
                          pattern: ^([-\w.]{0,63})$
                          type: string
                        description: labels are added to the object.
                        maxProperties: 64
                        type: object
                      parentRefs:
                        description: parentRefs are the Gateways that the HTTPRoute
                          attaches to.
                        items:
                          description: ParentReference is an entry in the parentRefs
                            of an HTTPRoute.
                          properties:
                            group:
                              description: group defaults to gateway.networking.k8s.io.
                              maxLength: 253
                              type: string
                            kind:
                              description: kind defaults to Gateway.
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              description: name is the name of the Gateway.
                              maxLength: 253
                              minLength: 1
                              type: string
                            namespace:
                              pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?)$
                              description: namespace defaults to that of the HTTPRoute.
                              maxLength: 63
                              minLength: 1
                              type: string
                            port:
                              description: port selects the listeners on one port.
                              format: int32
                              maximum: 65535
                              minimum: 1
                              type: integer
                            sectionName:
                              pattern: ^([-a-z\d.]+)$
                              description: sectionName selects one listener by name.
                              maxLength: 253
                              minLength: 1
                              type: string
                          required:
                          - name
                          type: object
                        maxItems: 32
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                      requestTimeout:
                        description: |-
                          requestTimeout is how long a Gateway lets one request take, such as 1h, or 0s for no limit. Not every Gateway
                          supports it. It defaults to 0s on Envoy Gateway, Contour and kgateway, and otherwise to the Gateway's own setting.
                        maxLength: 28
                        minLength: 2
                        pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                        type: string
                    required:
                    - parentRefs
                    type: object
                  hostnames:
                    description: hostnames are the hosts to route. For virtual-hosted-style
                      requests, add *.<s3Api.rootDomain>.
                    items:
                      maxLength: 253
                      minLength: 1
                      pattern: ^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  ingress:
                    description: ingress creates an Ingress.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: annotations are added to the object.
                        maxProperties: 64
                        type: object
                      ingressClassName:
                        pattern: ^([-a-z\d.]+)$
                        description: ingressClassName is the IngressClass. Defaults
                          to the default IngressClass.
                        maxLength: 253
                        minLength: 1
                        type: string
                      labels:
                        additionalProperties:
                          pattern: ^([-\w.]{0,63})$
                          type: string
                        description: labels are added to the object.
                        maxProperties: 64
                        type: object
                      tlsSecretName:
                        pattern: ^([-a-z\d.]+)$
                        description: tlsSecretName names the Secret with a certificate
                          for all hostnames. By default, the Ingress has no TLS.
                        maxLength: 253
                        minLength: 1
                        type: string
                    type: object
                required:
                - hostnames
                type: object
                x-kubernetes-validations:
                - message: exactly one of ingress and gateway must be set
                  rule: has(self.ingress) != has(self.gateway)
              security:
                description: security relaxes Garage's built-in security checks. Changing
                  it restarts the nodes one at a time.
                minProperties: 1
                properties:
                  allowInsecureSecretPermissions:
                    description: |-
                      allowInsecureSecretPermissions lets Garage use world-readable secret files. The operator does not pass its own
                      secrets as files. Defaults to false. Changing it restarts the nodes one at a time.
                    type: boolean
                  allowPunycode:
                    description: |-
                      allowPunycode allows Punycode bucket names, which can imitate other names. Defaults to false. Changing it
                      restarts the nodes one at a time.
                    type: boolean
                type: object
              serviceAccountName:
                description: |-
                  serviceAccountName is the ServiceAccount of the Pods. Its token is not mounted. Defaults to "default". Changing
                  it restarts the nodes one at a time.
                maxLength: 253
                minLength: 1
                type: string
              storage:
                description: storage configures the storage nodes. Set exactly one
                  of storage and connectTo. The choice is immutable.
                properties:
                  affinity:
                    description: |-
                      affinity replaces the default affinity, which prefers a different Kubernetes node for each Pod. Changing it
                      restarts its nodes one at a time.
                    properties:
                      nodeAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                preference:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  type: object
                                  x-kubernetes-map-type: atomic
                                weight:
                                  format: int32
                                  maximum: 2147483647
                                  minimum: -2147483648
                                  type: integer
                              required:
                              - preference
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            properties:
                              nodeSelectorTerms:
                                items:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  type: object
                                  x-kubernetes-map-type: atomic
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - nodeSelectorTerms
                            type: object
                            x-kubernetes-map-type: atomic
                        type: object
                      podAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  maximum: 2147483647
                                  minimum: -2147483648
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                      podAntiAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    matchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                type: string
                                              operator:
                                                type: string
                                              values:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          type: array
                                          x-kubernetes-list-type: atomic
                                        matchLabels:
                                          additionalProperties:
                                            type: string
                                          type: object
                                      type: object
                                      x-kubernetes-map-type: atomic
                                    namespaces:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    topologyKey:
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  maximum: 2147483647
                                  minimum: -2147483648
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                    type: object
                  capacityReservePercent:
                    description: |-
                      capacityReservePercent is the percentage of the data volumes that is excluded from a node's layout capacity, from
                      0 to 50. Defaults to 0. Changing it rebalances data.
                    format: int32
                    maximum: 50
                    minimum: 0
                    type: integer
                  claimNames:
                    description: |-
                      claimNames replaces the default names of the PVCs of operator-created nodes. Each name must contain {ordinal},
                      which stands for the node's ordinal. A node that replaces another in a cycle has the default names. A takeover
                      from Garage's Helm chart sets it. Immutable once a layout exists.
                    properties:
                      data:
                        description: data is the name of the data PVC.
                        maxLength: 128
                        minLength: 1
                        pattern: ^[a-z0-9]([-.]?([a-z0-9]|\{ordinal\}))*$
                        type: string
                      metadata:
                        description: metadata is the name of the metadata PVC.
                        maxLength: 128
                        minLength: 1
                        pattern: ^[a-z0-9]([-.]?([a-z0-9]|\{ordinal\}))*$
                        type: string
                    required:
                    - data
                    - metadata
                    type: object
                    x-kubernetes-validations:
                    - message: each name must contain {ordinal}
                      rule: self.metadata.contains('{ordinal}') && self.data.contains('{ordinal}')
                    - message: metadata and data must differ
                      rule: self.metadata != self.data
                  containerSecurityContext:
                    description: |-
                      containerSecurityContext overrides fields of the default container security context: no privilege escalation, no
                      capabilities and a read-only root file system. It is used as it is if it is empty or privileged, or if Garage runs
                      as root. Changing it restarts its nodes one at a time.
                    properties:
                      allowPrivilegeEscalation:
                        type: boolean
                      appArmorProfile:
                        properties:
                          localhostProfile:
                            type: string
                          type:
                            type: string
                        required:
                        - type
                        type: object
                      capabilities:
                        properties:
                          add:
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                          drop:
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                        type: object
                      privileged:
                        type: boolean
                      procMount:
                        type: string
                      readOnlyRootFilesystem:
                        type: boolean
                      runAsGroup:
                        format: int64
                        type: integer
                      runAsNonRoot:
                        type: boolean
                      runAsUser:
                        format: int64
                        type: integer
                      seLinuxOptions:
                        properties:
                          level:
                            type: string
                          role:
                            type: string
                          type:
                            type: string
                          user:
                            type: string
                        type: object
                      seccompProfile:
                        properties:
                          localhostProfile:
                            type: string
                          type:
                            type: string
                        required:
                        - type
                        type: object
                      windowsOptions:
                        properties:
                          gmsaCredentialSpec:
                            type: string
                          gmsaCredentialSpecName:
                            type: string
                          hostProcess:
                            type: boolean
                          runAsUserName:
                            type: string
                        type: object
                    type: object
                  data:
                    description: |-
                      data configures the volumes for each node's data blocks. It is required if the operator creates nodes. Once nodes
                      have started, the volume types and the list of paths are immutable.
                    properties:
                      accessModes:
                        description: accessModes are the access modes of the PVC.
                          Defaults to [ReadWriteOnce]. A change applies to new PVCs.
                        items:
                          enum:
                          - ReadWriteOnce
                          - ReadWriteOncePod
                          - ReadWriteMany
                          type: string
                        maxItems: 2
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: set
                      annotations:
                        additionalProperties:
                          type: string
                        description: annotations are added to the PVC. Mutable.
                        maxProperties: 64
                        type: object
                      dataSourceRef:
                        description: |-
                          dataSourceRef fills the PVCs from a snapshot, another PVC or a volume populator. {ordinal} in its name is replaced
                          by the node's ordinal. Nodes that are created after the cluster has a layout start empty.
                        properties:
                          apiGroup:
                            description: apiGroup is the group of the source. Omit
                              it for a PersistentVolumeClaim.
                            maxLength: 253
                            type: string
                          kind:
                            description: kind is the kind of the source, such as VolumeSnapshot.
                            maxLength: 63
                            minLength: 1
                            type: string
                          name:
                            description: name is the name of the source.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - kind
                        - name
                        type: object
                      labels:
                        additionalProperties:
                          pattern: ^([-\w.]{0,63})$
                          type: string
                        description: labels are added to the PVC. Mutable.
                        maxProperties: 64
                        type: object
                      paths:
                        description: |-
                          paths stores data blocks on several volumes, as an alternative to size. A node's layout capacity is the sum of
                          their capacities. Once nodes have started, entries can only be appended, which restarts them one at a time. To add
                          a disk to a single volume, make that the first entry, with the path /data/data.
                        items:
                          description: DataPath is one of several disks of a node.
                          properties:
                            capacity:
                              description: |-
                                capacity is the space that Garage plans to use on this volume, in bytes and in the same format as volume.size. It
                                sets the volume's share of the node's blocks and counts toward the layout capacity. Defaults to volume.size.
                                Changing it rebalances data.
                              maxLength: 20
                              minLength: 1
                              pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                              x-kubernetes-int-or-string: true
                              x-kubernetes-validations:
                              - message: must be a positive size
                                rule: '!(type(self) in [int]) || self > 0'
                            path:
                              description: |-
                                path is the absolute mount path, which also identifies the volume. It must not contain . or .. segments, or
                                overlap /data/metadata, /etc/garage or /secrets. Immutable.
                              maxLength: 255
                              minLength: 2
                              pattern: ^(/[A-Za-z0-9._@%+=,-]+)+$
                              type: string
                              x-kubernetes-validations:
                              - message: path must not contain . or .. segments
                                rule: '!self.matches(''(^|/)[.][.]?(/|$)'')'
                              - message: path must not overlap /data/metadata, /etc/garage
                                  or /secrets; use a path such as /data/hdd1
                                rule: '[''/data/metadata/'', ''/etc/garage/'', ''/secrets/''].all(r,
                                  !r.startsWith(self + ''/'') && !(self + ''/'').startsWith(r))'
                            readOnly:
                              description: readOnly stops Garage from writing new
                                blocks to this volume. Defaults to false. Mutable.
                              type: boolean
                            volume:
                              description: volume configures the volume mounted at
                                path. Its type is immutable once nodes have started.
                              minProperties: 1
                              properties:
                                accessModes:
                                  description: accessModes are the access modes of
                                    the PVC. Defaults to [ReadWriteOnce]. A change
                                    applies to new PVCs.
                                  items:
                                    enum:
                                    - ReadWriteOnce
                                    - ReadWriteOncePod
                                    - ReadWriteMany
                                    type: string
                                  maxItems: 2
                                  minItems: 1
                                  type: array
                                  x-kubernetes-list-type: set
                                annotations:
                                  additionalProperties:
                                    type: string
                                  description: annotations are added to the PVC. Mutable.
                                  maxProperties: 64
                                  type: object
                                dataSourceRef:
                                  description: |-
                                    dataSourceRef fills the PVCs from a snapshot, another PVC or a volume populator. {ordinal} in its name is replaced
                                    by the node's ordinal. Nodes that are created after the cluster has a layout start empty.
                                  properties:
                                    apiGroup:
                                      description: apiGroup is the group of the source.
                                        Omit it for a PersistentVolumeClaim.
                                      maxLength: 253
                                      type: string
                                    kind:
                                      description: kind is the kind of the source,
                                        such as VolumeSnapshot.
                                      maxLength: 63
                                      minLength: 1
                                      type: string
                                    name:
                                      description: name is the name of the source.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - kind
                                  - name
                                  type: object
                                labels:
                                  additionalProperties:
                                    pattern: ^([-\w.]{0,63})$
                                    type: string
                                  description: labels are added to the PVC. Mutable.
                                  maxProperties: 64
                                  type: object
                                selector:
                                  description: selector restricts the PersistentVolumes
                                    that the PVC can bind to. A change applies to
                                    new PVCs.
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                size:
                                  description: |-
                                    size is the size of the PVC in bytes, as a number with an optional suffix (k, M, G, T, P, Ki, Mi, Gi, Ti or Pi).
                                    It can increase if the StorageClass allows expansion, and cannot decrease once a layout exists. The size of a
                                    data volume sets the node's layout capacity, so an increase rebalances data. For EmptyDir, it sets only the
                                    capacity and defaults to 10Gi.
                                  maxLength: 20
                                  minLength: 1
                                  pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                                  x-kubernetes-int-or-string: true
                                  x-kubernetes-validations:
                                  - message: must be a positive size
                                    rule: '!(type(self) in [int]) || self > 0'
                                storageClassName:
                                  description: |-
                                    storageClassName is the StorageClass of the PVC. Defaults to the default StorageClass. A change applies to new
                                    PVCs.
                                  maxLength: 253
                                  type: string
                                type:
                                  description: type is PersistentVolumeClaim (the
                                    default) or EmptyDir. Immutable once nodes have
                                    started.
                                  enum:
                                  - PersistentVolumeClaim
                                  - EmptyDir
                                  type: string
                                volumeAttributesClassName:
                                  description: |-
                                    volumeAttributesClassName is the VolumeAttributesClass of the PVC. A change applies to bound PVCs without a
                                    restart. Removing it leaves their class unchanged. It requires Kubernetes 1.34.
                                  maxLength: 253
                                  minLength: 1
                                  pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                                  type: string
                              type: object
                              x-kubernetes-validations:
                              - message: volume.size is required
                                rule: has(self.size)
                              - message: size is required for a PVC
                                rule: has(self.type) && self.type == 'EmptyDir' ||
                                  has(self.size)
                              - message: 'volumeAttributesClassName, storageClassName,
                                  selector, dataSourceRef, accessModes, labels and
                                  annotations cannot be set with type: EmptyDir'
                                rule: '!has(self.type) || self.type != ''EmptyDir''
                                  || !(has(self.storageClassName) || has(self.volumeAttributesClassName)
                                  || has(self.selector) || has(self.dataSourceRef)
                                  || has(self.accessModes) || has(self.labels) ||
                                  has(self.annotations))'
                          required:
                          - path
                          - volume
                          type: object
                        maxItems: 32
                        minItems: 1
                        type: array
                        x-kubernetes-list-map-keys:
                        - path
                        x-kubernetes-list-type: map
                        x-kubernetes-validations:
                        - message: at least one path must not be readOnly
                          rule: self.exists(p, !has(p.readOnly) || !p.readOnly)
                        - message: paths must not be nested inside each other
                          rule: self.all(p, self.all(q, p.path == q.path || !q.path.startsWith(p.path
                            + '/')))
                      selector:
                        description: selector restricts the PersistentVolumes that
                          the PVC can bind to. A change applies to new PVCs.
                        properties:
                          matchExpressions:
                            items:
                              properties:
                                key:
                                  type: string
                                operator:
                                  type: string
                                values:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                              required:
                              - key
                              - operator
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          matchLabels:
                            additionalProperties:
                              type: string
                            type: object
                        type: object
                        x-kubernetes-map-type: atomic
                      size:
                        description: |-
                          size is the size of the PVC in bytes, as a number with an optional suffix (k, M, G, T, P, Ki, Mi, Gi, Ti or Pi).
                          It can increase if the StorageClass allows expansion, and cannot decrease once a layout exists. The size of a
                          data volume sets the node's layout capacity, so an increase rebalances data. For EmptyDir, it sets only the
                          capacity and defaults to 10Gi.
                        maxLength: 20
                        minLength: 1
                        pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be a positive size
                          rule: '!(type(self) in [int]) || self > 0'
                      storageClassName:
                        description: |-
                          storageClassName is the StorageClass of the PVC. Defaults to the default StorageClass. A change applies to new
                          PVCs.
                        maxLength: 253
                        type: string
                      type:
                        description: type is PersistentVolumeClaim (the default) or
                          EmptyDir. Immutable once nodes have started.
                        enum:
                        - PersistentVolumeClaim
                        - EmptyDir
                        type: string
                      volumeAttributesClassName:
                        description: |-
                          volumeAttributesClassName is the VolumeAttributesClass of the PVC. A change applies to bound PVCs without a
                          restart. Removing it leaves their class unchanged. It requires Kubernetes 1.34.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: exactly one of size and paths must be set
                      rule: 'has(self.paths) ? !has(self.size) : has(self.size) ||
                        has(self.type) && self.type == ''EmptyDir'''
                    - message: when paths is set, type, storageClassName, selector,
                        dataSourceRef, accessModes, labels and annotations belong
                        in paths[].volume, as does volumeAttributesClassName
                      rule: '!has(self.paths) || !(has(self.type) || has(self.storageClassName)
                        || has(self.volumeAttributesClassName) || has(self.selector)
                        || has(self.dataSourceRef) || has(self.accessModes) || has(self.labels)
                        || has(self.annotations))'
                    - message: 'volumeAttributesClassName, storageClassName, selector,
                        dataSourceRef, accessModes, labels and annotations cannot
                        be set with type: EmptyDir'
                      rule: '!has(self.type) || self.type != ''EmptyDir'' || !(has(self.storageClassName)
                        || has(self.volumeAttributesClassName) || has(self.selector)
                        || has(self.dataSourceRef) || has(self.accessModes) || has(self.labels)
                        || has(self.annotations))'
                  dataFsync:
                    description: |-
                      dataFsync flushes data blocks to disk before a write is acknowledged. Without it, a power cut can lose the
                      contents of objects. Defaults to true. Changing it restarts the nodes one at a time.
                    type: boolean
                  defaultGroupLayoutPolicy:
                    description: defaultGroupLayoutPolicy is another name for layoutPolicy.
                      If both are set, they must agree.
                    enum:
                    - Auto
                    - Manual
                    type: string
                  diskScan:
                    description: |-
                      diskScan selects where block files are listed for a drain or after a restart. By default a second Pod does that,
                      and a sidecar if that Pod cannot use the volumes. Pod and Sidecar allow only that way. Pools always use a Pod.
                      Changing it restarts nothing.
                    enum:
                    - Pod
                    - Sidecar
                    type: string
                  env:
                    description: |-
                      env adds environment variables to the garage container. The variables for Garage's configuration file and secrets
                      are reserved. Changing it restarts its nodes one at a time.
                    items:
                      properties:
                        name:
                          type: string
                        value:
                          type: string
                        valueFrom:
                          properties:
                            configMapKeyRef:
                              properties:
                                key:
                                  type: string
                                name:
                                  default: ""
                                  type: string
                                optional:
                                  type: boolean
                              required:
                              - key
                              type: object
                              x-kubernetes-map-type: atomic
                            fieldRef:
                              properties:
                                apiVersion:
                                  type: string
                                fieldPath:
                                  type: string
                              required:
                              - fieldPath
                              type: object
                              x-kubernetes-map-type: atomic
                            fileKeyRef:
                              properties:
                                key:
                                  type: string
                                optional:
                                  default: false
                                  type: boolean
                                path:
                                  type: string
                                volumeName:
                                  type: string
                              required:
                              - key
                              - path
                              - volumeName
                              type: object
                              x-kubernetes-map-type: atomic
                            resourceFieldRef:
                              properties:
                                containerName:
                                  type: string
                                divisor:
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                                  x-kubernetes-int-or-string: true
                                  maxLength: 64
                                resource:
                                  type: string
                              required:
                              - resource
                              type: object
                              x-kubernetes-map-type: atomic
                            secretKeyRef:
                              properties:
                                key:
                                  type: string
                                name:
                                  default: ""
                                  type: string
                                optional:
                                  type: boolean
                              required:
                              - key
                              type: object
                              x-kubernetes-map-type: atomic
                          type: object
                      required:
                      - name
                      type: object
                    maxItems: 256
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                    x-kubernetes-validations:
                    - message: GARAGE_CONFIG_FILE, GARAGE_RPC_SECRET, GARAGE_ADMIN_TOKEN,
                        GARAGE_METRICS_TOKEN and their _FILE variants are reserved;
                        use network.rpcSecretRef, admin.adminTokenSecretRef or admin.metricsTokenSecretRef
                      rule: self.all(e, !(e.name in ['GARAGE_CONFIG_FILE', 'GARAGE_RPC_SECRET',
                        'GARAGE_RPC_SECRET_FILE', 'GARAGE_ADMIN_TOKEN', 'GARAGE_ADMIN_TOKEN_FILE',
                        'GARAGE_METRICS_TOKEN', 'GARAGE_METRICS_TOKEN_FILE']))
                  envFrom:
                    description: |-
                      envFrom adds environment variables from ConfigMaps or Secrets. Each source needs a prefix that cannot produce a
                      name starting with GARAGE_. Changing it restarts its nodes one at a time.
                    items:
                      properties:
                        configMapRef:
                          properties:
                            name:
                              default: ""
                              type: string
                            optional:
                              type: boolean
                          type: object
                          x-kubernetes-map-type: atomic
                        prefix:
                          type: string
                        secretRef:
                          properties:
                            name:
                              default: ""
                              type: string
                            optional:
                              type: boolean
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - message: each source needs a prefix, such as EXTRA_, that cannot
                        produce a reserved GARAGE_ variable
                      rule: self.all(e, has(e.prefix) && e.prefix != '' && !(e.prefix
                        in ['G', 'GA', 'GAR', 'GARA', 'GARAG', 'GARAGE']) && !e.prefix.startsWith('GARAGE_'))
                  extraContainers:
                    description: |-
                      extraContainers run alongside Garage and count towards the Pod's readiness. They can mount only extraVolumes.
                      Changing it restarts its nodes one at a time.
                    items:
                      description: PodExtraContainer is a Kubernetes Container. The
                        operator validates its other fields.
                      properties:
                        name:
                          description: name is the container's name. garage, purge-cluster-layout
                            and the prefix garage-operator- are reserved.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                          x-kubernetes-validations:
                          - message: this container name is reserved for the operator
                            rule: '!(self in [''garage'', ''purge-cluster-layout''])
                              && !self.startsWith(''garage-operator-'')'
                      required:
                      - name
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 16
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  extraVolumes:
                    description: |-
                      extraVolumes are the volumes of initContainers and extraContainers. They cannot refer to the PVC of a Garage node.
                      Changing it restarts its nodes one at a time.
                    items:
                      description: PodExtraVolume is a Kubernetes Volume. The operator
                        validates its other fields.
                      properties:
                        name:
                          description: name is the volume's name. config, metadata,
                            data, data-N, rpc-secret, admin-token and metrics-token
                            are reserved.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                          x-kubernetes-validations:
                          - message: this volume name is reserved for the operator
                            rule: '!(self in [''config'', ''metadata'', ''data'',
                              ''rpc-secret'', ''admin-token'', ''metrics-token''])
                              && !self.matches(''^data-[0-9]+$'')'
                      required:
                      - name
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 32
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  initContainers:
                    description: |-
                      initContainers run in order before Garage starts. With restartPolicy: Always, an entry is a native sidecar, which
                      requires Kubernetes 1.29. They can mount only extraVolumes. Changing it restarts its nodes one at a time.
                    items:
                      description: PodExtraContainer is a Kubernetes Container. The
                        operator validates its other fields.
                      properties:
                        name:
                          description: name is the container's name. garage, purge-cluster-layout
                            and the prefix garage-operator- are reserved.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                          x-kubernetes-validations:
                          - message: this container name is reserved for the operator
                            rule: '!(self in [''garage'', ''purge-cluster-layout''])
                              && !self.startsWith(''garage-operator-'')'
                      required:
                      - name
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 16
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  layoutPolicy:
                    description: |-
                      layoutPolicy selects who creates the storage GarageNodes: the operator (Auto) or the user (Manual). Defaults to
                      spec.layoutPolicy. It cannot change from Manual to Auto.
                    enum:
                    - Auto
                    - Manual
                    type: string
                  metadata:
                    description: |-
                      metadata is the volume for each node's key and metadata database. It is required if the operator creates nodes.
                      Its type is immutable once nodes have started.
                    minProperties: 1
                    properties:
                      accessModes:
                        description: accessModes are the access modes of the PVC.
                          Defaults to [ReadWriteOnce]. A change applies to new PVCs.
                        items:
                          enum:
                          - ReadWriteOnce
                          - ReadWriteOncePod
                          - ReadWriteMany
                          type: string
                        maxItems: 2
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: set
                      annotations:
                        additionalProperties:
                          type: string
                        description: annotations are added to the PVC. Mutable.
                        maxProperties: 64
                        type: object
                      dataSourceRef:
                        description: |-
                          dataSourceRef fills the PVCs from a snapshot, another PVC or a volume populator. {ordinal} in its name is replaced
                          by the node's ordinal. Nodes that are created after the cluster has a layout start empty.
                        properties:
                          apiGroup:
                            description: apiGroup is the group of the source. Omit
                              it for a PersistentVolumeClaim.
                            maxLength: 253
                            type: string
                          kind:
                            description: kind is the kind of the source, such as VolumeSnapshot.
                            maxLength: 63
                            minLength: 1
                            type: string
                          name:
                            description: name is the name of the source.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - kind
                        - name
                        type: object
                      labels:
                        additionalProperties:
                          pattern: ^([-\w.]{0,63})$
                          type: string
                        description: labels are added to the PVC. Mutable.
                        maxProperties: 64
                        type: object
                      selector:
                        description: selector restricts the PersistentVolumes that
                          the PVC can bind to. A change applies to new PVCs.
                        properties:
                          matchExpressions:
                            items:
                              properties:
                                key:
                                  type: string
                                operator:
                                  type: string
                                values:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                              required:
                              - key
                              - operator
                              type: object
                            type: array
                            x-kubernetes-list-type: atomic
                          matchLabels:
                            additionalProperties:
                              type: string
                            type: object
                        type: object
                        x-kubernetes-map-type: atomic
                      size:
                        description: |-
                          size is the size of the PVC in bytes, as a number with an optional suffix (k, M, G, T, P, Ki, Mi, Gi, Ti or Pi).
                          It can increase if the StorageClass allows expansion, and cannot decrease once a layout exists. The size of a
                          data volume sets the node's layout capacity, so an increase rebalances data. For EmptyDir, it sets only the
                          capacity and defaults to 10Gi.
                        maxLength: 20
                        minLength: 1
                        pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be a positive size
                          rule: '!(type(self) in [int]) || self > 0'
                      storageClassName:
                        description: |-
                          storageClassName is the StorageClass of the PVC. Defaults to the default StorageClass. A change applies to new
                          PVCs.
                        maxLength: 253
                        type: string
                      type:
                        description: type is PersistentVolumeClaim (the default) or
                          EmptyDir. Immutable once nodes have started.
                        enum:
                        - PersistentVolumeClaim
                        - EmptyDir
                        type: string
                      volumeAttributesClassName:
                        description: |-
                          volumeAttributesClassName is the VolumeAttributesClass of the PVC. A change applies to bound PVCs without a
                          restart. Removing it leaves their class unchanged. It requires Kubernetes 1.34.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: size is required for a PVC
                      rule: has(self.type) && self.type == 'EmptyDir' || has(self.size)
                    - message: 'volumeAttributesClassName, storageClassName, selector,
                        dataSourceRef, accessModes, labels and annotations cannot
                        be set with type: EmptyDir'
                      rule: '!has(self.type) || self.type != ''EmptyDir'' || !(has(self.storageClassName)
                        || has(self.volumeAttributesClassName) || has(self.selector)
                        || has(self.dataSourceRef) || has(self.accessModes) || has(self.labels)
                        || has(self.annotations))'
                  metadataAutoSnapshotInterval:
                    description: |-
                      metadataAutoSnapshotInterval is the time between metadata snapshots, such as 6h or "1d 12h". The minimum is 10m.
                      "never" disables them. Garage keeps the two newest snapshots. If unset, the operator takes one every six
                      hours if it fits. With an interval, Garage takes them without that check. Changing it restarts the nodes one
                      at a time.
                    maxLength: 63
                    minLength: 2
                    pattern: ^(never|(\d+(\.\d+)?\s*(ns|us|ms|s|m|h|d|w|M|y)\s*)+)$
                    type: string
                  metadataFsync:
                    description: |-
                      metadataFsync flushes metadata to disk before a write is acknowledged. Without it, a power cut can lose objects
                      and corrupt the database. Defaults to true, except with the engine fjall, which cannot flush. Changing it restarts
                      the nodes one at a time.
                    type: boolean
                  metadataSnapshotsDir:
                    description: |-
                      metadataSnapshotsDir is the container directory for metadata snapshots. It must be on one of the node's volumes.
                      Defaults to the directory snapshots on the first writable data volume, so that snapshots cannot fill the metadata
                      volume. Changing it restarts the nodes one at a time.
                    maxLength: 255
                    minLength: 2
                    pattern: ^(/[A-Za-z0-9._@%+=,-]+)+$
                    type: string
                    x-kubernetes-validations:
                    - message: path must not contain . or .. segments
                      rule: '!self.matches(''(^|/)[.][.]?(/|$)'')'
                  nodeLocalPools:
                    description: |-
                      nodeLocalPools run additional nodes on the local disks of selected Kubernetes Nodes, whatever the layout policy.
                      Set replicas to 0 to use only pools. They need Kubernetes 1.27 and can select up to 255 Nodes in total. Mutable:
                      removing a pool drains its members one at a time.
                    items:
                      description: NodeLocalPoolSpec runs one Garage node on the local
                        disks of each selected Kubernetes Node.
                      properties:
                        capacity:
                          description: |-
                            capacity is the layout capacity of each member in bytes, as a number with an optional suffix (k, M, G, T, P, Ki,
                            Mi, Gi, Ti or Pi). It is a weight, not a quota. The minimum is 1Ki, and the maximum is the sum of the capacities
                            in dataPaths. Changing it rebalances data.
                          maxLength: 20
                          minLength: 1
                          pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: must be a positive size
                            rule: '!(type(self) in [int]) || self > 0'
                          - message: capacity must be at least 1Ki
                            rule: 'type(self) in [int] ? self >= 1024 : self.endsWith(''k'')
                              ? !(self in [''1k'', ''1.0k'', ''1.02k'']) && (!self.startsWith(''1.'')
                              || self >= ''1.024'') : self.endsWith(''i'') || self.endsWith(''M'')
                              || self.endsWith(''G'') || self.endsWith(''T'') || self.endsWith(''P'')
                              || double(self) >= 1024.0'
                        data:
                          description: |-
                            data is the directory for data blocks, mounted at /data/data. Set exactly one of data and dataPaths. Its path is
                            immutable.
                          properties:
                            hostPath:
                              description: |-
                                hostPath is an absolute path without . or .. segments. It must not overlap the pool's other directories, and the
                                Pod's user (1000 by default) must be able to write to it. Immutable.
                              maxLength: 255
                              minLength: 2
                              pattern: ^(/\.*[A-Za-z0-9_@%+=,-][A-Za-z0-9._@%+=,-]*)+$
                              type: string
                              x-kubernetes-validations:
                              - message: hostPath is immutable; remove the pool, wait
                                  until it is drained, and add it again
                                rule: self == oldSelf
                            hostPathType:
                              default: Directory
                              description: |-
                                hostPathType is Directory (the default), which starts Garage only if the directory contains a .garage-volume-id
                                file, or DirectoryOrCreate, which skips that check and is meant for tests. It can change only to Directory.
                              enum:
                              - Directory
                              - DirectoryOrCreate
                              maxLength: 17
                              type: string
                              x-kubernetes-validations:
                              - message: hostPathType cannot change to DirectoryOrCreate,
                                  because Garage would start on an unmounted disk
                                rule: self == 'Directory' || oldSelf != 'Directory'
                          required:
                          - hostPath
                          type: object
                        dataPaths:
                          description: |-
                            dataPaths stores data blocks on several disks. Entries can be added or marked readOnly, but not removed. Changing
                            it restarts the members one at a time.
                          items:
                            description: NodeLocalDataPath is one of several disks
                              of a pool member.
                            properties:
                              capacity:
                                description: |-
                                  capacity sets this disk's share of the member's blocks, in the same format as the pool's capacity. It is required
                                  unless readOnly is true. Mutable.
                                maxLength: 20
                                minLength: 1
                                pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                                x-kubernetes-int-or-string: true
                                x-kubernetes-validations:
                                - message: must be a positive size
                                  rule: '!(type(self) in [int]) || self > 0'
                              hostPath:
                                description: |-
                                  hostPath is an absolute path without . or .. segments. It must not overlap the pool's other directories, and the
                                  Pod's user (1000 by default) must be able to write to it. Immutable.
                                maxLength: 255
                                minLength: 2
                                pattern: ^(/\.*[A-Za-z0-9_@%+=,-][A-Za-z0-9._@%+=,-]*)+$
                                type: string
                                x-kubernetes-validations:
                                - message: hostPath is immutable; remove the pool,
                                    wait until it is drained, and add it again
                                  rule: self == oldSelf
                              hostPathType:
                                default: Directory
                                description: |-
                                  hostPathType is Directory (the default), which starts Garage only if the directory contains a .garage-volume-id
                                  file, or DirectoryOrCreate, which skips that check and is meant for tests. It can change only to Directory.
                                enum:
                                - Directory
                                - DirectoryOrCreate
                                maxLength: 17
                                type: string
                                x-kubernetes-validations:
                                - message: hostPathType cannot change to DirectoryOrCreate,
                                    because Garage would start on an unmounted disk
                                  rule: self == 'Directory' || oldSelf != 'Directory'
                              path:
                                description: |-
                                  path is the absolute mount path in the container. It must not overlap another path, /data/metadata, /etc/garage,
                                  /secrets or /var/run/garage-volume-markers. Immutable.
                                maxLength: 255
                                minLength: 2
                                pattern: ^(/\.*[A-Za-z0-9_@%+=,-][A-Za-z0-9._@%+=,-]*)+$
                                type: string
                                x-kubernetes-validations:
                                - message: path must not overlap /data/metadata, /etc/garage,
                                    /secrets or /var/run/garage-volume-markers; use
                                    a path such as /data/hdd1
                                  rule: '!self.matches(''^/(data|etc|var|var/run|(data/metadata|etc/garage|secrets|var/run/garage-volume-markers)(/.*)?)$'')'
                              readOnly:
                                description: readOnly stops Garage from writing new
                                  blocks to this disk. Defaults to false. Mutable.
                                type: boolean
                            required:
                            - hostPath
                            - path
                            type: object
                            x-kubernetes-validations:
                            - message: 'set either capacity or readOnly: true'
                              rule: has(self.capacity) != (has(self.readOnly) && self.readOnly)
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-map-keys:
                          - path
                          x-kubernetes-list-type: map
                          x-kubernetes-validations:
                          - message: at least one path must not be readOnly
                            rule: self.exists(p, !has(p.readOnly) || !p.readOnly)
                        metadata:
                          description: metadata is the directory for each member's
                            node key and metadata database. Its path is immutable.
                          properties:
                            hostPath:
                              description: |-
                                hostPath is an absolute path without . or .. segments. It must not overlap the pool's other directories, and the
                                Pod's user (1000 by default) must be able to write to it. Immutable.
                              maxLength: 255
                              minLength: 2
                              pattern: ^(/\.*[A-Za-z0-9_@%+=,-][A-Za-z0-9._@%+=,-]*)+$
                              type: string
                              x-kubernetes-validations:
                              - message: hostPath is immutable; remove the pool, wait
                                  until it is drained, and add it again
                                rule: self == oldSelf
                            hostPathType:
                              default: Directory
                              description: |-
                                hostPathType is Directory (the default), which starts Garage only if the directory contains a .garage-volume-id
                                file, or DirectoryOrCreate, which skips that check and is meant for tests. It can change only to Directory.
                              enum:
                              - Directory
                              - DirectoryOrCreate
                              maxLength: 17
                              type: string
                              x-kubernetes-validations:
                              - message: hostPathType cannot change to DirectoryOrCreate,
                                  because Garage would start on an unmounted disk
                                rule: self == 'Directory' || oldSelf != 'Directory'
                          required:
                          - hostPath
                          type: object
                        name:
                          description: name identifies the pool in object names, labels
                            and layout tags. It is not a zone. Immutable.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        network:
                          description: network configures the address that is published
                            for each member.
                          minProperties: 1
                          properties:
                            rpcPublicAddrTemplate:
                              description: |-
                                rpcPublicAddrTemplate is a host:port that contains {nodeName}. The result for each Kubernetes Node is published
                                in the layout tag rpc-address, for peers outside this Kubernetes cluster. Unset by default. Mutable.
                              maxLength: 262
                              minLength: 12
                              pattern: ^[A-Za-z0-9._-]*(\{nodeName\}[A-Za-z0-9._-]*)+:[0-9]{1,5}$
                              type: string
                          type: object
                        podTemplate:
                          description: |-
                            podTemplate customizes the pool's Pods. It does not inherit the Pod settings of spec.storage. nodeSelector and
                            required node affinity are not allowed. Changing it restarts the members one at a time.
                          properties:
                            affinity:
                              description: |-
                                affinity replaces the default affinity, which prefers a different Kubernetes node for each Pod. Changing it
                                restarts its nodes one at a time.
                              properties:
                                nodeAffinity:
                                  properties:
                                    preferredDuringSchedulingIgnoredDuringExecution:
                                      items:
                                        properties:
                                          preference:
                                            properties:
                                              matchExpressions:
                                                items:
                                                  properties:
                                                    key:
                                                      type: string
                                                    operator:
                                                      type: string
                                                    values:
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              matchFields:
                                                items:
                                                  properties:
                                                    key:
                                                      type: string
                                                    operator:
                                                      type: string
                                                    values:
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            type: object
                                            x-kubernetes-map-type: atomic
                                          weight:
                                            format: int32
                                            maximum: 2147483647
                                            minimum: -2147483648
                                            type: integer
                                        required:
                                        - preference
                                        - weight
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    requiredDuringSchedulingIgnoredDuringExecution:
                                      properties:
                                        nodeSelectorTerms:
                                          items:
                                            properties:
                                              matchExpressions:
                                                items:
                                                  properties:
                                                    key:
                                                      type: string
                                                    operator:
                                                      type: string
                                                    values:
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              matchFields:
                                                items:
                                                  properties:
                                                    key:
                                                      type: string
                                                    operator:
                                                      type: string
                                                    values:
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                            type: object
                                            x-kubernetes-map-type: atomic
                                          type: array
                                          x-kubernetes-list-type: atomic
                                      required:
                                      - nodeSelectorTerms
                                      type: object
                                      x-kubernetes-map-type: atomic
                                  type: object
                                podAffinity:
                                  properties:
                                    preferredDuringSchedulingIgnoredDuringExecution:
                                      items:
                                        properties:
                                          podAffinityTerm:
                                            properties:
                                              labelSelector:
                                                properties:
                                                  matchExpressions:
                                                    items:
                                                      properties:
                                                        key:
                                                          type: string
                                                        operator:
                                                          type: string
                                                        values:
                                                          items:
                                                            type: string
                                                          type: array
                                                          x-kubernetes-list-type: atomic
                                                      required:
                                                      - key
                                                      - operator
                                                      type: object
                                                    type: array
                                                    x-kubernetes-list-type: atomic
                                                  matchLabels:
                                                    additionalProperties:
                                                      type: string
                                                    type: object
                                                type: object
                                                x-kubernetes-map-type: atomic
                                              matchLabelKeys:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              mismatchLabelKeys:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              namespaceSelector:
                                                properties:
                                                  matchExpressions:
                                                    items:
                                                      properties:
                                                        key:
                                                          type: string
                                                        operator:
                                                          type: string
                                                        values:
                                                          items:
                                                            type: string
                                                          type: array
                                                          x-kubernetes-list-type: atomic
                                                      required:
                                                      - key
                                                      - operator
                                                      type: object
                                                    type: array
                                                    x-kubernetes-list-type: atomic
                                                  matchLabels:
                                                    additionalProperties:
                                                      type: string
                                                    type: object
                                                type: object
                                                x-kubernetes-map-type: atomic
                                              namespaces:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              topologyKey:
                                                type: string
                                            required:
                                            - topologyKey
                                            type: object
                                          weight:
                                            format: int32
                                            maximum: 2147483647
                                            minimum: -2147483648
                                            type: integer
                                        required:
                                        - podAffinityTerm
                                        - weight
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    requiredDuringSchedulingIgnoredDuringExecution:
                                      items:
                                        properties:
                                          labelSelector:
                                            properties:
                                              matchExpressions:
                                                items:
                                                  properties:
                                                    key:
                                                      type: string
                                                    operator:
                                                      type: string
                                                    values:
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              matchLabels:
                                                additionalProperties:
                                                  type: string
                                                type: object
                                            type: object
                                            x-kubernetes-map-type: atomic
                                          matchLabelKeys:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          mismatchLabelKeys:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          namespaceSelector:
                                            properties:
                                              matchExpressions:
                                                items:
                                                  properties:
                                                    key:
                                                      type: string
                                                    operator:
                                                      type: string
                                                    values:
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              matchLabels:
                                                additionalProperties:
                                                  type: string
                                                type: object
                                            type: object
                                            x-kubernetes-map-type: atomic
                                          namespaces:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          topologyKey:
                                            type: string
                                        required:
                                        - topologyKey
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  type: object
                                podAntiAffinity:
                                  properties:
                                    preferredDuringSchedulingIgnoredDuringExecution:
                                      items:
                                        properties:
                                          podAffinityTerm:
                                            properties:
                                              labelSelector:
                                                properties:
                                                  matchExpressions:
                                                    items:
                                                      properties:
                                                        key:
                                                          type: string
                                                        operator:
                                                          type: string
                                                        values:
                                                          items:
                                                            type: string
                                                          type: array
                                                          x-kubernetes-list-type: atomic
                                                      required:
                                                      - key
                                                      - operator
                                                      type: object
                                                    type: array
                                                    x-kubernetes-list-type: atomic
                                                  matchLabels:
                                                    additionalProperties:
                                                      type: string
                                                    type: object
                                                type: object
                                                x-kubernetes-map-type: atomic
                                              matchLabelKeys:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              mismatchLabelKeys:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              namespaceSelector:
                                                properties:
                                                  matchExpressions:
                                                    items:
                                                      properties:
                                                        key:
                                                          type: string
                                                        operator:
                                                          type: string
                                                        values:
                                                          items:
                                                            type: string
                                                          type: array
                                                          x-kubernetes-list-type: atomic
                                                      required:
                                                      - key
                                                      - operator
                                                      type: object
                                                    type: array
                                                    x-kubernetes-list-type: atomic
                                                  matchLabels:
                                                    additionalProperties:
                                                      type: string
                                                    type: object
                                                type: object
                                                x-kubernetes-map-type: atomic
                                              namespaces:
                                                items:
                                                  type: string
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              topologyKey:
                                                type: string
                                            required:
                                            - topologyKey
                                            type: object
                                          weight:
                                            format: int32
                                            maximum: 2147483647
                                            minimum: -2147483648
                                            type: integer
                                        required:
                                        - podAffinityTerm
                                        - weight
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    requiredDuringSchedulingIgnoredDuringExecution:
                                      items:
                                        properties:
                                          labelSelector:
                                            properties:
                                              matchExpressions:
                                                items:
                                                  properties:
                                                    key:
                                                      type: string
                                                    operator:
                                                      type: string
                                                    values:
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              matchLabels:
                                                additionalProperties:
                                                  type: string
                                                type: object
                                            type: object
                                            x-kubernetes-map-type: atomic
                                          matchLabelKeys:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          mismatchLabelKeys:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          namespaceSelector:
                                            properties:
                                              matchExpressions:
                                                items:
                                                  properties:
                                                    key:
                                                      type: string
                                                    operator:
                                                      type: string
                                                    values:
                                                      items:
                                                        type: string
                                                      type: array
                                                      x-kubernetes-list-type: atomic
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                type: array
                                                x-kubernetes-list-type: atomic
                                              matchLabels:
                                                additionalProperties:
                                                  type: string
                                                type: object
                                            type: object
                                            x-kubernetes-map-type: atomic
                                          namespaces:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                          topologyKey:
                                            type: string
                                        required:
                                        - topologyKey
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  type: object
                              type: object
                            containerSecurityContext:
                              description: |-
                                containerSecurityContext overrides fields of the default container security context: no privilege escalation, no
                                capabilities and a read-only root file system. It is used as it is if it is empty or privileged, or if Garage runs
                                as root. Changing it restarts its nodes one at a time.
                              properties:
                                allowPrivilegeEscalation:
                                  type: boolean
                                appArmorProfile:
                                  properties:
                                    localhostProfile:
                                      type: string
                                    type:
                                      type: string
                                  required:
                                  - type
                                  type: object
                                capabilities:
                                  properties:
                                    add:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    drop:
                                      items:
                                        type: string
                                      type: array
                                      x-kubernetes-list-type: atomic
                                  type: object
                                privileged:
                                  type: boolean
                                procMount:
                                  type: string
                                readOnlyRootFilesystem:
                                  type: boolean
                                runAsGroup:
                                  format: int64
                                  type: integer
                                runAsNonRoot:
                                  type: boolean
                                runAsUser:
                                  format: int64
                                  type: integer
                                seLinuxOptions:
                                  properties:
                                    level:
                                      type: string
                                    role:
                                      type: string
                                    type:
                                      type: string
                                    user:
                                      type: string
                                  type: object
                                seccompProfile:
                                  properties:
                                    localhostProfile:
                                      type: string
                                    type:
                                      type: string
                                  required:
                                  - type
                                  type: object
                                windowsOptions:
                                  properties:
                                    gmsaCredentialSpec:
                                      type: string
                                    gmsaCredentialSpecName:
                                      type: string
                                    hostProcess:
                                      type: boolean
                                    runAsUserName:
                                      type: string
                                  type: object
                              type: object
                            env:
                              description: |-
                                env adds environment variables to the garage container. The variables for Garage's configuration file and secrets
                                are reserved. Changing it restarts its nodes one at a time.
                              items:
                                properties:
                                  name:
                                    type: string
                                  value:
                                    type: string
                                  valueFrom:
                                    properties:
                                      configMapKeyRef:
                                        properties:
                                          key:
                                            type: string
                                          name:
                                            default: ""
                                            type: string
                                          optional:
                                            type: boolean
                                        required:
                                        - key
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      fieldRef:
                                        properties:
                                          apiVersion:
                                            type: string
                                          fieldPath:
                                            type: string
                                        required:
                                        - fieldPath
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      fileKeyRef:
                                        properties:
                                          key:
                                            type: string
                                          optional:
                                            default: false
                                            type: boolean
                                          path:
                                            type: string
                                          volumeName:
                                            type: string
                                        required:
                                        - key
                                        - path
                                        - volumeName
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      resourceFieldRef:
                                        properties:
                                          containerName:
                                            type: string
                                          divisor:
                                            anyOf:
                                            - type: integer
                                            - type: string
                                            pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                                            x-kubernetes-int-or-string: true
                                            maxLength: 64
                                          resource:
                                            type: string
                                        required:
                                        - resource
                                        type: object
                                        x-kubernetes-map-type: atomic
                                      secretKeyRef:
                                        properties:
                                          key:
                                            type: string
                                          name:
                                            default: ""
                                            type: string
                                          optional:
                                            type: boolean
                                        required:
                                        - key
                                        type: object
                                        x-kubernetes-map-type: atomic
                                    type: object
                                required:
                                - name
                                type: object
                              maxItems: 256
                              type: array
                              x-kubernetes-list-map-keys:
                              - name
                              x-kubernetes-list-type: map
                              x-kubernetes-validations:
                              - message: GARAGE_CONFIG_FILE, GARAGE_RPC_SECRET, GARAGE_ADMIN_TOKEN,
                                  GARAGE_METRICS_TOKEN and their _FILE variants are
                                  reserved; use network.rpcSecretRef, admin.adminTokenSecretRef
                                  or admin.metricsTokenSecretRef
                                rule: self.all(e, !(e.name in ['GARAGE_CONFIG_FILE',
                                  'GARAGE_RPC_SECRET', 'GARAGE_RPC_SECRET_FILE', 'GARAGE_ADMIN_TOKEN',
                                  'GARAGE_ADMIN_TOKEN_FILE', 'GARAGE_METRICS_TOKEN',
                                  'GARAGE_METRICS_TOKEN_FILE']))
                            envFrom:
                              description: |-
                                envFrom adds environment variables from ConfigMaps or Secrets. Each source needs a prefix that cannot produce a
                                name starting with GARAGE_. Changing it restarts its nodes one at a time.
                              items:
                                properties:
                                  configMapRef:
                                    properties:
                                      name:
                                        default: ""
                                        type: string
                                      optional:
                                        type: boolean
                                    type: object
                                    x-kubernetes-map-type: atomic
                                  prefix:
                                    type: string
                                  secretRef:
                                    properties:
                                      name:
                                        default: ""
                                        type: string
                                      optional:
                                        type: boolean
                                    type: object
                                    x-kubernetes-map-type: atomic
                                type: object
                              maxItems: 32
                              type: array
                              x-kubernetes-list-type: atomic
                              x-kubernetes-validations:
                              - message: each source needs a prefix, such as EXTRA_,
                                  that cannot produce a reserved GARAGE_ variable
                                rule: self.all(e, has(e.prefix) && e.prefix != ''
                                  && !(e.prefix in ['G', 'GA', 'GAR', 'GARA', 'GARAG',
                                  'GARAGE']) && !e.prefix.startsWith('GARAGE_'))
                            extraContainers:
                              description: |-
                                extraContainers run alongside Garage and count towards the Pod's readiness. They can mount only extraVolumes.
                                Changing it restarts its nodes one at a time.
                              items:
                                description: PodExtraContainer is a Kubernetes Container.
                                  The operator validates its other fields.
                                properties:
                                  name:
                                    description: name is the container's name. garage,
                                      purge-cluster-layout and the prefix garage-operator-
                                      are reserved.
                                    maxLength: 63
                                    minLength: 1
                                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                    type: string
                                    x-kubernetes-validations:
                                    - message: this container name is reserved for
                                        the operator
                                      rule: '!(self in [''garage'', ''purge-cluster-layout''])
                                        && !self.startsWith(''garage-operator-'')'
                                required:
                                - name
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              maxItems: 16
                              type: array
                              x-kubernetes-list-map-keys:
                              - name
                              x-kubernetes-list-type: map
                            extraVolumes:
                              description: |-
                                extraVolumes are the volumes of initContainers and extraContainers. They cannot refer to the PVC of a Garage node.
                                Changing it restarts its nodes one at a time.
                              items:
                                description: PodExtraVolume is a Kubernetes Volume.
                                  The operator validates its other fields.
                                properties:
                                  name:
                                    description: name is the volume's name. config,
                                      metadata, data, data-N, rpc-secret, admin-token
                                      and metrics-token are reserved.
                                    maxLength: 63
                                    minLength: 1
                                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                    type: string
                                    x-kubernetes-validations:
                                    - message: this volume name is reserved for the
                                        operator
                                      rule: '!(self in [''config'', ''metadata'',
                                        ''data'', ''rpc-secret'', ''admin-token'',
                                        ''metrics-token'']) && !self.matches(''^data-[0-9]+$'')'
                                required:
                                - name
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              maxItems: 32
                              type: array
                              x-kubernetes-list-map-keys:
                              - name
                              x-kubernetes-list-type: map
                            initContainers:
                              description: |-
                                initContainers run in order before Garage starts. With restartPolicy: Always, an entry is a native sidecar, which
                                requires Kubernetes 1.29. They can mount only extraVolumes. Changing it restarts its nodes one at a time.
                              items:
                                description: PodExtraContainer is a Kubernetes Container.
                                  The operator validates its other fields.
                                properties:
                                  name:
                                    description: name is the container's name. garage,
                                      purge-cluster-layout and the prefix garage-operator-
                                      are reserved.
                                    maxLength: 63
                                    minLength: 1
                                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                                    type: string
                                    x-kubernetes-validations:
                                    - message: this container name is reserved for
                                        the operator
                                      rule: '!(self in [''garage'', ''purge-cluster-layout''])
                                        && !self.startsWith(''garage-operator-'')'
                                required:
                                - name
                                type: object
                                x-kubernetes-preserve-unknown-fields: true
                              maxItems: 16
                              type: array
                              x-kubernetes-list-map-keys:
                              - name
                              x-kubernetes-list-type: map
                            nodeSelector:
                              additionalProperties:
                                pattern: ^([-\w.]{0,63})$
                                type: string
                              description: |-
                                nodeSelector restricts the Pods to Kubernetes nodes with these labels. Changing it restarts its nodes
                                one at a time.
                              maxProperties: 64
                              type: object
                            podAnnotations:
                              additionalProperties:
                                type: string
                              description: podAnnotations are added to the Pods. Changing
                                it restarts its nodes one at a time.
                              maxProperties: 64
                              type: object
                              x-kubernetes-validations:
                              - message: annotations with the prefix garage.rajsingh.info/
                                  are reserved for the operator
                                rule: self.all(k, !k.startsWith('garage.rajsingh.info/'))
                            podLabels:
                              additionalProperties:
                                pattern: ^([-\w.]{0,63})$
                                type: string
                              description: podLabels are added to the Pods. Changing
                                it restarts its nodes one at a time.
                              maxProperties: 64
                              type: object
                              x-kubernetes-validations:
                              - message: the labels garage.rajsingh.info/* and app.kubernetes.io/{name,instance,component,managed-by}
                                  are reserved for the operator
                                rule: self.all(k, !k.startsWith('garage.rajsingh.info/')
                                  && !(k in ['app.kubernetes.io/name', 'app.kubernetes.io/instance',
                                  'app.kubernetes.io/component', 'app.kubernetes.io/managed-by']))
                            priorityClassName:
                              pattern: ^([-a-z\d.]+)$
                              description: |-
                                priorityClassName is the PriorityClass of the Pods. Defaults to the default PriorityClass. Changing it restarts
                                its nodes one at a time.
                              maxLength: 253
                              minLength: 1
                              type: string
                            resources:
                              description: |-
                                resources are the requests and limits of the garage container. None are set by default. Changing it restarts its
                                nodes one at a time.
                              properties:
                                claims:
                                  items:
                                    properties:
                                      name:
                                        type: string
                                      request:
                                        type: string
                                    required:
                                    - name
                                    type: object
                                  type: array
                                  x-kubernetes-list-map-keys:
                                  - name
                                  x-kubernetes-list-type: map
                                limits:
                                  additionalProperties:
                                    anyOf:
                                    - type: integer
                                    - type: string
                                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                                    x-kubernetes-int-or-string: true
                                    maxLength: 64
                                  type: object
                                requests:
                                  additionalProperties:
                                    anyOf:
                                    - type: integer
                                    - type: string
                                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                                    x-kubernetes-int-or-string: true
                                    maxLength: 64
                                  type: object
                              type: object
                            securityContext:
                              description: |-
                                securityContext overrides fields of the default Pod security context: non-root, with user, group and fsGroup 1000,
                                fsGroupChangePolicy OnRootMismatch and the RuntimeDefault seccomp profile. runAsNonRoot without runAsUser leaves
                                all three IDs to the platform. An empty context, or user 0, keeps only the policy. Changing it restarts its
                                nodes one at a time.
                              properties:
                                appArmorProfile:
                                  properties:
                                    localhostProfile:
                                      type: string
                                    type:
                                      type: string
                                  required:
                                  - type
                                  type: object
                                fsGroup:
                                  format: int64
                                  type: integer
                                fsGroupChangePolicy:
                                  type: string
                                runAsGroup:
                                  format: int64
                                  type: integer
                                runAsNonRoot:
                                  type: boolean
                                runAsUser:
                                  format: int64
                                  type: integer
                                seLinuxChangePolicy:
                                  type: string
                                seLinuxOptions:
                                  properties:
                                    level:
                                      type: string
                                    role:
                                      type: string
                                    type:
                                      type: string
                                    user:
                                      type: string
                                  type: object
                                seccompProfile:
                                  properties:
                                    localhostProfile:
                                      type: string
                                    type:
                                      type: string
                                  required:
                                  - type
                                  type: object
                                supplementalGroups:
                                  items:
                                    format: int64
                                    type: integer
                                  type: array
                                  x-kubernetes-list-type: atomic
                                supplementalGroupsPolicy:
                                  type: string
                                sysctls:
                                  items:
                                    properties:
                                      name:
                                        type: string
                                      value:
                                        type: string
                                    required:
                                    - name
                                    - value
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                windowsOptions:
                                  properties:
                                    gmsaCredentialSpec:
                                      type: string
                                    gmsaCredentialSpecName:
                                      type: string
                                    hostProcess:
                                      type: boolean
                                    runAsUserName:
                                      type: string
                                  type: object
                              type: object
                            tolerations:
                              description: tolerations are added to the Pods. Changing
                                it restarts its nodes one at a time.
                              items:
                                properties:
                                  effect:
                                    enum: ["", NoSchedule, PreferNoSchedule, NoExecute]
                                    type: string
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  tolerationSeconds:
                                    format: int64
                                    type: integer
                                  value:
                                    type: string
                                type: object
                              maxItems: 64
                              type: array
                              x-kubernetes-list-type: atomic
                            topologySpreadConstraints:
                              description: topologySpreadConstraints without a labelSelector
                                count the Pods of the tier. Changing it restarts its
                                nodes.
                              items:
                                properties:
                                  labelSelector:
                                    properties:
                                      matchExpressions:
                                        items:
                                          properties:
                                            key:
                                              type: string
                                            operator:
                                              type: string
                                            values:
                                              items:
                                                type: string
                                              type: array
                                              x-kubernetes-list-type: atomic
                                          required:
                                          - key
                                          - operator
                                          type: object
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      matchLabels:
                                        additionalProperties:
                                          type: string
                                        type: object
                                    type: object
                                    x-kubernetes-map-type: atomic
                                  matchLabelKeys:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                  maxSkew:
                                    format: int32
                                    maximum: 2147483647
                                    minimum: -2147483648
                                    type: integer
                                  minDomains:
                                    format: int32
                                    maximum: 2147483647
                                    minimum: -2147483648
                                    type: integer
                                  nodeAffinityPolicy:
                                    type: string
                                  nodeTaintsPolicy:
                                    type: string
                                  topologyKey:
                                    type: string
                                  whenUnsatisfiable:
                                    enum: [DoNotSchedule, ScheduleAnyway]
                                    type: string
                                required:
                                - maxSkew
                                - topologyKey
                                - whenUnsatisfiable
                                type: object
                              maxItems: 16
                              type: array
                              x-kubernetes-list-type: atomic
                          type: object
                          x-kubernetes-validations:
                          - message: nodeSelector and required node affinity would
                              stop members without a drain; use the pool's selector
                            rule: '!has(self.nodeSelector) && !(has(self.affinity)
                              && has(self.affinity.nodeAffinity) && has(self.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution))'
                          - message: a container name cannot be in both initContainers
                              and extraContainers
                            rule: '!has(self.initContainers) || !has(self.extraContainers)
                              || self.initContainers.all(i, self.extraContainers.all(e,
                              e.name != i.name))'
                        selector:
                          description: |-
                            selector selects the Kubernetes Nodes of the pool. It must not be empty, and a Node may match only one pool.
                            Mutable: newly selected Nodes join first, and unselected ones are then drained one at a time.
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                          x-kubernetes-validations:
                          - message: selector must not be empty
                            rule: has(self.matchLabels) && size(self.matchLabels)
                              > 0 || has(self.matchExpressions) && size(self.matchExpressions)
                              > 0
                      required:
                      - capacity
                      - metadata
                      - name
                      - selector
                      type: object
                      x-kubernetes-validations:
                      - message: exactly one of data and dataPaths must be set
                        rule: has(self.data) != has(self.dataPaths)
                      - message: a data path cannot be removed, because it may still
                          contain blocks; mark it readOnly, or remove the pool and
                          wait until it is drained
                        rule: '!has(oldSelf.dataPaths) || has(self.dataPaths) && oldSelf.dataPaths.all(o,
                          self.dataPaths.exists(p, p.path == o.path))'
                      - message: to switch from data to dataPaths, keep the same hostPath
                          and hostPathType at path /data/data
                        rule: '!has(oldSelf.data) || !has(self.dataPaths) || self.dataPaths.exists(p,
                          p.path == ''/data/data'' && p.hostPath == oldSelf.data.hostPath
                          && (p.hostPathType == ''Directory'' || oldSelf.data.hostPathType
                          != ''Directory''))'
                    maxItems: 32
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  nodeSelector:
                    additionalProperties:
                      pattern: ^([-\w.]{0,63})$
                      type: string
                    description: |-
                      nodeSelector restricts the Pods to Kubernetes nodes with these labels. Changing it restarts its nodes
                      one at a time.
                    maxProperties: 64
                    type: object
                  podAnnotations:
                    additionalProperties:
                      type: string
                    description: podAnnotations are added to the Pods. Changing it
                      restarts its nodes one at a time.
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: annotations with the prefix garage.rajsingh.info/ are
                        reserved for the operator
                      rule: self.all(k, !k.startsWith('garage.rajsingh.info/'))
                  podDisruptionBudget:
                    description: |-
                      podDisruptionBudget limits concurrent evictions. By default it allows one at a time, and protects the healthy
                      nodes while another is unhealthy. Setting minAvailable or maxUnavailable makes it a fixed budget. Mutable.
                    properties:
                      enabled:
                        default: true
                        description: enabled creates a PodDisruptionBudget. Defaults
                          to true. Mutable.
                        type: boolean
                      maxUnavailable:
                        anyOf:
                        - type: integer
                        - type: string
                        description: |-
                          maxUnavailable is the number (1) or percentage (25%) of Pods that can be unavailable, as an alternative to
                          minAvailable. Mutable.
                        x-kubernetes-int-or-string: true
                        maximum: 2147483647
                        minimum: -2147483648
                        x-kubernetes-validations:
                        - message: must be a non-negative integer or a percentage
                            such as 50%
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^([0-9]|[1-9][0-9]|100)%$'')'
                      minAvailable:
                        anyOf:
                        - type: integer
                        - type: string
                        description: |-
                          minAvailable is the number (2) or percentage (50%) of Pods that must stay available. Defaults to all but one in a
                          cluster with several Pods. Mutable.
                        x-kubernetes-int-or-string: true
                        maximum: 2147483647
                        minimum: -2147483648
                        x-kubernetes-validations:
                        - message: must be a non-negative integer or a percentage
                            such as 50%
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^([0-9]|[1-9][0-9]|100)%$'')'
                    type: object
                    x-kubernetes-validations:
                    - message: minAvailable and maxUnavailable are mutually exclusive
                      rule: '!(has(self.minAvailable) && has(self.maxUnavailable))'
                  podLabels:
                    additionalProperties:
                      pattern: ^([-\w.]{0,63})$
                      type: string
                    description: podLabels are added to the Pods. Changing it restarts
                      its nodes one at a time.
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: the labels garage.rajsingh.info/* and app.kubernetes.io/{name,instance,component,managed-by}
                        are reserved for the operator
                      rule: self.all(k, !k.startsWith('garage.rajsingh.info/') &&
                        !(k in ['app.kubernetes.io/name', 'app.kubernetes.io/instance',
                        'app.kubernetes.io/component', 'app.kubernetes.io/managed-by']))
                  priorityClassName:
                    pattern: ^([-a-z\d.]+)$
                    description: |-
                      priorityClassName is the PriorityClass of the Pods. Defaults to the default PriorityClass. Changing it restarts
                      its nodes one at a time.
                    maxLength: 253
                    minLength: 1
                    type: string
                  pvcRetentionPolicy:
                    description: |-
                      pvcRetentionPolicy selects whether the PVCs of removed nodes are kept or deleted. They are kept by default.
                      Mutable.
                    properties:
                      whenDeleted:
                        default: Retain
                        description: |-
                          whenDeleted applies to a node's PVCs when its GarageNode or the GarageCluster is deleted. Defaults to Retain.
                          Mutable.
                        enum:
                        - Retain
                        - Delete
                        type: string
                      whenScaled:
                        default: Retain
                        description: |-
                          whenScaled applies to the PVCs of a node that was drained by lowering storage.replicas. Defaults to Retain.
                          Mutable.
                        enum:
                        - Retain
                        - Delete
                        type: string
                    type: object
                  replicas:
                    default: 3
                    description: |-
                      replicas is the number of nodes that the operator creates, from 0 to 50. Defaults to 3. Scaling up waits for the
                      previous layout change to settle. Scaling down drains and removes the highest ordinal first, and can reach 0
                      only with nodeLocalPools. Start with 0 to create all GarageNodes yourself. Ignored when the layout policy is Manual.
                    format: int32
                    maximum: 50
                    minimum: 0
                    type: integer
                  resources:
                    description: |-
                      resources are the requests and limits of the garage container. None are set by default. Changing it restarts its
                      nodes one at a time.
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              type: string
                            request:
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                      limits:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        type: object
                    type: object
                  rpcPublicAddr:
                    description: |-
                      rpcPublicAddr is the host:port that each node advertises, with {ordinal} replaced by the node's ordinal. Defaults
                      to network.rpcPublicAddr, or else the Pod's address. Changing it restarts the nodes one at a time.
                    maxLength: 262
                    minLength: 3
                    pattern: ^(\[[0-9A-Fa-f:.]+\]|([A-Za-z0-9._-]|\{ordinal\})+):([0-9]|\{ordinal\})+$
                    type: string
                  securityContext:
                    description: |-
                      securityContext overrides fields of the default Pod security context: non-root, with user, group and fsGroup 1000,
                      fsGroupChangePolicy OnRootMismatch and the RuntimeDefault seccomp profile. runAsNonRoot without runAsUser leaves
                      all three IDs to the platform. An empty context, or user 0, keeps only the policy. Changing it restarts its
                      nodes one at a time.
                    properties:
                      appArmorProfile:
                        properties:
                          localhostProfile:
                            type: string
                          type:
                            type: string
                        required:
                        - type
                        type: object
                      fsGroup:
                        format: int64
                        type: integer
                      fsGroupChangePolicy:
                        type: string
                      runAsGroup:
                        format: int64
                        type: integer
                      runAsNonRoot:
                        type: boolean
                      runAsUser:
                        format: int64
                        type: integer
                      seLinuxChangePolicy:
                        type: string
                      seLinuxOptions:
                        properties:
                          level:
                            type: string
                          role:
                            type: string
                          type:
                            type: string
                          user:
                            type: string
                        type: object
                      seccompProfile:
                        properties:
                          localhostProfile:
                            type: string
                          type:
                            type: string
                        required:
                        - type
                        type: object
                      supplementalGroups:
                        items:
                          format: int64
                          type: integer
                        type: array
                        x-kubernetes-list-type: atomic
                      supplementalGroupsPolicy:
                        type: string
                      sysctls:
                        items:
                          properties:
                            name:
                              type: string
                            value:
                              type: string
                          required:
                          - name
                          - value
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      windowsOptions:
                        properties:
                          gmsaCredentialSpec:
                            type: string
                          gmsaCredentialSpecName:
                            type: string
                          hostProcess:
                            type: boolean
                          runAsUserName:
                            type: string
                        type: object
                    type: object
                  tolerations:
                    description: tolerations are added to the Pods. Changing it restarts
                      its nodes one at a time.
                    items:
                      properties:
                        effect:
                          enum: ["", NoSchedule, PreferNoSchedule, NoExecute]
                          type: string
                        key:
                          type: string
                        operator:
                          type: string
                        tolerationSeconds:
                          format: int64
                          type: integer
                        value:
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  topologySpreadConstraints:
                    description: topologySpreadConstraints without a labelSelector
                      count the Pods of the tier. Changing it restarts its nodes.
                    items:
                      properties:
                        labelSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        matchLabelKeys:
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                        maxSkew:
                          format: int32
                          maximum: 2147483647
                          minimum: -2147483648
                          type: integer
                        minDomains:
                          format: int32
                          maximum: 2147483647
                          minimum: -2147483648
                          type: integer
                        nodeAffinityPolicy:
                          type: string
                        nodeTaintsPolicy:
                          type: string
                        topologyKey:
                          type: string
                        whenUnsatisfiable:
                          enum: [DoNotSchedule, ScheduleAnyway]
                          type: string
                      required:
                      - maxSkew
                      - topologyKey
                      - whenUnsatisfiable
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
                x-kubernetes-validations:
                - message: layoutPolicy and defaultGroupLayoutPolicy are the same
                    setting, and must agree; remove one of them
                  rule: '!has(self.layoutPolicy) || !has(self.defaultGroupLayoutPolicy)
                    || self.layoutPolicy == self.defaultGroupLayoutPolicy'
                - message: a container name cannot be in both initContainers and extraContainers
                  rule: '!has(self.initContainers) || !has(self.extraContainers) ||
                    self.initContainers.all(i, self.extraContainers.all(e, e.name
                    != i.name))'
              verification:
                description: verification schedules checks of all stored data. The
                  interval defaults to 720h, or 0 with one replica.
                properties:
                  interval:
                    description: 'interval is the time between verifications of a
                      member: at least 1h, or "0" for on request only.'
                    maxLength: 32
                    minLength: 1
                    pattern: ^(0|([0-9]{1,5}(\.[0-9]{1,3})?[hms]){1,3})$
                    type: string
                    x-kubernetes-validations:
                    - message: must be 0 or at least 1h
                      rule: self == '0' || duration(self) >= duration('1h')
                    - message: the largest unit is h, such as 168h for 7d
                      rule: '!self.endsWith(''d'') && !self.endsWith(''w'')'
                type: object
              webApi:
                description: |-
                  webApi configures static website hosting from buckets. Enabled by default. Changing it restarts the nodes one at
                  a time.
                properties:
                  addHostToMetrics:
                    description: |-
                      addHostToMetrics labels website metrics with the requested host name. Defaults to false. Changing it restarts the
                      nodes one at a time.
                    type: boolean
                  bindAddress:
                    description: |-
                      bindAddress is the listen address, 0.0.0.0:<port> or [::]:<port>. It overrides bindPort. Defaults to
                      [::]:<bindPort>. Changing it restarts the nodes one at a time.
                    maxLength: 13
                    minLength: 6
                    pattern: ^(0\.0\.0\.0|\[::\]):[1-9][0-9]{0,4}$
                    type: string
                  bindPort:
                    default: 3902
                    description: bindPort is the website port. Defaults to 3902. Changing
                      it restarts the nodes one at a time.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  enabled:
                    default: true
                    description: enabled turns on website hosting. Defaults to true.
                      Changing it restarts the nodes one at a time.
                    type: boolean
                  rootDomain:
                    description: |-
                      rootDomain is the domain suffix that follows the bucket name in a website's host name. Defaults to
                      .<name>.<namespace>.svc. Changing it restarts the nodes one at a time.
                    maxLength: 253
                    minLength: 1
                    pattern: ^\.?[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$
                    type: string
                  scheme:
                    description: |-
                      scheme is that of the website URLs in GarageBuckets and Secrets, by default http. Set https if a proxy terminates
                      TLS in front of Garage. Changing it restarts no node.
                    enum:
                    - http
                    - https
                    type: string
                type: object
              workers:
                description: |-
                  workers tunes Garage's background workers. Changes apply without a restart. Removing a field restores Garage's
                  default.
                minProperties: 1
                properties:
                  resyncTranquility:
                    description: |-
                      resyncTranquility is how long a resync worker pauses after each block, as a multiple of the time spent on it.
                      Defaults to 0 while blocks move, and otherwise to 2. Mutable.
                    format: int32
                    maximum: 1000
                    minimum: 0
                    type: integer
                  resyncWorkerCount:
                    description: |-
                      resyncWorkerCount is the number of resync workers per node, from 1 to 8. They fetch missing blocks and hand off
                      blocks that belong on other nodes. Defaults to 8 while blocks move, and otherwise to 1. Mutable.
                    format: int32
                    maximum: 8
                    minimum: 1
                    type: integer
                  scrubTranquility:
                    description: |-
                      scrubTranquility is how long the scrub worker pauses after each block, as a multiple of the time spent on it.
                      Garage's default is 4. Mutable.
                    format: int32
                    maximum: 1000
                    minimum: 0
                    type: integer
                type: object
              zone:
                description: |-
                  zone is the layout zone of operator-created nodes. Garage spreads replicas across zones. Defaults to "default".
                  Changing it rebalances data.
                maxLength: 63
                minLength: 1
                pattern: ^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$
                type: string
              zoneFrom:
                description: |-
                  zoneFrom takes the zone of each operator-created node from its Kubernetes Node. zone applies where the label is
                  missing. Unset by default. Changing it or the label rebalances data.
                properties:
                  nodeLabel:
                    description: nodeLabel is the key of the Node label that contains
                      the zone, such as topology.kubernetes.io/zone.
                    maxLength: 316
                    minLength: 1
                    pattern: ^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$
                    type: string
                required:
                - nodeLabel
                type: object
            type: object
            x-kubernetes-validations:
            - message: storage.metadata and storage.data are required when storage.replicas
                is above 0 and the layout policy is Auto
              rule: '!has(self.storage) || (has(self.storage.defaultGroupLayoutPolicy)
                ? self.storage.defaultGroupLayoutPolicy : has(self.storage.layoutPolicy)
                ? self.storage.layoutPolicy : self.layoutPolicy) == ''Manual'' ||
                self.storage.replicas == 0 || (has(self.storage.metadata) && has(self.storage.data))'
            - message: storage.replicas cannot decrease to 0, because the last node
                cannot be drained; keep at least replication.factor nodes or delete
                the GarageCluster
              rule: '!has(self.storage) || self.storage.replicas > 0 || oldSelf.storage.replicas
                == 0 || has(self.storage.nodeLocalPools) || (has(self.storage.defaultGroupLayoutPolicy)
                ? self.storage.defaultGroupLayoutPolicy : has(self.storage.layoutPolicy)
                ? self.storage.layoutPolicy : self.layoutPolicy) == ''Manual'''
            - message: listener ports must be distinct; change network.rpcBindPort
                (3901), s3Api.bindPort (3900), webApi.bindPort (3902), admin.bindPort
                (3903), k2vApi.bindPort (3904) or the corresponding bind address
              rule: '[[has(self.network) ? (has(self.network.rpcBindAddress) ? int(self.network.rpcBindAddress.substring(self.network.rpcBindAddress.lastIndexOf('':'')
                + 1)) : self.network.rpcBindPort) : 3901, has(self.s3Api) ? (has(self.s3Api.bindAddress)
                ? int(self.s3Api.bindAddress.substring(self.s3Api.bindAddress.lastIndexOf('':'')
                + 1)) : self.s3Api.bindPort) : 3900, has(self.webApi) ? (!self.webApi.enabled
                ? -1 : has(self.webApi.bindAddress) ? int(self.webApi.bindAddress.substring(self.webApi.bindAddress.lastIndexOf('':'')
                + 1)) : self.webApi.bindPort) : 3902, has(self.admin) ? (has(self.admin.bindAddress)
                ? int(self.admin.bindAddress.substring(self.admin.bindAddress.lastIndexOf('':'')
                + 1)) : self.admin.bindPort) : 3903, has(self.k2vApi) ? (has(self.k2vApi.bindAddress)
                ? int(self.k2vApi.bindAddress.substring(self.k2vApi.bindAddress.lastIndexOf('':'')
                + 1)) : self.k2vApi.bindPort) : -2]].all(ports, ports.all(p, ports.exists_one(q,
                q == p)))'
            - message: exactly one of storage and connectTo must be set
              rule: has(self.storage) != has(self.connectTo)
            - message: a GarageCluster cannot switch between storage and connectTo
              rule: has(self.storage) == has(oldSelf.storage)
            - message: monitoring requires storage or gateway, because it scrapes
                the Pods
              rule: has(self.storage) || has(self.gateway) || !has(self.monitoring)
                || !has(self.monitoring.enabled) || !self.monitoring.enabled
            - message: with connectTo, gateway cannot be added or removed; set gateway.replicas
                to 0 or create another GarageCluster
              rule: has(self.storage) || has(self.gateway) == has(oldSelf.gateway)
            - message: edge gateways need the RPC secret of their cluster; set connectTo.rpcSecretRef
              rule: '!has(self.gateway) || !has(self.connectTo) || has(self.connectTo.clusterRef)
                || has(self.connectTo.rpcSecretRef) || has(self.network) && has(self.network.rpcSecretRef)'
            - message: remoteClusters requires storage and zone, and excludes zoneFrom,
                because one zone identifies a site
              rule: '!has(self.remoteClusters) || size(self.remoteClusters) == 0 ||
                has(self.storage) && has(self.zone) && !has(self.zoneFrom)'
            - message: s3Exposure requires storage or gateway, because a management
                handle has no Service
              rule: '!has(self.s3Exposure) || has(self.storage) || has(self.gateway)'
            - message: automaticRecovery requires storage
              rule: '!has(self.automaticRecovery) || has(self.storage)'
            - message: publicEndpoint requires storage; for edge gateways, set gateway.rpcPublicAddr
                instead, and route it to each Pod with your own Service
              rule: '!has(self.publicEndpoint) || has(self.storage)'
            - message: 'deletionPolicy Drain requires remoteClusters, replication.consistencyMode:
                consistent and layoutManagement.drain.unverifiedPeersPolicy: AssumeConsistent'
              rule: '!has(self.deletionPolicy) || self.deletionPolicy != ''Drain''
                || has(self.remoteClusters) && size(self.remoteClusters) > 0 && self.replication.consistencyMode
                == ''consistent'' && has(self.layoutManagement) && has(self.layoutManagement.drain)
                && self.layoutManagement.drain.unverifiedPeersPolicy == ''AssumeConsistent'''
            - message: role must be Storage for storage, Unified for storage and gateway,
                EdgeGateway for connectTo and gateway, or ManagementHandle for connectTo;
                correct or remove it
              rule: '!has(self.role) || self.role == (has(self.storage) ? (has(self.gateway)
                ? ''Unified'' : ''Storage'') : (has(self.gateway) ? ''EdgeGateway''
                : ''ManagementHandle''))'
          status:
            default:
              observedGeneration: 0
            description: status is the most recently observed state.
            minProperties: 1
            properties:
              automaticRecovery:
                description: automaticRecovery lists what automatic recovery has noticed
                  and requested.
                properties:
                  actions:
                    description: actions are the last 16 actions, with the oldest
                      first.
                    items:
                      description: A RecoveryRecord is an action that a member needs
                        or has had.
                      properties:
                        action:
                          description: action is what the member needs.
                          enum:
                          - Replace
                          - Refill
                          - Repair
                          type: string
                        emptyDisk:
                          description: emptyDisk is true if the member's Pod has started
                            on an empty disk.
                          type: boolean
                        finishedAt:
                          description: finishedAt is when the member had recovered.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        member:
                          description: member is the server or node.
                          maxLength: 253
                          minLength: 1
                          type: string
                        podUID:
                          description: |-
                            podUID is the Pod that ran on the empty disk when the grace period ended. The operator restarts it, in case the
                            disk was mounted late, and acts only if the next Pod finds it empty too.
                          maxLength: 64
                          type: string
                        requestedAt:
                          description: requestedAt is when the operator requested
                            the action.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        since:
                          description: since is when the operator noticed the need.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        target:
                          description: target identifies the lost volume or the damage.
                          maxLength: 64
                          minLength: 1
                          type: string
                      required:
                      - action
                      - member
                      - since
                      - target
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                  needs:
                    description: needs are the first eight members that are lost or
                      damaged now.
                    items:
                      description: A RecoveryRecord is an action that a member needs
                        or has had.
                      properties:
                        action:
                          description: action is what the member needs.
                          enum:
                          - Replace
                          - Refill
                          - Repair
                          type: string
                        emptyDisk:
                          description: emptyDisk is true if the member's Pod has started
                            on an empty disk.
                          type: boolean
                        finishedAt:
                          description: finishedAt is when the member had recovered.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        member:
                          description: member is the server or node.
                          maxLength: 253
                          minLength: 1
                          type: string
                        podUID:
                          description: |-
                            podUID is the Pod that ran on the empty disk when the grace period ended. The operator restarts it, in case the
                            disk was mounted late, and acts only if the next Pod finds it empty too.
                          maxLength: 64
                          type: string
                        requestedAt:
                          description: requestedAt is when the operator requested
                            the action.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        since:
                          description: since is when the operator noticed the need.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        target:
                          description: target identifies the lost volume or the damage.
                          maxLength: 64
                          minLength: 1
                          type: string
                      required:
                      - action
                      - member
                      - since
                      - target
                      type: object
                    maxItems: 8
                    type: array
                    x-kubernetes-list-type: atomic
                  obstacles:
                    description: obstacles are the first eight reasons why the loss
                      of a member would need the user, although the policy is on.
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 8
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              buildInfo:
                description: buildInfo describes the running Garage build.
                minProperties: 1
                properties:
                  version:
                    description: version is the Garage version reported by the first
                      connected node.
                    maxLength: 128
                    minLength: 1
                    type: string
                type: object
              clusterId:
                description: clusterId identifies the cluster. It is the ID of one
                  node and is stable while that node exists.
                maxLength: 64
                minLength: 64
                pattern: ^[0-9a-f]{64}$
                type: string
              conditions:
                description: |-
                  conditions include Ready, FullyReplicated, QuorumAtRisk, PeerUnreachable, StorageScaleDownBlocked,
                  StorageTopologyReady, StorageRolloutReady and StorageDrainReady. Suspended is present during maintenance, and
                  Stalled while the user must act.
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                    message:
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              credentialSnapshots:
                description: |-
                  credentialSnapshots lists the Secrets that contain copies of the tokens that nodes were started with. The
                  operator deletes a Secret once it is no longer referenced.
                  This field is internal.
                items:
                  maxLength: 253
                  minLength: 1
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: set
              defaultImage:
                description: |-
                  defaultImage is the Garage image of nodes for which the spec sets none. It is the operator's default at the time
                  the first node started, and is also recorded with the disks.
                maxLength: 512
                minLength: 1
                type: string
              drainingNodes:
                description: drainingNodes is the number of nodes that are still handing
                  off data or whose drain is being verified.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              endpoints:
                description: endpoints are the network addresses of the Garage cluster.
                minProperties: 1
                properties:
                  admin:
                    description: admin is the URL of the Admin API.
                    maxLength: 512
                    minLength: 1
                    type: string
                  rpc:
                    description: rpc is the host:port that resolves to the RPC addresses
                      of the nodes.
                    maxLength: 512
                    minLength: 1
                    type: string
                  s3:
                    description: s3 is the URL of the S3 API.
                    maxLength: 512
                    minLength: 1
                    type: string
                  webDomain:
                    description: webDomain is the domain that follows a bucket's name
                      in the host of its website.
                    maxLength: 512
                    minLength: 1
                    type: string
                  webPort:
                    description: webPort is the Service's port for websites.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                type: object
              factorMigration:
                description: |-
                  factorMigration records the latest change of the replication factor.
                  This field is internal.
                properties:
                  completedAt:
                    description: completedAt is when the migration completed or was
                      abandoned.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  fromFactor:
                    description: fromFactor is the previous replication factor.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  message:
                    description: message explains what the phase is waiting for.
                    maxLength: 2048
                    minLength: 1
                    type: string
                  phase:
                    description: phase is the progress of the migration.
                    enum:
                    - Validating
                    - ScalingDown
                    - Purging
                    - Verifying
                    - RebuildingLayout
                    - Converging
                    - Completed
                    - Failed
                    type: string
                  phaseStartedAt:
                    description: phaseStartedAt is when the current phase began.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  purgeId:
                    description: purgeId identifies this migration in the names of
                      Pods and of the saved layout files.
                    maxLength: 16
                    minLength: 1
                    type: string
                  resumedAt:
                    description: resumedAt is when all objects were readable again
                      and the downtime ended.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  startedAt:
                    description: startedAt is when the downtime began.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  toFactor:
                    description: toFactor is the new replication factor.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                required:
                - fromFactor
                - phase
                - toFactor
                type: object
              gatewayReadyReplicas:
                description: gatewayReadyReplicas is the number of ready gateways.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              gatewayReplicas:
                description: gatewayReplicas is the desired number of gateways. It
                  is unset if there are none.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              health:
                description: health is the cluster health that Garage reports.
                properties:
                  available:
                    description: available is true while every partition can be read
                      and written.
                    type: boolean
                  connectedNodes:
                    description: connectedNodes is the number of nodes that are up.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  healthy:
                    description: healthy is true while every storage node is up.
                    type: boolean
                  knownNodes:
                    description: knownNodes is the number of nodes that Garage has
                      seen, connected or not.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  partitions:
                    description: partitions is the number of partitions, 256 once
                      there is a layout.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  partitionsAllOk:
                    description: partitionsAllOk is the number of partitions whose
                      replicas are all on connected nodes.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  partitionsQuorum:
                    description: partitionsQuorum is the number of partitions that
                      can be read and written.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  status:
                    description: status is healthy, degraded or unavailable.
                    maxLength: 64
                    minLength: 1
                    type: string
                  storageNodes:
                    description: storageNodes is the number of storage nodes in the
                      layout.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  storageNodesOk:
                    description: storageNodesOk is the number of connected storage
                      nodes in the layout.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                required:
                - available
                - connectedNodes
                - healthy
                - knownNodes
                - partitions
                - partitionsAllOk
                - partitionsQuorum
                - status
                - storageNodes
                - storageNodesOk
                type: object
              lastOperation:
                description: lastOperation is the most recent operation requested
                  by annotation, with its result.
                properties:
                  consumed:
                    description: consumed reports whether the annotation has been
                      removed. After that, an identical annotation is a new request.
                    type: boolean
                  error:
                    description: error describes why the operation failed.
                    maxLength: 1024
                    minLength: 1
                    type: string
                  hash:
                    description: hash identifies the layout state that a layout operation
                      applies to.
                    maxLength: 64
                    minLength: 64
                    pattern: ^[0-9a-f]{64}$
                    type: string
                  succeeded:
                    description: succeeded reports whether the operation succeeded.
                      It is unset while the operation is running.
                    type: boolean
                  triggeredAt:
                    description: triggeredAt is when the operation started.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  type:
                    description: type is the annotation name without its prefix.
                    maxLength: 63
                    minLength: 1
                    type: string
                  value:
                    description: value is the annotation value, truncated to fit this
                      field.
                    maxLength: 1024
                    minLength: 0
                    type: string
                required:
                - triggeredAt
                - type
                - value
                type: object
              layoutChange:
                description: |-
                  layoutChange records the operator's most recent layout change. It is written before the change is staged, so that
                  the operator can recognize its own staged changes after a restart.
                  This field is internal.
                properties:
                  hash:
                    description: hash is a hash of the staged changes.
                    maxLength: 64
                    minLength: 64
                    pattern: ^[0-9a-f]{64}$
                    type: string
                  refused:
                    description: |-
                      refused is the error with which Garage rejected the change. The operator retries only after the layout or the
                      desired change differs.
                    maxLength: 1024
                    minLength: 1
                    type: string
                  version:
                    description: version is the layout version that the change creates.
                    format: int64
                    minimum: 1
                    type: integer
                required:
                - hash
                - version
                type: object
              layoutDiagnosis:
                description: layoutDiagnosis explains what the layout is waiting for.
                maxLength: 4096
                minLength: 1
                type: string
              layoutHistory:
                description: layoutHistory lists the layout versions that Garage still
                  tracks.
                properties:
                  currentVersion:
                    description: currentVersion is the version of the applied layout.
                    format: int64
                    minimum: 0
                    type: integer
                  minAck:
                    description: minAck is the highest layout version that every node
                      has acknowledged.
                    format: int64
                    minimum: 0
                    type: integer
                  versions:
                    description: versions lists up to 64 of the most recent layout
                      versions, oldest first.
                    items:
                      description: LayoutVersion summarizes one version of the layout.
                      properties:
                        gatewayNodes:
                          description: gatewayNodes is the number of gateway nodes
                            in the layout. Gateways store no data.
                          format: int32
                          maximum: 2147483647
                          minimum: 0
                          type: integer
                        status:
                          description: status is Current, Draining or Historical.
                          maxLength: 64
                          minLength: 1
                          type: string
                        storageNodes:
                          description: storageNodes is the number of storage nodes
                            in the layout.
                          format: int32
                          maximum: 2147483647
                          minimum: 0
                          type: integer
                        version:
                          description: version is the layout version number.
                          format: int64
                          minimum: 0
                          type: integer
                      required:
                      - gatewayNodes
                      - status
                      - storageNodes
                      - version
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-map-keys:
                    - version
                    x-kubernetes-list-type: map
                required:
                - currentVersion
                - minAck
                type: object
              layoutVersion:
                description: layoutVersion is the version of the applied layout.
                format: int64
                minimum: 0
                type: integer
              lostNodes:
                description: |-
                  lostNodes lists the nodes that were declared permanently lost, oldest first. An entry remains after the recovery,
                  so that the node cannot rejoin.
                  This field is internal.
                items:
                  description: LostNode records a node that was declared permanently
                    lost.
                  properties:
                    garageNodeName:
                      description: |-
                        garageNodeName is the name of the GarageNode that had this ID, or the start of the ID if that is unknown. A
                        replacement can have the same name.
                      maxLength: 253
                      minLength: 1
                      type: string
                    kubernetesNodeName:
                      description: kubernetesNodeName is the Kubernetes node with
                        the host directories or local volumes, if the node had any.
                      maxLength: 253
                      minLength: 1
                      type: string
                    nodeId:
                      description: nodeId is the Garage node ID, 64 hexadecimal digits.
                      maxLength: 64
                      minLength: 64
                      type: string
                    removeRole:
                      description: removeRole is true if the user has requested that
                        the operator removes the node's layout role.
                      type: boolean
                    replace:
                      description: replace is true if the operator was requested to
                        release the node's PVCs and to recreate it.
                      type: boolean
                    step:
                      description: step is the progress of the recovery.
                      enum:
                      - Fencing
                      - WaitingForRoleRemoval
                      - WaitingForReplacement
                      - RemovingRole
                      - SettlingLayout
                      - Resyncing
                      - Completed
                      type: string
                  required:
                  - garageNodeName
                  - nodeId
                  - step
                  type: object
                maxItems: 128
                type: array
                x-kubernetes-list-map-keys:
                - nodeId
                x-kubernetes-list-type: map
              observedGeneration:
                description: observedGeneration is the metadata.generation that this
                  status describes, or 0 before the first reconcile.
                format: int64
                minimum: 0
                type: integer
              pendingGatewayTombstones:
                description: |-
                  pendingGatewayTombstones lists the node IDs of this GarageCluster's gateway roles that are down and have no
                  GarageNode. They block layout changes until they are removed.
                items:
                  maxLength: 64
                  minLength: 64
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: set
              phase:
                description: 'phase summarizes the status: Pending if no node is ready,
                  Degraded if some are, and Running if all are.'
                enum:
                - Pending
                - Creating
                - Running
                - Ready
                - Degraded
                - Updating
                - Deleting
                - Failed
                - Unknown
                type: string
              podDefaults:
                description: |-
                  podDefaults are the chart's default resources and IDs at the time the first node started, and are also recorded
                  with the disks.
                  This field is internal.
                properties:
                  assignedUIDs:
                    description: assignedUIDs is true if the Pods name no user or
                      group, because the platform assigns them.
                    type: boolean
                  resources:
                    description: resources supplies each request and limit that a
                      container lacks.
                    properties:
                      limits:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        type: object
                    type: object
                  securityContextsAsWritten:
                    description: |-
                      securityContextsAsWritten is true if the nodes first ran without the defaults for their security contexts, for
                      example under another operator. They then get only fsGroupChangePolicy, so that they can still read their files.
                    type: boolean
                  shortRPCTimeout:
                    description: shortRPCTimeout is true if the nodes first ran with
                      the shorter default of spec.network.rpcTimeout.
                    type: boolean
                type: object
              poolActivationUid:
                description: |-
                  poolActivationUid is the UID of an earlier GarageCluster whose running node-local pools this one reclaimed. The
                  activation labels on Kubernetes Nodes are derived from it.
                  This field is internal.
                maxLength: 63
                minLength: 1
                type: string
              progress:
                description: progress is the remaining work of a drain, rebuild or
                  migration.
                properties:
                  blocksPerMinute:
                    description: blocksPerMinute is the measured rate.
                    format: int64
                    minimum: 1
                    type: integer
                  doneBlocks:
                    description: doneBlocks is by how much remainingBlocks has fallen.
                    format: int64
                    minimum: 1
                    type: integer
                  estimatedEnd:
                    description: estimatedEnd is when the blocks are done at that
                      rate.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  remainingBlocks:
                    description: remainingBlocks counts the blocks to copy or check.
                    format: int64
                    minimum: 1
                    type: integer
                  remainingRows:
                    description: remainingRows counts a draining node's metadata rows.
                    format: int64
                    minimum: 1
                    type: integer
                  state:
                    description: state says whether the work is decreasing.
                    enum:
                    - Progressing
                    - Delayed
                    - NoProgress
                    - Unknown
                    type: string
                required:
                - state
                type: object
              readyMembership:
                description: |-
                  readyMembership is the storage.replicas and the pool selectors with which the cluster was last Ready. An edit
                  that returns to them is admitted even if the cluster is unhealthy.
                  This field is internal.
                properties:
                  nodeLocalPools:
                    description: nodeLocalPools are the pools and their selectors.
                    items:
                      description: PoolMembership is the selector of one node-local
                        pool.
                      properties:
                        name:
                          description: name is the name of the pool.
                          maxLength: 63
                          minLength: 1
                          type: string
                        selector:
                          description: selector is the pool's selector.
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      required:
                      - name
                      - selector
                      type: object
                    maxItems: 32
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  replicas:
                    description: replicas is the value of spec.storage.replicas.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                required:
                - replicas
                type: object
              readyReplicas:
                description: readyReplicas is the number of nodes that have a known
                  ID, are connected and have a layout role.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              rebuild:
                description: |-
                  rebuild is set while the replicas of a lost node or data volume are being restored.
                  This field is internal.
                properties:
                  check:
                    description: check is the progress of the repairs.
                    properties:
                      blocksDueAt:
                        description: blocksDueAt is when Garage's delay ends for the
                          blocks that the table rounds have queued.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        type: string
                      finishedRounds:
                        description: 'finishedRounds counts the finished rounds: tables,
                          blocks, tables again, and blocks again.'
                        format: int32
                        maximum: 4
                        minimum: 1
                        type: integer
                      subject:
                        description: subject is a digest of what is being checked.
                          The check starts again if that changes.
                        maxLength: 16
                        minLength: 1
                        type: string
                    required:
                    - subject
                    type: object
                  processes:
                    description: processes has a digest of each storage node's process,
                      and the number of block repairs that it has started.
                    items:
                      maxLength: 12
                      minLength: 1
                      type: string
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: atomic
                required:
                - check
                type: object
              recreations:
                description: |-
                  recreations counts how often the operator has recreated each object for the present spec.
                  This field is internal.
                items:
                  description: A Recreation counts the deletions of one object. The
                    operator stops before the third.
                  properties:
                    count:
                      description: count is the number of deletions.
                      format: int32
                      maximum: 2147483647
                      minimum: 1
                      type: integer
                    object:
                      description: object is its kind and name.
                      maxLength: 128
                      minLength: 1
                      type: string
                    spec:
                      description: spec is a digest of what the object should become.
                      maxLength: 8
                      minLength: 1
                      type: string
                    uid:
                      description: uid is that of the last object that was deleted.
                      maxLength: 64
                      type: string
                  required:
                  - count
                  - object
                  - spec
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              remoteClusters:
                description: remoteClusters is the observed state of the other sites.
                items:
                  description: RemoteClusterStatus is the observed state of another
                    site.
                  properties:
                    connected:
                      description: connected is true if the site's Admin API responds
                        and RPC works in both directions.
                      type: boolean
                    healthyNodes:
                      description: healthyNodes is how many of them a local node is
                        connected to.
                      format: int32
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    lastSeen:
                      description: lastSeen is when the site became disconnected.
                        It is unset while the site is connected.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                    name:
                      description: name is the site's name in spec.remoteClusters.
                      maxLength: 63
                      minLength: 1
                      type: string
                    nodes:
                      description: nodes is the number of layout roles in the site's
                        zone.
                      format: int32
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    zone:
                      description: zone is the site's zone.
                      maxLength: 63
                      minLength: 1
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              replicas:
                description: replicas is the desired number of nodes.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              replication:
                description: |-
                  replication records the last check of the replicas.
                  This field is internal.
                minProperties: 1
                properties:
                  check:
                    description: check is the progress of the next check.
                    properties:
                      blocksDueAt:
                        description: blocksDueAt is when Garage's delay ends for the
                          blocks that the table rounds have queued.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        type: string
                      finishedRounds:
                        description: 'finishedRounds counts the finished rounds: tables,
                          blocks, tables again, and blocks again.'
                        format: int32
                        maximum: 4
                        minimum: 1
                        type: integer
                      subject:
                        description: subject is a digest of what is being checked.
                          The check starts again if that changes.
                        maxLength: 16
                        minLength: 1
                        type: string
                    required:
                    - subject
                    type: object
                  layoutHash:
                    description: layoutHash is a digest of the synced roles.
                    maxLength: 64
                    minLength: 1
                    type: string
                  outdated:
                    description: outdated is true after an outage or layout change.
                    type: boolean
                  verifiedAt:
                    description: verifiedAt is when the check ended.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                type: object
              replicationFactor:
                description: |-
                  replicationFactor is the factor that the nodes are configured with. It is set with the first layout, and follows
                  spec.replication.factor only through a migration.
                format: int32
                maximum: 2147483647
                minimum: 1
                type: integer
              scaleReplicas:
                description: scaleReplicas is the number of operator-created nodes,
                  as reported by the scale subresource.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              scaleSelector:
                description: scaleSelector is the label selector for the Pods of operator-created
                  nodes, as reported by the scale subresource.
                maxLength: 512
                minLength: 1
                type: string
              singleReplicaWrites:
                description: |-
                  singleReplicaWrites is true from when the consistency mode is dangerous until every node runs another mode.
                  This field is internal.
                type: boolean
              siteRetirement:
                description: |-
                  siteRetirement records the drain of all nodes of a federated site. It is cleared if the retirement is cancelled.
                  This field is internal.
                properties:
                  completedAt:
                    description: completedAt is when the site had no data and no role
                      left. The GarageCluster can then be deleted.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  drainedNodeIds:
                    description: drainedNodeIds are the nodes whose drain has completed,
                      and that have had no role since.
                    items:
                      maxLength: 64
                      minLength: 64
                      type: string
                    maxItems: 512
                    type: array
                    x-kubernetes-list-type: atomic
                  layoutVersion:
                    description: layoutVersion is the latest layout version against
                      which drainedNodeIds was checked.
                    format: int64
                    minimum: 1
                    type: integer
                  pendingNodes:
                    description: pendingNodes names the storage nodes that may still
                      have data.
                    items:
                      maxLength: 63
                      minLength: 1
                      type: string
                    maxItems: 512
                    type: array
                    x-kubernetes-list-type: atomic
                  startedAt:
                    description: startedAt is when the operator accepted the request.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                type: object
              storageDrain:
                description: |-
                  storageDrain records the drain in progress. It is written before the drain starts, and cleared when the node is
                  deleted or its role is restored.
                  This field is internal.
                properties:
                  blocks:
                    description: blocks is the number of block files on the node's
                      disks, rounded up to a power of ten.
                    format: int64
                    minimum: 0
                    type: integer
                  cancelled:
                    description: cancelled is true if the drain was cancelled and
                      the role is being restored.
                    type: boolean
                  checks:
                    description: checks are the second block repairs of the remaining
                      nodes, in phase VerifyingDestinations.
                    items:
                      description: DrainRepair records a Garage repair that a drain
                        runs on one node.
                      properties:
                        baseline:
                          description: baseline is the node's highest worker ID before
                            the launch. Only a worker with a higher ID counts.
                          format: int64
                          minimum: 0
                          type: integer
                        doneAt:
                          description: doneAt is when the repair was first seen finished
                            without errors.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        idle:
                          description: idle lists the IDs of the resync workers seen
                            idle since doneAt. Garage has eight.
                          items:
                            format: int64
                            minimum: 0
                            type: integer
                          maxItems: 8
                          type: array
                          x-kubernetes-list-type: set
                        life:
                          description: life identifies the Garage process by Pod UID
                            and restart count. The repair is repeated if it changes.
                          maxLength: 48
                          minLength: 1
                          type: string
                        nodeId:
                          description: nodeId is the ID of the node that runs the
                            repair.
                          maxLength: 64
                          minLength: 64
                          pattern: ^[0-9a-f]{64}$
                          type: string
                        startedAt:
                          description: startedAt is when the operator decided to launch
                            the repair.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        worker:
                          description: worker is the ID of the repair's worker. It
                            is unset until the worker appears.
                          format: int64
                          minimum: 1
                          type: integer
                      required:
                      - life
                      - nodeId
                      - startedAt
                      type: object
                    maxItems: 256
                    type: array
                    x-kubernetes-list-map-keys:
                    - nodeId
                    x-kubernetes-list-type: map
                  completedAt:
                    description: completedAt is when every phase had passed.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  copies:
                    description: copies are the block repairs with which the remaining
                      nodes fetch their missing blocks, in phase CopyingBlocks.
                    items:
                      description: DrainRepair records a Garage repair that a drain
                        runs on one node.
                      properties:
                        baseline:
                          description: baseline is the node's highest worker ID before
                            the launch. Only a worker with a higher ID counts.
                          format: int64
                          minimum: 0
                          type: integer
                        doneAt:
                          description: doneAt is when the repair was first seen finished
                            without errors.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        idle:
                          description: idle lists the IDs of the resync workers seen
                            idle since doneAt. Garage has eight.
                          items:
                            format: int64
                            minimum: 0
                            type: integer
                          maxItems: 8
                          type: array
                          x-kubernetes-list-type: set
                        life:
                          description: life identifies the Garage process by Pod UID
                            and restart count. The repair is repeated if it changes.
                          maxLength: 48
                          minLength: 1
                          type: string
                        nodeId:
                          description: nodeId is the ID of the node that runs the
                            repair.
                          maxLength: 64
                          minLength: 64
                          pattern: ^[0-9a-f]{64}$
                          type: string
                        startedAt:
                          description: startedAt is when the operator decided to launch
                            the repair.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        worker:
                          description: worker is the ID of the repair's worker. It
                            is unset until the worker appears.
                          format: int64
                          minimum: 1
                          type: integer
                      required:
                      - life
                      - nodeId
                      - startedAt
                      type: object
                    maxItems: 256
                    type: array
                    x-kubernetes-list-map-keys:
                    - nodeId
                    x-kubernetes-list-type: map
                  destinationsLeft:
                    description: destinationsLeft is the number of remaining nodes
                      that have not finished the current round of repairs.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  earliestEnd:
                    description: earliestEnd is when Garage's fixed delays end. It
                      is unset once they have.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  garageNodeId:
                    description: garageNodeId is the Garage node ID whose role is
                      being removed.
                    maxLength: 64
                    minLength: 64
                    pattern: ^[0-9a-f]{64}$
                    type: string
                  garageNodeName:
                    description: garageNodeName is the name of the GarageNode being
                      drained.
                    maxLength: 63
                    minLength: 1
                    type: string
                  lastListing:
                    description: lastListing is the scan of the node's disks in phase
                      FinalCheck.
                    properties:
                      empty:
                        description: empty is true if the scan finished and found
                          no block files.
                        type: boolean
                      failures:
                        description: failures counts the earlier scans that started
                          and failed.
                        format: int32
                        maximum: 2147483647
                        minimum: 1
                        type: integer
                      lastFailure:
                        description: lastFailure is why the previous scan failed.
                        maxLength: 200
                        minLength: 1
                        type: string
                      life:
                        description: life identifies the Garage process by Pod UID
                          and restart count. The scan is repeated if it changes.
                        maxLength: 64
                        minLength: 1
                        type: string
                      orderedAt:
                        description: orderedAt is when the operator requested the
                          scan.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        type: string
                      started:
                        description: started is true once the scan was seen running.
                        type: boolean
                      token:
                        description: token uniquely identifies the scan and its Pod.
                        maxLength: 63
                        minLength: 1
                        type: string
                    required:
                    - life
                    - orderedAt
                    - token
                    type: object
                  layoutVersion:
                    description: layoutVersion is the layout version that removes
                      the role.
                    format: int64
                    minimum: 1
                    type: integer
                  listing:
                    description: listing is the scan of the node's disks in phase
                      VerifyingSourceEmpty.
                    properties:
                      empty:
                        description: empty is true if the scan finished and found
                          no block files.
                        type: boolean
                      failures:
                        description: failures counts the earlier scans that started
                          and failed.
                        format: int32
                        maximum: 2147483647
                        minimum: 1
                        type: integer
                      lastFailure:
                        description: lastFailure is why the previous scan failed.
                        maxLength: 200
                        minLength: 1
                        type: string
                      life:
                        description: life identifies the Garage process by Pod UID
                          and restart count. The scan is repeated if it changes.
                        maxLength: 64
                        minLength: 1
                        type: string
                      orderedAt:
                        description: orderedAt is when the operator requested the
                          scan.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        type: string
                      started:
                        description: started is true once the scan was seen running.
                        type: boolean
                      token:
                        description: token uniquely identifies the scan and its Pod.
                        maxLength: 63
                        minLength: 1
                        type: string
                    required:
                    - life
                    - orderedAt
                    - token
                    type: object
                  paced:
                    description: paced has values that the operator moves to the annotation
                      tuned-workers. It adds none.
                    items:
                      description: PacedNode is a node whose resync-tranquility is
                        0 for a drain.
                      properties:
                        nodeId:
                          description: nodeId is the Garage node ID.
                          maxLength: 64
                          minLength: 64
                          pattern: ^[0-9a-f]{64}$
                          type: string
                        resyncTranquility:
                          description: resyncTranquility is the value to restore when
                            the drain ends.
                          format: int64
                          minimum: 1
                          type: integer
                      required:
                      - nodeId
                      - resyncTranquility
                      type: object
                    maxItems: 256
                    type: array
                    x-kubernetes-list-map-keys:
                    - nodeId
                    x-kubernetes-list-type: map
                  quietSince:
                    description: quietSince is when the node's metadata tables became
                      empty.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  recount:
                    description: |-
                      recount is the repair that recalculates the draining node's block reference counts. It runs only if a disk scan
                      finds remaining blocks.
                    properties:
                      baseline:
                        description: baseline is the node's highest worker ID before
                          the launch. Only a worker with a higher ID counts.
                        format: int64
                        minimum: 0
                        type: integer
                      doneAt:
                        description: doneAt is when the repair was first seen finished
                          without errors.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        type: string
                      idle:
                        description: idle lists the IDs of the resync workers seen
                          idle since doneAt. Garage has eight.
                        items:
                          format: int64
                          minimum: 0
                          type: integer
                        maxItems: 8
                        type: array
                        x-kubernetes-list-type: set
                      life:
                        description: life identifies the Garage process by Pod UID
                          and restart count. The repair is repeated if it changes.
                        maxLength: 48
                        minLength: 1
                        type: string
                      nodeId:
                        description: nodeId is the ID of the node that runs the repair.
                        maxLength: 64
                        minLength: 64
                        pattern: ^[0-9a-f]{64}$
                        type: string
                      startedAt:
                        description: startedAt is when the operator decided to launch
                          the repair.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        type: string
                      worker:
                        description: worker is the ID of the repair's worker. It is
                          unset until the worker appears.
                        format: int64
                        minimum: 1
                        type: integer
                    required:
                    - life
                    - nodeId
                    - startedAt
                    type: object
                  refused:
                    description: refused is Garage's reason for rejecting the layout
                      change.
                    maxLength: 1024
                    minLength: 1
                    type: string
                  role:
                    description: role is the node's layout role before the drain.
                      It is restored if the drain is cancelled.
                    properties:
                      capacity:
                        anyOf:
                        - type: integer
                        - type: string
                        description: capacity is the role's storage capacity in bytes.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      tags:
                        description: tags are the role's tags.
                        items:
                          maxLength: 512
                          minLength: 1
                          type: string
                        maxItems: 128
                        type: array
                        x-kubernetes-list-type: atomic
                      zone:
                        description: zone is the role's zone.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - capacity
                    - zone
                    type: object
                  roleHash:
                    description: roleHash is a digest of the roles in seenLayoutVersion.
                    maxLength: 64
                    minLength: 64
                    pattern: ^[0-9a-f]{64}$
                    type: string
                  scrubAfter:
                    description: |-
                      scrubAfter is the time, in Unix milliseconds, after which
                      each node must complete a scrub.
                    format: int64
                    minimum: 1
                    type: integer
                  seenLayoutVersion:
                    description: seenLayoutVersion is the layout version without the
                      node that every member has reported.
                    format: int64
                    minimum: 1
                    type: integer
                  settledAt:
                    description: settledAt is when all members had stopped using older
                      layout versions.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  sourceRepair:
                    description: sourceRepair is the block repair of the draining
                      node, in phase FlushingSource.
                    properties:
                      baseline:
                        description: baseline is the node's highest worker ID before
                          the launch. Only a worker with a higher ID counts.
                        format: int64
                        minimum: 0
                        type: integer
                      doneAt:
                        description: doneAt is when the repair was first seen finished
                          without errors.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        type: string
                      idle:
                        description: idle lists the IDs of the resync workers seen
                          idle since doneAt. Garage has eight.
                        items:
                          format: int64
                          minimum: 0
                          type: integer
                        maxItems: 8
                        type: array
                        x-kubernetes-list-type: set
                      life:
                        description: life identifies the Garage process by Pod UID
                          and restart count. The repair is repeated if it changes.
                        maxLength: 48
                        minLength: 1
                        type: string
                      nodeId:
                        description: nodeId is the ID of the node that runs the repair.
                        maxLength: 64
                        minLength: 64
                        pattern: ^[0-9a-f]{64}$
                        type: string
                      startedAt:
                        description: startedAt is when the operator decided to launch
                          the repair.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        type: string
                      worker:
                        description: worker is the ID of the repair's worker. It is
                          unset until the worker appears.
                        format: int64
                        minimum: 1
                        type: integer
                    required:
                    - life
                    - nodeId
                    - startedAt
                    type: object
                  startedAt:
                    description: startedAt is when the drain started.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  step:
                    description: |-
                      step is the current phase. In order, the phases are RemovingRole, SettlingLayout, MovingMetadata, CopyingBlocks,
                      WaitingForBlockGC, FlushingSource, VerifyingSourceEmpty, VerifyingDestinations and FinalCheck. Cancelling means
                      that the drain is being undone, and SourceGone that the GarageNode disappeared before the drain completed.
                      The field is informational: the operator derives the phase from the other fields on every reconcile.
                    maxLength: 32
                    minLength: 2
                    type: string
                  targetHash:
                    description: targetHash is a digest of the removal. The operator
                      uses it to recognize its own staged change.
                    maxLength: 64
                    minLength: 64
                    pattern: ^[0-9a-f]{64}$
                    type: string
                required:
                - garageNodeId
                - garageNodeName
                - layoutVersion
                - role
                - startedAt
                - step
                - targetHash
                type: object
              storageReadyReplicas:
                description: storageReadyReplicas is the number of ready storage nodes.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              storageReplicas:
                description: storageReplicas is the desired number of storage nodes.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              storageRollout:
                description: |-
                  storageRollout records the Pod replacement in progress. It is written before the replacement starts.
                  This field is internal.
                properties:
                  desiredConfigHash:
                    description: desiredConfigHash is the hash of the new Pod's garage.toml.
                    maxLength: 64
                    minLength: 1
                    type: string
                  desiredPodSpecHash:
                    description: desiredPodSpecHash is the hash of the new Pod's template,
                      excluding garage.toml.
                    maxLength: 64
                    minLength: 1
                    type: string
                  garageNodeId:
                    description: garageNodeId is the node ID that the new Pod must
                      report.
                    maxLength: 64
                    minLength: 64
                    pattern: ^[0-9a-f]{64}$
                    type: string
                  garageNodeName:
                    description: garageNodeName is the name of the GarageNode being
                      restarted.
                    maxLength: 63
                    minLength: 1
                    type: string
                  garageNodeUid:
                    description: garageNodeUid is the GarageNode's UID.
                    maxLength: 63
                    minLength: 1
                    type: string
                  persistentVolumeClaims:
                    description: persistentVolumeClaims lists the node's PVCs. A finalizer
                      protects them until the new Pod has rejoined.
                    items:
                      description: KeptClaim identifies a PVC that is protected from
                        deletion while its Pod is replaced.
                      properties:
                        name:
                          description: name is the name of the PVC.
                          maxLength: 253
                          minLength: 1
                          type: string
                        uid:
                          description: uid is the UID of the PVC.
                          maxLength: 63
                          minLength: 1
                          type: string
                      required:
                      - name
                      - uid
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  previousPodUid:
                    description: previousPodUid is the UID of the Pod being replaced.
                    maxLength: 63
                    minLength: 1
                    type: string
                  recoveryRequest:
                    description: recoveryRequest is the last handled value of the
                      recover-storage-rollout annotation.
                    maxLength: 253
                    minLength: 1
                    type: string
                  retiredWorkloadUids:
                    description: |-
                      retiredWorkloadUids lists the UIDs of the node's StatefulSets that were replaced during this restart. The rollout
                      stops at 32 entries.
                    items:
                      maxLength: 63
                      minLength: 1
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: set
                  workloadUid:
                    description: workloadUid is the UID of the StatefulSet that creates
                      the new Pod.
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - desiredConfigHash
                - desiredPodSpecHash
                - garageNodeId
                - garageNodeName
                - garageNodeUid
                - previousPodUid
                - workloadUid
                type: object
              verification:
                description: verification reports the checks of all stored data.
                properties:
                  current:
                    description: current is the running verification.
                    properties:
                      member:
                        description: member is being verified.
                        maxLength: 63
                        minLength: 1
                        type: string
                      percent:
                        description: percent is the share of the data that was checked,
                          in steps of 10. At 100, the result is being confirmed.
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                      startedAt:
                        description: startedAt is when it began.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        type: string
                    required:
                    - member
                    - startedAt
                    type: object
                  members:
                    description: members has each member's last finished verification.
                    items:
                      description: MemberVerification is a member's last verification.
                      properties:
                        createdAt:
                          description: createdAt is when its storage was created.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        message:
                          description: message explains the result.
                          maxLength: 256
                          type: string
                        name:
                          description: name identifies the member.
                          maxLength: 63
                          minLength: 1
                          type: string
                        result:
                          description: result is absent before the first verification.
                          enum:
                          - Verified
                          - Damaged
                          - Unverified
                          - Differs
                          - NotCompared
                          type: string
                        retryAt:
                          description: retryAt is the earliest retry, if it was inconclusive.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        startedAt:
                          description: startedAt is when the verification began.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        unavailable:
                          description: unavailable is why a request skips the member.
                          maxLength: 96
                          type: string
                        verifiedAt:
                          description: verifiedAt is when it ended.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                      required:
                      - createdAt
                      - name
                      type: object
                    maxItems: 320
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  request:
                    description: request is the accepted holdfast.dev/verify token,
                      or the hash of a long one.
                    maxLength: 64
                    type: string
                  requestedAt:
                    description: requestedAt is when it was accepted.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  result:
                    description: result is the worst result of any member.
                    enum:
                    - Verified
                    - Damaged
                    - Unverified
                    - Differs
                    - NotCompared
                    type: string
                  verifiedAt:
                    description: verifiedAt is the time of the oldest evidence, if
                      every member has some.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                type: object
              waits:
                description: waits lists what the resource is waiting for, and whether
                  the user must act.
                items:
                  description: A Wait is one reason why an operation has not finished.
                  properties:
                    cause:
                      description: cause explains the wait to people. Its wording
                        can change in any release.
                      maxLength: 2048
                      type: string
                    deadline:
                      description: |-
                        deadline is when the wait starts to need the user. Nothing else happens at that time. It is absent for long work,
                        which is judged by its progress, and while another operation has to finish first.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                    done:
                      description: done is the number of steps that have finished.
                      format: int32
                      maximum: 2147483647
                      minimum: 1
                      type: integer
                    gate:
                      description: gate names the check that has not passed. The reference
                        of waits lists all gates.
                      maxLength: 128
                      minLength: 1
                      type: string
                    members:
                      description: members are the first 64 servers, nodes or OSDs
                        concerned.
                      items:
                        maxLength: 512
                        type: string
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                    needsUser:
                      description: needsUser is true if only the user can end the
                        wait, if its deadline has passed, or if its work stands still.
                      type: boolean
                    operation:
                      description: operation is the change that waits, such as Drain
                        or Rollout.
                      maxLength: 128
                      minLength: 1
                      type: string
                    progress:
                      description: progress measures long work, such as copying data.
                        It changes at most once a minute.
                      properties:
                        advancedAt:
                          description: advancedAt is when the work began, or was last
                            seen to advance.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        checkpoint:
                          description: checkpoint is what the operator compares its
                            next measure with.
                          maxLength: 512
                          type: string
                        item:
                          description: item is what the work is busy with, such as
                            a stream or a node.
                          maxLength: 512
                          type: string
                        measuredAt:
                          description: measuredAt is when this record last changed.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        position:
                          description: position tells people how far the item has
                            come. Its wording can change in any release.
                          maxLength: 512
                          type: string
                        timer:
                          description: timer is the end of a known delay, before which
                            the work need not advance.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                      required:
                      - advancedAt
                      - measuredAt
                      type: object
                    reason:
                      description: reason is the reason of the conditions that report
                        this wait, if it differs from the gate.
                      maxLength: 128
                      type: string
                    remedies:
                      description: remedies are the ways to end the wait, with the
                        safest first. They apply once needsUser is true.
                      items:
                        description: A Remedy is something that the user can do to
                          end a wait.
                        properties:
                          command:
                            description: command is a program and its arguments, without
                              shell syntax. Holdfast never runs it.
                            items:
                              maxLength: 32768
                              type: string
                            maxItems: 1024
                            type: array
                            x-kubernetes-list-type: atomic
                          description:
                            description: description says what to do, and under which
                              conditions.
                            maxLength: 2048
                            type: string
                          discards:
                            description: discards is true if the remedy can discard
                              data or credentials.
                            type: boolean
                          loss:
                            description: loss names what the remedy can discard.
                            maxLength: 2048
                            type: string
                          withoutPlugin:
                            description: withoutPlugin is a command for plain kubectl,
                              if command needs the plugin. Further waits can follow
                              it.
                            items:
                              maxLength: 32768
                              type: string
                            maxItems: 1024
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                        - description
                        - discards
                        type: object
                      maxItems: 8
                      type: array
                      x-kubernetes-list-type: atomic
                    since:
                      description: since is when this gate closed in this step.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                    step:
                      description: step is the member or phase that the operation
                        has reached.
                      maxLength: 512
                      type: string
                    total:
                      description: total is the number of steps, if that is known.
                      format: int32
                      maximum: 2147483647
                      minimum: 1
                      type: integer
                  required:
                  - gate
                  - needsUser
                  - operation
                  - since
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
              warnings:
                description: warnings describe problems that block nothing, such as
                  settings without effect.
                items:
                  maxLength: 2048
                  type: string
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: replication.factor can change only by a migration once the nodes
            have connected; wait for status.replicationFactor and set the garage.rajsingh.info/purge-cluster-layout
            annotation, or recreate a GarageCluster that uses connectTo
          rule: self.spec.replication.factor == oldSelf.spec.replication.factor ||
            !has(oldSelf.status) || has(oldSelf.status.replicationFactor) || !(has(oldSelf.status.layoutVersion)
            || has(oldSelf.status.layoutChange) || has(oldSelf.status.health) && has(oldSelf.status.health.knownNodes)
            && oldSelf.status.health.knownNodes > 1)
        - message: replication.factor and storage.replicas cannot change until status.factorMigration.phase
            is Completed
          rule: '!has(oldSelf.status) || !has(oldSelf.status.factorMigration) || oldSelf.status.factorMigration.phase
            in [''Validating'', ''ScalingDown'', ''Completed'', ''Failed''] || self.spec.replication.factor
            == oldSelf.spec.replication.factor && has(self.spec.storage) && self.spec.storage.replicas
            == oldSelf.spec.storage.replicas'
        - message: database.engine is immutable, because every node would start with
            an empty database; convert the databases as in the guide Change from SQLite
            to LMDB
          rule: '!(has(oldSelf.status) && (has(oldSelf.status.layoutVersion) || has(oldSelf.status.layoutChange)))
            || (has(self.spec.database) ? self.spec.database.engine : ''lmdb'') ==
            (has(oldSelf.spec.database) ? oldSelf.spec.database.engine : ''lmdb'')'
        - message: network.rpcSecretRef cannot be added, changed or removed, because
            nodes with different RPC secrets cannot connect
          rule: '!(has(oldSelf.status) && has(oldSelf.status.credentialSnapshots))
            || (has(self.spec.network) && has(self.spec.network.rpcSecretRef) ? self.spec.network.rpcSecretRef.name
            + ''/'' + (has(self.spec.network.rpcSecretRef.key) ? self.spec.network.rpcSecretRef.key
            : ''rpc-secret'') : ''-'') == (has(oldSelf.spec.network) && has(oldSelf.spec.network.rpcSecretRef)
            ? oldSelf.spec.network.rpcSecretRef.name + ''/'' + (has(oldSelf.spec.network.rpcSecretRef.key)
            ? oldSelf.spec.network.rpcSecretRef.key : ''rpc-secret'') : ''-'')'
        - message: layoutPolicy cannot change from Manual to Auto, because the GarageNodes
            are now user-managed
          rule: '!(has(oldSelf.status) && (has(oldSelf.status.layoutVersion) || has(oldSelf.status.layoutChange)))
            || !has(self.spec.storage) || !has(oldSelf.spec.storage) || (has(oldSelf.spec.storage.defaultGroupLayoutPolicy)
            ? oldSelf.spec.storage.defaultGroupLayoutPolicy : has(oldSelf.spec.storage.layoutPolicy)
            ? oldSelf.spec.storage.layoutPolicy : oldSelf.spec.layoutPolicy) != ''Manual''
            || (has(self.spec.storage.defaultGroupLayoutPolicy) ? self.spec.storage.defaultGroupLayoutPolicy
            : has(self.spec.storage.layoutPolicy) ? self.spec.storage.layoutPolicy
            : self.spec.layoutPolicy) == ''Manual'''
        - message: storage.metadata cannot be removed or change type once nodes have
            started, because they would lose their node IDs
          rule: '!(has(oldSelf.status) && has(oldSelf.status.clusterId)) || !has(self.spec.storage)
            || !has(oldSelf.spec.storage) || oldSelf.spec.storage.replicas == 0 ||
            !has(oldSelf.spec.storage.metadata) || has(self.spec.storage.metadata)
            && (has(self.spec.storage.metadata.type) && self.spec.storage.metadata.type
            == ''EmptyDir'') == (has(oldSelf.spec.storage.metadata.type) && oldSelf.spec.storage.metadata.type
            == ''EmptyDir'')'
        - message: storage.metadata.size cannot decrease, because PVCs cannot shrink;
            move the data to nodes with smaller volumes instead
          rule: '!(has(oldSelf.status) && (has(oldSelf.status.layoutVersion) || has(oldSelf.status.layoutChange)))
            || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.metadata)
            || !has(oldSelf.spec.storage.metadata) || !has(self.spec.storage.metadata.size)
            || !has(oldSelf.spec.storage.metadata.size) || (type(self.spec.storage.metadata.size)
            == int ? double(self.spec.storage.metadata.size) : double(self.spec.storage.metadata.size.find(''^[0-9.]+''))
            * {"": 1.0, ''k'': 1e3, ''M'': 1e6, ''G'': 1e9, ''T'': 1e12, ''P'': 1e15,
            ''Ki'': 1024.0, ''Mi'': 1048576.0, ''Gi'': 1073741824.0, ''Ti'': 1099511627776.0,
            ''Pi'': 1125899906842624.0}[self.spec.storage.metadata.size.find(''[a-zA-Z]*$'')])
            >= (type(oldSelf.spec.storage.metadata.size) == int ? double(oldSelf.spec.storage.metadata.size)
            : double(oldSelf.spec.storage.metadata.size.find(''^[0-9.]+'')) * {"":
            1.0, ''k'': 1e3, ''M'': 1e6, ''G'': 1e9, ''T'': 1e12, ''P'': 1e15, ''Ki'':
            1024.0, ''Mi'': 1048576.0, ''Gi'': 1073741824.0, ''Ti'': 1099511627776.0,
            ''Pi'': 1125899906842624.0}[oldSelf.spec.storage.metadata.size.find(''[a-zA-Z]*$'')])'
        - message: storage.data cannot be removed or change type once nodes have started,
            because they would lose their data
          rule: '!(has(oldSelf.status) && has(oldSelf.status.clusterId)) || !has(self.spec.storage)
            || !has(oldSelf.spec.storage) || oldSelf.spec.storage.replicas == 0 ||
            !has(oldSelf.spec.storage.data) || has(self.spec.storage.data) && (has(self.spec.storage.data.type)
            && self.spec.storage.data.type == ''EmptyDir'') == (has(oldSelf.spec.storage.data.type)
            && oldSelf.spec.storage.data.type == ''EmptyDir'')'
        - message: storage.data.size cannot decrease, because PVCs cannot shrink;
            move the data to nodes with smaller volumes instead
          rule: '!(has(oldSelf.status) && (has(oldSelf.status.layoutVersion) || has(oldSelf.status.layoutChange)))
            || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.data)
            || !has(oldSelf.spec.storage.data) || !has(self.spec.storage.data.size)
            || !has(oldSelf.spec.storage.data.size) || (type(self.spec.storage.data.size)
            == int ? double(self.spec.storage.data.size) : double(self.spec.storage.data.size.find(''^[0-9.]+''))
            * {"": 1.0, ''k'': 1e3, ''M'': 1e6, ''G'': 1e9, ''T'': 1e12, ''P'': 1e15,
            ''Ki'': 1024.0, ''Mi'': 1048576.0, ''Gi'': 1073741824.0, ''Ti'': 1099511627776.0,
            ''Pi'': 1125899906842624.0}[self.spec.storage.data.size.find(''[a-zA-Z]*$'')])
            >= (type(oldSelf.spec.storage.data.size) == int ? double(oldSelf.spec.storage.data.size)
            : double(oldSelf.spec.storage.data.size.find(''^[0-9.]+'')) * {"": 1.0,
            ''k'': 1e3, ''M'': 1e6, ''G'': 1e9, ''T'': 1e12, ''P'': 1e15, ''Ki'':
            1024.0, ''Mi'': 1048576.0, ''Gi'': 1073741824.0, ''Ti'': 1099511627776.0,
            ''Pi'': 1125899906842624.0}[oldSelf.spec.storage.data.size.find(''[a-zA-Z]*$'')])'
        - message: storage.data.paths can only be appended once nodes have started,
            and a single volume must become the first path, /data/data; to stop writing
            to a path, mark it readOnly
          rule: '!(has(oldSelf.status) && has(oldSelf.status.clusterId)) || !has(self.spec.storage)
            || !has(oldSelf.spec.storage) || oldSelf.spec.storage.replicas == 0 ||
            !has(self.spec.storage.data) || !has(oldSelf.spec.storage.data) || (has(oldSelf.spec.storage.data.paths)
            ? has(self.spec.storage.data.paths) && size(self.spec.storage.data.paths)
            >= size(oldSelf.spec.storage.data.paths) && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31].all(i,
            i >= size(oldSelf.spec.storage.data.paths) || [self.spec.storage.data.paths[i].path]
            == [oldSelf.spec.storage.data.paths[i].path]) : !has(self.spec.storage.data.paths)
            || self.spec.storage.data.paths[0].path == ''/data/data'')'
        - message: storage.data.paths[].volume.type is immutable, because the volume's
            data would be lost, and an added path cannot be an EmptyDir
          rule: '!(has(oldSelf.status) && has(oldSelf.status.clusterId)) || !has(self.spec.storage)
            || !has(oldSelf.spec.storage) || oldSelf.spec.storage.replicas == 0 ||
            !has(self.spec.storage.data) || !has(oldSelf.spec.storage.data) || !has(self.spec.storage.data.paths)
            || self.spec.storage.data.paths.all(p, (has(p.volume.type) && p.volume.type
            == ''EmptyDir'') == (has(oldSelf.spec.storage.data.paths) && oldSelf.spec.storage.data.paths.exists(q,
            p.path == q.path && has(q.volume.type) && q.volume.type == ''EmptyDir'')))'
        - message: storage.claimNames is immutable, because the nodes would start
            on empty PVCs
          rule: '!(has(oldSelf.status) && (has(oldSelf.status.layoutVersion) || has(oldSelf.status.layoutChange)))
            || !has(self.spec.storage) || !has(oldSelf.spec.storage) || has(self.spec.storage.claimNames)
            == has(oldSelf.spec.storage.claimNames) && (!has(self.spec.storage.claimNames)
            || self.spec.storage.claimNames == oldSelf.spec.storage.claimNames)'
        - message: name must be at most 41 characters, so that the names and labels
            derived from it fit in 63
          rule: size(self.metadata.name) <= 41
        - message: name must start with a letter and contain no dots, because it is
            used as a Service name
          rule: self.metadata.name.matches('^[a-z][-a-z0-9]*$')
        - message: during a drain, a cluster cannot be suspended, join or leave a
            federation, or change its consistencyMode, layoutPolicy or rpcTimeout;
            wait until status.storageDrain is cleared, or cancel the drain by restoring
            storage.replicas, by selecting the Node for its pool again, or by removing
            the garage.rajsingh.info/drain annotation
          rule: '!(has(oldSelf.status) && has(oldSelf.status.storageDrain)) || self.spec.replication.consistencyMode
            == oldSelf.spec.replication.consistencyMode && (has(self.spec.network)
            && has(self.spec.network.rpcTimeout) ? self.spec.network.rpcTimeout :
            ''unset'') == (has(oldSelf.spec.network) && has(oldSelf.spec.network.rpcTimeout)
            ? oldSelf.spec.network.rpcTimeout : ''unset'') && (has(self.spec.storage)
            && has(self.spec.storage.defaultGroupLayoutPolicy) ? self.spec.storage.defaultGroupLayoutPolicy
            : has(self.spec.storage) && has(self.spec.storage.layoutPolicy) ? self.spec.storage.layoutPolicy
            : self.spec.layoutPolicy) == (has(oldSelf.spec.storage) && has(oldSelf.spec.storage.defaultGroupLayoutPolicy)
            ? oldSelf.spec.storage.defaultGroupLayoutPolicy : has(oldSelf.spec.storage)
            && has(oldSelf.spec.storage.layoutPolicy) ? oldSelf.spec.storage.layoutPolicy
            : oldSelf.spec.layoutPolicy) && (has(self.spec.remoteClusters) && has(self.spec.zone)
            && self.spec.remoteClusters.exists(r, r.zone != self.spec.zone)) == (has(oldSelf.spec.remoteClusters)
            && has(oldSelf.spec.zone) && oldSelf.spec.remoteClusters.exists(r, r.zone
            != oldSelf.spec.zone)) && (!(has(self.spec.maintenance) && has(self.spec.maintenance.suspended)
            && self.spec.maintenance.suspended) || (has(oldSelf.spec.maintenance)
            && has(oldSelf.spec.maintenance.suspended) && oldSelf.spec.maintenance.suspended))'
        - message: storage.replicas can decrease only when StorageRolloutReady is
            True, status.health.healthy is true and replication.consistencyMode is
            consistent, unless it returns to status.readyMembership.replicas
          rule: '!has(self.spec.storage) || self.spec.storage.replicas >= oldSelf.spec.storage.replicas
            || !has(oldSelf.status) || !has(oldSelf.status.layoutVersion) || has(oldSelf.status.storageDrain)
            || has(oldSelf.status.readyMembership) && self.spec.storage.replicas >=
            oldSelf.status.readyMembership.replicas || (self.spec.replication.consistencyMode
            == ''consistent'' && has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c,
            c.type == ''StorageRolloutReady'' && c.status == ''True'') && has(oldSelf.status.health)
            && has(oldSelf.status.health.healthy) && oldSelf.status.health.healthy)'
        - message: a cluster cannot be suspended during a metadata repair or the recovery
            from a loss; finish it with the steps in status.waits, and use storage.podDisruptionBudget
            if a Pod must be evicted before that
          rule: '!(has(self.spec.maintenance) && has(self.spec.maintenance.suspended)
            && self.spec.maintenance.suspended) || (has(oldSelf.spec.maintenance)
            && has(oldSelf.spec.maintenance.suspended) && oldSelf.spec.maintenance.suspended)
            || !has(oldSelf.status) || (!has(oldSelf.status.lostNodes) || oldSelf.status.lostNodes.all(n,
            n.step == ''Completed'')) && (!has(oldSelf.status.conditions) || !oldSelf.status.conditions.exists(c,
            c.reason in [''Recovering'', ''RepairingMetadata'']))'
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.scaleSelector
        specReplicasPath: .spec.storage.replicas
        statusReplicasPath: .status.scaleReplicas
      status: {}
