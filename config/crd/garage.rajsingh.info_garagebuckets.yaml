---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: garagebuckets.garage.rajsingh.info
spec:
  group: garage.rajsingh.info
  names:
    categories:
    - holdfast
    - garage
    kind: GarageBucket
    listKind: GarageBucketList
    plural: garagebuckets
    shortNames:
    - gb
    singular: garagebucket
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: Cluster
      type: string
    - jsonPath: .status.globalAlias
      name: Alias
      type: string
    - jsonPath: .status.size
      name: Size
      type: string
    - jsonPath: .status.quotaUsage.objectCount
      name: Objects
      type: integer
    - jsonPath: .status.quotaUsage.percent
      name: Quota%
      type: integer
    - jsonPath: .status.websiteEnabled
      name: Website
      type: boolean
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
        description: GarageBucket is an S3 bucket in a Garage cluster.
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
              bucketId:
                description: |-
                  bucketId adopts an existing bucket instead of creating one. Outside the GarageCluster's namespace, a
                  GarageReferenceGrant must name this ID. It can change only to status.bucketId. An adoption is blocked if the spec
                  would overwrite the bucket's settings or expire its objects. A GarageBucket that is created again reclaims its
                  own bucket without this field or a grant. If this bucket is lost, it reclaims a restored copy with a new ID.
                maxLength: 64
                minLength: 64
                pattern: ^[0-9a-f]{64}$
                type: string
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
              cors:
                description: cors allows requests from browsers on other origins.
                  It requires Garage 2.3 or later.
                properties:
                  rules:
                    description: rules replace all CORS rules of the bucket. The first
                      rule that matches a request applies.
                    items:
                      description: CORSRule allows browsers on other origins to send
                        requests to the S3 and web endpoints.
                      properties:
                        allowedHeaders:
                          description: allowedHeaders lists the request headers that
                            a browser may send, or * for all.
                          items:
                            maxLength: 255
                            minLength: 1
                            pattern: ^[-A-Za-z0-9_.*]+$
                            type: string
                          maxItems: 64
                          type: array
                          x-kubernetes-list-type: atomic
                        allowedMethods:
                          description: allowedMethods lists HTTP methods such as GET
                            and PUT, or * for all.
                          items:
                            maxLength: 16
                            minLength: 1
                            pattern: ^([A-Z]+|\*)$
                            type: string
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        allowedOrigins:
                          description: allowedOrigins lists origins such as https://app.example.com,
                            or * for all.
                          items:
                            maxLength: 300
                            minLength: 1
                            type: string
                          maxItems: 64
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        exposeHeaders:
                          description: exposeHeaders lists the response headers that
                            scripts may read, such as ETag.
                          items:
                            maxLength: 255
                            minLength: 1
                            pattern: ^[-A-Za-z0-9_.*]+$
                            type: string
                          maxItems: 64
                          type: array
                          x-kubernetes-list-type: atomic
                        id:
                          description: id is a name for the rule.
                          maxLength: 255
                          minLength: 1
                          type: string
                        maxAgeSeconds:
                          description: maxAgeSeconds is how long a browser may cache
                            the response to a preflight request.
                          format: int64
                          minimum: 0
                          type: integer
                      required:
                      - allowedMethods
                      - allowedOrigins
                      type: object
                    maxItems: 100
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              deleteContents:
                description: |-
                  deleteContents makes deletionPolicy Delete also delete the bucket's objects, which cannot be undone. It has no
                  effect with Retain. Defaults to false. Mutable, also while the deletion waits.
                type: boolean
              deletionPolicy:
                default: Retain
                description: |-
                  deletionPolicy selects what happens when the GarageBucket is deleted. Retain (the default) keeps the bucket.
                  Delete deletes it once it is empty.
                enum:
                - Retain
                - Delete
                type: string
              globalAlias:
                description: |-
                  globalAlias is the bucket's name for every key. Defaults to metadata.name. Changing it renames the bucket and
                  keeps its objects.
                maxLength: 63
                minLength: 3
                pattern: ^[a-z0-9][a-z0-9.-]*[a-z0-9]$
                type: string
              keyPermissions:
                description: |-
                  keyPermissions gives keys access to the bucket, in addition to the permissions in each GarageKey. Removing an
                  entry revokes it.
                items:
                  description: KeyPermission gives one key access to a bucket.
                  properties:
                    keyRef:
                      description: keyRef names the GarageKey. One in another namespace
                        needs a GarageReferenceGrant there.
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
                  - keyRef
                  type: object
                  x-kubernetes-validations:
                  - message: at least one of read, write and owner must be true
                    rule: has(self.read) && self.read || has(self.write) && self.write
                      || has(self.owner) && self.owner
                maxItems: 100
                type: array
                x-kubernetes-list-type: atomic
              lifecycle:
                description: lifecycle deletes old objects and incomplete uploads.
                  It requires Garage 2.3 or later.
                properties:
                  rules:
                    description: rules replace all lifecycle rules of the bucket.
                      Garage applies them once a day.
                    items:
                      description: LifecycleRule deletes the objects or incomplete
                        uploads that match a filter.
                      properties:
                        abortIncompleteMultipartUploadDays:
                          description: abortIncompleteMultipartUploadDays aborts multipart
                            uploads this many days after they started.
                          format: int32
                          maximum: 2147483647
                          minimum: 1
                          type: integer
                        expirationDate:
                          description: expirationDate deletes objects from this date
                            on. It must be midnight UTC, such as 2030-01-01T00:00:00Z.
                          format: date-time
                          maxItems: 0
                          minItems: 1
                          pattern: ^2[0-9-]{9}T00:00:00Z$
                          type: string
                        expirationDays:
                          description: expirationDays deletes objects this many days
                            after their creation.
                          format: int32
                          maximum: 2147483647
                          minimum: 1
                          type: integer
                        filter:
                          description: filter selects the objects. Defaults to all
                            objects.
                          properties:
                            objectSizeGreaterThan:
                              description: objectSizeGreaterThan matches objects larger
                                than this many bytes.
                              format: int64
                              minimum: 0
                              type: integer
                            objectSizeLessThan:
                              description: objectSizeLessThan matches objects smaller
                                than this many bytes.
                              format: int64
                              minimum: 1
                              type: integer
                            prefix:
                              description: prefix matches the start of the object
                                key.
                              maxLength: 1024
                              minLength: 0
                              type: string
                          type: object
                          x-kubernetes-validations:
                          - message: objectSizeGreaterThan must be less than objectSizeLessThan
                            rule: '!has(self.objectSizeGreaterThan) || !has(self.objectSizeLessThan)
                              || self.objectSizeGreaterThan < self.objectSizeLessThan'
                        id:
                          description: id is the rule's unique name.
                          maxLength: 255
                          minLength: 1
                          type: string
                        status:
                          description: status is Enabled (the default) or Disabled.
                          enum:
                          - Enabled
                          - Disabled
                          type: string
                      required:
                      - id
                      type: object
                      x-kubernetes-validations:
                      - message: a rule needs expirationDays, expirationDate or abortIncompleteMultipartUploadDays
                        rule: has(self.expirationDays) || has(self.expirationDate)
                          || has(self.abortIncompleteMultipartUploadDays)
                      - message: expirationDays and expirationDate are mutually exclusive
                        rule: '!has(self.expirationDays) || !has(self.expirationDate)'
                    maxItems: 100
                    type: array
                    x-kubernetes-list-map-keys:
                    - id
                    x-kubernetes-list-type: map
                type: object
              localAliases:
                description: localAliases are additional bucket names, each visible
                  to one key.
                items:
                  description: LocalAlias is a bucket name that only one key can use.
                  properties:
                    alias:
                      description: alias is the bucket name.
                      maxLength: 63
                      minLength: 3
                      pattern: ^[a-z0-9][a-z0-9.-]*[a-z0-9]$
                      type: string
                    keyRef:
                      description: keyRef names a GarageKey in the same namespace.
                      maxLength: 253
                      minLength: 1
                      type: string
                  required:
                  - alias
                  - keyRef
                  type: object
                maxItems: 100
                type: array
                x-kubernetes-list-type: atomic
              quotas:
                description: quotas limits the contents of the bucket.
                properties:
                  maxObjects:
                    description: maxObjects is the maximum number of objects.
                    format: int64
                    minimum: 0
                    type: integer
                  maxSize:
                    anyOf:
                    - type: integer
                    - type: string
                    description: maxSize is the maximum total size in bytes, such
                      as 10Gi.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                    x-kubernetes-validations:
                    - message: maxSize must not be negative
                      rule: 'type(self) == int ? self >= 0 : !self.startsWith(''-'')'
                    - message: write the unit as Ki, Mi or Gi, such as 8Mi for 8MB
                      rule: type(self) == int || !(self.endsWith('B') || self.endsWith('b')
                        || self.endsWith('K'))
                type: object
              website:
                description: website serves the bucket without authentication on the
                  cluster's web endpoint.
                properties:
                  enabled:
                    description: enabled makes every object public. Defaults to false.
                    type: boolean
                  errorDocument:
                    description: errorDocument is served for a missing object. Defaults
                      to Garage's own error page.
                    maxLength: 1024
                    minLength: 1
                    type: string
                  indexDocument:
                    description: indexDocument is served for a directory. Defaults
                      to index.html.
                    maxLength: 1024
                    minLength: 1
                    type: string
                type: object
              websiteExposure:
                description: |-
                  websiteExposure publishes the website through an Ingress or HTTPRoute named <name>-website, while website.enabled
                  is true.
                properties:
                  backendRef:
                    description: backendRef replaces the cluster's Service as the
                      backend. It must serve the cluster's web port.
                    properties:
                      group:
                        description: group defaults to the core API group.
                        maxLength: 253
                        minLength: 0
                        type: string
                      kind:
                        description: kind defaults to Service.
                        maxLength: 63
                        minLength: 0
                        type: string
                      name:
                        description: name is the name of the backend.
                        maxLength: 253
                        minLength: 1
                        type: string
                      namespace:
                        description: namespace defaults to that of the GarageBucket.
                          An Ingress cannot use another.
                        maxLength: 63
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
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
                    description: |-
                      hostnames are the hosts to route. Defaults to the global alias followed by the cluster's webApi.rootDomain.
                      An Ingress supports only that name and the global alias itself. Outside the GarageCluster's namespace, any other
                      name than the default must be in the websiteHostnames of a GarageReferenceGrant.
                    items:
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                    maxItems: 16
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
                type: object
                x-kubernetes-validations:
                - message: the backendRef of an Ingress must be a Service
                  rule: '!has(self.ingress) || !has(self.backendRef) || (!has(self.backendRef.group)
                    || size(self.backendRef.group) == 0) && (!has(self.backendRef.kind)
                    || self.backendRef.kind in ["", ''Service''])'
                - message: exactly one of ingress and gateway must be set
                  rule: has(self.ingress) != has(self.gateway)
            required:
            - clusterRef
            type: object
          status:
            default:
              observedGeneration: 0
            description: status is the most recently observed state.
            properties:
              blockedSettings:
                description: |-
                  blockedSettings lists the settings that would have discarded something when the GarageBucket reclaimed its bucket,
                  each with a digest of its value in the spec. The operator applies such a setting only after it is edited.
                  This field is internal.
                items:
                  maxLength: 32
                  minLength: 1
                  type: string
                maxItems: 4
                type: array
                x-kubernetes-list-type: atomic
              bucketId:
                description: bucketId is Garage's ID of the bucket.
                maxLength: 64
                minLength: 64
                pattern: ^[0-9a-f]{64}$
                type: string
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
                description: createdAt is when the bucket was created.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
              globalAlias:
                description: globalAlias is the bucket's current name.
                maxLength: 63
                minLength: 1
                type: string
              grantLimits:
                description: grantLimits has the lowest limits of the GarageReferenceGrants
                  that let the bucket's namespace use the cluster.
                minProperties: 1
                properties:
                  bucketQuotas:
                    description: bucketQuotas are the default and the highest quotas
                      of each bucket.
                    properties:
                      maxObjects:
                        description: maxObjects is the maximum number of objects.
                        format: int64
                        minimum: 0
                        type: integer
                      maxSize:
                        anyOf:
                        - type: integer
                        - type: string
                        description: maxSize is the maximum total size in bytes, such
                          as 10Gi.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                        x-kubernetes-validations:
                        - message: maxSize must not be negative
                          rule: 'type(self) == int ? self >= 0 : !self.startsWith(''-'')'
                        - message: write the unit as Ki, Mi or Gi, such as 8Mi for
                            8MB
                          rule: type(self) == int || !(self.endsWith('B') || self.endsWith('b')
                            || self.endsWith('K'))
                    type: object
                  maxBuckets:
                    description: maxBuckets is the number of buckets, including those
                      that deleted GarageBuckets have retained.
                    format: int64
                    minimum: 0
                    type: integer
                  maxKeys:
                    description: maxKeys is the number of keys, by default 1000. The
                      two keys of a rotation count as one.
                    format: int64
                    minimum: 0
                    type: integer
                type: object
              incompleteUploadBytes:
                description: incompleteUploadBytes is their total size.
                format: int64
                minimum: 0
                type: integer
              incompleteUploads:
                description: incompleteUploads is the number of unfinished multipart
                  uploads.
                format: int64
                minimum: 0
                type: integer
              keys:
                description: keys lists up to 256 keys with permissions or local aliases
                  on the bucket.
                items:
                  description: BucketKey is a key's access to a bucket.
                  properties:
                    keyId:
                      description: keyId is the access key ID.
                      maxLength: 253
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
                    name:
                      description: name is the key's name in Garage.
                      maxLength: 253
                      minLength: 1
                      type: string
                    permissions:
                      description: permissions are the key's permissions.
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
                  required:
                  - keyId
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              lifecycleRules:
                description: lifecycleRules lists up to 256 named lifecycle rules
                  that Garage reports.
                items:
                  description: LifecycleRuleState identifies a lifecycle rule.
                  properties:
                    id:
                      description: id is the rule's unique name.
                      maxLength: 255
                      minLength: 1
                      type: string
                    status:
                      description: status is Enabled (the default) or Disabled.
                      enum:
                      - Enabled
                      - Disabled
                      type: string
                  required:
                  - id
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              managedGlobalAliases:
                description: |-
                  managedGlobalAliases lists the aliases that the operator removes when they leave the spec.
                  This field is internal.
                items:
                  maxLength: 63
                  minLength: 1
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              managedSettings:
                description: |-
                  managedSettings lists which of quotas, website, cors and lifecycle the operator clears when they leave the spec.
                  This field is internal.
                items:
                  maxLength: 16
                  minLength: 1
                  type: string
                maxItems: 4
                type: array
                x-kubernetes-list-type: atomic
              neverWritable:
                description: |-
                  neverWritable is true if the operator created the bucket, and has never seen an object in it or a key that may
                  write to it. This field is internal.
                type: boolean
              observedGeneration:
                description: observedGeneration is the generation that the status
                  describes.
                format: int64
                minimum: 0
                type: integer
              ownerUid:
                description: |-
                  ownerUid is the start of the UID of the GarageBucket that this status describes. A status that was restored from a
                  backup has another, and is rebuilt from Garage.
                maxLength: 8
                minLength: 1
                type: string
              phase:
                description: phase summarizes the Ready condition.
                enum:
                - Pending
                - Ready
                - Failed
                - Expired
                - Deleting
                type: string
              quotaUsage:
                description: quotaUsage compares the contents with the quotas.
                properties:
                  objectCount:
                    description: objectCount is the number of objects.
                    format: int64
                    minimum: 0
                    type: integer
                  objectLimit:
                    description: objectLimit is the object quota, if any.
                    format: int64
                    minimum: 0
                    type: integer
                  observedTime:
                    description: observedTime is when these numbers were recorded.
                      It does not advance while they stay the same.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  percent:
                    description: |-
                      percent is the used share of the fuller quota, rounded down and at most 100. It is unset without a quota.
                      The size is that of the objects or of the unfinished uploads, whichever is larger.
                    format: int32
                    maximum: 100
                    minimum: 0
                    type: integer
                  sizeBytes:
                    description: sizeBytes is the total size of the objects.
                    format: int64
                    minimum: 0
                    type: integer
                  sizeLimit:
                    description: sizeLimit is the size quota in bytes, if any.
                    format: int64
                    minimum: 0
                    type: integer
                type: object
              size:
                description: size is the rounded total size of the objects, such as
                  1.5 GiB.
                maxLength: 32
                minLength: 1
                type: string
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
              websiteEnabled:
                description: websiteEnabled reports whether the bucket is served as
                  a website.
                type: boolean
              websiteExposure:
                description: websiteExposure describes the Ingress or HTTPRoute of
                  the website.
                properties:
                  hostnames:
                    description: hostnames are the routed hosts. No other GarageBucket
                      can use them.
                    items:
                      maxLength: 320
                      minLength: 1
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                  name:
                    description: name is the object's name.
                    maxLength: 253
                    minLength: 1
                    type: string
                  type:
                    description: type is Ingress or HTTPRoute.
                    enum:
                    - Ingress
                    - HTTPRoute
                    type: string
                type: object
              websiteUrl:
                description: websiteUrl is the website's URL. Its host must be routed
                  to the cluster's web port.
                maxLength: 512
                minLength: 1
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: a bucket name has 3 to 63 characters; rename the GarageBucket or
            set spec.globalAlias
          rule: has(self.spec.globalAlias) || size(self.metadata.name) >= 3 && size(self.metadata.name)
            <= 63
        - message: bucket names that start with garage-rsv- are reserved for the operator
          rule: '!(has(self.spec.globalAlias) ? self.spec.globalAlias : self.metadata.name).startsWith(''garage-rsv-'')'
        - message: bucketId must equal status.bucketId; create another GarageBucket
            for another bucket
          rule: '!has(self.spec.bucketId) || !has(oldSelf.status) || !has(oldSelf.status.bucketId)
            || self.spec.bucketId == oldSelf.status.bucketId || has(oldSelf.spec.bucketId)
            && self.spec.bucketId == oldSelf.spec.bucketId'
    served: true
    storage: true
    subresources:
      status: {}
