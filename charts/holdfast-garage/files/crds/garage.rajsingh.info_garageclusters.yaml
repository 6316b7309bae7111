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
    - jsonPath: .status.readyReplicas
      name: Ready
      type: integer
    - jsonPath: .spec.zone
      name: Zone
      type: string
    - jsonPath: .status.phase
      name: Phase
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
        description: 'GarageCluster is one Garage store: its storage nodes, their
          settings, and the layout that they share.'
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
            description: spec is the wanted state.
            properties:
              admin:
                description: |-
                  admin is the listener of the Admin API, which is always there. Its port cannot change; any other change restarts the nodes one
                  at a time.
                properties:
                  adminTokenSecretRef:
                    description: |-
                      adminTokenSecretRef is the token that opens the Admin API, of 1 to 512 letters, digits, -, _ and ~, in the key admin-token when
                      none is given; the controller makes one when unset. Another token restarts the nodes one at a time.
                    properties:
                      key:
                        description: key is the key in it. When unset it is rpc-secret,
                          admin-token or metrics-token, after what is referred to.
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
                    description: bindAddress is 0.0.0.0 or [::] with a port, and goes
                      before bindPort; [::] and bindPort when unset.
                    maxLength: 13
                    minLength: 6
                    pattern: ^(0\.0\.0\.0|\[::\]):[1-9][0-9]{0,4}$
                    type: string
                  bindPort:
                    default: 3903
                    description: bindPort is the port, 1 to 65535; 3903 when unset.
                      It cannot change.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  metricsRequireToken:
                    description: |-
                      metricsRequireToken closes /metrics to those without a token; false when unset. A change restarts the nodes one at a
                      time.
                    type: boolean
                  metricsTokenSecretRef:
                    description: |-
                      metricsTokenSecretRef is the token that opens /metrics besides the admin token, of 1 to 512 letters, digits, -, _ and ~, in the
                      key metrics-token when none is given; there is none when unset. Another token restarts the nodes one at a time.
                    properties:
                      key:
                        description: key is the key in it. When unset it is rpc-secret,
                          admin-token or metrics-token, after what is referred to.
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
                      traceSink is the URL of an OpenTelemetry collector that traces are sent to; none are when unset. A change restarts
                      the nodes one at a time.
                    maxLength: 512
                    minLength: 1
                    pattern: ^https?://[^\s"\\]+$
                    type: string
                type: object
              blocks:
                description: blocks is about the blocks that objects are cut into.
                  A change restarts the nodes one at a time.
                minProperties: 1
                properties:
                  compressionLevel:
                    description: compressionLevel is none, or the level of zstd from
                      -99 to 22; 1 when unset, and zstd's own when 0.
                    maxLength: 4
                    minLength: 1
                    pattern: ^(none|0|-?[1-9][0-9]*)$
                    type: string
                    x-kubernetes-validations:
                    - message: give none, or a level from -99 to 22
                      rule: '!self.matches(''^-?[0-9]+$'') || (int(self) >= -99 &&
                        int(self) <= 22)'
                  disableScrub:
                    description: disableScrub stops nodes from reading all their blocks
                      from time to time to find broken ones; false when unset.
                    type: boolean
                  maxConcurrentReads:
                    description: maxConcurrentReads is how many blocks a node reads
                      at a time; 16 when unset. It needs Garage 2.1.
                    format: int32
                    maximum: 65536
                    minimum: 1
                    type: integer
                  maxConcurrentWritesPerRequest:
                    description: maxConcurrentWritesPerRequest is how many blocks
                      of one request a node writes at a time; 3 when unset. It needs
                      Garage 2.2.
                    format: int32
                    maximum: 65536
                    minimum: 1
                    type: integer
                  ramBufferMax:
                    description: ramBufferMax is the most memory for blocks on their
                      way to other nodes, in bytes, written as size is; 256Mi when
                      unset.
                    maxLength: 20
                    minLength: 1
                    pattern: ^[1-9][0-9]{0,9}(\.[0-9]{1,3})?([kMG]|[KMG]i)?$
                    type: string
                  size:
                    description: 'size is the size of the blocks of new objects, in
                      bytes: a number with k, M, G or Ki, Mi, Gi; 1Mi when unset.'
                    maxLength: 20
                    minLength: 1
                    pattern: ^[1-9][0-9]{0,9}(\.[0-9]{1,3})?([kMG]|[KMG]i)?$
                    type: string
                  useLocalTZ:
                    description: useLocalTZ has lifecycle rules begin their days in
                      the node's own time zone; false, which is UTC, when unset.
                    type: boolean
                type: object
              database:
                description: database is the engine of each node's metadata.
                properties:
                  engine:
                    default: lmdb
                    description: |-
                      engine is lmdb, which it is when unset, sqlite or fjall. fjall needs Garage 2.1 and is experimental; a node that runs it is
                      not drained. It is chosen when the GarageCluster is made, and stays.
                    enum:
                    - lmdb
                    - sqlite
                    - fjall
                    type: string
                  fjallBlockCacheSize:
                    description: |-
                      fjallBlockCacheSize is the memory of Fjall's cache, in bytes, written as lmdbMapSize is; Fjall's own when unset. A change
                      restarts the nodes one at a time.
                    maxLength: 20
                    minLength: 1
                    pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                    type: string
                  lmdbMapSize:
                    description: |-
                      lmdbMapSize is the most that an LMDB database may grow to, in bytes: a number with k, M, G, T, P or Ki, Mi, Gi, Ti, Pi; 1Ti when
                      unset. A change restarts the nodes one at a time.
                    maxLength: 20
                    minLength: 1
                    pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                    type: string
                type: object
                x-kubernetes-validations:
                - message: fjallBlockCacheSize is for engine fjall; drop it
                  rule: '!has(self.fjallBlockCacheSize) || self.engine == ''fjall'''
                - message: lmdbMapSize is for engine lmdb; drop it
                  rule: '!has(self.lmdbMapSize) || self.engine == ''lmdb'''
              defaultNodeTags:
                description: |-
                  defaultNodeTags are tags that every node's role in the layout carries besides the controller's own, at most 32. They
                  may change.
                items:
                  maxLength: 128
                  minLength: 1
                  type: string
                maxItems: 32
                type: array
                x-kubernetes-list-type: set
                x-kubernetes-validations:
                - message: 'tags that begin with cluster:, cluster-uid:, tier:, rpc-address:,
                    node-local-pool: or kubernetes-node: are the controller''s own;
                    name the tag otherwise'
                  rule: self.all(t, !['cluster:', 'cluster-uid:', 'tier:', 'rpc-address:',
                    'node-local-pool:', 'kubernetes-node:'].exists(p, t.startsWith(p)))
              deletionPolicy:
                description: |-
                  deletionPolicy says what becomes of the store when the GarageCluster is deleted: with Destroy, which it is when unset, its nodes
                  stop and go, and claims are kept or deleted as storage.pvcRetentionPolicy.whenDeleted says. Buckets are not looked at.
                enum:
                - Destroy
                type: string
              image:
                description: |-
                  image is Garage's image with its tag or digest; it goes before imageRepository. The controller's default when both
                  are unset. A change restarts the nodes one at a time.
                maxLength: 512
                minLength: 1
                pattern: ^[A-Za-z0-9][A-Za-z0-9._/:@+-]*$
                type: string
              imagePullPolicy:
                default: IfNotPresent
                description: |-
                  imagePullPolicy is when a kubelet pulls the image; IfNotPresent when unset. A change restarts the nodes one at a
                  time.
                enum:
                - Always
                - IfNotPresent
                - Never
                type: string
              imagePullSecrets:
                description: |-
                  imagePullSecrets are Secrets of the namespace with which the image is pulled, at most 16. A change restarts the
                  nodes one at a time.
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
                  imageRepository is Garage's image without tag and digest, such as dxflrs/garage; those are the ones of the controller's default
                  image. A change restarts the nodes one at a time.
                maxLength: 255
                minLength: 1
                pattern: ^([a-z0-9]+([.-][a-z0-9]+)*(:[0-9]+)?/)?[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*$
                type: string
              k2vApi:
                description: k2vApi turns the K2V listener on; without it there is
                  none. A change restarts the nodes one at a time.
                properties:
                  bindAddress:
                    description: bindAddress is 0.0.0.0 or [::] with a port, and goes
                      before bindPort; [::] and bindPort when unset.
                    maxLength: 13
                    minLength: 6
                    pattern: ^(0\.0\.0\.0|\[::\]):[1-9][0-9]{0,4}$
                    type: string
                  bindPort:
                    default: 3904
                    description: bindPort is the port, 1 to 65535; 3904 when unset.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                type: object
              layoutManagement:
                description: layoutManagement is about changes of the layout.
                minProperties: 1
                properties:
                  drain:
                    description: drain is about taking nodes away.
                    properties:
                      unverifiedPeersPolicy:
                        default: Block
                        description: |-
                          unverifiedPeersPolicy says what a drain does about nodes whose configuration and process the controller cannot see: Block,
                          which it is when unset, refuses it, AssumeConsistent takes the user's word for them. It may change.
                        enum:
                        - Block
                        - AssumeConsistent
                        type: string
                    type: object
                type: object
              layoutPolicy:
                default: Auto
                description: |-
                  layoutPolicy says who makes the GarageNodes: with Auto, the default, the controller makes storage.replicas of
                  them, with Manual users make each. storage.layoutPolicy goes before it. Auto may become Manual, and then the
                  GarageNodes stay; Manual stays.
                enum:
                - Auto
                - Manual
                type: string
                x-kubernetes-validations:
                - message: 'layoutPolicy cannot go back from Manual to Auto: the GarageNodes
                    are somebody else''s by now; keep Manual, or make a new GarageCluster'
                  rule: self == oldSelf || oldSelf != 'Manual'
              logging:
                description: logging is what the nodes log and where to. A change
                  restarts them one at a time.
                minProperties: 1
                properties:
                  journald:
                    description: journald sends the log to journald; false when unset.
                    type: boolean
                  level:
                    description: level is the filter of the log as RUST_LOG has it,
                      such as garage=debug; garage=info when unset.
                    maxLength: 255
                    minLength: 1
                    type: string
                  syslog:
                    description: syslog sends the log to syslog; false when unset.
                    type: boolean
                type: object
              maintenance:
                description: maintenance stops the controller from changing anything
                  but a deletion. How the nodes are it still says. It may change at
                  any time.
                minProperties: 1
                properties:
                  suspended:
                    description: |-
                      suspended stops the controller from changing anything here but a deletion; false when unset. It may change at any time, that of a
                      GarageCluster but while a node is being taken away.
                    type: boolean
                type: object
              network:
                description: network is how nodes reach each other, and the Service
                  that clients use.
                properties:
                  bootstrapPeers:
                    description: |-
                      bootstrapPeers are further nodes to look for, as id@host:port, at most 256. Host names are looked up again every minute. A
                      change restarts the nodes one at a time.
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
                      rpcBindAddress is 0.0.0.0 or [::] with a port, and goes before rpcBindPort; [::] and rpcBindPort when unset. A change
                      restarts the nodes one at a time.
                    maxLength: 13
                    minLength: 6
                    pattern: ^(0\.0\.0\.0|\[::\]):[1-9][0-9]{0,4}$
                    type: string
                  rpcBindOutgoing:
                    description: |-
                      rpcBindOutgoing has a node's own connections begin at the address of rpcBindAddress; false when unset. A change
                      restarts the nodes one at a time.
                    type: boolean
                  rpcBindPort:
                    default: 3901
                    description: |-
                      rpcBindPort is the port on which nodes speak with each other, 1 to 65535; 3901 when unset. A change restarts the nodes
                      one at a time.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  rpcPingTimeout:
                    description: |-
                      rpcPingTimeout is how long a node waits for a ping's answer, as a duration of at least 1ms; 10s when unset. A change
                      restarts the nodes one at a time.
                    maxLength: 32
                    minLength: 2
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ns|us|ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: give at least 1ms and at most 24h
                      rule: duration(self) >= duration('1ms') && duration(self) <=
                        duration('24h')
                  rpcPublicAddr:
                    description: |-
                      rpcPublicAddr is the host:port under which every node is reached, for stores with one node here; storage.rpcPublicAddr
                      and a GarageNode's own go before it. A change restarts the nodes one at a time.
                    maxLength: 262
                    minLength: 3
                    pattern: ^(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):[0-9]{1,5}$
                    type: string
                  rpcPublicAddrSubnet:
                    description: |-
                      rpcPublicAddrSubnet is a range (10.0.0.0/8) from which a node picks one of its own addresses to be reached under, where
                      no rpcPublicAddr is given. A change restarts the nodes one at a time.
                    maxLength: 49
                    minLength: 4
                    pattern: ^[0-9A-Fa-f:.]+/[0-9]{1,3}$
                    type: string
                  rpcSecretRef:
                    description: |-
                      rpcSecretRef is the secret that all nodes of a store share, 64 hexadecimal digits, in the key rpc-secret when none is
                      given; the controller makes one when unset. It is chosen when the GarageCluster is made, and stays.
                    properties:
                      key:
                        description: key is the key in it. When unset it is rpc-secret,
                          admin-token or metrics-token, after what is referred to.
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
                      rpcTimeout is how long a node waits for another's answer, as a duration of at least 1ms; 5m when unset. A longer one
                      makes a drain wait longer. A change restarts the nodes one at a time.
                    maxLength: 32
                    minLength: 2
                    pattern: ^([0-9]{1,9}(\.[0-9]{1,9})?(ns|us|ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: give at least 1ms and at most 24h
                      rule: duration(self) >= duration('1ms') && duration(self) <=
                        duration('24h')
                  service:
                    description: service is the Service that clients use, which has
                      the GarageCluster's name. All of it may change, and restarts
                      nothing.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: annotations are the Service's, at most 64.
                        maxProperties: 64
                        type: object
                      externalTrafficPolicy:
                        description: |-
                          externalTrafficPolicy is Cluster, or Local, with which a Kubernetes node sends requests to its own Pods alone and they see the
                          client's address; Cluster when unset. For type NodePort or LoadBalancer.
                        enum:
                        - Cluster
                        - Local
                        type: string
                      labels:
                        additionalProperties:
                          type: string
                        description: labels are the Service's besides the controller's
                          own, at most 64.
                        maxProperties: 64
                        type: object
                      loadBalancerIP:
                        description: loadBalancerIP is the IP address to ask the load
                          balancer for; one of its own choice when unset.
                        maxLength: 45
                        minLength: 2
                        pattern: ^[0-9A-Fa-f:.]+$
                        type: string
                      loadBalancerSourceRanges:
                        description: loadBalancerSourceRanges are the address ranges
                          that the load balancer admits, at most 64; all when unset.
                        items:
                          maxLength: 49
                          minLength: 4
                          pattern: ^[0-9A-Fa-f:.]+/[0-9]{1,3}$
                          type: string
                        maxItems: 64
                        type: array
                        x-kubernetes-list-type: set
                      type:
                        default: ClusterIP
                        description: type is ClusterIP, which it is when unset, NodePort
                          or LoadBalancer.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: externalTrafficPolicy is for type LoadBalancer or NodePort;
                        drop it, or change type
                      rule: '!has(self.externalTrafficPolicy) || self.type != ''ClusterIP'''
                    - message: loadBalancerIP and loadBalancerSourceRanges are for
                        type LoadBalancer; drop them, or change type
                      rule: '!(has(self.loadBalancerIP) || has(self.loadBalancerSourceRanges))
                        || self.type == ''LoadBalancer'''
                type: object
              replication:
                default:
                  factor: 3
                description: replication says how many copies there are and where.
                minProperties: 1
                properties:
                  consistencyMode:
                    default: consistent
                    description: |-
                      consistencyMode is consistent, which it is when unset, degraded or dangerous. With the latter two fewer copies have to
                      answer, and no node is drained. A change restarts the nodes one at a time.
                    enum:
                    - consistent
                    - degraded
                    - dangerous
                    type: string
                  factor:
                    default: 3
                    description: factor is the number of copies, 1 to 7; 3 when unset.
                      It is chosen when the GarageCluster is made, and stays.
                    format: int32
                    maximum: 7
                    minimum: 1
                    type: integer
                    x-kubernetes-validations:
                    - message: 'replication.factor cannot change: Garage nodes with
                        different factors refuse each other; put the old one back,
                        or make a new GarageCluster and copy the buckets over'
                      rule: self == oldSelf
                  zoneRedundancyMinZones:
                    description: zoneRedundancyMinZones is the number of zones that
                      every object has to be in, 1 to 7. A change moves data.
                    format: int32
                    maximum: 7
                    minimum: 1
                    type: integer
                  zoneRedundancyMode:
                    description: |-
                      zoneRedundancyMode is Maximum, over as many zones as there are, or AtLeast, over zoneRedundancyMinZones; Garage's own,
                      which is Maximum, when unset. A change moves data.
                    enum:
                    - Maximum
                    - AtLeast
                    type: string
                type: object
                x-kubernetes-validations:
                - message: zoneRedundancyMinZones belongs to zoneRedundancyMode AtLeast,
                    and that needs it; give both, or drop both
                  rule: (has(self.zoneRedundancyMode) && self.zoneRedundancyMode ==
                    'AtLeast') == has(self.zoneRedundancyMinZones)
                - message: 'zoneRedundancyMinZones cannot be above factor: there are
                    only so many copies'
                  rule: '!has(self.zoneRedundancyMinZones) || self.zoneRedundancyMinZones
                    <= self.factor'
              s3Api:
                description: s3Api is the S3 listener, which is always there. A change
                  restarts the nodes one at a time.
                properties:
                  bindAddress:
                    description: |-
                      bindAddress is 0.0.0.0 or [::] with a port, and goes before bindPort; [::] and bindPort when unset. A change restarts
                      the nodes one at a time.
                    maxLength: 13
                    minLength: 6
                    pattern: ^(0\.0\.0\.0|\[::\]):[1-9][0-9]{0,4}$
                    type: string
                  bindPort:
                    default: 3900
                    description: bindPort is the port, 1 to 65535; 3900 when unset.
                      A change restarts the nodes one at a time.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  region:
                    default: garage
                    description: region is the region that clients sign for; garage
                      when unset. A change restarts the nodes one at a time.
                    maxLength: 63
                    minLength: 1
                    pattern: ^[A-Za-z0-9][A-Za-z0-9._-]*$
                    type: string
                  rootDomain:
                    description: |-
                      rootDomain is the domain under which a bucket's name is a host name, with or without the dot before it; without it
                      buckets are only reached by path. A change restarts the nodes one at a time.
                    maxLength: 253
                    minLength: 1
                    pattern: ^\.?[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$
                    type: string
                type: object
              security:
                description: security are settings that loosen Garage's own checks.
                  A change restarts the nodes one at a time.
                minProperties: 1
                properties:
                  allowInsecureSecretPermissions:
                    description: |-
                      allowInsecureSecretPermissions has Garage read files with secrets that others could read, too; false when unset. The
                      controller's own secrets are no files.
                    type: boolean
                  allowPunycode:
                    description: allowPunycode admits names of buckets that look like
                      other ones; false when unset.
                    type: boolean
                type: object
              serviceAccountName:
                description: |-
                  serviceAccountName is the ServiceAccount of the Pods, the namespace's default one when unset. Its token is not
                  mounted. A change restarts the nodes one at a time.
                maxLength: 253
                minLength: 1
                type: string
              storage:
                description: storage are the nodes that hold data.
                properties:
                  affinity:
                    description: affinity is the Pods'; when unset they prefer Kubernetes
                      nodes that have none of them. A change restarts nodes.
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
                      capacityReservePercent is how much of the data volumes a node's role in the layout leaves free, in percent, 0 to 50;
                      0 when unset. A change moves data.
                    format: int32
                    maximum: 50
                    minimum: 0
                    type: integer
                  containerSecurityContext:
                    description: |-
                      containerSecurityContext replaces the container's whole one, which is no more privileges, none of the capabilities, and
                      a root file system that is only read. A change restarts nodes.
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
                      data is where each node keeps the blocks of objects. Needed while replicas is above 0 and nodes are made by the controller. Once
                      there are nodes, sizes may grow, and capacity and readOnly of a path may change.
                    properties:
                      accessModes:
                        description: accessModes are the claim's; [ReadWriteOnce]
                          when unset. They cannot change once there are nodes.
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
                        description: annotations are the claim's, at most 64. They
                          cannot change once there are nodes.
                        maxProperties: 64
                        type: object
                      labels:
                        additionalProperties:
                          type: string
                        description: labels are the claim's besides the controller's
                          own, at most 64. They cannot change once there are nodes.
                        maxProperties: 64
                        type: object
                      paths:
                        description: |-
                          paths are one volume for each disk, at most 32, in place of size. A node's role takes the sum of their capacities. Paths
                          cannot be added, moved or removed once there are nodes.
                        items:
                          description: DataPath is one of several disks of a node.
                          properties:
                            capacity:
                              description: |-
                                capacity is how much of the disk Garage counts with, in bytes, written as volume.size is; that when unset. It
                                weighs the disks of a node against each other, and adds to the role's capacity. It may change, which moves data.
                              maxLength: 20
                              minLength: 1
                              pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                              type: string
                            path:
                              description: |-
                                path is where the disk is in the container: absolute, without . or .., and not in or above /data/metadata, /etc/garage
                                or /secrets. It is the disk's identity and cannot change.
                              maxLength: 255
                              minLength: 2
                              pattern: ^(/[A-Za-z0-9._@%+=,-]+)+$
                              type: string
                              x-kubernetes-validations:
                              - message: a path has no parts . or ..
                                rule: '!self.split(''/'').exists(s, s == ''.'' ||
                                  s == ''..'')'
                              - message: the path is in the way of /data/metadata,
                                  /etc/garage or /secrets, which have other contents;
                                  choose one such as /data/hdd1
                                rule: '[''/data/metadata/'', ''/etc/garage/'', ''/secrets/''].all(r,
                                  !r.startsWith(self + ''/'') && !(self + ''/'').startsWith(r))'
                            readOnly:
                              description: readOnly has Garage read from the disk
                                and write to the others; false when unset. It may
                                change.
                              type: boolean
                            volume:
                              description: volume is the disk. Only its size may change,
                                and only grow.
                              minProperties: 1
                              properties:
                                accessModes:
                                  description: accessModes are the claim's; [ReadWriteOnce]
                                    when unset. They cannot change once there are
                                    nodes.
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
                                  description: annotations are the claim's, at most
                                    64. They cannot change once there are nodes.
                                  maxProperties: 64
                                  type: object
                                labels:
                                  additionalProperties:
                                    type: string
                                  description: labels are the claim's besides the
                                    controller's own, at most 64. They cannot change
                                    once there are nodes.
                                  maxProperties: 64
                                  type: object
                                selector:
                                  description: selector chooses among volumes that
                                    exist. It cannot change once there are nodes.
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
                                    size is the claim's size in bytes: a number with k, M, G, T, P or Ki, Mi, Gi, Ti, Pi. It may grow, where the storage class can. A
                                    node's role in the layout takes its capacity from the size of its data, so that a larger one moves data; of an EmptyDir the size
                                    is used for nothing else.
                                  maxLength: 20
                                  minLength: 1
                                  pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                                  type: string
                                  x-kubernetes-validations:
                                  - message: 'size can only grow: a claim does not
                                      shrink; put the old size back, or move the data
                                      to nodes with smaller volumes'
                                    rule: 'double(self.find(''^[0-9.]+'')) * {'''':
                                      1.0, ''k'': 1e3, ''M'': 1e6, ''G'': 1e9, ''T'':
                                      1e12, ''P'': 1e15, ''Ki'': 1024.0, ''Mi'': 1048576.0,
                                      ''Gi'': 1073741824.0, ''Ti'': 1099511627776.0,
                                      ''Pi'': 1125899906842624.0}[self.find(''[a-zA-Z]*$'')]
                                      >= double(oldSelf.find(''^[0-9.]+'')) * {'''':
                                      1.0, ''k'': 1e3, ''M'': 1e6, ''G'': 1e9, ''T'':
                                      1e12, ''P'': 1e15, ''Ki'': 1024.0, ''Mi'': 1048576.0,
                                      ''Gi'': 1073741824.0, ''Ti'': 1099511627776.0,
                                      ''Pi'': 1125899906842624.0}[oldSelf.find(''[a-zA-Z]*$'')]'
                                storageClassName:
                                  description: |-
                                    storageClassName is the claim's; the Kubernetes cluster's default class when unset. It cannot change once there are
                                    nodes.
                                  maxLength: 253
                                  type: string
                                type:
                                  description: type is PersistentVolumeClaim, which
                                    it is when unset, or EmptyDir. It cannot change
                                    once there are nodes.
                                  enum:
                                  - PersistentVolumeClaim
                                  - EmptyDir
                                  type: string
                              type: object
                              x-kubernetes-validations:
                              - message: 'a disk''s type cannot change: what is on
                                  it would be lost'
                                rule: '(has(self.type) ? self.type : '''') == (has(oldSelf.type)
                                  ? oldSelf.type : '''')'
                              - message: 'storageClassName, accessModes, selector,
                                  labels and annotations cannot change: a claim that
                                  exists does not; only size may grow'
                                rule: has(self.storageClassName) == has(oldSelf.storageClassName)
                                  && (!has(self.storageClassName) || self.storageClassName
                                  == oldSelf.storageClassName) && has(self.accessModes)
                                  == has(oldSelf.accessModes) && (!has(self.accessModes)
                                  || self.accessModes == oldSelf.accessModes) && has(self.selector)
                                  == has(oldSelf.selector) && (!has(self.selector)
                                  || self.selector == oldSelf.selector) && has(self.labels)
                                  == has(oldSelf.labels) && (!has(self.labels) ||
                                  self.labels == oldSelf.labels) && has(self.annotations)
                                  == has(oldSelf.annotations) && (!has(self.annotations)
                                  || self.annotations == oldSelf.annotations)
                              - message: a disk needs a size; give volume.size, such
                                  as 1Ti
                                rule: has(self.size)
                              - message: a claim needs a size; give size, such as
                                  100Gi
                                rule: has(self.type) && self.type == 'EmptyDir' ||
                                  has(self.size)
                              - message: 'storageClassName, selector, accessModes,
                                  labels and annotations are of claims; drop them,
                                  or type: EmptyDir'
                                rule: '!has(self.type) || self.type != ''EmptyDir''
                                  || !(has(self.storageClassName) || has(self.selector)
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
                        - message: 'Garage needs a path that it can write to: leave
                            at least one without readOnly'
                          rule: self.exists(p, !has(p.readOnly) || !p.readOnly)
                        - message: 'a path cannot lie inside another: each is a disk
                            of its own'
                          rule: self.all(p, self.all(q, p.path == q.path || !q.path.startsWith(p.path
                            + '/')))
                      selector:
                        description: selector chooses among volumes that exist. It
                          cannot change once there are nodes.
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
                          size is the claim's size in bytes: a number with k, M, G, T, P or Ki, Mi, Gi, Ti, Pi. It may grow, where the storage class can. A
                          node's role in the layout takes its capacity from the size of its data, so that a larger one moves data; of an EmptyDir the size
                          is used for nothing else.
                        maxLength: 20
                        minLength: 1
                        pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                        type: string
                        x-kubernetes-validations:
                        - message: 'size can only grow: a claim does not shrink; put
                            the old size back, or move the data to nodes with smaller
                            volumes'
                          rule: 'double(self.find(''^[0-9.]+'')) * {'''': 1.0, ''k'':
                            1e3, ''M'': 1e6, ''G'': 1e9, ''T'': 1e12, ''P'': 1e15,
                            ''Ki'': 1024.0, ''Mi'': 1048576.0, ''Gi'': 1073741824.0,
                            ''Ti'': 1099511627776.0, ''Pi'': 1125899906842624.0}[self.find(''[a-zA-Z]*$'')]
                            >= double(oldSelf.find(''^[0-9.]+'')) * {'''': 1.0, ''k'':
                            1e3, ''M'': 1e6, ''G'': 1e9, ''T'': 1e12, ''P'': 1e15,
                            ''Ki'': 1024.0, ''Mi'': 1048576.0, ''Gi'': 1073741824.0,
                            ''Ti'': 1099511627776.0, ''Pi'': 1125899906842624.0}[oldSelf.find(''[a-zA-Z]*$'')]'
                      storageClassName:
                        description: |-
                          storageClassName is the claim's; the Kubernetes cluster's default class when unset. It cannot change once there are
                          nodes.
                        maxLength: 253
                        type: string
                      type:
                        description: type is PersistentVolumeClaim, which it is when
                          unset, or EmptyDir. It cannot change once there are nodes.
                        enum:
                        - PersistentVolumeClaim
                        - EmptyDir
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: give either size, for one volume, or paths, for several;
                        not both and not neither
                      rule: has(self.paths) != has(self.size)
                    - message: 'with paths each path has a volume of its own: move
                        type, storageClassName, selector, accessModes, labels and
                        annotations to paths[].volume'
                      rule: '!has(self.paths) || !(has(self.type) || has(self.storageClassName)
                        || has(self.selector) || has(self.accessModes) || has(self.labels)
                        || has(self.annotations))'
                    - message: 'storageClassName, selector, accessModes, labels and
                        annotations are of claims; drop them, or type: EmptyDir'
                      rule: '!has(self.type) || self.type != ''EmptyDir'' || !(has(self.storageClassName)
                        || has(self.selector) || has(self.accessModes) || has(self.labels)
                        || has(self.annotations))'
                  dataFsync:
                    description: |-
                      dataFsync has blocks written through to their disk before a node answers; false when unset. A change restarts the nodes
                      one at a time.
                    type: boolean
                  env:
                    description: |-
                      env are further variables of the container garage, at most 256. The names by which it gets its configuration and
                      secrets are taken. A change restarts nodes.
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
                    - message: GARAGE_CONFIG_FILE, and GARAGE_RPC_SECRET, GARAGE_ADMIN_TOKEN
                        and GARAGE_METRICS_TOKEN with and without _FILE, are the controller's
                        own; use network.rpcSecretRef, admin.adminTokenSecretRef or
                        admin.metricsTokenSecretRef
                      rule: self.all(e, !(e.name in ['GARAGE_CONFIG_FILE', 'GARAGE_RPC_SECRET',
                        'GARAGE_RPC_SECRET_FILE', 'GARAGE_ADMIN_TOKEN', 'GARAGE_ADMIN_TOKEN_FILE',
                        'GARAGE_METRICS_TOKEN', 'GARAGE_METRICS_TOKEN_FILE']))
                  envFrom:
                    description: |-
                      envFrom are sources of further variables, at most 32, each with a prefix that keeps them apart from Garage's own. A
                      change restarts nodes.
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
                    - message: 'each needs a prefix with which no variable can begin
                        with GARAGE_, such as EXTRA_: the controller gives Garage
                        its secrets by those'
                      rule: self.all(e, has(e.prefix) && e.prefix != '' && !(e.prefix
                        in ['G', 'GA', 'GAR', 'GARA', 'GARAG', 'GARAGE']) && !e.prefix.startsWith('GARAGE_'))
                  layoutPolicy:
                    description: |-
                      layoutPolicy says who makes the GarageNodes: the controller with Auto, users with Manual; spec.layoutPolicy when unset. Auto may
                      become Manual, Manual stays.
                    enum:
                    - Auto
                    - Manual
                    type: string
                  metadata:
                    description: |-
                      metadata is where each node keeps its identity and its tables. Needed while replicas is above 0 and nodes are made
                      by the controller. Once there are nodes only its size may change, and only grow.
                    minProperties: 1
                    properties:
                      accessModes:
                        description: accessModes are the claim's; [ReadWriteOnce]
                          when unset. They cannot change once there are nodes.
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
                        description: annotations are the claim's, at most 64. They
                          cannot change once there are nodes.
                        maxProperties: 64
                        type: object
                      labels:
                        additionalProperties:
                          type: string
                        description: labels are the claim's besides the controller's
                          own, at most 64. They cannot change once there are nodes.
                        maxProperties: 64
                        type: object
                      selector:
                        description: selector chooses among volumes that exist. It
                          cannot change once there are nodes.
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
                          size is the claim's size in bytes: a number with k, M, G, T, P or Ki, Mi, Gi, Ti, Pi. It may grow, where the storage class can. A
                          node's role in the layout takes its capacity from the size of its data, so that a larger one moves data; of an EmptyDir the size
                          is used for nothing else.
                        maxLength: 20
                        minLength: 1
                        pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                        type: string
                        x-kubernetes-validations:
                        - message: 'size can only grow: a claim does not shrink; put
                            the old size back, or move the data to nodes with smaller
                            volumes'
                          rule: 'double(self.find(''^[0-9.]+'')) * {'''': 1.0, ''k'':
                            1e3, ''M'': 1e6, ''G'': 1e9, ''T'': 1e12, ''P'': 1e15,
                            ''Ki'': 1024.0, ''Mi'': 1048576.0, ''Gi'': 1073741824.0,
                            ''Ti'': 1099511627776.0, ''Pi'': 1125899906842624.0}[self.find(''[a-zA-Z]*$'')]
                            >= double(oldSelf.find(''^[0-9.]+'')) * {'''': 1.0, ''k'':
                            1e3, ''M'': 1e6, ''G'': 1e9, ''T'': 1e12, ''P'': 1e15,
                            ''Ki'': 1024.0, ''Mi'': 1048576.0, ''Gi'': 1073741824.0,
                            ''Ti'': 1099511627776.0, ''Pi'': 1125899906842624.0}[oldSelf.find(''[a-zA-Z]*$'')]'
                      storageClassName:
                        description: |-
                          storageClassName is the claim's; the Kubernetes cluster's default class when unset. It cannot change once there are
                          nodes.
                        maxLength: 253
                        type: string
                      type:
                        description: type is PersistentVolumeClaim, which it is when
                          unset, or EmptyDir. It cannot change once there are nodes.
                        enum:
                        - PersistentVolumeClaim
                        - EmptyDir
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: a claim needs a size; give size, such as 100Gi
                      rule: has(self.type) && self.type == 'EmptyDir' || has(self.size)
                    - message: 'storageClassName, selector, accessModes, labels and
                        annotations are of claims; drop them, or type: EmptyDir'
                      rule: '!has(self.type) || self.type != ''EmptyDir'' || !(has(self.storageClassName)
                        || has(self.selector) || has(self.accessModes) || has(self.labels)
                        || has(self.annotations))'
                  metadataAutoSnapshotInterval:
                    description: |-
                      metadataAutoSnapshotInterval is how often a node takes a snapshot of its database, as numbers with units (6h, 1d 12h),
                      at least 10m; never when unset. Garage keeps the newest two. A change restarts the nodes one at a time.
                    maxLength: 63
                    minLength: 2
                    pattern: ^(\d+(\.\d+)?\s*(ns|us|ms|s|m|h|d|w|M|y)\s*)+$
                    type: string
                  metadataFsync:
                    description: |-
                      metadataFsync has the database write through to its disk before it answers. Without it the database of a node whose machine loses its
                      power may be damaged. When unset it is true with a replication factor of 1 or 2, unless database.engine is fjall, which has no such
                      setting, and else false. A change restarts the nodes one at a time.
                    type: boolean
                  metadataSnapshotsDir:
                    description: |-
                      metadataSnapshotsDir is the folder for snapshots of the database, in the container and on one of the node's volumes;
                      /data/metadata/snapshots when unset. A change restarts the nodes one at a time.
                    maxLength: 255
                    minLength: 2
                    pattern: ^(/[A-Za-z0-9._@%+=,-]+)+$
                    type: string
                    x-kubernetes-validations:
                    - message: a path has no parts . or ..
                      rule: '!self.split(''/'').exists(s, s == ''.'' || s == ''..'')'
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: nodeSelector are labels of the Kubernetes nodes that
                      the Pods may run on, at most 64. A change restarts nodes.
                    maxProperties: 64
                    type: object
                  podAnnotations:
                    additionalProperties:
                      type: string
                    description: podAnnotations are annotations of the Pods, at most
                      64. A change restarts nodes.
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: annotations that begin with garage.rajsingh.info/ are
                        the controller's own; drop them
                      rule: self.all(k, !k.startsWith('garage.rajsingh.info/'))
                  podDisruptionBudget:
                    description: podDisruptionBudget is how many nodes evictions may
                      take at a time; one when unset. It may change.
                    properties:
                      enabled:
                        default: true
                        description: enabled is true when unset; false makes no PodDisruptionBudget.
                        type: boolean
                      maxUnavailable:
                        anyOf:
                        - type: integer
                        - type: string
                        description: maxUnavailable is how many nodes (1), or percent
                          of them (25%), may be away, in place of minAvailable.
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: give a number of nodes, or a percentage such as
                            50%
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^([0-9]|[1-9][0-9]|100)%$'')'
                      minAvailable:
                        anyOf:
                        - type: integer
                        - type: string
                        description: minAvailable is how many nodes (2), or percent
                          of them (50%), have to stay; all but one when unset and
                          there are several.
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: give a number of nodes, or a percentage such as
                            50%
                          rule: 'type(self) == int ? self >= 0 : self.matches(''^([0-9]|[1-9][0-9]|100)%$'')'
                    type: object
                    x-kubernetes-validations:
                    - message: minAvailable and maxUnavailable exclude each other;
                        drop one
                      rule: '!(has(self.minAvailable) && has(self.maxUnavailable))'
                  podLabels:
                    additionalProperties:
                      type: string
                    description: podLabels are labels of the Pods, at most 64. A change
                      restarts nodes.
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: labels that begin with garage.rajsingh.info/, and app.kubernetes.io/name,
                        instance, component and managed-by, are the controller's own;
                        drop them
                      rule: self.all(k, !k.startsWith('garage.rajsingh.info/') &&
                        !(k in ['app.kubernetes.io/name', 'app.kubernetes.io/instance',
                        'app.kubernetes.io/component', 'app.kubernetes.io/managed-by']))
                  priorityClassName:
                    description: priorityClassName is the Pods' priority class; the
                      Kubernetes cluster's default when unset. A change restarts nodes.
                    maxLength: 253
                    minLength: 1
                    type: string
                  pvcRetentionPolicy:
                    description: pvcRetentionPolicy says what becomes of claims whose
                      nodes go; they are kept when unset. It may change.
                    properties:
                      whenDeleted:
                        default: Retain
                        description: |-
                          whenDeleted is what becomes of a node's claims when its GarageNode or the GarageCluster is deleted; Retain when unset. It
                          may change.
                        enum:
                        - Retain
                        - Delete
                        type: string
                      whenScaled:
                        default: Retain
                        description: |-
                          whenScaled is what becomes of the claims of nodes that a smaller storage.replicas has taken away, once they are drained; Retain
                          when unset. It may change.
                        enum:
                        - Retain
                        - Delete
                        type: string
                    type: object
                  replicas:
                    default: 3
                    description: |-
                      replicas is the number of nodes that the controller makes, 0 to 50; 3 when unset. 0 is for a GarageCluster whose
                      nodes users make, from its beginning or with the layout policy Manual. More nodes are added one settled layout at a time; of fewer, the last one
                      goes first, once what it holds is elsewhere. Not looked at with the layout policy Manual.
                    format: int32
                    maximum: 50
                    minimum: 0
                    type: integer
                  resources:
                    description: resources are requests and limits of the container
                      garage; none when unset. A change restarts nodes.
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
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                          x-kubernetes-int-or-string: true
                        type: object
                    type: object
                  rpcPublicAddr:
                    description: |-
                      rpcPublicAddr is the host:port under which the other nodes reach a node; {ordinal} in it becomes the node's number. It
                      goes before network.rpcPublicAddr. Without it they use the Pod's address. A change restarts the nodes one at a time.
                    maxLength: 262
                    minLength: 3
                    pattern: ^(\[[0-9A-Fa-f:.]+\]|([A-Za-z0-9._-]|\{ordinal\})+):([0-9]|\{ordinal\})+$
                    type: string
                  securityContext:
                    description: |-
                      securityContext replaces the Pods' whole one, which is user, group and fsGroup 1000, not root, and the runtime's
                      seccomp profile. A change restarts nodes.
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
                    description: tolerations are the Pods', at most 64. A change restarts
                      nodes.
                    items:
                      properties:
                        effect:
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
                    description: topologySpreadConstraints are the Pods', at most
                      16. A change restarts nodes.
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
                          type: integer
                        minDomains:
                          format: int32
                          type: integer
                        nodeAffinityPolicy:
                          type: string
                        nodeTaintsPolicy:
                          type: string
                        topologyKey:
                          type: string
                        whenUnsatisfiable:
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
                - message: 'storage.metadata cannot be removed, and its type cannot
                    change, once there are nodes: they would lose who they are; put
                    it back, or make a new GarageCluster'
                  rule: 'oldSelf.replicas == 0 || !has(oldSelf.metadata) || (has(self.metadata)
                    && (has(self.metadata.type) ? self.metadata.type : ''-'') == (has(oldSelf.metadata.type)
                    ? oldSelf.metadata.type : ''-''))'
                - message: 'storageClassName, accessModes, selector, labels and annotations
                    of storage.metadata cannot change once there are nodes: claims
                    that exist do not change; only size may grow'
                  rule: oldSelf.replicas == 0 || !has(oldSelf.metadata) || !has(self.metadata)
                    || (has(self.metadata.storageClassName) == has(oldSelf.metadata.storageClassName)
                    && (!has(self.metadata.storageClassName) || self.metadata.storageClassName
                    == oldSelf.metadata.storageClassName) && has(self.metadata.accessModes)
                    == has(oldSelf.metadata.accessModes) && (!has(self.metadata.accessModes)
                    || self.metadata.accessModes == oldSelf.metadata.accessModes)
                    && has(self.metadata.selector) == has(oldSelf.metadata.selector)
                    && (!has(self.metadata.selector) || self.metadata.selector ==
                    oldSelf.metadata.selector) && has(self.metadata.labels) == has(oldSelf.metadata.labels)
                    && (!has(self.metadata.labels) || self.metadata.labels == oldSelf.metadata.labels)
                    && has(self.metadata.annotations) == has(oldSelf.metadata.annotations)
                    && (!has(self.metadata.annotations) || self.metadata.annotations
                    == oldSelf.metadata.annotations))
                - message: 'storage.data cannot be removed, and its type cannot change,
                    once there are nodes: they would lose what they hold; put it back,
                    or make a new GarageCluster'
                  rule: 'oldSelf.replicas == 0 || !has(oldSelf.data) || (has(self.data)
                    && (has(self.data.type) ? self.data.type : ''-'') == (has(oldSelf.data.type)
                    ? oldSelf.data.type : ''-''))'
                - message: 'storageClassName, accessModes, selector, labels and annotations
                    of storage.data cannot change once there are nodes: claims that
                    exist do not change; only size may grow'
                  rule: oldSelf.replicas == 0 || !has(oldSelf.data) || !has(self.data)
                    || (has(self.data.storageClassName) == has(oldSelf.data.storageClassName)
                    && (!has(self.data.storageClassName) || self.data.storageClassName
                    == oldSelf.data.storageClassName) && has(self.data.accessModes)
                    == has(oldSelf.data.accessModes) && (!has(self.data.accessModes)
                    || self.data.accessModes == oldSelf.data.accessModes) && has(self.data.selector)
                    == has(oldSelf.data.selector) && (!has(self.data.selector) ||
                    self.data.selector == oldSelf.data.selector) && has(self.data.labels)
                    == has(oldSelf.data.labels) && (!has(self.data.labels) || self.data.labels
                    == oldSelf.data.labels) && has(self.data.annotations) == has(oldSelf.data.annotations)
                    && (!has(self.data.annotations) || self.data.annotations == oldSelf.data.annotations))
                - message: 'storage.data.paths cannot be added, moved or removed once
                    there are nodes: a path is a disk''s identity; grow a size, mark
                    a path readOnly, or make a new GarageCluster'
                  rule: 'oldSelf.replicas == 0 || !has(oldSelf.data) || !has(self.data)
                    || (has(self.data.paths) ? self.data.paths.map(p, p.path) : [])
                    == (has(oldSelf.data.paths) ? oldSelf.data.paths.map(p, p.path)
                    : [])'
              webApi:
                description: webApi is the listener that serves buckets as web sites;
                  it is on when unset. A change restarts the nodes one at a time.
                properties:
                  addHostToMetrics:
                    description: addHostToMetrics adds the host name of a request
                      to the metrics; false when unset.
                    type: boolean
                  bindAddress:
                    description: bindAddress is 0.0.0.0 or [::] with a port, and goes
                      before bindPort; [::] and bindPort when unset.
                    maxLength: 13
                    minLength: 6
                    pattern: ^(0\.0\.0\.0|\[::\]):[1-9][0-9]{0,4}$
                    type: string
                  bindPort:
                    default: 3902
                    description: bindPort is the port, 1 to 65535; 3902 when unset.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  enabled:
                    default: true
                    description: enabled is true when unset; false has no listener.
                      A change restarts the nodes one at a time.
                    type: boolean
                  rootDomain:
                    description: |-
                      rootDomain is the domain under which a bucket's name is a site's host name; .<name>.<namespace>.svc when unset. A
                      change restarts the nodes one at a time.
                    maxLength: 253
                    minLength: 1
                    pattern: ^\.?[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$
                    type: string
                type: object
              workers:
                description: |-
                  workers are settings of Garage's background workers. They are written to each node while it runs, and restart nothing. What is
                  unset is left as each node has it.
                minProperties: 1
                properties:
                  resyncTranquility:
                    description: resyncTranquility is how long the workers that check
                      blocks rest after each, as a multiple of the time that it took,
                      0 to 1000.
                    format: int32
                    maximum: 1000
                    minimum: 0
                    type: integer
                  resyncWorkerCount:
                    description: |-
                      resyncWorkerCount is how many workers of a node check blocks, fetch those that it lacks and give away those that it is not to
                      keep, 1 to 8.
                    format: int32
                    maximum: 8
                    minimum: 1
                    type: integer
                  scrubTranquility:
                    description: |-
                      scrubTranquility is how long the worker that looks for broken blocks rests after each, as a multiple of the time that it took, 0
                      to 1000.
                    format: int32
                    maximum: 1000
                    minimum: 0
                    type: integer
                type: object
              zone:
                description: |-
                  zone is the zone in the layout of every node that the controller makes; default when unset. Garage spreads
                  copies over zones. It may change, which moves data.
                maxLength: 63
                minLength: 1
                pattern: ^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$
                type: string
            required:
            - storage
            type: object
            x-kubernetes-validations:
            - message: storage.metadata and storage.data are needed while storage.replicas
                is above 0; give both, or set storage.replicas to 0 when the GarageCluster
                is made
              rule: '(has(self.storage.layoutPolicy) ? self.storage.layoutPolicy :
                self.layoutPolicy) == ''Manual'' || self.storage.replicas == 0 ||
                (has(self.storage.metadata) && has(self.storage.data))'
            - message: 'storage.replicas cannot go down to 0: the last node would
                have nobody to give its data to; delete the GarageCluster, or keep
                at least as many nodes as replication.factor'
              rule: 'self.storage.replicas > 0 || oldSelf.storage.replicas == 0 ||
                (has(self.storage.layoutPolicy) ? self.storage.layoutPolicy : self.layoutPolicy)
                == ''Manual'''
            - message: 'the storage group cannot go back from Manual to Auto: the
                GarageNodes are somebody else''s by now; keep Manual, or make a new
                GarageCluster'
              rule: '(has(oldSelf.storage.layoutPolicy) ? oldSelf.storage.layoutPolicy
                : oldSelf.layoutPolicy) != ''Manual'' || (has(self.storage.layoutPolicy)
                ? self.storage.layoutPolicy : self.layoutPolicy) == ''Manual'''
            - message: 'rpc, s3, web, admin and k2v listen in one Pod and each needs
                a port of its own: change one of network.rpcBindPort (3901), s3Api.bindPort
                (3900), webApi.bindPort (3902), admin.bindPort (3903), k2vApi.bindPort
                (3904), or the bindAddress that stands for it'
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
            - message: 'the port of the Admin API cannot change: the controller proves
                by it what each node holds; put the old port back, or make a new GarageCluster'
              rule: '(has(self.admin) ? (has(self.admin.bindAddress) ? int(self.admin.bindAddress.substring(self.admin.bindAddress.lastIndexOf('':'')
                + 1)) : self.admin.bindPort) : 3903) == (has(oldSelf.admin) ? (has(oldSelf.admin.bindAddress)
                ? int(oldSelf.admin.bindAddress.substring(oldSelf.admin.bindAddress.lastIndexOf('':'')
                + 1)) : oldSelf.admin.bindPort) : 3903)'
            - message: 'network.rpcSecretRef cannot be added, changed or removed:
                nodes with two RPC secrets do not find each other; put the old one
                back, or make a new GarageCluster'
              rule: '(has(self.network) && has(self.network.rpcSecretRef) ? self.network.rpcSecretRef.name
                + ''/'' + (has(self.network.rpcSecretRef.key) ? self.network.rpcSecretRef.key
                : ''rpc-secret'') : ''-'') == (has(oldSelf.network) && has(oldSelf.network.rpcSecretRef)
                ? oldSelf.network.rpcSecretRef.name + ''/'' + (has(oldSelf.network.rpcSecretRef.key)
                ? oldSelf.network.rpcSecretRef.key : ''rpc-secret'') : ''-'')'
            - message: 'database.engine cannot change: every node would begin with
                an empty database; put the old engine back, or make a new GarageCluster
                and copy the buckets over'
              rule: '(has(self.database) ? self.database.engine : ''lmdb'') == (has(oldSelf.database)
                ? oldSelf.database.engine : ''lmdb'')'
          status:
            description: status is what the controller last saw.
            minProperties: 1
            properties:
              buildInfo:
                description: buildInfo is what the nodes run.
                minProperties: 1
                properties:
                  version:
                    description: version is Garage's version as the first node that
                      is up reports it.
                    maxLength: 128
                    minLength: 1
                    type: string
                type: object
              clusterId:
                description: 'clusterId stands for the store: the identity of one
                  of its nodes, kept for as long as that node is there.'
                maxLength: 64
                minLength: 64
                pattern: ^[0-9a-f]{64}$
                type: string
              conditions:
                description: |-
                  conditions are Ready, QuorumAtRisk, PeerUnreachable, StorageScaleDownBlocked, StorageTopologyReady, StorageRolloutReady and
                  StorageDrainReady, and Suspended while nothing is changed on a person's order.
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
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
                description: credentialSnapshots are the Secrets with the tokens that
                  nodes are, or were, started with. One that nothing names any more
                  goes.
                items:
                  maxLength: 253
                  minLength: 1
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: set
              drainingNodes:
                description: drainingNodes is the number of nodes that still give
                  data away, or that a drain looks at.
                format: int32
                minimum: 0
                type: integer
              endpoints:
                description: endpoints are the addresses of the store.
                minProperties: 1
                properties:
                  admin:
                    description: admin is the URL of the Admin API.
                    maxLength: 512
                    minLength: 1
                    type: string
                  rpc:
                    description: rpc is the host:port under which the nodes' addresses
                      are found.
                    maxLength: 512
                    minLength: 1
                    type: string
                  s3:
                    description: s3 is the URL of the S3 API.
                    maxLength: 512
                    minLength: 1
                    type: string
                type: object
              health:
                description: health is Garage's own view of itself.
                properties:
                  available:
                    description: available is true while every partition can be read
                      and written.
                    type: boolean
                  connectedNodes:
                    description: connectedNodes is the number of nodes that are up.
                    format: int32
                    minimum: 0
                    type: integer
                  healthy:
                    description: healthy is true while every storage node is up.
                    type: boolean
                  knownNodes:
                    description: knownNodes is the number of nodes that were ever
                      seen.
                    format: int32
                    minimum: 0
                    type: integer
                  partitions:
                    description: partitions is the number of partitions, 256 once
                      there is a layout.
                    format: int32
                    minimum: 0
                    type: integer
                  partitionsAllOk:
                    description: partitionsAllOk is the number of partitions with
                      every node up.
                    format: int32
                    minimum: 0
                    type: integer
                  partitionsQuorum:
                    description: partitionsQuorum is the number of partitions that
                      can be read and written.
                    format: int32
                    minimum: 0
                    type: integer
                  status:
                    description: 'status is Garage''s word for it: healthy, degraded
                      or unavailable.'
                    maxLength: 64
                    minLength: 1
                    type: string
                  storageNodes:
                    description: storageNodes is the number of nodes of the layout
                      that hold data.
                    format: int32
                    minimum: 0
                    type: integer
                  storageNodesOk:
                    description: storageNodesOk is the number of nodes of the layout
                      that hold data and are up.
                    format: int32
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
                description: lastOperation is the last order by annotation, and how
                  it ended.
                properties:
                  consumed:
                    description: 'consumed says that its annotation was taken away:
                      one like it is another order.'
                    type: boolean
                  error:
                    description: error says why not.
                    maxLength: 1024
                    minLength: 1
                    type: string
                  hash:
                    description: hash is of what an order about the layout is carried
                      out on.
                    maxLength: 64
                    minLength: 64
                    pattern: ^[0-9a-f]{64}$
                    type: string
                  succeeded:
                    description: succeeded says whether it did what it was to do;
                      unset while it is being carried out.
                    type: boolean
                  triggeredAt:
                    description: triggeredAt is when it was begun.
                    format: date-time
                    type: string
                  type:
                    description: type is the annotation without its prefix.
                    maxLength: 63
                    minLength: 1
                    type: string
                  value:
                    description: value is the annotation's, or what there is room
                      for of it.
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
                  layoutChange is the change of the layout that was last begun. It is written before the change is, so that what is staged in
                  the layout is known as the controller's own afterwards.
                properties:
                  hash:
                    description: hash is of its content.
                    maxLength: 64
                    minLength: 64
                    pattern: ^[0-9a-f]{64}$
                    type: string
                  refused:
                    description: refused is Garage's reason for not making it. It
                      is not tried again before the layout or the change is another
                      one.
                    maxLength: 1024
                    minLength: 1
                    type: string
                  version:
                    description: version is the number of the layout that it makes.
                    format: int64
                    minimum: 1
                    type: integer
                required:
                - hash
                - version
                type: object
              layoutDiagnosis:
                description: layoutDiagnosis says in a sentence what the layout waits
                  for.
                maxLength: 4096
                minLength: 1
                type: string
              layoutHistory:
                description: layoutHistory are the layouts that Garage still knows.
                properties:
                  currentVersion:
                    description: currentVersion is the version that is applied.
                    format: int64
                    minimum: 0
                    type: integer
                  minAck:
                    description: minAck is the version that every node knows.
                    format: int64
                    minimum: 0
                    type: integer
                  versions:
                    description: versions are the newest layouts, at most 64, oldest
                      first.
                    items:
                      description: LayoutVersion is one layout.
                      properties:
                        gatewayNodes:
                          description: gatewayNodes is the number of its nodes that
                            hold none.
                          format: int32
                          minimum: 0
                          type: integer
                        status:
                          description: 'status is Garage''s word for it: Current,
                            Draining or Historical.'
                          maxLength: 64
                          minLength: 1
                          type: string
                        storageNodes:
                          description: storageNodes is the number of its nodes that
                            hold data.
                          format: int32
                          minimum: 0
                          type: integer
                        version:
                          description: version is its number.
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
                description: layoutVersion is the version of the layout that is applied.
                format: int64
                minimum: 0
                type: integer
              observedGeneration:
                description: observedGeneration is the generation that the rest of
                  the status speaks of.
                format: int64
                minimum: 1
                type: integer
              phase:
                description: 'phase sums the status up in a word: Pending with no
                  node ready, Degraded with some, Running with all.'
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
              readyReplicas:
                description: readyReplicas is the number of nodes that are known,
                  connected and in the layout.
                format: int32
                minimum: 0
                type: integer
              replicas:
                description: replicas is the number of nodes that are wanted.
                format: int32
                minimum: 0
                type: integer
              scaleReplicas:
                description: scaleReplicas is the number of nodes that the controller
                  made, for the scale subresource.
                format: int32
                minimum: 0
                type: integer
              scaleSelector:
                description: scaleSelector selects the Pods of the nodes that the
                  controller made, for the scale subresource.
                maxLength: 512
                minLength: 1
                type: string
              storageDrain:
                description: |-
                  storageDrain is the removal of one node that is under way. It is written before anything is touched, and stays until the
                  node is gone, or has its role again.
                properties:
                  blocks:
                    description: blocks is how many lie on the node's disks, as a
                      power of ten that they are not above.
                    format: int64
                    minimum: 0
                    type: integer
                  cancelled:
                    description: 'cancelled says that it was called off: the role
                      is given back.'
                    type: boolean
                  checks:
                    description: checks are the repairs by which every other node
                      looks once more for what it lacks.
                    items:
                      description: DrainRepair is a repair of one node's blocks.
                      properties:
                        baseline:
                          description: baseline is the highest number of a worker
                            of the process before it.
                          format: int64
                          minimum: 0
                          type: integer
                        doneAt:
                          description: doneAt is when it was seen to have ended without
                            an error.
                          format: date-time
                          type: string
                        idle:
                          description: idle are the numbers of the workers that check
                            blocks and were seen idle after that.
                          items:
                            format: int64
                            minimum: 0
                            type: integer
                          maxItems: 16
                          type: array
                          x-kubernetes-list-type: set
                        life:
                          description: life is the Pod of the process and how often
                            it was started again. With another one the repair counts
                            no more.
                          maxLength: 128
                          minLength: 1
                          type: string
                        nodeId:
                          description: nodeId is the node's identity.
                          maxLength: 64
                          minLength: 64
                          pattern: ^[0-9a-f]{64}$
                          type: string
                        startedAt:
                          description: startedAt is when it was decided on.
                          format: date-time
                          type: string
                        worker:
                          description: worker is the number of its worker; unset while
                            none was seen.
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
                    description: completedAt is when all was seen.
                    format: date-time
                    type: string
                  copies:
                    description: copies are the repairs by which every other node
                      fetches what it lacks, while the node that goes still has it.
                    items:
                      description: DrainRepair is a repair of one node's blocks.
                      properties:
                        baseline:
                          description: baseline is the highest number of a worker
                            of the process before it.
                          format: int64
                          minimum: 0
                          type: integer
                        doneAt:
                          description: doneAt is when it was seen to have ended without
                            an error.
                          format: date-time
                          type: string
                        idle:
                          description: idle are the numbers of the workers that check
                            blocks and were seen idle after that.
                          items:
                            format: int64
                            minimum: 0
                            type: integer
                          maxItems: 16
                          type: array
                          x-kubernetes-list-type: set
                        life:
                          description: life is the Pod of the process and how often
                            it was started again. With another one the repair counts
                            no more.
                          maxLength: 128
                          minLength: 1
                          type: string
                        nodeId:
                          description: nodeId is the node's identity.
                          maxLength: 64
                          minLength: 64
                          pattern: ^[0-9a-f]{64}$
                          type: string
                        startedAt:
                          description: startedAt is when it was decided on.
                          format: date-time
                          type: string
                        worker:
                          description: worker is the number of its worker; unset while
                            none was seen.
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
                    description: destinationsLeft is how many of the others still
                      have a repair to end.
                    format: int32
                    minimum: 0
                    type: integer
                  earliestEnd:
                    description: earliestEnd is before when it cannot end, whatever
                      happens.
                    format: date-time
                    type: string
                  garageNodeId:
                    description: garageNodeId is the identity whose role goes.
                    maxLength: 64
                    minLength: 64
                    pattern: ^[0-9a-f]{64}$
                    type: string
                  garageNodeName:
                    description: garageNodeName is the node's name.
                    maxLength: 63
                    minLength: 1
                    type: string
                  lastListing:
                    description: lastListing is the look that ends the proof.
                    properties:
                      empty:
                        description: empty says that it has ended, and found no block.
                        type: boolean
                      life:
                        description: life is the Pod of the node's process and how
                          often it was started again.
                        maxLength: 128
                        minLength: 1
                        type: string
                      orderedAt:
                        description: orderedAt is when it was decided on.
                        format: date-time
                        type: string
                      token:
                        description: token tells it from every other.
                        maxLength: 63
                        minLength: 1
                        type: string
                    required:
                    - life
                    - orderedAt
                    - token
                    type: object
                  layoutVersion:
                    description: layoutVersion is the version of the layout that the
                      removal makes.
                    format: int64
                    minimum: 1
                    type: integer
                  listing:
                    description: listing is a look at its disks for blocks.
                    properties:
                      empty:
                        description: empty says that it has ended, and found no block.
                        type: boolean
                      life:
                        description: life is the Pod of the node's process and how
                          often it was started again.
                        maxLength: 128
                        minLength: 1
                        type: string
                      orderedAt:
                        description: orderedAt is when it was decided on.
                        format: date-time
                        type: string
                      token:
                        description: token tells it from every other.
                        maxLength: 63
                        minLength: 1
                        type: string
                    required:
                    - life
                    - orderedAt
                    - token
                    type: object
                  paced:
                    description: paced are the nodes that check blocks without rests
                      for as long as the drain lasts, since they did not come to an
                      end.
                    items:
                      description: PacedNode is a node whose resync-tranquility the
                        drain has set to 0.
                      properties:
                        nodeId:
                          description: nodeId is the node's identity.
                          maxLength: 64
                          minLength: 64
                          pattern: ^[0-9a-f]{64}$
                          type: string
                        resyncTranquility:
                          description: resyncTranquility is what it was before, and
                            is to be again.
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
                  queueLength:
                    description: queueLength is how many blocks the node is to look
                      at, as a power of ten that they are not above.
                    format: int64
                    minimum: 0
                    type: integer
                  quietSince:
                    description: quietSince is since when the node has had no row
                      in any table.
                    format: date-time
                    type: string
                  recount:
                    description: recount is the repair by which the node that goes
                      counts anew what refers to its blocks.
                    properties:
                      baseline:
                        description: baseline is the highest number of a worker of
                          the process before it.
                        format: int64
                        minimum: 0
                        type: integer
                      doneAt:
                        description: doneAt is when it was seen to have ended without
                          an error.
                        format: date-time
                        type: string
                      idle:
                        description: idle are the numbers of the workers that check
                          blocks and were seen idle after that.
                        items:
                          format: int64
                          minimum: 0
                          type: integer
                        maxItems: 16
                        type: array
                        x-kubernetes-list-type: set
                      life:
                        description: life is the Pod of the process and how often
                          it was started again. With another one the repair counts
                          no more.
                        maxLength: 128
                        minLength: 1
                        type: string
                      nodeId:
                        description: nodeId is the node's identity.
                        maxLength: 64
                        minLength: 64
                        pattern: ^[0-9a-f]{64}$
                        type: string
                      startedAt:
                        description: startedAt is when it was decided on.
                        format: date-time
                        type: string
                      worker:
                        description: worker is the number of its worker; unset while
                          none was seen.
                        format: int64
                        minimum: 1
                        type: integer
                    required:
                    - life
                    - nodeId
                    - startedAt
                    type: object
                  refused:
                    description: refused is Garage's reason for not making that version.
                    maxLength: 1024
                    minLength: 1
                    type: string
                  role:
                    description: role is the one that it had, and gets back if the
                      drain is called off.
                    properties:
                      capacity:
                        anyOf:
                        - type: integer
                        - type: string
                        description: capacity is its capacity in bytes.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                        x-kubernetes-int-or-string: true
                      tags:
                        description: tags are its tags.
                        items:
                          maxLength: 512
                          minLength: 1
                          type: string
                        maxItems: 128
                        type: array
                        x-kubernetes-list-type: atomic
                      zone:
                        description: zone is its zone.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - capacity
                    - zone
                    type: object
                  roleHash:
                    description: roleHash is a digest of that layout's roles.
                    maxLength: 64
                    minLength: 64
                    pattern: ^[0-9a-f]{64}$
                    type: string
                  rows:
                    description: rows is how many are in the node's tables, as a power
                      of ten that they are not above.
                    format: int64
                    minimum: 0
                    type: integer
                  seenLayoutVersion:
                    description: seenLayoutVersion is the layout without the node
                      that every member has shown.
                    format: int64
                    minimum: 1
                    type: integer
                  settledAt:
                    description: settledAt is since when no member has used an older
                      layout.
                    format: date-time
                    type: string
                  sourceRepair:
                    description: sourceRepair is the repair by which the node that
                      goes looks at all its blocks.
                    properties:
                      baseline:
                        description: baseline is the highest number of a worker of
                          the process before it.
                        format: int64
                        minimum: 0
                        type: integer
                      doneAt:
                        description: doneAt is when it was seen to have ended without
                          an error.
                        format: date-time
                        type: string
                      idle:
                        description: idle are the numbers of the workers that check
                          blocks and were seen idle after that.
                        items:
                          format: int64
                          minimum: 0
                          type: integer
                        maxItems: 16
                        type: array
                        x-kubernetes-list-type: set
                      life:
                        description: life is the Pod of the process and how often
                          it was started again. With another one the repair counts
                          no more.
                        maxLength: 128
                        minLength: 1
                        type: string
                      nodeId:
                        description: nodeId is the node's identity.
                        maxLength: 64
                        minLength: 64
                        pattern: ^[0-9a-f]{64}$
                        type: string
                      startedAt:
                        description: startedAt is when it was decided on.
                        format: date-time
                        type: string
                      worker:
                        description: worker is the number of its worker; unset while
                          none was seen.
                        format: int64
                        minimum: 1
                        type: integer
                    required:
                    - life
                    - nodeId
                    - startedAt
                    type: object
                  startedAt:
                    description: startedAt is when the drain began.
                    format: date-time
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
                    description: targetHash is of the removal, by which it is known
                      as the controller's own where it is staged.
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
                description: storageReadyReplicas is the number of ready nodes that
                  hold data.
                format: int32
                minimum: 0
                type: integer
              storageReplicas:
                description: storageReplicas is the number of wanted nodes that hold
                  data.
                format: int32
                minimum: 0
                type: integer
              storageRollout:
                description: storageRollout is the replacement of one node's Pod that
                  is under way. It is written before anything is touched.
                properties:
                  desiredConfigHash:
                    description: desiredConfigHash is of the garage.toml that the
                      new Pod starts with.
                    maxLength: 64
                    minLength: 1
                    type: string
                  desiredPodSpecHash:
                    description: desiredPodSpecHash is of everything else that the
                      new Pod starts with.
                    maxLength: 64
                    minLength: 1
                    type: string
                  garageNodeId:
                    description: garageNodeId is the identity that the new Pod has
                      to have.
                    maxLength: 64
                    minLength: 64
                    pattern: ^[0-9a-f]{64}$
                    type: string
                  garageNodeName:
                    description: garageNodeName is the node's name.
                    maxLength: 63
                    minLength: 1
                    type: string
                  garageNodeUid:
                    description: garageNodeUid is the GarageNode's UID.
                    maxLength: 63
                    minLength: 1
                    type: string
                  persistentVolumeClaims:
                    description: persistentVolumeClaims are the node's claims, which
                      are held until the new Pod is back.
                    items:
                      description: KeptClaim is a claim that is held while its node's
                        Pod is replaced.
                      properties:
                        name:
                          description: name is the claim's name.
                          maxLength: 253
                          minLength: 1
                          type: string
                        uid:
                          description: uid is its UID.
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
                    description: previousPodUid is the Pod that goes, or has gone.
                    maxLength: 63
                    minLength: 1
                    type: string
                  recoveryRequest:
                    description: recoveryRequest is the value of the annotation recover-storage-rollout
                      that was last obeyed.
                    maxLength: 253
                    minLength: 1
                    type: string
                  retiredWorkloadUids:
                    description: retiredWorkloadUids are StatefulSets of the node
                      that were replaced meanwhile. At 32 the replacement stops.
                    items:
                      maxLength: 63
                      minLength: 1
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: set
                  workloadUid:
                    description: workloadUid is the StatefulSet that makes the new
                      Pod.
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
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'the name is at most 41 characters: the names of nodes are built
            from it, and the label with a StatefulSet''s revision ends at 63'
          rule: size(self.metadata.name) <= 41
        - message: 'the name begins with a letter and has no dots: Services are named
            after it'
          rule: self.metadata.name.matches('^[a-z][-a-z0-9]*$')
        - message: 'the spec stays as it is while a node is being taken away: wait
            until status.storageDrain is gone, or call that off, by storage.replicas
            back to the number with which that node is the last one, or by taking
            the annotation garage.rajsingh.info/drain off it'
          rule: '!(has(oldSelf.status) && has(oldSelf.status.storageDrain)) || self.spec
            == oldSelf.spec || (self.spec.storage.replicas > oldSelf.spec.storage.replicas
            && oldSelf.status.storageDrain.garageNodeName.matches(''-storage-[0-9]{1,2}$'')
            && int(oldSelf.status.storageDrain.garageNodeName.substring(oldSelf.status.storageDrain.garageNodeName.lastIndexOf(''-'')
            + 1)) == self.spec.storage.replicas - 1)'
        - message: 'storage.replicas, storage.capacityReservePercent, zone, defaultNodeTags,
            the zone redundancy and the layout policies stay as they are while a Pod
            is being replaced: wait until status.storageRollout is gone; where that
            is stuck, correct what the Pods run, such as the image'
          rule: '!(has(oldSelf.status) && has(oldSelf.status.storageRollout)) || ((self.spec.storage.replicas
            == oldSelf.spec.storage.replicas || has(oldSelf.status.storageDrain))
            && (has(self.spec.layoutPolicy) ? [self.spec.layoutPolicy] : []) == (has(oldSelf.spec.layoutPolicy)
            ? [oldSelf.spec.layoutPolicy] : []) && (has(self.spec.zone) ? [self.spec.zone]
            : []) == (has(oldSelf.spec.zone) ? [oldSelf.spec.zone] : []) && (has(self.spec.defaultNodeTags)
            ? [self.spec.defaultNodeTags] : []) == (has(oldSelf.spec.defaultNodeTags)
            ? [oldSelf.spec.defaultNodeTags] : []) && (has(self.spec.replication.zoneRedundancyMode)
            ? [self.spec.replication.zoneRedundancyMode] : []) == (has(oldSelf.spec.replication.zoneRedundancyMode)
            ? [oldSelf.spec.replication.zoneRedundancyMode] : []) && (has(self.spec.replication.zoneRedundancyMinZones)
            ? [self.spec.replication.zoneRedundancyMinZones] : []) == (has(oldSelf.spec.replication.zoneRedundancyMinZones)
            ? [oldSelf.spec.replication.zoneRedundancyMinZones] : []) && (has(self.spec.storage.layoutPolicy)
            ? [self.spec.storage.layoutPolicy] : []) == (has(oldSelf.spec.storage.layoutPolicy)
            ? [oldSelf.spec.storage.layoutPolicy] : []) && (has(self.spec.storage.capacityReservePercent)
            ? [self.spec.storage.capacityReservePercent] : []) == (has(oldSelf.spec.storage.capacityReservePercent)
            ? [oldSelf.spec.storage.capacityReservePercent] : []))'
        - message: 'storage.replicas can go down when every node runs what the spec
            asks for, the store is healthy, and replication.consistencyMode is consistent:
            wait for the condition StorageRolloutReady and for status.health, and
            lower it then'
          rule: self.spec.storage.replicas >= oldSelf.spec.storage.replicas || !has(oldSelf.status)
            || !has(oldSelf.status.layoutVersion) || (self.spec.replication.consistencyMode
            == 'consistent' && has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c,
            c.type == 'StorageRolloutReady' && c.status == 'True') && has(oldSelf.status.health)
            && has(oldSelf.status.health.healthy) && oldSelf.status.health.healthy)
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.scaleSelector
        specReplicasPath: .spec.storage.replicas
        statusReplicasPath: .status.scaleReplicas
      status: {}
