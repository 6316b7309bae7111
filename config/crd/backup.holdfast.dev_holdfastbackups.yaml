---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: holdfastbackups.backup.holdfast.dev
spec:
  group: backup.holdfast.dev
  names:
    categories:
    - holdfast
    kind: HoldfastBackup
    listKind: HoldfastBackupList
    plural: holdfastbackups
    shortNames:
    - hb
    singular: holdfastbackup
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.scheduleName
      name: Schedule
      type: string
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
          HoldfastBackup is one run of a schedule: the backup, its verification, and the pruning of older runs. Create one to
          back up now. Deleting it cancels a running Job, and deletes nothing at the destination.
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
              scheduleName:
                description: scheduleName names the HoldfastBackupSchedule in this
                  namespace that has the sources and the destination.
                maxLength: 253
                minLength: 1
                pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                type: string
            required:
            - scheduleName
            type: object
            x-kubernetes-validations:
            - message: 'spec is immutable: create another HoldfastBackup'
              rule: self == oldSelf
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
              destination:
                description: destination is the schedule's destination when the backup
                  started.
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
              observedGeneration:
                description: observedGeneration is the generation that the status
                  describes.
                format: int64
                minimum: 0
                type: integer
              ownerCluster:
                description: ownerCluster is the Kubernetes cluster that had written
                  the newest run when the operation began.
                maxLength: 8
                minLength: 1
                type: string
              path:
                description: path is the schedule's folder below the destination's
                  prefix.
                maxLength: 256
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
