---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: garagereferencegrants.garage.rajsingh.info
spec:
  group: garage.rajsingh.info
  names:
    categories:
    - holdfast
    - garage
    kind: GarageReferenceGrant
    listKind: GarageReferenceGrantList
    plural: garagereferencegrants
    shortNames:
    - grg
    singular: garagereferencegrant
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="InUse")].status
      name: InUse
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          GarageReferenceGrant allows GarageBuckets and GarageKeys in other namespaces to refer to objects in its own
          namespace.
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
              from:
                description: from lists the objects that may refer to this namespace.
                items:
                  description: GrantFrom selects referring objects by kind and namespace.
                  properties:
                    kind:
                      description: kind is the kind of the referring objects. GarageAdminToken
                        is accepted for compatibility and allows nothing.
                      enum:
                      - GarageBucket
                      - GarageKey
                      - GarageAdminToken
                      type: string
                    namespace:
                      description: namespace is their namespace.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    namespaceSelector:
                      description: namespaceSelector selects their namespaces by label.
                        An empty selector matches all namespaces.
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
                  required:
                  - kind
                  type: object
                  x-kubernetes-validations:
                  - message: exactly one of namespace and namespaceSelector must be
                      set
                    rule: has(self.__namespace__) != has(self.namespaceSelector)
                maxItems: 256
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              limits:
                description: |-
                  limits bounds what each namespace in from takes from each GarageCluster in to. If several grants set a limit, the
                  lowest applies. Lowering a limit deletes nothing.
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
              to:
                description: |-
                  to lists the objects that they may refer to. An admission policy requires it in a new grant. In an older grant,
                  it defaults to every GarageCluster and GarageBucket in this namespace.
                items:
                  description: GrantTo selects referenced objects.
                  properties:
                    bucketScope:
                      description: |-
                        bucketScope selects the buckets that come with a GarageCluster. With Referenced (the default), a tenant has only
                        its own buckets and those that another grant shares. With Cluster, its keys can use every bucket by alias, ID or
                        allBuckets, including those of other tenants. Adopting a bucket always needs a grant that names its ID.
                      enum:
                      - Referenced
                      - Cluster
                      type: string
                    kind:
                      description: kind is the kind of the referenced objects.
                      enum:
                      - GarageCluster
                      - GarageBucket
                      - GarageKey
                      type: string
                    name:
                      description: |-
                        name selects one object. Defaults to all objects of the kind. In a GarageCluster's namespace, it can also be the
                        Garage ID of a bucket or key that no object manages.
                      maxLength: 253
                      minLength: 1
                      type: string
                  required:
                  - kind
                  type: object
                  x-kubernetes-validations:
                  - message: bucketScope applies only to the kind GarageCluster
                    rule: '!has(self.bucketScope) || self.kind == ''GarageCluster'''
                maxItems: 256
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              websiteHostnames:
                description: |-
                  websiteHostnames lists the hosts that the GarageBuckets may use in spec.websiteExposure, besides their name under
                  the cluster's webApi.rootDomain. An entry such as *.example.com covers every name that ends with .example.com.
                items:
                  maxLength: 253
                  minLength: 1
                  pattern: ^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                  type: string
                maxItems: 256
                type: array
                x-kubernetes-list-type: set
            required:
            - from
            type: object
          status:
            default:
              observedGeneration: 0
            description: status is the most recently observed state.
            properties:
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
              inUseBy:
                description: inUseBy lists up to 256 objects with a reference that
                  the grant allows.
                items:
                  description: GrantUser is an object that uses a grant.
                  properties:
                    kind:
                      description: kind is the object's kind.
                      enum:
                      - GarageBucket
                      - GarageKey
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
              observedGeneration:
                description: observedGeneration is the generation that the status
                  describes.
                format: int64
                minimum: 0
                type: integer
              phase:
                description: phase summarizes the Ready condition.
                enum:
                - Pending
                - Ready
                - Failed
                - Expired
                - Deleting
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
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
