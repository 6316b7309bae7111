---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: garagenodes.garage.rajsingh.info
spec:
  group: garage.rajsingh.info
  names:
    categories:
    - holdfast
    - garage
    kind: GarageNode
    listKind: GarageNodeList
    plural: garagenodes
    shortNames:
    - gn
    singular: garagenode
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: Cluster
      type: string
    - jsonPath: .status.zone
      name: Zone
      type: string
    - jsonPath: .spec.capacity
      name: Capacity
      type: string
    - jsonPath: .status.connected
      name: Connected
      type: boolean
    - jsonPath: .status.inLayout
      name: InLayout
      type: boolean
    - jsonPath: .status.replication.state
      name: Replication
      priority: 1
      type: string
    - jsonPath: .status.replication.backlog
      name: Backlog
      priority: 1
      type: integer
    - jsonPath: .status.scrub.completedAt
      name: Scrubbed
      priority: 1
      type: date
    - jsonPath: .spec.nodeLocalPoolName
      name: Pool
      priority: 1
      type: string
    - jsonPath: .spec.kubernetesNodeName
      name: Node
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          GarageNode is one member of a Garage cluster, with its node ID, volumes and layout role. The operator creates
          GarageNodes when the layout policy is Auto. With Manual, the user creates them.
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
              spec is the desired state. Unset Pod settings, such as affinity and resources, are inherited from spec.storage of
              the GarageCluster. env, podLabels and podAnnotations are merged by name, and this node's entries take precedence.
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
              backing:
                description: |-
                  backing is StatefulSet (the default) or NodeLocalPool. Only the operator creates NodeLocalPool nodes, from the
                  GarageCluster's spec.storage.nodeLocalPools. Immutable.
                enum:
                - StatefulSet
                - NodeLocalPool
                type: string
              capacity:
                description: |-
                  capacity is the node's capacity in the layout in bytes, as a number with an optional suffix (k, M, G, T, P, Ki,
                  Mi, Gi, Ti or Pi). The minimum is 1Ki. Garage assigns data in proportion to capacity. Changing it rebalances
                  data. It is required unless gateway is true.
                maxLength: 20
                minLength: 1
                pattern: ^[1-9][0-9]{0,16}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: must be a positive size
                  rule: '!(type(self) in [int]) || self > 0'
                - message: capacity must be at least 1Ki
                  rule: '(type(self) == int ? double(self) : double(self.find(''^[0-9.]+''))
                    * {'''': 1.0, ''k'': 1e3, ''M'': 1e6, ''G'': 1e9, ''T'': 1e12,
                    ''P'': 1e15, ''Ki'': 1024.0, ''Mi'': 1048576.0, ''Gi'': 1073741824.0,
                    ''Ti'': 1099511627776.0, ''Pi'': 1125899906842624.0}[self.find(''[a-zA-Z]*$'')])
                    >= 1024.0'
              clusterRef:
                description: clusterRef names the GarageCluster that the node belongs
                  to, in the same namespace. Immutable.
                properties:
                  name:
                    description: name is the name of the GarageCluster.
                    maxLength: 63
                    minLength: 1
                    type: string
                  namespace:
                    description: namespace must be the GarageNode's own namespace,
                      which is also the default.
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - name
                type: object
                x-kubernetes-validations:
                - message: clusterRef is immutable; delete and recreate the GarageNode,
                    after draining it if it has had a role
                  rule: self.name == oldSelf.name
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
                    GARAGE_METRICS_TOKEN and their _FILE variants are reserved; use
                    network.rpcSecretRef, admin.adminTokenSecretRef or admin.metricsTokenSecretRef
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
              external:
                description: |-
                  external is the address of a node that the operator does not run. The node must use the cluster's RPC secret. The
                  operator connects to it and assigns its layout role. Draining it requires
                  layoutManagement.drain.unverifiedPeersPolicy: AssumeConsistent on the GarageCluster.
                properties:
                  address:
                    description: address is the node's host name or IP address. Mutable.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[0-9A-Za-z:._-]+$
                    type: string
                  port:
                    default: 3901
                    description: port is the node's RPC port. Defaults to 3901. Mutable.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                required:
                - address
                type: object
              extraContainers:
                description: |-
                  extraContainers run alongside Garage and count towards the Pod's readiness. They can mount only extraVolumes.
                  Changing it restarts its nodes one at a time.
                items:
                  description: PodExtraContainer is a Kubernetes Container. The operator
                    validates its other fields.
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
                        rule: '!(self in [''garage'', ''purge-cluster-layout'']) &&
                          !self.startsWith(''garage-operator-'')'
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
                      description: name is the volume's name. config, metadata, data,
                        data-N, rpc-secret, admin-token and metrics-token are reserved.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                      x-kubernetes-validations:
                      - message: this volume name is reserved for the operator
                        rule: '!(self in [''config'', ''metadata'', ''data'', ''rpc-secret'',
                          ''admin-token'', ''metrics-token'']) && !self.matches(''^data-[0-9]+$'')'
                  required:
                  - name
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              gateway:
                description: |-
                  gateway makes the node serve S3 requests without storing objects. It inherits its Pod settings from the
                  GarageCluster's spec.gateway, and can be deleted without a drain. Defaults to false. Immutable.
                type: boolean
              image:
                description: |-
                  image is the Garage image, with a tag or digest. It overrides imageRepository. Defaults to the GarageCluster
                  setting. Changing it restarts the node.
                maxLength: 512
                minLength: 1
                pattern: ^[A-Za-z0-9][A-Za-z0-9._/:@+-]*$
                type: string
              imagePullPolicy:
                description: |-
                  imagePullPolicy is the pull policy of the Garage image. Defaults to the GarageCluster setting. Changing it
                  restarts the node.
                enum:
                - Always
                - IfNotPresent
                - Never
                type: string
              imagePullSecrets:
                description: |-
                  imagePullSecrets are the Secrets used to pull the Garage image. Defaults to the GarageCluster setting. Changing
                  it restarts the node.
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
                  imageRepository replaces the repository of the cluster's default Garage image, keeping its tag and digest. It
                  overrides the GarageCluster's image. Changing it restarts the node.
                maxLength: 255
                minLength: 1
                pattern: ^([a-z0-9]+([.-][a-z0-9]+)*(:[0-9]+)?/)?[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*$
                type: string
              initContainers:
                description: |-
                  initContainers run in order before Garage starts. With restartPolicy: Always, an entry is a native sidecar, which
                  requires Kubernetes 1.29. They can mount only extraVolumes. Changing it restarts its nodes one at a time.
                items:
                  description: PodExtraContainer is a Kubernetes Container. The operator
                    validates its other fields.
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
                        rule: '!(self in [''garage'', ''purge-cluster-layout'']) &&
                          !self.startsWith(''garage-operator-'')'
                  required:
                  - name
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              kubernetesNodeName:
                description: kubernetesNodeName is the Kubernetes Node whose disks
                  a NodeLocalPool node uses. Immutable.
                maxLength: 253
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: kubernetesNodeName is immutable
                  rule: self == oldSelf
              logging:
                description: |-
                  logging configures the node's logs. Unset fields are inherited from the GarageCluster. Changing it restarts the
                  node.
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
                  maintenance suspends changes to this node. The operator does not create or replace its StatefulSet or Pod, expand
                  its PVCs, change its role or worker settings, or start draining it. A drain in progress continues, and other
                  nodes are not affected. Mutable.
                minProperties: 1
                properties:
                  suspended:
                    description: |-
                      suspended stops the operator from changing the resource, except to handle its deletion. Defaults to false.
                      Mutable.
                    type: boolean
                type: object
              network:
                description: network configures how the other nodes reach this node.
                minProperties: 1
                properties:
                  rpcPublicAddr:
                    description: |-
                      rpcPublicAddr is the host:port that this node advertises to the other nodes. Defaults to the GarageCluster
                      setting. Changing it restarts the node.
                    maxLength: 262
                    minLength: 3
                    pattern: ^(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):[0-9]{1,5}$
                    type: string
                type: object
              nodeId:
                description: |-
                  nodeId is the expected Garage node ID, 64 hexadecimal digits. It is required for an external node. A managed node
                  generates its own ID and is blocked if that differs from this value. Immutable once the node has had a role.
                maxLength: 64
                minLength: 64
                pattern: ^[a-fA-F0-9]{64}$
                type: string
              nodeLocalPoolName:
                description: nodeLocalPoolName is the pool of a NodeLocalPool node.
                  Immutable.
                maxLength: 63
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: nodeLocalPoolName is immutable
                  rule: self == oldSelf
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
                description: podAnnotations are added to the Pods. Changing it restarts
                  its nodes one at a time.
                maxProperties: 64
                type: object
                x-kubernetes-validations:
                - message: annotations with the prefix garage.rajsingh.info/ are reserved
                    for the operator
                  rule: self.all(k, !k.startsWith('garage.rajsingh.info/'))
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
                  rule: self.all(k, !k.startsWith('garage.rajsingh.info/') && !(k
                    in ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/component',
                    'app.kubernetes.io/managed-by']))
              priorityClassName:
                pattern: ^([-a-z\d.]+)$
                description: |-
                  priorityClassName is the PriorityClass of the Pods. Defaults to the default PriorityClass. Changing it restarts
                  its nodes one at a time.
                maxLength: 253
                minLength: 1
                type: string
              publicEndpoint:
                description: |-
                  publicEndpoint exposes the node's RPC port through the Service <name>-rpc. It overrides the GarageCluster
                  setting. Mutable.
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
              serviceAccountName:
                description: |-
                  serviceAccountName is the ServiceAccount of the Pod. Defaults to the GarageCluster setting. Changing it restarts
                  the node.
                maxLength: 253
                minLength: 1
                type: string
              storage:
                description: |-
                  storage configures the volumes of a node that the operator runs. Set exactly one of storage and external. The
                  choice is immutable.
                properties:
                  claimNames:
                    description: |-
                      claimNames replaces the default names of the PVCs, metadata-<name>-0 and data-<name>-0. It requires metadata.size
                      and a size for the volume at /data/data. Immutable once the node has started.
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
                    - message: metadata and data must differ
                      rule: self.metadata != self.data
                  data:
                    description: |-
                      data is the single volume for data blocks. Its source is immutable once the node has
                      started.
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
                        description: dataSourceRef fills the PVC from a snapshot,
                          another PVC or a volume populator. A change applies to new
                          PVCs.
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
                      existingClaim:
                        description: |-
                          existingClaim names an existing PVC to use instead of creating one. The operator never expands or deletes it.
                          It adds the annotation garage.rajsingh.info/disk-settings, and checks the contents before the node first starts.
                          Immutable once the node has started.
                        maxLength: 253
                        minLength: 1
                        type: string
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
                          size is the size of the PVC to create, in bytes, as a number with an optional suffix (k, M, G, T, P, Ki, Mi, Gi,
                          Ti or Pi). It can increase if the StorageClass allows expansion, and cannot decrease once the node has started.
                        maxLength: 20
                        minLength: 1
                        pattern: ^[1-9][0-9]{0,16}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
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
                      subPath:
                        description: |-
                          subPath is the directory to use, relative to the root of existingClaim, such as garage/meta. Defaults to the root.
                          The volumes of one node can share a PVC if their directories do not overlap. Immutable once the node has started.
                        maxLength: 253
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                        - message: must be a path such as garage/meta, without a leading
                            or trailing slash, $, or . or .. segments
                          rule: self.matches('^[^/$]+(/[^/$]+)*$') && !self.matches('(^|/)[.][.]?(/|$)')
                      type:
                        description: type is PersistentVolumeClaim (the default) or
                          EmptyDir. Immutable once the node has started.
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
                    - message: 'exactly one of existingClaim, size and type: EmptyDir
                        must be set'
                      rule: '[has(self.existingClaim), has(self.size), has(self.type)
                        && self.type == ''EmptyDir''].filter(x, x).size() == 1'
                    - message: volumeAttributesClassName, storageClassName, selector,
                        dataSourceRef, accessModes, labels and annotations apply only
                        to PVCs that the operator creates; remove them or set size
                      rule: has(self.size) || !(has(self.storageClassName) || has(self.volumeAttributesClassName)
                        || has(self.selector) || has(self.dataSourceRef) || has(self.accessModes)
                        || has(self.labels) || has(self.annotations))
                    - message: subPath requires existingClaim
                      rule: '!has(self.subPath) || has(self.existingClaim)'
                  dataFsync:
                    description: |-
                      dataFsync flushes data blocks to disk before a write is acknowledged. Defaults to the GarageCluster setting.
                      Changing it restarts the node.
                    type: boolean
                  dataPaths:
                    description: |-
                      dataPaths stores data blocks on several volumes, as an alternative to data. Once the node has started, entries
                      can only be appended, which restarts it. To add a disk to data, make that volume the first entry, with the path
                      /data/data. capacity and readOnly are mutable, and size can increase.
                    items:
                      description: NodeDataPath is one of several disks of a node.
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
                        capacity:
                          description: |-
                            capacity is the space that Garage plans to use on this volume, in bytes and in the same format as size. Garage
                            distributes the node's blocks in proportion to it. Defaults to size. Mutable.
                          maxLength: 20
                          minLength: 1
                          pattern: ^[1-9][0-9]{0,16}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: must be a positive size
                            rule: '!(type(self) in [int]) || self > 0'
                        dataSourceRef:
                          description: dataSourceRef fills the PVC from a snapshot,
                            another PVC or a volume populator. A change applies to
                            new PVCs.
                          properties:
                            apiGroup:
                              description: apiGroup is the group of the source. Omit
                                it for a PersistentVolumeClaim.
                              maxLength: 253
                              type: string
                            kind:
                              description: kind is the kind of the source, such as
                                VolumeSnapshot.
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
                        existingClaim:
                          description: |-
                            existingClaim names an existing PVC to use instead of creating one. The operator never expands or deletes it.
                            It adds the annotation garage.rajsingh.info/disk-settings, and checks the contents before the node first starts.
                            Immutable once the node has started.
                          maxLength: 253
                          minLength: 1
                          type: string
                        labels:
                          additionalProperties:
                            pattern: ^([-\w.]{0,63})$
                            type: string
                          description: labels are added to the PVC. Mutable.
                          maxProperties: 64
                          type: object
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
                          description: readOnly stops Garage from writing new blocks
                            to this volume. Defaults to false. Mutable.
                          type: boolean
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
                            size is the size of the PVC to create, in bytes, as a number with an optional suffix (k, M, G, T, P, Ki, Mi, Gi,
                            Ti or Pi). It can increase if the StorageClass allows expansion, and cannot decrease once the node has started.
                          maxLength: 20
                          minLength: 1
                          pattern: ^[1-9][0-9]{0,16}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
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
                        subPath:
                          description: |-
                            subPath is the directory to use, relative to the root of existingClaim, such as garage/meta. Defaults to the root.
                            The volumes of one node can share a PVC if their directories do not overlap. Immutable once the node has started.
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                          - message: must be a path such as garage/meta, without a
                              leading or trailing slash, $, or . or .. segments
                            rule: self.matches('^[^/$]+(/[^/$]+)*$') && !self.matches('(^|/)[.][.]?(/|$)')
                        type:
                          description: type is PersistentVolumeClaim (the default)
                            or EmptyDir. Immutable once the node has started.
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
                      required:
                      - path
                      type: object
                      x-kubernetes-validations:
                      - message: 'exactly one of existingClaim, size and type: EmptyDir
                          must be set'
                        rule: '[has(self.existingClaim), has(self.size), has(self.type)
                          && self.type == ''EmptyDir''].filter(x, x).size() == 1'
                      - message: volumeAttributesClassName, storageClassName, selector,
                          dataSourceRef, accessModes, labels and annotations apply
                          only to PVCs that the operator creates; remove them or set
                          size
                        rule: has(self.size) || !(has(self.storageClassName) || has(self.volumeAttributesClassName)
                          || has(self.selector) || has(self.dataSourceRef) || has(self.accessModes)
                          || has(self.labels) || has(self.annotations))
                      - message: capacity is required for a writable path that uses
                          existingClaim or EmptyDir
                        rule: has(self.size) || has(self.capacity) || (has(self.readOnly)
                          && self.readOnly)
                      - message: subPath requires existingClaim
                        rule: '!has(self.subPath) || has(self.existingClaim)'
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
                  metadata:
                    description: |-
                      metadata is the volume for the node's key and metadata database. Its source is immutable once the node has
                      started.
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
                        description: dataSourceRef fills the PVC from a snapshot,
                          another PVC or a volume populator. A change applies to new
                          PVCs.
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
                      existingClaim:
                        description: |-
                          existingClaim names an existing PVC to use instead of creating one. The operator never expands or deletes it.
                          It adds the annotation garage.rajsingh.info/disk-settings, and checks the contents before the node first starts.
                          Immutable once the node has started.
                        maxLength: 253
                        minLength: 1
                        type: string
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
                          size is the size of the PVC to create, in bytes, as a number with an optional suffix (k, M, G, T, P, Ki, Mi, Gi,
                          Ti or Pi). It can increase if the StorageClass allows expansion, and cannot decrease once the node has started.
                        maxLength: 20
                        minLength: 1
                        pattern: ^[1-9][0-9]{0,16}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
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
                      subPath:
                        description: |-
                          subPath is the directory to use, relative to the root of existingClaim, such as garage/meta. Defaults to the root.
                          The volumes of one node can share a PVC if their directories do not overlap. Immutable once the node has started.
                        maxLength: 253
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                        - message: must be a path such as garage/meta, without a leading
                            or trailing slash, $, or . or .. segments
                          rule: self.matches('^[^/$]+(/[^/$]+)*$') && !self.matches('(^|/)[.][.]?(/|$)')
                      type:
                        description: type is PersistentVolumeClaim (the default) or
                          EmptyDir. Immutable once the node has started.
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
                    - message: 'exactly one of existingClaim, size and type: EmptyDir
                        must be set'
                      rule: '[has(self.existingClaim), has(self.size), has(self.type)
                        && self.type == ''EmptyDir''].filter(x, x).size() == 1'
                    - message: volumeAttributesClassName, storageClassName, selector,
                        dataSourceRef, accessModes, labels and annotations apply only
                        to PVCs that the operator creates; remove them or set size
                      rule: has(self.size) || !(has(self.storageClassName) || has(self.volumeAttributesClassName)
                        || has(self.selector) || has(self.dataSourceRef) || has(self.accessModes)
                        || has(self.labels) || has(self.annotations))
                    - message: subPath requires existingClaim
                      rule: '!has(self.subPath) || has(self.existingClaim)'
                  metadataAutoSnapshotInterval:
                    description: |-
                      metadataAutoSnapshotInterval is the time between metadata snapshots, such as 6h or "1d 12h". The minimum is 10m.
                      "never" disables them. Defaults to the GarageCluster setting. Changing it restarts the node.
                    maxLength: 63
                    minLength: 2
                    pattern: ^(never|(\d+(\.\d+)?\s*(ns|us|ms|s|m|h|d|w|M|y)\s*)+)$
                    type: string
                  metadataFsync:
                    description: |-
                      metadataFsync flushes metadata to disk before a write is acknowledged. Defaults to the GarageCluster setting.
                      Changing it restarts the node.
                    type: boolean
                  metadataSnapshotsDir:
                    description: |-
                      metadataSnapshotsDir is the container directory for metadata snapshots. It must be on one of the node's volumes.
                      Defaults to the GarageCluster setting. Changing it restarts the node.
                    maxLength: 255
                    minLength: 2
                    pattern: ^(/[A-Za-z0-9._@%+=,-]+)+$
                    type: string
                    x-kubernetes-validations:
                    - message: path must not contain . or .. segments
                      rule: '!self.matches(''(^|/)[.][.]?(/|$)'')'
                required:
                - metadata
                type: object
                x-kubernetes-validations:
                - message: metadata and data overlap on one PVC; give each a subPath
                    that is not inside the other
                  rule: '!has(self.data) || !has(self.data.existingClaim) || !has(self.metadata.existingClaim)
                    || self.data.existingClaim != self.metadata.existingClaim || has(self.data.subPath)
                    && has(self.metadata.subPath) && !(self.data.subPath + ''/'').startsWith(self.metadata.subPath
                    + ''/'') && !(self.metadata.subPath + ''/'').startsWith(self.data.subPath
                    + ''/'')'
              tags:
                description: |-
                  tags are added to the node's layout role, along with the operator's tags and the GarageCluster's
                  spec.defaultNodeTags. Mutable.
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
                - message: a tier is storage or gateway
                  rule: self.all(t, !t.startsWith('tier:') || t in ['tier:storage',
                    'tier:gateway'])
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
                description: topologySpreadConstraints without a labelSelector count
                  the Pods of the tier. Changing it restarts its nodes.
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
              zone:
                description: |-
                  zone is the node's failure domain in the layout. Garage spreads replicas across zones. Changing it rebalances
                  data.
                maxLength: 63
                minLength: 1
                pattern: ^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$
                type: string
              zoneFrom:
                description: |-
                  zoneFrom takes the zone from the Kubernetes Node that runs the Pod. zone applies if the label is missing. Unset
                  by default. Changing it or the label rebalances data.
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
            required:
            - clusterRef
            - zone
            type: object
            x-kubernetes-validations:
            - message: exactly one of storage and external must be set
              rule: has(self.nodeLocalPoolName) || has(self.storage) != has(self.external)
            - message: nodeId is required for an external node; run 'garage node id
                -q' on that node and use the part before any @
              rule: '!has(self.external) || has(self.nodeId)'
            - message: a node cannot switch between storage and external; create a
                new GarageNode and drain this one
              rule: has(self.external) == has(oldSelf.external)
            - message: initContainers, extraContainers and extraVolumes require storage,
                because only such a node has its own Pod template
              rule: has(self.storage) || !has(self.initContainers) && !has(self.extraContainers)
                && !has(self.extraVolumes)
            - message: nodeLocalPoolName and kubernetesNodeName must be set if and
                only if backing is NodeLocalPool
              rule: has(self.nodeLocalPoolName) == (has(self.backing) && self.backing
                == 'NodeLocalPool') && has(self.nodeLocalPoolName) == has(self.kubernetesNodeName)
            - message: backing is immutable
              rule: has(self.nodeLocalPoolName) == has(oldSelf.nodeLocalPoolName)
            - message: a pool member takes its volumes and Pod settings from the GarageCluster
              rule: '!has(self.nodeLocalPoolName) || !(has(self.storage) || has(self.external)
                || has(self.nodeId) || has(self.image) || has(self.imageRepository)
                || has(self.imagePullPolicy) || has(self.imagePullSecrets) || has(self.serviceAccountName)
                || has(self.logging) || has(self.resources) || has(self.nodeSelector)
                || has(self.tolerations) || has(self.affinity) || has(self.podAnnotations)
                || has(self.podLabels) || has(self.priorityClassName) || has(self.securityContext)
                || has(self.containerSecurityContext) || has(self.topologySpreadConstraints)
                || has(self.env) || has(self.envFrom))'
            - message: zoneFrom cannot be set on an external node, which has no Kubernetes
                Node
              rule: '!has(self.external) || !has(self.zoneFrom)'
            - message: exactly one of data and dataPaths must be set
              rule: (has(self.gateway) && self.gateway) || !has(self.storage) || has(self.storage.data)
                != has(self.storage.dataPaths)
            - message: capacity is required for a storage node and not allowed for
                a gateway
              rule: (has(self.gateway) && self.gateway) != has(self.capacity)
            - message: a gateway needs storage.metadata or external, and cannot have
                data volumes
              rule: '!(has(self.gateway) && self.gateway) || has(self.external) ||
                has(self.storage) && !has(self.storage.data) && !has(self.storage.dataPaths)'
            - message: gateway is immutable
              rule: (has(self.gateway) && self.gateway) == (has(oldSelf.gateway) &&
                oldSelf.gateway)
            - message: publicEndpoint is not supported for external nodes and pool
                members
              rule: '!has(self.publicEndpoint) || has(self.storage)'
            - message: a container name cannot be in both initContainers and extraContainers
              rule: '!has(self.initContainers) || !has(self.extraContainers) || self.initContainers.all(i,
                self.extraContainers.all(e, e.name != i.name))'
          status:
            default:
              observedGeneration: 0
            description: status is the most recently observed state.
            minProperties: 1
            properties:
              address:
                description: address is the host:port at which the other nodes reach
                  this node.
                maxLength: 262
                minLength: 1
                type: string
              conditions:
                description: conditions include Ready, DrainPrepared once a drain
                  is requested, and Suspended during maintenance.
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
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              connected:
                description: connected reports whether the other nodes can reach this
                  node.
                type: boolean
              cyclePhase:
                description: cyclePhase is the progress of a replacement that the
                  cycle annotation requested.
                enum:
                - Provisioning
                - Syncing
                - Draining
                type: string
              cycleSiblingName:
                description: cycleSiblingName is the name of the GarageNode that replaces
                  this one.
                maxLength: 253
                minLength: 1
                type: string
              cycleSiblingNodeId:
                description: cycleSiblingNodeId is the Garage node ID of that GarageNode.
                maxLength: 64
                minLength: 64
                type: string
              dataPartition:
                description: dataPartition is the disk usage of the file system that
                  stores data blocks.
                properties:
                  available:
                    anyOf:
                    - type: integer
                    - type: string
                    description: available is the free space in bytes.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  total:
                    anyOf:
                    - type: integer
                    - type: string
                    description: total is the size of the file system in bytes.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  usedPercent:
                    description: usedPercent is the used space as a percentage of
                      total.
                    format: int32
                    maximum: 100
                    minimum: 0
                    type: integer
                required:
                - available
                - total
                - usedPercent
                type: object
              drainProof:
                description: |-
                  drainProof is set once a drain has verified that the node's data is on the remaining nodes.
                  This field is internal.
                properties:
                  completedAt:
                    description: completedAt is when the final check passed.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  layoutVersion:
                    description: layoutVersion is the layout version in which the
                      drain was verified. The node has no role in it.
                    format: int64
                    minimum: 1
                    type: integer
                  nodeId:
                    description: nodeId is the ID of the drained node. The proof is
                      valid only for this ID.
                    maxLength: 64
                    minLength: 64
                    pattern: ^[0-9a-f]{64}$
                    type: string
                  podUid:
                    description: podUid is the UID of the Pod that was verified. It
                      is unset for an external node.
                    maxLength: 63
                    minLength: 1
                    type: string
                  roleHash:
                    description: roleHash is a hash of the roles in that layout version.
                    maxLength: 64
                    minLength: 1
                    type: string
                  transactionId:
                    description: transactionId identifies the drain that produced
                      this proof.
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - completedAt
                - layoutVersion
                - nodeId
                - roleHash
                - transactionId
                type: object
              everInLayout:
                description: |-
                  everInLayout is set just before the node gets its first layout role and is never cleared. A node that never had a
                  role stores no unique data.
                  This field is internal.
                type: boolean
              hostname:
                description: hostname is the host name that the node reports.
                maxLength: 253
                minLength: 1
                type: string
              inLayout:
                description: inLayout reports whether the node has a role in the applied
                  layout.
                type: boolean
              joining:
                description: |-
                  joining is true until a new node has had its first layout role, and absent afterwards.
                  This field is internal.
                type: boolean
              lastSnapshotAt:
                description: lastSnapshotAt is when the newest complete metadata snapshot
                  that the operator scheduled began.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
              layoutVersion:
                description: layoutVersion is the layout version that inLayout, zone,
                  tags and partitions describe.
                format: int64
                minimum: 0
                type: integer
              managedPVCs:
                description: |-
                  managedPVCs lists the PVCs that the operator manages for this node. It excludes PVCs named by existingClaim.
                  This field is internal.
                items:
                  description: ManagedPVC identifies a PVC that belongs to a node.
                  properties:
                    name:
                      description: name is the name of the PVC.
                      maxLength: 253
                      minLength: 1
                      type: string
                    uid:
                      description: uid is the UID of the PVC. A recreated PVC with
                        the same name does not belong to the node.
                      maxLength: 63
                      minLength: 1
                      type: string
                  required:
                  - name
                  - uid
                  type: object
                maxItems: 33
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              metadataPartition:
                description: metadataPartition is the disk usage of the file system
                  that stores metadata.
                properties:
                  available:
                    anyOf:
                    - type: integer
                    - type: string
                    description: available is the free space in bytes.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  total:
                    anyOf:
                    - type: integer
                    - type: string
                    description: total is the size of the file system in bytes.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  usedPercent:
                    description: usedPercent is the used space as a percentage of
                      total.
                    format: int32
                    maximum: 100
                    minimum: 0
                    type: integer
                required:
                - available
                - total
                - usedPercent
                type: object
              newestVersion:
                description: |-
                  newestVersion is the highest Garage version that the node has run, such as 2.4.1. The operator blocks a downgrade
                  to an earlier minor version.
                  This field is internal.
                maxLength: 128
                minLength: 1
                type: string
              nodeId:
                description: |-
                  nodeId is the Garage node ID, 64 hexadecimal digits. It is recorded before the node gets its first layout role
                  and does not change afterwards, unless the metadata was on an EmptyDir and no data remains.
                maxLength: 64
                minLength: 64
                pattern: ^[0-9a-f]{64}$
                type: string
              observedGeneration:
                description: observedGeneration is the metadata.generation that this
                  status describes, or 0 before the first reconcile.
                format: int64
                minimum: 0
                type: integer
              observedPodUid:
                description: observedPodUid is the UID of the most recent Pod that
                  was verified to report nodeId.
                maxLength: 63
                minLength: 1
                type: string
              partitions:
                description: partitions is the number of layout partitions assigned
                  to the node.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              pendingDataPaths:
                description: |-
                  pendingDataPaths lists the added data paths that the node does not use yet. Their size and existingClaim can still
                  be corrected.
                  This field is internal.
                items:
                  maxLength: 255
                  type: string
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
              phase:
                description: phase summarizes the status as Pending, Ready, Failed
                  or Deleting.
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
              repair:
                description: |-
                  repair is set while the node's metadata database is being repaired.
                  This field is internal.
                properties:
                  id:
                    description: id identifies the repair. It is the time at which
                      it started.
                    maxLength: 14
                    minLength: 14
                    pattern: ^[0-9]+$
                    type: string
                  snapshot:
                    description: snapshot names the snapshot that is restored. Without
                      one, the node starts with an empty database.
                    maxLength: 32
                    minLength: 1
                    type: string
                  step:
                    description: step is Preparing, Replacing or CatchingUp.
                    enum:
                    - Preparing
                    - Replacing
                    - CatchingUp
                    type: string
                required:
                - id
                - step
                type: object
              replication:
                description: |-
                  replication says whether a storage node has its metadata and blocks. It is unset for an external node.
                  This field is internal.
                properties:
                  backlog:
                    description: |-
                      backlog is the length of the resync queue, rounded up to a power of ten. It is unset in state Verified, because
                      every write adds to the queue.
                    format: int64
                    minimum: 1
                    type: integer
                  blockErrors:
                    description: |-
                      blockErrors is the number of blocks that failed to resync, rounded up to a power of ten. It excludes the blocks of
                      interrupted uploads.
                    format: int64
                    minimum: 1
                    type: integer
                  database:
                    description: database is set while the metadata database may be
                      empty or rolled back.
                    enum:
                    - Unconfirmed
                    - Incomplete
                    type: string
                  fetching:
                    description: fetching is true while the process can be receiving
                      writes that it missed. A restart then needs a verification.
                    type: boolean
                  minBlockReferences:
                    description: minBlockReferences is about half the number of live
                      block references, while the database is not in doubt.
                    format: int64
                    minimum: 1
                    type: integer
                  needsBlockRepair:
                    description: needsBlockRepair is true from an event that can lose
                      blocks until a verification has checked all of them.
                    type: boolean
                  process:
                    description: process identifies, by Pod UID and restart count,
                      the Garage process that the other fields describe.
                    maxLength: 128
                    minLength: 1
                    type: string
                  state:
                    description: state says how much of its data the node is known
                      to have.
                    enum:
                    - Joining
                    - CatchingUp
                    - Resyncing
                    - Verifying
                    - Verified
                    type: string
                  uncheckedOutages:
                    description: |-
                      uncheckedOutages are the restarts before which block files have yet to be compared with the database, oldest first.
                      Each is two Unix times in milliseconds.
                    items:
                      maxLength: 48
                      minLength: 3
                      type: string
                    maxItems: 8
                    type: array
                    x-kubernetes-list-type: atomic
                  unflushed:
                    description: unflushed is true if the process may run with dataFsync
                      off.
                    type: boolean
                  unknownBlock:
                    description: unknownBlock is the hash of a block file that no
                      database refers to, as after a rollback of all replicas.
                    maxLength: 64
                    minLength: 1
                    type: string
                  verificationStartedAt:
                    description: |-
                      verificationStartedAt is the start of a verification that has read the node's disks, and waits for Garage's delayed
                      block checks. The next node is verified meanwhile.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                required:
                - state
                type: object
              roleVersion:
                description: |-
                  roleVersion is the layout version that assigned, or is about to assign, the node's role. If the node has no role
                  in this version or a later one, the role has been removed.
                  This field is internal.
                format: int64
                minimum: 1
                type: integer
              scrub:
                description: scrub has the time and the findings of a storage node's
                  last scrub. It is unset for an external node.
                properties:
                  completedAt:
                    description: completedAt is when the last scrub ended. It is unset
                      if the operator has not seen a completed one.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  corruptBlocks:
                    description: corruptBlocks is the number of corrupt blocks that
                      the last scrub found. Garage fetches them from other nodes.
                    format: int64
                    minimum: 0
                    type: integer
                  readError:
                    description: readError is set from a failure to read a block until
                      a later process has completed a scrub without one.
                    maxLength: 256
                    minLength: 1
                    type: string
                  running:
                    description: running is true while a scrub is running or paused.
                    type: boolean
                  totalCorruptBlocks:
                    description: totalCorruptBlocks is the number that all scrubs
                      until completedAt found.
                    format: int64
                    minimum: 1
                    type: integer
                  volumeFullAt:
                    description: |-
                      volumeFullAt is when Garage before 2.3, which keeps truncated blocks, was seen with a full volume. The operator
                      starts a scrub once the volume has room, and clears this field when that scrub has completed.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                required:
                - running
                type: object
              tags:
                description: tags are the tags of the node's layout role.
                items:
                  maxLength: 512
                  minLength: 1
                  type: string
                maxItems: 128
                type: array
                x-kubernetes-list-type: atomic
              teardownSince:
                description: |-
                  teardownSince is when the operator observed the deletion of the GarageCluster. While it is set, the GarageNode
                  can be deleted without a drain. It is cleared if the node runs again.
                  This field is internal.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
              version:
                description: version is the Garage version that the node reports.
                maxLength: 128
                minLength: 1
                type: string
              zone:
                description: zone is the zone of the node's layout role.
                maxLength: 253
                minLength: 1
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: nodeId cannot be added, changed or removed once the node has had
            a role; create a new GarageNode and drain this one
          rule: '!(has(oldSelf.status) && has(oldSelf.status.everInLayout)) || (has(self.spec.nodeId)
            ? self.spec.nodeId : ''-'') == (has(oldSelf.spec.nodeId) ? oldSelf.spec.nodeId
            : ''-'')'
        - message: the path /data/data must keep the volume source of storage.data,
            and an added path cannot be an EmptyDir
          rule: '!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout)))
            || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.dataPaths)
            || self.spec.storage.dataPaths.all(p, has(oldSelf.spec.storage.data) &&
            p.path == ''/data/data'' ? (has(p.existingClaim) ? p.existingClaim : ''-'')
            == (has(oldSelf.spec.storage.data.existingClaim) ? oldSelf.spec.storage.data.existingClaim
            : ''-'') && has(p.size) == has(oldSelf.spec.storage.data.size) : has(p.size)
            || has(p.existingClaim) || has(oldSelf.spec.storage.dataPaths) && oldSelf.spec.storage.dataPaths.exists(q,
            q.path == p.path))'
        - message: dataPaths can only be appended, and storage.data must become the
            first path, /data/data; mark a path readOnly, or create a new GarageNode
            and drain this one
          rule: '!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout)))
            || !has(self.spec.storage) || !has(oldSelf.spec.storage) || (has(oldSelf.spec.storage.dataPaths)
            ? has(self.spec.storage.dataPaths) && size(self.spec.storage.dataPaths)
            >= size(oldSelf.spec.storage.dataPaths) && [0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31].all(i,
            i >= size(oldSelf.spec.storage.dataPaths) || [self.spec.storage.dataPaths[i].path]
            == [oldSelf.spec.storage.dataPaths[i].path]) : !has(self.spec.storage.dataPaths)
            || self.spec.storage.dataPaths[0].path == ''/data/data'')'
        - message: 'storage.metadata: the volume source is immutable, because its
            data would be lost; create a new GarageNode and drain this one'
          rule: '!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout)))
            || !has(self.spec.storage) || !has(oldSelf.spec.storage) || (has(self.spec.storage.metadata.existingClaim)
            ? self.spec.storage.metadata.existingClaim : ''-'') == (has(oldSelf.spec.storage.metadata.existingClaim)
            ? oldSelf.spec.storage.metadata.existingClaim : ''-'') && has(self.spec.storage.metadata.size)
            == has(oldSelf.spec.storage.metadata.size)'
        - message: 'storage.data: the volume source is immutable, because its data
            would be lost; create a new GarageNode and drain this one'
          rule: '!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout)))
            || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.data)
            || !has(oldSelf.spec.storage.data) || (has(self.spec.storage.data.existingClaim)
            ? self.spec.storage.data.existingClaim : ''-'') == (has(oldSelf.spec.storage.data.existingClaim)
            ? oldSelf.spec.storage.data.existingClaim : ''-'') && has(self.spec.storage.data.size)
            == has(oldSelf.spec.storage.data.size)'
        - message: 'storage.dataPaths[]: the volume source is immutable, because its
            data would be lost; create a new GarageNode and drain this one'
          rule: '!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout)))
            || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.dataPaths)
            || !has(oldSelf.spec.storage.dataPaths) || self.spec.storage.dataPaths.all(p,
            oldSelf.spec.storage.dataPaths.all(q, p.path != q.path || has(p.existingClaim)
            && has(q.existingClaim) && has(oldSelf.status.pendingDataPaths) && p.path
            in oldSelf.status.pendingDataPaths || (has(p.existingClaim) ? p.existingClaim
            : ''-'') == (has(q.existingClaim) ? q.existingClaim : ''-'') && has(p.size)
            == has(q.size)))'
        - message: storage.metadata.size cannot decrease, because PVCs cannot shrink;
            move the data to nodes with smaller volumes instead
          rule: '!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout)))
            || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.metadata.size)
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
        - message: storage.data.size cannot decrease, because PVCs cannot shrink;
            move the data to nodes with smaller volumes instead
          rule: '!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout)))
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
        - message: storage.claimNames is immutable, because the node would start on
            empty PVCs
          rule: '!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout)))
            || !has(self.spec.storage) || !has(oldSelf.spec.storage) || has(self.spec.storage.claimNames)
            == has(oldSelf.spec.storage.claimNames) && (!has(self.spec.storage.claimNames)
            || self.spec.storage.claimNames == oldSelf.spec.storage.claimNames)'
        - message: subPath is immutable, because the data in the directory would be
            lost; create a new GarageNode and drain this one
          rule: '!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout)))
            || !has(self.spec.storage) || !has(oldSelf.spec.storage) || (has(self.spec.storage.metadata.subPath)
            ? self.spec.storage.metadata.subPath : ''/'') == (has(oldSelf.spec.storage.metadata.subPath)
            ? oldSelf.spec.storage.metadata.subPath : ''/'') && (!has(self.spec.storage.data)
            || !has(oldSelf.spec.storage.data) || (has(self.spec.storage.data.subPath)
            ? self.spec.storage.data.subPath : ''/'') == (has(oldSelf.spec.storage.data.subPath)
            ? oldSelf.spec.storage.data.subPath : ''/''))'
        - message: storage.dataPaths[].subPath is immutable, because the data in the
            directory would be lost; create a new GarageNode and drain this one
          rule: '!(has(oldSelf.status) && (has(oldSelf.status.nodeId) || has(oldSelf.status.everInLayout)))
            || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.dataPaths)
            || self.spec.storage.dataPaths.all(p, has(oldSelf.spec.storage.data) ?
            p.path != ''/data/data'' || (has(p.subPath) ? p.subPath : ''/'') == (has(oldSelf.spec.storage.data.subPath)
            ? oldSelf.spec.storage.data.subPath : ''/'') : !has(oldSelf.spec.storage.dataPaths)
            || has(oldSelf.status.pendingDataPaths) && p.path in oldSelf.status.pendingDataPaths
            || oldSelf.spec.storage.dataPaths.all(q, p.path != q.path || (has(p.subPath)
            ? p.subPath : ''/'') == (has(q.subPath) ? q.subPath : ''/'')))'
        - message: name must be at most 52 characters, so that the StatefulSet revision
            label fits in 63
          rule: size(self.metadata.name) <= 52 || has(self.spec.nodeLocalPoolName)
        - message: name must not contain dots, because it is part of the Pod's host
            name
          rule: self.metadata.name.matches('^[a-z0-9][-a-z0-9]*$')
    served: true
    storage: true
    subresources:
      status: {}
