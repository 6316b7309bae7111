---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: holdfastrestores.backup.holdfast.dev
spec:
  group: backup.holdfast.dev
  names:
    categories:
    - holdfast
    kind: HoldfastRestore
    listKind: HoldfastRestoreList
    plural: holdfastrestores
    shortNames:
    - hrs
    singular: holdfastrestore
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.run
      name: Run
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
          HoldfastRestore restores streams and buckets from backups. It overwrites nothing until you acknowledge the conflicts
          that it reports.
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
            description: spec is the desired state. Immutable.
            properties:
              asOf:
                description: asOf reads a versioned S3 bucket as it was at this time,
                  before files were deleted or overwritten.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
              copies:
                description: |-
                  copies decides about a stream or bucket that has vanished, or has less than half the entries of an earlier copy.
                  Newest accepts that, and BeforeLoss restores the last copy from before. By default, the restore fails.
                enum:
                - Newest
                - BeforeLoss
                type: string
              destination:
                description: destination is where the backups are stored, for a cluster
                  that does not have the schedule.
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
              dryRun:
                description: dryRun only lists the runs at the destination and the
                  contents of the selected run in the status.
                type: boolean
              garage:
                description: garage selects buckets, and the clusters to restore them
                  into.
                items:
                  description: |-
                    GarageTarget restores buckets of one source, with their settings. With objects or onlyMissing, it restores no
                    settings.
                  properties:
                    buckets:
                      description: buckets selects buckets by their names in the backup.
                        Defaults to all.
                      properties:
                        exclude:
                          description: exclude lists the names to leave out. It overrides
                            include.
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
                        clusterRef names the GarageCluster to restore into. Another namespace needs the GarageReferenceGrant that a
                        GarageKey needs, and can restore only into its own GarageBuckets.
                      properties:
                        name:
                          description: name is the name of the object.
                          maxLength: 253
                          minLength: 1
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                        namespace:
                          description: namespace defaults to the namespace of the
                            referring object.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                      required:
                      - name
                      type: object
                    objects:
                      description: |-
                        objects restores only these objects of the selected buckets. Defaults to all. The restore fails without a change if
                        a prefix, a key or a bucket matches no object in the backup.
                      properties:
                        keys:
                          description: keys chooses the objects with exactly these
                            keys.
                          items:
                            maxLength: 1024
                            minLength: 1
                            type: string
                          maxItems: 256
                          type: array
                          x-kubernetes-list-type: atomic
                        prefixes:
                          description: prefixes chooses the objects whose keys start
                            with one of these, such as `contracts/`.
                          items:
                            maxLength: 1024
                            minLength: 1
                            type: string
                          maxItems: 256
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                      x-kubernetes-validations:
                      - message: at least one prefix or key is required
                        rule: has(self.prefixes) && size(self.prefixes) > 0 || has(self.keys)
                          && size(self.keys) > 0
                    onlyMissing:
                      description: |-
                        onlyMissing restores only the objects whose keys the bucket does not have. It needs no acknowledgement, and clients
                        can keep writing. A key that a client is uploading is left alone, and named in status.objects.failures.
                      type: boolean
                    rename:
                      description: rename restores selected buckets under other names.
                      items:
                        description: Rename gives a restored stream or bucket another
                          name.
                        properties:
                          from:
                            description: from is the name in the backup.
                            maxLength: 255
                            minLength: 1
                            type: string
                          to:
                            description: to is the name on the server. A key-value
                              bucket or object store must keep its prefix, `KV_` or
                              `OBJ_`.
                            maxLength: 255
                            minLength: 1
                            pattern: ^[^*>/\\\s]+$
                            type: string
                        required:
                        - from
                        - to
                        type: object
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: atomic
                    source:
                      description: source is the name of the GarageCluster that was
                        backed up. Defaults to clusterRef.name.
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                      type: string
                  required:
                  - clusterRef
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
              job:
                description: job configures the Jobs. Defaults to that of the schedule,
                  if scheduleName is set.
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
              listObjects:
                description: |-
                  listObjects makes a dry run list the objects of one bucket, or the entries of one key-value bucket, in
                  status.listing. It reads every run, unless run is set.
                properties:
                  after:
                    description: after lists only the keys that sort after this one.
                      Use status.listing.continueAfter of the previous listing.
                    maxLength: 1024
                    minLength: 1
                    type: string
                  bucket:
                    description: bucket is the name of the bucket in the backup.
                    maxLength: 255
                    minLength: 1
                    type: string
                  objects:
                    description: objects lists only these objects. Defaults to all.
                    properties:
                      keys:
                        description: keys chooses the objects with exactly these keys.
                        items:
                          maxLength: 1024
                          minLength: 1
                          type: string
                        maxItems: 256
                        type: array
                        x-kubernetes-list-type: atomic
                      prefixes:
                        description: prefixes chooses the objects whose keys start
                          with one of these, such as `contracts/`.
                        items:
                          maxLength: 1024
                          minLength: 1
                          type: string
                        maxItems: 256
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                    x-kubernetes-validations:
                    - message: at least one prefix or key is required
                      rule: has(self.prefixes) && size(self.prefixes) > 0 || has(self.keys)
                        && size(self.keys) > 0
                  source:
                    description: source is the name of the GarageCluster or NatsConnection
                      that was backed up.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                    type: string
                  stream:
                    description: stream is the name of a key-value bucket's stream
                      in the backup, such as `KV_config`.
                    maxLength: 255
                    minLength: 4
                    pattern: ^KV_
                    type: string
                required:
                - source
                type: object
                x-kubernetes-validations:
                - message: exactly one of bucket and stream must be set
                  rule: has(self.bucket) != has(self.stream)
              nats:
                description: nats selects streams, and the accounts to restore them
                  into.
                items:
                  description: |-
                    NATSTarget restores streams of one source, with their consumers. With entries or onlyMissing, it instead writes
                    entries into existing key-value buckets, as new revisions.
                  properties:
                    connectionRef:
                      description: |-
                        connectionRef names the NatsConnection to restore through. One in another namespace needs a NatsReferenceGrant
                        from the kind HoldfastRestore.
                      properties:
                        name:
                          description: name is the name of the object.
                          maxLength: 253
                          minLength: 1
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                        namespace:
                          description: namespace defaults to the namespace of the
                            referring object.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                      required:
                      - name
                      type: object
                    entries:
                      description: |-
                        entries restores only these keys of the selected streams, which must be key-value buckets. The restore fails
                        without a change if a prefix or a key matches no entry in the backup.
                      properties:
                        keys:
                          description: keys chooses the objects with exactly these
                            keys.
                          items:
                            maxLength: 1024
                            minLength: 1
                            type: string
                          maxItems: 256
                          type: array
                          x-kubernetes-list-type: atomic
                        prefixes:
                          description: prefixes chooses the objects whose keys start
                            with one of these, such as `contracts/`.
                          items:
                            maxLength: 1024
                            minLength: 1
                            type: string
                          maxItems: 256
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                      x-kubernetes-validations:
                      - message: at least one prefix or key is required
                        rule: has(self.prefixes) && size(self.prefixes) > 0 || has(self.keys)
                          && size(self.keys) > 0
                    onlyMissing:
                      description: |-
                        onlyMissing restores only the keys that a key-value bucket does not have, or has deleted. It needs no
                        acknowledgement, and never replaces a value, so clients can keep writing.
                      type: boolean
                    rename:
                      description: rename restores selected streams under other names.
                      items:
                        description: Rename gives a restored stream or bucket another
                          name.
                        properties:
                          from:
                            description: from is the name in the backup.
                            maxLength: 255
                            minLength: 1
                            type: string
                          to:
                            description: to is the name on the server. A key-value
                              bucket or object store must keep its prefix, `KV_` or
                              `OBJ_`.
                            maxLength: 255
                            minLength: 1
                            pattern: ^[^*>/\\\s]+$
                            type: string
                        required:
                        - from
                        - to
                        type: object
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: atomic
                    source:
                      description: source is the name of the NatsConnection that was
                        backed up. Defaults to connectionRef.name.
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                      type: string
                    streams:
                      description: streams selects streams by their names in the backup.
                        Defaults to all.
                      properties:
                        exclude:
                          description: exclude lists the names to leave out. It overrides
                            include.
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
                  required:
                  - connectionRef
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
              path:
                description: |-
                  path is the schedule's folder below the destination's prefix, as in its status.path: `<owner
                  ID>/<namespace>/<schedule name>`. A dry run without it lists the folders.
                maxLength: 256
                minLength: 1
                pattern: ^[a-z0-9][-a-z0-9]*/[a-z0-9][-a-z0-9]*/[a-z0-9][-.a-z0-9]*$
                type: string
              run:
                description: run names the run to restore, verified or not. Defaults
                  to the newest verified copy of each stream and bucket.
                maxLength: 64
                minLength: 1
                pattern: ^[0-9A-Za-z][-0-9A-Za-z]*$
                type: string
              scheduleName:
                description: scheduleName names the HoldfastBackupSchedule in this
                  namespace whose destination has the run.
                maxLength: 253
                minLength: 1
                pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                type: string
              until:
                description: |-
                  until restores each stream as of this time: the last copy from before it, and the messages up to that time from the
                  next copy. Consumers and buckets are as in the earlier copy. A message that was both published and removed between
                  two backups is in no copy.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
            type: object
            x-kubernetes-validations:
            - message: 'spec is immutable: create another HoldfastRestore'
              rule: self == oldSelf
            - message: exactly one of scheduleName and destination must be set
              rule: has(self.scheduleName) != has(self.destination)
            - message: path and destination must be set together
              rule: has(self.path) == has(self.destination) || !has(self.path) &&
                has(self.dryRun) && self.dryRun
            - message: run and copies exclude each other
              rule: '!has(self.run) || !has(self.copies)'
            - message: run and until exclude each other
              rule: '!has(self.until) || !has(self.run)'
            - message: listObjects requires dryRun, and scheduleName or path
              rule: '!has(self.listObjects) || has(self.dryRun) && self.dryRun &&
                (has(self.scheduleName) || has(self.path))'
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
              conflicts:
                description: conflicts lists the streams and buckets whose data would
                  be overwritten, and other effects.
                items:
                  description: Item is one stream or bucket.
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
                  required:
                  - kind
                  - name
                  - source
                  type: object
                maxItems: 4096
                type: array
                x-kubernetes-list-type: atomic
              contentsSecretRef:
                description: |-
                  contentsSecretRef names the Secret in which the restore keeps the list of all copies. After a dry run it also has
                  the backup's identities, for kubectl holdfast recover. It is deleted with the restore.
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
              credentials:
                description: |-
                  credentials lists the credentials that the current Job has, and those that are not yet revoked.
                  This field is internal.
                items:
                  description: Credential is the access of one Job to one source.
                  properties:
                    expiresAt:
                      description: expiresAt is when a temporary credential expires
                        at the latest.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                    id:
                      description: id is the ID of the Garage key, or the name of
                        the NatsUser in the NatsConnection's namespace.
                      maxLength: 63
                      minLength: 1
                      type: string
                    job:
                      description: job is the name of the Job.
                      maxLength: 63
                      minLength: 1
                      type: string
                    source:
                      description: source names the GarageCluster or NatsConnection.
                      properties:
                        name:
                          description: name is the name of the object.
                          maxLength: 253
                          minLength: 1
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                        namespace:
                          description: namespace defaults to the namespace of the
                            referring object.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                      required:
                      - name
                      type: object
                    type:
                      description: type is the kind of access.
                      enum:
                      - TemporaryKey
                      - TemporaryUser
                      - ConnectionLogin
                      type: string
                  required:
                  - job
                  - source
                  - type
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              failure:
                description: failure is why the operation failed.
                properties:
                  message:
                    description: message is its message.
                    maxLength: 2048
                    minLength: 1
                    type: string
                  reason:
                    description: reason is the reason of the Ready condition.
                    maxLength: 64
                    minLength: 1
                    type: string
                required:
                - message
                - reason
                type: object
              finishedAt:
                description: finishedAt is when it completed or failed.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
              folders:
                description: folders lists up to 256 values for spec.path, after a
                  dry run without one.
                items:
                  maxLength: 256
                  minLength: 1
                  type: string
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              items:
                description: items lists up to 256 of them.
                items:
                  description: Item is one stream or bucket.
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
                  required:
                  - kind
                  - name
                  - source
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              job:
                description: |-
                  job describes the current Job.
                  This field is internal.
                properties:
                  interruptions:
                    description: interruptions counts the Jobs of this phase that
                      ended without a result. The third fails the operation.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  name:
                    description: name is the name of the current Job.
                    maxLength: 63
                    minLength: 1
                    type: string
                  serial:
                    description: serial counts the Jobs that have ended.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  uid:
                    description: uid is set once that Job exists.
                    maxLength: 36
                    minLength: 1
                    type: string
                  waitingSince:
                    description: waitingSince is when a source of this Job was first
                      unavailable.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                type: object
              listing:
                description: listing is the result of spec.listObjects.
                properties:
                  continueAfter:
                    description: continueAfter is set if more keys follow. It is the
                      value of spec.listObjects.after for the next page.
                    maxLength: 1024
                    minLength: 1
                    type: string
                  omittedVersions:
                    description: omittedVersions is the number of older versions that
                      are left out, because one key alone has filled the page.
                    format: int64
                    minimum: 0
                    type: integer
                  versions:
                    description: versions lists up to 200 versions, by key and then
                      newest first.
                    items:
                      description: ObjectVersion is an object whose content, headers
                        and metadata are the same in consecutive runs.
                      properties:
                        bytes:
                          description: bytes is its size.
                          format: int64
                          minimum: 0
                          type: integer
                        firstRun:
                          description: firstRun is the oldest of those runs.
                          maxLength: 64
                          minLength: 1
                          type: string
                        inNextRun:
                          description: |-
                            inNextRun is Changed if the next run has another version of the key, and Absent if it has none. It is not set if no
                            later run was read.
                          enum:
                          - Changed
                          - Absent
                          type: string
                        key:
                          description: key is the object's key, or its first 1,024
                            bytes.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        lastRun:
                          description: lastRun is the newest of those runs.
                          maxLength: 64
                          minLength: 1
                          type: string
                        modifiedAt:
                          description: modifiedAt is when a client wrote this version.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        runs:
                          description: runs is the number of runs that have this version.
                          format: int64
                          minimum: 0
                          type: integer
                      required:
                      - key
                      type: object
                    maxItems: 200
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              missing:
                description: |-
                  missing lists up to 256 streams and buckets that have failed, entirely or in part. The name * stands for all of a
                  source.
                items:
                  description: Item is one stream or bucket.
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
                  required:
                  - kind
                  - name
                  - source
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              objects:
                description: objects is the result for the objects of all buckets,
                  and for selected key-value entries.
                properties:
                  failed:
                    description: failed is the number of objects that are not restored.
                    format: int64
                    minimum: 0
                    type: integer
                  failures:
                    description: failures names up to 100 of the objects that are
                      not restored.
                    items:
                      description: FailedObject is an object that is not restored.
                      properties:
                        bucket:
                          description: bucket is the name of its source and bucket
                            in the backup, such as `garage/data`.
                          maxLength: 512
                          minLength: 1
                          type: string
                        key:
                          description: key is its key, or the first 1,024 bytes.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        problem:
                          description: problem is the cause, such as the server's
                            reply.
                          maxLength: 512
                          minLength: 1
                          type: string
                      required:
                      - bucket
                      - key
                      type: object
                    maxItems: 100
                    type: array
                    x-kubernetes-list-type: atomic
                  kept:
                    description: kept is the number of objects that existed, and that
                      it has left as they were.
                    format: int64
                    minimum: 0
                    type: integer
                  restored:
                    description: restored is the number of objects that were written.
                      It leaves out those of a Job that was interrupted.
                    format: int64
                    minimum: 0
                    type: integer
                type: object
              observedGeneration:
                description: observedGeneration is the generation that the status
                  describes.
                format: int64
                minimum: 0
                type: integer
              overwriteToken:
                description: |-
                  overwriteToken accepts these conflicts as the value of the annotation backup.holdfast.dev/accept-overwrite. It is
                  valid for this object only, and not for a copy that is applied again.
                maxLength: 32
                minLength: 1
                type: string
              ownerCluster:
                description: ownerCluster is the Kubernetes cluster that had written
                  the newest run when the operation began.
                maxLength: 8
                minLength: 1
                type: string
              phase:
                description: |-
                  phase is the current step. The operation is Completed only if every stream and bucket was read back and matched, and
                  Partial if some data was backed up or restored.
                enum:
                - Pending
                - Inspecting
                - Running
                - Verifying
                - Pruning
                - Blocked
                - Completed
                - Partial
                - Failed
                type: string
              progress:
                description: progress is the latest report of the running Job.
                properties:
                  bytes:
                    description: bytes is the amount of data transferred so far.
                    format: int64
                    minimum: 0
                    type: integer
                  done:
                    description: done is the number of finished streams and buckets.
                    format: int64
                    minimum: 0
                    type: integer
                  total:
                    description: total is the number of all streams and buckets.
                    format: int64
                    minimum: 0
                    type: integer
                type: object
              run:
                description: 'run is the name of the run at the destination. A restore
                  can also take copies from earlier runs: see items.'
                maxLength: 64
                minLength: 1
                type: string
              runs:
                description: runs lists the newest 128 runs at the destination, oldest
                  first.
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
              startedAt:
                description: startedAt is when the operation started.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
              total:
                description: total sums up the streams and buckets.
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
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
