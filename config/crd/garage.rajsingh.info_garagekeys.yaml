---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: garagekeys.garage.rajsingh.info
spec:
  group: garage.rajsingh.info
  names:
    categories:
    - holdfast
    - garage
    kind: GarageKey
    listKind: GarageKeyList
    plural: garagekeys
    shortNames:
    - gk
    singular: garagekey
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: Cluster
      type: string
    - jsonPath: .status.accessKeyId
      name: AccessKeyID
      type: string
    - jsonPath: .status.secretRef.name
      name: Secret
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: GarageKey is an S3 access key in a Garage cluster, and the Secret
          that contains it.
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
              allBuckets:
                description: |-
                  allBuckets gives the key access to every current and future bucket. Outside the GarageCluster's namespace, it
                  covers only the GarageBuckets in the key's namespace, unless a grant has the bucketScope Cluster.
                properties:
                  owner:
                    description: owner allows configuring and deleting the bucket
                      through the S3 API.
                    type: boolean
                  read:
                    description: read allows listing and reading objects.
                    type: boolean
                  write:
                    description: write allows writing and deleting objects.
                    type: boolean
                type: object
                x-kubernetes-validations:
                - message: at least one of read, write and owner must be true
                  rule: has(self.read) && self.read || has(self.write) && self.write
                    || has(self.owner) && self.owner
              bucketPermissions:
                description: bucketPermissions gives the key access to individual
                  buckets.
                items:
                  description: BucketPermission gives a key access to one bucket.
                    Another namespace's bucket needs a GarageReferenceGrant there.
                  properties:
                    bucketId:
                      description: bucketId is Garage's ID of the bucket.
                      maxLength: 64
                      minLength: 64
                      pattern: ^[0-9a-f]{64}$
                      type: string
                    bucketRef:
                      description: bucketRef names a GarageBucket.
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
                    globalAlias:
                      description: globalAlias is the bucket's name.
                      maxLength: 63
                      minLength: 3
                      pattern: ^[a-z0-9][a-z0-9.-]*[a-z0-9]$
                      type: string
                    owner:
                      description: owner allows configuring and deleting the bucket
                        through the S3 API.
                      type: boolean
                    read:
                      description: read allows listing and reading objects.
                      type: boolean
                    write:
                      description: write allows writing and deleting objects.
                      type: boolean
                  type: object
                  x-kubernetes-validations:
                  - message: exactly one of bucketRef, bucketId and globalAlias must
                      be set
                    rule: '(has(self.bucketRef) ? 1 : 0) + (has(self.bucketId) ? 1
                      : 0) + (has(self.globalAlias) ? 1 : 0) == 1'
                  - message: at least one of read, write and owner must be true
                    rule: has(self.read) && self.read || has(self.write) && self.write
                      || has(self.owner) && self.owner
                maxItems: 100
                type: array
                x-kubernetes-list-type: atomic
              clusterRef:
                description: clusterRef names the GarageCluster. One in another namespace
                  needs a GarageReferenceGrant there. Immutable.
                properties:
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
                - name
                type: object
                x-kubernetes-validations:
                - message: clusterRef is immutable
                  rule: self == oldSelf
              deletionPolicy:
                default: Delete
                description: |-
                  deletionPolicy selects what happens when the GarageKey is deleted. Delete (the default) deletes a generated key,
                  and Garage never accepts its ID again. An imported key is only expired, and importing it again restores it. Retain
                  keeps the key valid. The Secret is always deleted.
                enum:
                - Retain
                - Delete
                type: string
              expiresAt:
                description: |-
                  expiresAt is when Garage stops accepting the key, such as 2030-01-01T00:00:00Z. Removing the field removes
                  the expiry. If this GarageKey never had the field, the key keeps its current expiry. A new key has none.
                format: date-time
                maxItems: 0
                minItems: 1
                pattern: ^[2-9][0-9-]{9}T[0-9:]{8}(\.[0-9]{1,9})?(Z|[+-][01][0-9]:[0-5][0-9])$
                type: string
              importKey:
                description: importKey supplies the credentials, which are otherwise
                  generated. Immutable once status.accessKeyId is set.
                properties:
                  accessKeyId:
                    description: accessKeyId is the access key ID.
                    maxLength: 128
                    minLength: 8
                    pattern: ^[-._a-zA-Z0-9]+$
                    type: string
                  accessKeyIdKey:
                    description: accessKeyIdKey is the data key of the access key
                      ID in that Secret. Defaults to access-key-id.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[-._a-zA-Z0-9]+$
                    type: string
                  secretAccessKey:
                    description: secretAccessKey is the secret key. Prefer secretRef,
                      because every reader of the GarageKey can see this field.
                    maxLength: 256
                    minLength: 16
                    type: string
                  secretAccessKeyKey:
                    description: secretAccessKeyKey is the data key of the secret
                      key in that Secret. Defaults to secret-access-key.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[-._a-zA-Z0-9]+$
                    type: string
                  secretRef:
                    description: secretRef names a Secret with the credentials. It
                      must be in the GarageKey's namespace.
                    properties:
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
                    - name
                    type: object
                type: object
                x-kubernetes-validations:
                - message: set either secretRef and its data keys, or both accessKeyId
                    and secretAccessKey
                  rule: 'has(self.secretRef) ? !has(self.accessKeyId) && !has(self.secretAccessKey)
                    : has(self.accessKeyId) && has(self.secretAccessKey) && !has(self.accessKeyIdKey)
                    && !has(self.secretAccessKeyKey)'
              name:
                description: name is the key's name in Garage, to which the operator
                  appends its marker. Defaults to metadata.name.
                maxLength: 253
                minLength: 1
                type: string
              neverExpires:
                description: neverExpires removes the key's expiry. Defaults to false.
                type: boolean
              permissions:
                description: permissions are the permissions that apply to no particular
                  bucket.
                properties:
                  createBucket:
                    description: createBucket allows creating buckets through the
                      S3 API. Defaults to false.
                    type: boolean
                type: object
              rotation:
                description: rotation replaces generated credentials on request.
                properties:
                  overlap:
                    description: |-
                      overlap is how long the previous credentials stay valid after the Secret is updated. Defaults to 1h. A running
                      overlap can be shortened, but not extended. With 0s, they stop working before the Secret is updated.
                    maxLength: 32
                    minLength: 1
                    pattern: ^(0|([0-9]{1,6}h)?([0-9]{1,7}m)?([0-9]{1,9}s)?)$
                    type: string
                    x-kubernetes-validations:
                    - message: the largest unit is h, such as 168h for 7d
                      rule: '!self.endsWith(''d'') && !self.endsWith(''w'')'
                  revision:
                    description: revision is any text, such as a date. Setting a new
                      value rotates the key.
                    maxLength: 63
                    minLength: 1
                    type: string
                type: object
              secretTemplate:
                description: secretTemplate customizes the Secret, which is always
                  created.
                properties:
                  accessKeyIdKey:
                    description: accessKeyIdKey is the data key of the access key
                      ID. Defaults to access-key-id.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[-._a-zA-Z0-9]+$
                    type: string
                  additionalData:
                    additionalProperties:
                      type: string
                    description: additionalData is copied to the Secret.
                    maxProperties: 64
                    type: object
                  annotations:
                    additionalProperties:
                      type: string
                    description: annotations are added to the Secret.
                    maxProperties: 64
                    type: object
                  bucketNameKey:
                    description: bucketNameKey is the data key of the bucket name.
                      Defaults to bucket.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[-._a-zA-Z0-9]+$
                    type: string
                  credentialsFileKey:
                    description: credentialsFileKey is the data key of that file.
                      Defaults to credentials.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[-._a-zA-Z0-9]+$
                    type: string
                  credentialsFileProfile:
                    description: credentialsFileProfile is the profile in that file.
                      Defaults to "default".
                    maxLength: 128
                    minLength: 1
                    pattern: ^[A-Za-z0-9][A-Za-z0-9_.-]*$
                    type: string
                  endpointKey:
                    description: endpointKey is the data key of the S3 URL. Defaults
                      to endpoint.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[-._a-zA-Z0-9]+$
                    type: string
                  hostKey:
                    description: hostKey is the data key of the host:port of that
                      URL. Defaults to host.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[-._a-zA-Z0-9]+$
                    type: string
                  includeBucketName:
                    description: |-
                      includeBucketName adds the name of the first bucket in bucketPermissions or, without one, of the first
                      GarageBucket by name whose keyPermissions list the key. Defaults to false.
                    type: boolean
                  includeCredentialsFile:
                    description: includeCredentialsFile adds an AWS shared credentials
                      file. Defaults to false.
                    type: boolean
                  includeEndpoint:
                    description: includeEndpoint adds the endpoint, host and scheme.
                      Defaults to true.
                    type: boolean
                  includeRegion:
                    description: includeRegion adds the region. Defaults to true.
                    type: boolean
                  includeWebsiteUrl:
                    description: |-
                      includeWebsiteUrl adds status.websiteUrl of the first bucketRef in bucketPermissions, while that GarageBucket has
                      a website. Defaults to false.
                    type: boolean
                  labels:
                    additionalProperties:
                      type: string
                    description: labels are added to the Secret.
                    maxProperties: 64
                    type: object
                  name:
                    description: name is the Secret's name. Defaults to the name of
                      the owning object.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                    type: string
                  regionKey:
                    description: regionKey is the data key of the region. Defaults
                      to region. AWS_REGION or AWS_DEFAULT_REGION gives both.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[-._a-zA-Z0-9]+$
                    type: string
                  schemeKey:
                    description: schemeKey is the data key of the scheme of that URL.
                      Defaults to scheme.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[-._a-zA-Z0-9]+$
                    type: string
                  secretAccessKeyKey:
                    description: secretAccessKeyKey is the data key of the secret
                      key. Defaults to secret-access-key.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[-._a-zA-Z0-9]+$
                    type: string
                  type:
                    description: type is the Secret's type. Defaults to Opaque. Changing
                      it recreates the Secret.
                    maxLength: 253
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: the Secret must not be a Kubernetes token
                      rule: '!(self in [''kubernetes.io/service-account-token'', ''bootstrap.kubernetes.io/token''])'
                  websiteUrlKey:
                    description: websiteUrlKey is the data key of that URL. Defaults
                      to website-url.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[-._a-zA-Z0-9]+$
                    type: string
                type: object
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: an imported key cannot be rotated; create another GarageKey
              rule: '!has(self.importKey) || !has(self.rotation)'
            - message: expiresAt and neverExpires are mutually exclusive
              rule: '!has(self.expiresAt) || !has(self.neverExpires) || !self.neverExpires'
          status:
            default:
              observedGeneration: 0
            description: status is the most recently observed state.
            properties:
              accessKeyId:
                description: accessKeyId is the current access key ID.
                maxLength: 253
                minLength: 1
                type: string
              buckets:
                description: buckets lists up to 256 buckets on which Garage reports
                  permissions or local aliases for the key.
                items:
                  description: BucketAccess is a key's access to one bucket.
                  properties:
                    bucketId:
                      description: bucketId is Garage's ID of the bucket.
                      maxLength: 64
                      minLength: 64
                      pattern: ^[0-9a-f]{64}$
                      type: string
                    globalAlias:
                      description: globalAlias is the bucket's name.
                      maxLength: 63
                      minLength: 1
                      type: string
                    localAliases:
                      description: localAliases are the key's own names for the bucket.
                      items:
                        maxLength: 63
                        minLength: 1
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: atomic
                    owner:
                      description: owner allows configuring and deleting the bucket
                        through the S3 API.
                      type: boolean
                    read:
                      description: read allows listing and reading objects.
                      type: boolean
                    write:
                      description: write allows writing and deleting objects.
                      type: boolean
                  required:
                  - bucketId
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              conditions:
                description: conditions describe the current state. Ready reports
                  whether the spec is applied.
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
                maxItems: 8
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              createdAt:
                description: createdAt is when the key was created in Garage.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
              expiresAt:
                description: expiresAt is when Garage stops accepting the key.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
              managedCreateBucket:
                description: |-
                  managedCreateBucket reports whether the operator revokes createBucket when it is no longer declared.
                  This field is internal.
                type: boolean
              managedExpiry:
                description: |-
                  managedExpiry reports whether the operator removes the key's expiry when expiresAt leaves the spec.
                  This field is internal.
                type: boolean
              managedGrants:
                description: |-
                  managedGrants lists the permissions and local aliases that the operator revokes when they are no longer declared.
                  This field is internal.
                items:
                  description: BucketAccess is a key's access to one bucket.
                  properties:
                    bucketId:
                      description: bucketId is Garage's ID of the bucket.
                      maxLength: 64
                      minLength: 64
                      pattern: ^[0-9a-f]{64}$
                      type: string
                    globalAlias:
                      description: globalAlias is the bucket's name.
                      maxLength: 63
                      minLength: 1
                      type: string
                    localAliases:
                      description: localAliases are the key's own names for the bucket.
                      items:
                        maxLength: 63
                        minLength: 1
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: atomic
                    owner:
                      description: owner allows configuring and deleting the bucket
                        through the S3 API.
                      type: boolean
                    read:
                      description: read allows listing and reading objects.
                      type: boolean
                    write:
                      description: write allows writing and deleting objects.
                      type: boolean
                  required:
                  - bucketId
                  type: object
                maxItems: 8192
                type: array
                x-kubernetes-list-type: atomic
              observedGeneration:
                description: observedGeneration is the generation that the status
                  describes.
                format: int64
                minimum: 0
                type: integer
              ownerUid:
                description: |-
                  ownerUid is the start of the UID of the GarageKey that this status describes. A status that was restored from a
                  backup has another, and is rebuilt from Garage.
                maxLength: 8
                minLength: 1
                type: string
              permissions:
                description: permissions are the cluster-wide permissions that Garage
                  reports.
                properties:
                  createBucket:
                    description: createBucket allows creating buckets through the
                      S3 API. Defaults to false.
                    type: boolean
                type: object
              phase:
                description: phase summarizes the Ready condition.
                enum:
                - Pending
                - Ready
                - Failed
                - Expired
                - Deleting
                type: string
              previousKey:
                description: previousKey is the key that a rotation replaced, until
                  it is deleted.
                properties:
                  accessKeyId:
                    description: accessKeyId is its access key ID.
                    maxLength: 253
                    minLength: 1
                    type: string
                  replacedAt:
                    description: replacedAt is when the Secret received the new credentials,
                      which starts the overlap.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                required:
                - accessKeyId
                type: object
              reclaimedAt:
                description: |-
                  reclaimedAt is when the GarageKey reclaimed an existing key.
                  This field is internal.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
              rotationRevision:
                description: rotationRevision is the spec.rotation.revision of the
                  current credentials.
                maxLength: 63
                minLength: 1
                type: string
              secretRef:
                description: secretRef names the Secret with the credentials.
                properties:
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
                - name
                type: object
              sharedBucketIds:
                description: |-
                  sharedBucketIds lists the buckets in a tenant's managedGrants that are not its own. They are revoked first.
                  This field is internal.
                items:
                  maxLength: 64
                  minLength: 64
                  type: string
                maxItems: 8192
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
        - message: importKey is immutable once the key exists; create another GarageKey
          rule: '!has(oldSelf.status) || !has(oldSelf.status.accessKeyId) || (has(self.spec.importKey)
            ? has(oldSelf.spec.importKey) && self.spec.importKey == oldSelf.spec.importKey
            : !has(oldSelf.spec.importKey))'
    served: true
    storage: true
    subresources:
      status: {}
