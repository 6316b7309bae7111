---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: holdfastbackupschedules.backup.holdfast.dev
spec:
  group: backup.holdfast.dev
  names:
    categories:
    - holdfast
    kind: HoldfastBackupSchedule
    listKind: HoldfastBackupScheduleList
    plural: holdfastbackupschedules
    shortNames:
    - hbs
    singular: holdfastbackupschedule
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.schedule
      name: Schedule
      type: string
    - jsonPath: .status.lastVerified.startedAt
      name: Last Verified
      type: date
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          HoldfastBackupSchedule defines which streams and buckets are backed up, where to, when, and for how long the backups
          are kept. Deleting it deletes nothing at the destination.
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
            description: spec is the desired state.
            properties:
              destination:
                description: destination is where the backups are stored.
                properties:
                  encryption:
                    description: encryption encrypts the backups with rclone's crypt
                      format. To change the password, also change the prefix.
                    properties:
                      secretRef:
                        description: secretRef names a Secret in this namespace with
                          the key password.
                        properties:
                          name:
                            description: name is the Secret's name.
                            maxLength: 253
                            minLength: 1
                            pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                            type: string
                        required:
                        - name
                        type: object
                    required:
                    - secretRef
                    type: object
                  persistentVolumeClaim:
                    description: persistentVolumeClaim stores the backups on an existing
                      PVC in this namespace.
                    properties:
                      claimName:
                        description: claimName is the name of the PVC.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                    required:
                    - claimName
                    type: object
                  prefix:
                    description: prefix is a folder within the bucket or the volume.
                      Each schedule has its own folder below it.
                    maxLength: 256
                    minLength: 1
                    pattern: ^[-_0-9A-Za-z][-_.0-9A-Za-z]*(/[-_0-9A-Za-z][-_.0-9A-Za-z]*)*$
                    type: string
                  s3:
                    description: s3 stores the backups in an existing bucket.
                    properties:
                      bucket:
                        description: bucket is the name of the bucket.
                        maxLength: 63
                        minLength: 1
                        pattern: ^[0-9A-Za-z][-_.0-9A-Za-z]*$
                        type: string
                      caSecretRef:
                        description: |-
                          caSecretRef names a Secret in this namespace whose key ca.crt has the trusted CA certificates. Defaults to the
                          public root certificates.
                        properties:
                          name:
                            description: name is the Secret's name.
                            maxLength: 253
                            minLength: 1
                            pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                            type: string
                        required:
                        - name
                        type: object
                      credentialsSecretRef:
                        description: |-
                          credentialsSecretRef names a Secret in this namespace with the keys access-key-id and secret-access-key, or
                          AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Without it, the Jobs use the AWS role of spec.job.serviceAccountName.
                        properties:
                          name:
                            description: name is the Secret's name.
                            maxLength: 253
                            minLength: 1
                            pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                            type: string
                        required:
                        - name
                        type: object
                      endpoint:
                        description: endpoint is the URL of the S3 API, such as https://s3.eu-west-1.amazonaws.com.
                        maxLength: 1024
                        minLength: 1
                        pattern: ^https?://[^@/?#\s]+(/[^@?#\s]*)?$
                        type: string
                      objectLock:
                        description: |-
                          objectLock declares that the bucket has a default Object Lock retention. A backup then extends the retention of the
                          files that it inherits, and pruning leaves locked files alone.
                        type: boolean
                      proxy:
                        description: proxy is the URL of an HTTP proxy for this endpoint,
                          such as http://proxy.example.com:3128. It cannot have a
                          login.
                        maxLength: 1024
                        minLength: 1
                        pattern: ^https?://([-.0-9A-Za-z]+|\[[0-9A-Fa-f:]+\])(:[0-9]{1,5})?/?$
                        type: string
                      region:
                        description: region is the region that requests are signed
                          for. Defaults to the one that the service names.
                        maxLength: 64
                        minLength: 1
                        type: string
                      virtualHosted:
                        description: virtualHosted puts the bucket's name in the host
                          name instead of the path.
                        type: boolean
                    required:
                    - bucket
                    - endpoint
                    type: object
                type: object
                x-kubernetes-validations:
                - message: exactly one of s3 and persistentVolumeClaim must be set
                  rule: has(self.s3) != has(self.persistentVolumeClaim)
              job:
                description: job configures the Jobs.
                properties:
                  assignedUID:
                    description: assignedUID omits the user and group 65532 from the
                      Pods, as the chart value podDefaults.assignedUIDs does for all.
                    type: boolean
                  imagePullSecrets:
                    description: imagePullSecrets name the Secrets in this namespace
                      that can pull the agent's image.
                    items:
                      description: |-
                        LocalObjectReference contains enough information to let you locate the
                        referenced object inside the same namespace.
                      properties:
                        name:
                          default: ""
                          description: |-
                            Name of the referent.
                            This field is effectively required, but due to backwards compatibility is
                            allowed to be empty. Instances of this type with an empty value here are
                            almost certainly wrong.
                            More info: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names
                          type: string
                      type: object
                      x-kubernetes-map-type: atomic
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: nodeSelector restricts the Kubernetes nodes that
                      run the Pods.
                    maxProperties: 64
                    type: object
                  podAnnotations:
                    additionalProperties:
                      type: string
                    description: podAnnotations are added to the Pods.
                    maxProperties: 64
                    type: object
                  podLabels:
                    additionalProperties:
                      type: string
                    description: podLabels are added to the Pods, for example to match
                      a NetworkPolicy.
                    maxProperties: 64
                    type: object
                  resources:
                    description: resources are those of the agent container. Defaults
                      to requests of 100m CPU and 256Mi memory.
                    properties:
                      claims:
                        description: |-
                          Claims lists the names of resources, defined in spec.resourceClaims,
                          that are used by this container.

                          This field depends on the
                          DynamicResourceAllocation feature gate.

                          This field is immutable. It can only be set for containers.
                        items:
                          description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                          properties:
                            name:
                              description: |-
                                Name must match the name of one entry in pod.spec.resourceClaims of
                                the Pod where this field is used. It makes that resource available
                                inside a container.
                              type: string
                            request:
                              description: |-
                                Request is the name chosen for a request in the referenced claim.
                                If empty, everything from the claim is made available, otherwise
                                only the result of this request.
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
                        description: |-
                          Limits describes the maximum amount of compute resources allowed.
                          More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                        description: |-
                          Requests describes the minimum amount of compute resources required.
                          If Requests is omitted for a container, it defaults to Limits if that is explicitly specified,
                          otherwise to an implementation-defined value. Requests cannot exceed Limits.
                          More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/
                        type: object
                    type: object
                  runAsGroup:
                    description: runAsGroup replaces the group ID and fsGroup 65532.
                    format: int64
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  runAsUser:
                    description: runAsUser replaces the user ID 65532, for example
                      with the owner of an NFS export.
                    format: int64
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  scratchVolume:
                    description: |-
                      scratchVolume gives each Job a PVC for its temporary files, which is deleted with the Job's Pod. Defaults to an
                      emptyDir on the Node's disk. A restore needs room there for the stream that it replaces.
                    properties:
                      size:
                        description: size is the size of the PVC in bytes, as a number
                          with an optional suffix (k, M, G, T, P, Ki, Mi, Gi, Ti or
                          Pi).
                        maxLength: 20
                        minLength: 1
                        pattern: ^[1-9][0-9]{0,14}(\.[0-9]{1,3})?([kMGTP]|[KMGTP]i)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be a positive size
                          rule: '!(type(self) in [int]) || self > 0'
                      storageClassName:
                        description: storageClassName is the StorageClass of the PVC.
                          Defaults to the default StorageClass.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                    required:
                    - size
                    type: object
                  serviceAccountName:
                    description: |-
                      serviceAccountName names a ServiceAccount in this namespace, for its cloud credentials. It must have the
                      annotation backup.holdfast.dev/runs-jobs. The Pods get no token for the Kubernetes API.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                    type: string
                  timeout:
                    description: |-
                      timeout ends a Job that takes longer, and limits the lifetime of its credentials. It is from 1m to 168h, and
                      defaults to 6h.
                    maxLength: 32
                    minLength: 1
                    pattern: ^(0|([0-9]{1,6}h)?([0-9]{1,7}m)?([0-9]{1,9}s)?)$
                    type: string
                    x-kubernetes-validations:
                    - message: must be from 1m to 168h
                      rule: duration(self) >= duration('1m') && duration(self) <=
                        duration('168h')
                    - message: the largest unit is h, such as 168h for 7d
                      rule: '!self.endsWith(''d'') && !self.endsWith(''w'')'
                  tolerations:
                    description: tolerations are those of the Pods.
                    items:
                      description: |-
                        The pod this Toleration is attached to tolerates any taint that matches
                        the triple <key,value,effect> using the matching operator <operator>.
                      properties:
                        effect:
                          description: |-
                            Effect indicates the taint effect to match. Empty means match all taint effects.
                            When specified, allowed values are NoSchedule, PreferNoSchedule and NoExecute.
                          type: string
                        key:
                          description: |-
                            Key is the taint key that the toleration applies to. Empty means match all taint keys.
                            If the key is empty, operator must be Exists; this combination means to match all values and all keys.
                          type: string
                        operator:
                          description: |-
                            Operator represents a key's relationship to the value.
                            Valid operators are Exists, Equal, Lt, and Gt. Defaults to Equal.
                            Exists is equivalent to wildcard for value, so that a pod can
                            tolerate all taints of a particular category.
                            Lt and Gt perform numeric comparisons (requires feature gate TaintTolerationComparisonOperators).
                          type: string
                        tolerationSeconds:
                          description: |-
                            TolerationSeconds represents the period of time the toleration (which must be
                            of effect NoExecute, otherwise this field is ignored) tolerates the taint. By default,
                            it is not set, which means tolerate the taint forever (do not evict). Zero and
                            negative values will be treated as 0 (evict immediately) by the system.
                          format: int64
                          type: integer
                        value:
                          description: |-
                            Value is the taint value the toleration matches to.
                            If the operator is Exists, the value should be empty, otherwise just a regular string.
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  workers:
                    description: workers is the number of streams and buckets that
                      a Job processes in parallel. Defaults to 4.
                    format: int32
                    maximum: 64
                    minimum: 1
                    type: integer
                type: object
              retention:
                description: retention limits the copies at the destination. By default,
                  nothing is pruned.
                properties:
                  credentialsSecretRef:
                    description: |-
                      credentialsSecretRef names a Secret with other S3 credentials for pruning, so that those of the destination need no
                      permission to delete.
                    properties:
                      name:
                        description: name is the Secret's name.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                    required:
                    - name
                    type: object
                  keepDaily:
                    description: keepDaily keeps the last verified copy of each day,
                      in UTC, for this many days.
                    format: int32
                    maximum: 36500
                    minimum: 1
                    type: integer
                  keepDays:
                    description: keepDays keeps every copy for this many days.
                    format: int32
                    maximum: 36500
                    minimum: 1
                    type: integer
                  keepLast:
                    description: keepLast is the number of verified copies to keep
                      of each stream and bucket.
                    format: int32
                    maximum: 10000
                    minimum: 1
                    type: integer
                type: object
              schedule:
                description: |-
                  schedule is a cron expression with five fields, or a macro such as @daily. A run that is due during another one
                  starts after it. Without a schedule, a backup runs only when you create a HoldfastBackup.
                maxLength: 128
                minLength: 1
                type: string
              sources:
                description: sources selects the data. It is evaluated for each run,
                  so new streams and buckets are included.
                properties:
                  garage:
                    description: garage selects buckets with their settings.
                    items:
                      description: GarageSource selects buckets of one Garage cluster.
                        In a backup, the source has the name of its GarageCluster.
                      properties:
                        bucketSelector:
                          description: bucketSelector limits the source to the GarageBuckets
                            in this namespace that have these labels.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that
                                  relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values.
                                      Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn,
                                      the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                      the values array must be empty. This array is replaced during a strategic
                                      merge patch.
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
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        buckets:
                          description: buckets selects buckets by their global alias.
                            Defaults to all.
                          properties:
                            exclude:
                              description: exclude lists the names to leave out. It
                                overrides include.
                              items:
                                maxLength: 255
                                minLength: 1
                                pattern: ^[^\[\\]+$
                                type: string
                              maxItems: 256
                              type: array
                              x-kubernetes-list-type: atomic
                            include:
                              description: include lists the names to choose. Defaults
                                to all.
                              items:
                                maxLength: 255
                                minLength: 1
                                pattern: ^[^\[\\]+$
                                type: string
                              maxItems: 256
                              type: array
                              x-kubernetes-list-type: atomic
                          type: object
                        clusterRef:
                          description: |-
                            clusterRef names a GarageCluster, which can be a management handle. In its own namespace, every bucket can be
                            selected. Another namespace needs the GarageReferenceGrant that a GarageKey needs, and can select only its own
                            GarageBuckets.
                          properties:
                            name:
                              description: name is the name of the object.
                              maxLength: 253
                              minLength: 1
                              pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                              type: string
                            namespace:
                              description: namespace defaults to the namespace of
                                the referring object.
                              maxLength: 63
                              minLength: 1
                              pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                              type: string
                          required:
                          - name
                          type: object
                        excludeK2V:
                          description: |-
                            excludeK2V accepts that the backups lack the items of Garage's key-value API (K2V), which they never contain.
                            Without it, every backup of a cluster that has such items is Partial.
                          type: boolean
                      required:
                      - clusterRef
                      type: object
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                  identities:
                    description: |-
                      identities includes the Secrets that Holdfast has generated in this namespace: NATS seeds and records, and the
                      credentials of NatsUsers and GarageKeys. It requires destination.encryption.
                    type: boolean
                  nats:
                    description: nats selects streams with their consumers, key-value
                      buckets and object stores.
                    items:
                      description: |-
                        NATSSource selects the streams behind one or more NatsConnections. In a backup, each source has the name of its
                        NatsConnection.
                      properties:
                        connectionRef:
                          description: |-
                            connectionRef names a NatsConnection. One in another namespace needs a NatsReferenceGrant from the kind
                            HoldfastBackup.
                          properties:
                            name:
                              description: name is the name of the object.
                              maxLength: 253
                              minLength: 1
                              pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                              type: string
                            namespace:
                              description: namespace defaults to the namespace of
                                the referring object.
                              maxLength: 63
                              minLength: 1
                              pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                              type: string
                          required:
                          - name
                          type: object
                        connectionSelector:
                          description: connectionSelector selects NatsConnections
                            in this namespace by label.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that
                                  relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values.
                                      Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn,
                                      the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                      the values array must be empty. This array is replaced during a strategic
                                      merge patch.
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
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        streams:
                          description: |-
                            streams selects streams by their names on the server. The stream of a key-value bucket is `KV_<bucket>`, and that
                            of an object store is `OBJ_<bucket>`. Defaults to all streams of the account.
                          properties:
                            exclude:
                              description: exclude lists the names to leave out. It
                                overrides include.
                              items:
                                maxLength: 255
                                minLength: 1
                                pattern: ^[^\[\\]+$
                                type: string
                              maxItems: 256
                              type: array
                              x-kubernetes-list-type: atomic
                            include:
                              description: include lists the names to choose. Defaults
                                to all.
                              items:
                                maxLength: 255
                                minLength: 1
                                pattern: ^[^\[\\]+$
                                type: string
                              maxItems: 256
                              type: array
                              x-kubernetes-list-type: atomic
                          type: object
                      type: object
                      x-kubernetes-validations:
                      - message: exactly one of connectionRef and connectionSelector
                          must be set
                        rule: has(self.connectionRef) != has(self.connectionSelector)
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
                x-kubernetes-validations:
                - message: at least one source is required
                  rule: has(self.nats) && size(self.nats) > 0 || has(self.garage)
                    && size(self.garage) > 0 || has(self.identities) && self.identities
              suspend:
                description: suspend stops scheduled runs. It affects neither a running
                  backup nor one that you create.
                type: boolean
              timeZone:
                description: timeZone is the IANA name of the schedule's time zone,
                  such as Europe/Berlin. Defaults to UTC.
                maxLength: 64
                minLength: 1
                type: string
              verification:
                description: verification configures how each backup is read back.
                properties:
                  samplePercent:
                    description: |-
                      samplePercent is the share of the unchanged objects and streams that is read back too. The share rotates, so the
                      default of 5 reads everything within 20 backups.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                type: object
            required:
            - destination
            - sources
            type: object
            x-kubernetes-validations:
            - message: timeZone requires schedule
              rule: '!has(self.timeZone) || has(self.schedule)'
            - message: sources.identities requires destination.encryption
              rule: '!has(self.sources.identities) || !self.sources.identities ||
                has(self.destination.encryption)'
          status:
            default:
              observedGeneration: 0
            description: status is the most recently observed state.
            properties:
              conditions:
                description: conditions describe the current state.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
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
                maxItems: 8
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              copies:
                description: copies has the last verified copy of up to 1,024 streams
                  and buckets, oldest first. One without a run has none.
                items:
                  description: VerifiedCopy is the last verified copy of a stream
                    or bucket.
                  properties:
                    bytes:
                      description: bytes is their size.
                      format: int64
                      minimum: 0
                      type: integer
                    checkedAt:
                      description: checkedAt is a time since which all of its files
                        have been read back.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                    effect:
                      description: |-
                        effect is set on a conflict that is no overwrite. With Expiry, restored messages expire at once. With Replication,
                        a mirror or a stream with sources can repeat or skip messages.
                      enum:
                      - Expiry
                      - Replication
                      type: string
                    entries:
                      description: entries is the number of its messages or objects.
                      format: int64
                      minimum: 0
                      type: integer
                    found:
                      description: found is the number of the copy's entries that
                        the target had after the restore.
                      format: int64
                      minimum: 0
                      type: integer
                    kind:
                      description: kind is Stream, Bucket or Secrets. Key-value buckets
                        and object stores are streams.
                      enum:
                      - Stream
                      - Bucket
                      - Secrets
                      type: string
                    lacks:
                      description: lacks is the number of messages or objects that
                        the backup could not read.
                      format: int64
                      minimum: 0
                      type: integer
                    lacksConsumers:
                      description: lacksConsumers is true if a stream was copied without
                        some of its consumers.
                      type: boolean
                    name:
                      description: name is its name.
                      maxLength: 255
                      minLength: 1
                      type: string
                    problem:
                      description: problem explains a failure, an effect, or a doubt
                        about the choice of this copy.
                      maxLength: 512
                      minLength: 1
                      type: string
                    run:
                      description: run is the run that has this copy of it.
                      maxLength: 64
                      minLength: 1
                      type: string
                    source:
                      description: source is the name of its source in the backup.
                      maxLength: 253
                      minLength: 1
                      type: string
                    startedAt:
                      description: startedAt is when its run began.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                  required:
                  - kind
                  - name
                  - source
                  type: object
                maxItems: 1024
                type: array
                x-kubernetes-list-type: atomic
              destination:
                description: destination is the one that lastVerified, runs, copies
                  and held describe.
                properties:
                  encryption:
                    description: encryption encrypts the backups with rclone's crypt
                      format. To change the password, also change the prefix.
                    properties:
                      secretRef:
                        description: secretRef names a Secret in this namespace with
                          the key password.
                        properties:
                          name:
                            description: name is the Secret's name.
                            maxLength: 253
                            minLength: 1
                            pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                            type: string
                        required:
                        - name
                        type: object
                    required:
                    - secretRef
                    type: object
                  persistentVolumeClaim:
                    description: persistentVolumeClaim stores the backups on an existing
                      PVC in this namespace.
                    properties:
                      claimName:
                        description: claimName is the name of the PVC.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                    required:
                    - claimName
                    type: object
                  prefix:
                    description: prefix is a folder within the bucket or the volume.
                      Each schedule has its own folder below it.
                    maxLength: 256
                    minLength: 1
                    pattern: ^[-_0-9A-Za-z][-_.0-9A-Za-z]*(/[-_0-9A-Za-z][-_.0-9A-Za-z]*)*$
                    type: string
                  s3:
                    description: s3 stores the backups in an existing bucket.
                    properties:
                      bucket:
                        description: bucket is the name of the bucket.
                        maxLength: 63
                        minLength: 1
                        pattern: ^[0-9A-Za-z][-_.0-9A-Za-z]*$
                        type: string
                      caSecretRef:
                        description: |-
                          caSecretRef names a Secret in this namespace whose key ca.crt has the trusted CA certificates. Defaults to the
                          public root certificates.
                        properties:
                          name:
                            description: name is the Secret's name.
                            maxLength: 253
                            minLength: 1
                            pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                            type: string
                        required:
                        - name
                        type: object
                      credentialsSecretRef:
                        description: |-
                          credentialsSecretRef names a Secret in this namespace with the keys access-key-id and secret-access-key, or
                          AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Without it, the Jobs use the AWS role of spec.job.serviceAccountName.
                        properties:
                          name:
                            description: name is the Secret's name.
                            maxLength: 253
                            minLength: 1
                            pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                            type: string
                        required:
                        - name
                        type: object
                      endpoint:
                        description: endpoint is the URL of the S3 API, such as https://s3.eu-west-1.amazonaws.com.
                        maxLength: 1024
                        minLength: 1
                        pattern: ^https?://[^@/?#\s]+(/[^@?#\s]*)?$
                        type: string
                      objectLock:
                        description: |-
                          objectLock declares that the bucket has a default Object Lock retention. A backup then extends the retention of the
                          files that it inherits, and pruning leaves locked files alone.
                        type: boolean
                      proxy:
                        description: proxy is the URL of an HTTP proxy for this endpoint,
                          such as http://proxy.example.com:3128. It cannot have a
                          login.
                        maxLength: 1024
                        minLength: 1
                        pattern: ^https?://([-.0-9A-Za-z]+|\[[0-9A-Fa-f:]+\])(:[0-9]{1,5})?/?$
                        type: string
                      region:
                        description: region is the region that requests are signed
                          for. Defaults to the one that the service names.
                        maxLength: 64
                        minLength: 1
                        type: string
                      virtualHosted:
                        description: virtualHosted puts the bucket's name in the host
                          name instead of the path.
                        type: boolean
                    required:
                    - bucket
                    - endpoint
                    type: object
                type: object
                x-kubernetes-validations:
                - message: exactly one of s3 and persistentVolumeClaim must be set
                  rule: has(self.s3) != has(self.persistentVolumeClaim)
              held:
                description: held lists up to 256 copies that are kept although spec.retention
                  has expired them.
                items:
                  description: HeldCopy is an expired copy that is kept.
                  properties:
                    bytes:
                      description: bytes is their size.
                      format: int64
                      minimum: 0
                      type: integer
                    effect:
                      description: |-
                        effect is set on a conflict that is no overwrite. With Expiry, restored messages expire at once. With Replication,
                        a mirror or a stream with sources can repeat or skip messages.
                      enum:
                      - Expiry
                      - Replication
                      type: string
                    entries:
                      description: entries is the number of its messages or objects.
                      format: int64
                      minimum: 0
                      type: integer
                    found:
                      description: found is the number of the copy's entries that
                        the target had after the restore.
                      format: int64
                      minimum: 0
                      type: integer
                    kind:
                      description: kind is Stream, Bucket or Secrets. Key-value buckets
                        and object stores are streams.
                      enum:
                      - Stream
                      - Bucket
                      - Secrets
                      type: string
                    lacks:
                      description: lacks is the number of messages or objects that
                        the backup could not read.
                      format: int64
                      minimum: 0
                      type: integer
                    lacksConsumers:
                      description: lacksConsumers is true if a stream was copied without
                        some of its consumers.
                      type: boolean
                    lossToken:
                      description: lossToken gives up the copy if it is in the schedule's
                        annotation backup.holdfast.dev/accept-copy-loss.
                      maxLength: 32
                      minLength: 1
                      type: string
                    name:
                      description: name is its name.
                      maxLength: 255
                      minLength: 1
                      type: string
                    problem:
                      description: problem explains a failure, an effect, or a doubt
                        about the choice of this copy.
                      maxLength: 512
                      minLength: 1
                      type: string
                    reason:
                      description: |-
                        reason is BeforeLoss if the item has since vanished or was emptied, LastComplete if all later copies lack
                        something, and Locked while Object Lock retains the copy.
                      enum:
                      - BeforeLoss
                      - LastComplete
                      - Locked
                      type: string
                    run:
                      description: run is the run that has this copy of it.
                      maxLength: 64
                      minLength: 1
                      type: string
                    source:
                      description: source is the name of its source in the backup.
                      maxLength: 253
                      minLength: 1
                      type: string
                  required:
                  - kind
                  - name
                  - reason
                  - source
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              lastScheduleTime:
                description: lastScheduleTime is when the latest scheduled run was
                  due.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
              lastVerified:
                description: lastVerified is the newest run that was complete and
                  verified.
                properties:
                  bytes:
                    description: bytes is the size of their messages and objects.
                    format: int64
                    minimum: 0
                    type: integer
                  entries:
                    description: entries is the number of their messages and objects.
                    format: int64
                    minimum: 0
                    type: integer
                  items:
                    description: items is the number of streams and buckets.
                    format: int64
                    minimum: 0
                    type: integer
                  name:
                    description: name is the value for spec.run of a HoldfastRestore.
                    maxLength: 64
                    minLength: 1
                    type: string
                  partial:
                    description: partial reports whether any copy is incomplete, unverified,
                      missing or pruned.
                    type: boolean
                  scheduleUID:
                    description: |-
                      scheduleUID is the UID of the schedule that wrote the run. A recreated schedule or a copy of one has another UID,
                      but the same folder. It is set in lists of runs.
                    maxLength: 36
                    minLength: 1
                    type: string
                  startedAt:
                    description: startedAt is when the backup began.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  verified:
                    description: verified reports whether the run has a copy that
                      was read back and matched.
                    type: boolean
                required:
                - name
                type: object
              nextScheduleTime:
                description: nextScheduleTime is when the next run is due.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
              observedGeneration:
                description: observedGeneration is the generation that the status
                  describes.
                format: int64
                minimum: 0
                type: integer
              path:
                description: path is the schedule's folder below the destination's
                  prefix. A restore in another cluster needs it.
                maxLength: 256
                minLength: 1
                type: string
              previous:
                description: |-
                  previous describes the runs from before the last change of the destination, the prefix or the password's Secret.
                  A restore from this schedule does not find them, and retention does not delete them.
                properties:
                  destination:
                    description: destination is the value for spec.destination.
                    properties:
                      encryption:
                        description: encryption encrypts the backups with rclone's
                          crypt format. To change the password, also change the prefix.
                        properties:
                          secretRef:
                            description: secretRef names a Secret in this namespace
                              with the key password.
                            properties:
                              name:
                                description: name is the Secret's name.
                                maxLength: 253
                                minLength: 1
                                pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                                type: string
                            required:
                            - name
                            type: object
                        required:
                        - secretRef
                        type: object
                      persistentVolumeClaim:
                        description: persistentVolumeClaim stores the backups on an
                          existing PVC in this namespace.
                        properties:
                          claimName:
                            description: claimName is the name of the PVC.
                            maxLength: 253
                            minLength: 1
                            pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                            type: string
                        required:
                        - claimName
                        type: object
                      prefix:
                        description: prefix is a folder within the bucket or the volume.
                          Each schedule has its own folder below it.
                        maxLength: 256
                        minLength: 1
                        pattern: ^[-_0-9A-Za-z][-_.0-9A-Za-z]*(/[-_0-9A-Za-z][-_.0-9A-Za-z]*)*$
                        type: string
                      s3:
                        description: s3 stores the backups in an existing bucket.
                        properties:
                          bucket:
                            description: bucket is the name of the bucket.
                            maxLength: 63
                            minLength: 1
                            pattern: ^[0-9A-Za-z][-_.0-9A-Za-z]*$
                            type: string
                          caSecretRef:
                            description: |-
                              caSecretRef names a Secret in this namespace whose key ca.crt has the trusted CA certificates. Defaults to the
                              public root certificates.
                            properties:
                              name:
                                description: name is the Secret's name.
                                maxLength: 253
                                minLength: 1
                                pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                                type: string
                            required:
                            - name
                            type: object
                          credentialsSecretRef:
                            description: |-
                              credentialsSecretRef names a Secret in this namespace with the keys access-key-id and secret-access-key, or
                              AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Without it, the Jobs use the AWS role of spec.job.serviceAccountName.
                            properties:
                              name:
                                description: name is the Secret's name.
                                maxLength: 253
                                minLength: 1
                                pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                                type: string
                            required:
                            - name
                            type: object
                          endpoint:
                            description: endpoint is the URL of the S3 API, such as
                              https://s3.eu-west-1.amazonaws.com.
                            maxLength: 1024
                            minLength: 1
                            pattern: ^https?://[^@/?#\s]+(/[^@?#\s]*)?$
                            type: string
                          objectLock:
                            description: |-
                              objectLock declares that the bucket has a default Object Lock retention. A backup then extends the retention of the
                              files that it inherits, and pruning leaves locked files alone.
                            type: boolean
                          proxy:
                            description: proxy is the URL of an HTTP proxy for this
                              endpoint, such as http://proxy.example.com:3128. It
                              cannot have a login.
                            maxLength: 1024
                            minLength: 1
                            pattern: ^https?://([-.0-9A-Za-z]+|\[[0-9A-Fa-f:]+\])(:[0-9]{1,5})?/?$
                            type: string
                          region:
                            description: region is the region that requests are signed
                              for. Defaults to the one that the service names.
                            maxLength: 64
                            minLength: 1
                            type: string
                          virtualHosted:
                            description: virtualHosted puts the bucket's name in the
                              host name instead of the path.
                            type: boolean
                        required:
                        - bucket
                        - endpoint
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: exactly one of s3 and persistentVolumeClaim must be
                        set
                      rule: has(self.s3) != has(self.persistentVolumeClaim)
                  newestRun:
                    description: newestRun is the newest run there that has a verified
                      copy.
                    properties:
                      bytes:
                        description: bytes is the size of their messages and objects.
                        format: int64
                        minimum: 0
                        type: integer
                      entries:
                        description: entries is the number of their messages and objects.
                        format: int64
                        minimum: 0
                        type: integer
                      items:
                        description: items is the number of streams and buckets.
                        format: int64
                        minimum: 0
                        type: integer
                      name:
                        description: name is the value for spec.run of a HoldfastRestore.
                        maxLength: 64
                        minLength: 1
                        type: string
                      partial:
                        description: partial reports whether any copy is incomplete,
                          unverified, missing or pruned.
                        type: boolean
                      scheduleUID:
                        description: |-
                          scheduleUID is the UID of the schedule that wrote the run. A recreated schedule or a copy of one has another UID,
                          but the same folder. It is set in lists of runs.
                        maxLength: 36
                        minLength: 1
                        type: string
                      startedAt:
                        description: startedAt is when the backup began.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        type: string
                      verified:
                        description: verified reports whether the run has a copy that
                          was read back and matched.
                        type: boolean
                    required:
                    - name
                    type: object
                  path:
                    description: path is the value for spec.path.
                    maxLength: 256
                    minLength: 1
                    type: string
                required:
                - destination
                - newestRun
                - path
                type: object
              runs:
                description: runs lists the newest 128 runs that the latest backup
                  found at the destination, oldest first.
                items:
                  description: Run is one backup at the destination.
                  properties:
                    bytes:
                      description: bytes is the size of their messages and objects.
                      format: int64
                      minimum: 0
                      type: integer
                    entries:
                      description: entries is the number of their messages and objects.
                      format: int64
                      minimum: 0
                      type: integer
                    items:
                      description: items is the number of streams and buckets.
                      format: int64
                      minimum: 0
                      type: integer
                    name:
                      description: name is the value for spec.run of a HoldfastRestore.
                      maxLength: 64
                      minLength: 1
                      type: string
                    partial:
                      description: partial reports whether any copy is incomplete,
                        unverified, missing or pruned.
                      type: boolean
                    scheduleUID:
                      description: |-
                        scheduleUID is the UID of the schedule that wrote the run. A recreated schedule or a copy of one has another UID,
                        but the same folder. It is set in lists of runs.
                      maxLength: 36
                      minLength: 1
                      type: string
                    startedAt:
                      description: startedAt is when the backup began.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                    verified:
                      description: verified reports whether the run has a copy that
                        was read back and matched.
                      type: boolean
                  required:
                  - name
                  type: object
                maxItems: 128
                type: array
                x-kubernetes-list-type: atomic
              sources:
                description: sources lists up to 256 NatsConnections and GarageClusters
                  that the schedule covers.
                items:
                  description: SourceReference names a NatsConnection or a GarageCluster.
                  properties:
                    kind:
                      description: kind is the kind of the object.
                      enum:
                      - NatsConnection
                      - GarageCluster
                      type: string
                    name:
                      description: name is the name of the object.
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                      type: string
                    namespace:
                      description: namespace defaults to the namespace of the referring
                        object.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                  required:
                  - kind
                  - name
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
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
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: the name has at most 52 characters
          rule: size(self.metadata.name) <= 52
    served: true
    storage: true
    subresources:
      status: {}
