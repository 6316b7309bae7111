---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: natsclusterevacuations.jetstream.nats.mikluko.io
spec:
  group: jetstream.nats.mikluko.io
  names:
    categories:
    - holdfast
    - nats
    kind: NatsClusterEvacuation
    listKind: NatsClusterEvacuationList
    plural: natsclusterevacuations
    singular: natsclusterevacuation
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.from.cluster
      name: From
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.moved
      name: Moved
      type: integer
    - jsonPath: .status.remaining
      name: Remaining
      type: integer
    - jsonPath: .status.conditions[?(@.type=="QuorumAtRisk")].status
      name: QuorumAtRisk
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: NatsClusterEvacuation moves the streams of all accounts out of
          one NATS cluster of a supercluster.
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
            description: spec is the desired behavior. Fields are mutable unless noted.
            properties:
              connectionRef:
                description: |-
                  connectionRef names a NatsConnection with a user of the system account. It can reach any NATS cluster of the
                  supercluster. Immutable.
                properties:
                  name:
                    description: name is the object's name.
                    maxLength: 253
                    minLength: 1
                    type: string
                  namespace:
                    description: |-
                      namespace is the object's namespace. Defaults to the namespace of the referring object. Any other namespace must
                      allow the reference with a NatsReferenceGrant.
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - name
                type: object
                x-kubernetes-validations:
                - message: connectionRef is immutable
                  rule: self == oldSelf
              dryRun:
                description: |-
                  dryRun lists the next streams in status.planned instead of moving them. Moves in progress continue. Defaults to
                  false.
                type: boolean
              from:
                description: from selects the NATS cluster to empty. Immutable.
                properties:
                  cluster:
                    description: cluster is the name of the NATS cluster.
                    maxLength: 1024
                    minLength: 1
                    type: string
                required:
                - cluster
                type: object
                x-kubernetes-validations:
                - message: from is immutable
                  rule: self == oldSelf
              to:
                description: to selects the servers that receive the streams. Immutable.
                properties:
                  serverTags:
                    description: serverTags lists tags, all of which a server must
                      have. No server of the source may match.
                    items:
                      maxLength: 1024
                      minLength: 1
                      type: string
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                required:
                - serverTags
                type: object
                x-kubernetes-validations:
                - message: to is immutable
                  rule: self == oldSelf
            required:
            - connectionRef
            - from
            - to
            type: object
          status:
            default:
              observedGeneration: -1
            description: status is the observed state.
            minProperties: 1
            properties:
              conditions:
                description: conditions include Ready. Balancers add Holding and Overlapping.
                  Evacuations add Progressing and QuorumAtRisk.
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
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              inFlight:
                description: inFlight counts the moves in requested.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              moved:
                description: moved counts the streams that this evacuation has moved.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              observedGeneration:
                description: observedGeneration is the metadata.generation that this
                  status describes, or -1 before the first reconcile.
                format: int64
                minimum: -1
                type: integer
              pinned:
                description: pinned lists up to 256 resources whose spec.placement.cluster
                  keeps their stream in the source.
                items:
                  description: PinnedObject identifies a resource.
                  properties:
                    kind:
                      description: kind is NatsStream, NatsKeyValue or NatsObjectStore.
                      maxLength: 1024
                      minLength: 1
                      type: string
                    name:
                      description: name is the resource's name.
                      maxLength: 1024
                      minLength: 1
                      type: string
                    namespace:
                      description: namespace is the resource's namespace.
                      maxLength: 1024
                      minLength: 1
                      type: string
                  required:
                  - kind
                  - name
                  - namespace
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              planned:
                description: planned lists up to 256 streams that would move, while
                  spec.dryRun is true.
                items:
                  description: AccountStream identifies a stream.
                  properties:
                    account:
                      description: account is the account's public key, or its name
                        on servers without a NATS operator.
                      maxLength: 1024
                      minLength: 1
                      type: string
                    name:
                      description: name is the stream's name on the server.
                      maxLength: 1024
                      minLength: 1
                      type: string
                  required:
                  - account
                  - name
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              remaining:
                description: remaining counts the streams that have not left the source,
                  including pinned and moving ones.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              requested:
                description: |-
                  requested lists the moves in progress. Deleting the evacuation cancels them.
                  This field is internal.
                items:
                  description: RequestedMove is a move that an evacuation has requested.
                  properties:
                    account:
                      description: account is the account's public key, or its name
                        on servers without a NATS operator.
                      maxLength: 1024
                      minLength: 1
                      type: string
                    stream:
                      description: stream is the stream's name on the server.
                      maxLength: 1024
                      minLength: 1
                      type: string
                    time:
                      description: time is when the move was requested.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                  required:
                  - account
                  - stream
                  - time
                  type: object
                maxItems: 4
                type: array
                x-kubernetes-list-type: atomic
              sourceServerIDs:
                description: |-
                  sourceServerIDs identifies the server processes of the source. Balancers use it to distinguish the source from
                  unrelated NATS clusters that have the same name.
                  This field is internal.
                items:
                  maxLength: 1024
                  minLength: 1
                  type: string
                maxItems: 1024
                type: array
                x-kubernetes-list-type: atomic
              stalePlacement:
                description: |-
                  stalePlacement lists up to 256 streams without a resource that have left the source, but whose configuration still
                  names it.
                items:
                  description: AccountStream identifies a stream.
                  properties:
                    account:
                      description: account is the account's public key, or its name
                        on servers without a NATS operator.
                      maxLength: 1024
                      minLength: 1
                      type: string
                    name:
                      description: name is the stream's name on the server.
                      maxLength: 1024
                      minLength: 1
                      type: string
                  required:
                  - account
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
    served: true
    storage: true
    subresources:
      status: {}
