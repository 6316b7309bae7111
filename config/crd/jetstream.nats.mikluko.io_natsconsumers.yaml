---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: natsconsumers.jetstream.nats.mikluko.io
spec:
  group: jetstream.nats.mikluko.io
  names:
    categories:
    - holdfast
    - nats
    kind: NatsConsumer
    listKind: NatsConsumerList
    plural: natsconsumers
    singular: natsconsumer
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.name
      name: Consumer
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Synced")].status
      name: Synced
      type: string
    - jsonPath: .status.conditions[?(@.type=="Synced")].reason
      name: Reason
      type: string
    - jsonPath: .status.conditions[?(@.type=="Failing")].status
      name: Failing
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          NatsConsumer manages a durable consumer. It is a push consumer if deliverSubject is set, and a pull consumer
          otherwise.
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
              spec is the desired configuration. Fields are mutable unless noted. Removing a field resets it to its
              default, unless that would discard data. A field that the resource never set keeps its value on the server.
            minProperties: 1
            properties:
              ackPolicy:
                description: ackPolicy selects how messages are acknowledged. Defaults
                  to Explicit. A change requires recreateOnImmutableChange.
                enum:
                - None
                - All
                - Explicit
                - FlowControl
                type: string
              ackWait:
                description: ackWait is the time until an unacknowledged message is
                  redelivered. Defaults to 30s.
                maxLength: 64
                minLength: 0
                pattern: ^(0|([0-9]+(\.[0-9]+)?(ns|us|µs|ms|s|m|h))*)$
                type: string
                x-kubernetes-validations:
                - message: the largest unit is h, such as 168h for 7d
                  rule: '!self.endsWith(''d'') && !self.endsWith(''w'')'
              adoptionPolicy:
                default: Never
                description: |-
                  adoptionPolicy selects how an existing object is handled. Never leaves it untouched. Adopt requires it, and changes
                  nothing: it blocks if a declared field differs. AdoptOrCreate applies harmless differences, such as a higher limit,
                  and blocks on all others. Both fill in omitted fields from the server. Under every policy, a resource reclaims
                  the object of an earlier resource with its kind, namespace and name. Defaults to Never.
                enum:
                - Never
                - Adopt
                - AdoptOrCreate
                type: string
              backOff:
                description: backOff lists the delays between redeliveries. The first
                  one overrides ackWait.
                items:
                  description: Duration is a non-negative duration in Go syntax, such
                    as 90s or 1h30m. An empty string is the same as no value.
                  maxLength: 64
                  minLength: 0
                  pattern: ^(0|([0-9]+(\.[0-9]+)?(ns|us|µs|ms|s|m|h))*)$
                  type: string
                  x-kubernetes-validations:
                  - message: the largest unit is h, such as 168h for 7d
                    rule: '!self.endsWith(''d'') && !self.endsWith(''w'')'
                maxItems: 1024
                type: array
                x-kubernetes-list-type: atomic
              connectionRef:
                description: connectionRef names the NatsConnection. With streamRef,
                  it defaults to the NatsStream's connection. Immutable.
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
              deadLetters:
                description: |-
                  deadLetters makes the server keep a list of the messages that were given up after maxDeliver attempts, or were
                  terminated. Set it to {} for the defaults. The list is a further stream in the account, and refers to the payloads
                  in the consumer's stream. Removing this field or the resource deletes the list only if it is empty.
                properties:
                  maxMessages:
                    description: maxMessages limits the length of the list. Beyond
                      it, the server drops the oldest entries. Defaults to 10000.
                    format: int64
                    maximum: 1000000
                    minimum: 1
                    type: integer
                type: object
              deletionPolicy:
                default: Delete
                description: |-
                  deletionPolicy selects whether deleting this resource also deletes the consumer. Defaults to Delete. A consumer
                  with unprocessed messages of an Interest stream is retained, unless the accept-message-loss annotation names it.
                enum:
                - Retain
                - Delete
                type: string
              deliverGroup:
                description: deliverGroup is the queue group of a push consumer's
                  subscribers.
                maxLength: 1024
                minLength: 0
                type: string
              deliverPolicy:
                description: deliverPolicy selects the first message. Defaults to
                  All. A change requires recreateOnImmutableChange.
                enum:
                - All
                - Last
                - New
                - ByStartSequence
                - ByStartTime
                - LastPerSubject
                type: string
              deliverSubject:
                description: |-
                  deliverSubject is the subject that a push consumer delivers to. Adding or removing it requires
                  recreateOnImmutableChange.
                maxLength: 1024
                minLength: 0
                type: string
              description:
                description: description is a free-form description.
                maxLength: 4096
                minLength: 0
                type: string
              filterSubject:
                description: filterSubject selects the subject to deliver. Defaults
                  to all.
                maxLength: 1024
                minLength: 0
                type: string
              filterSubjects:
                description: filterSubjects selects several subjects. It cannot be
                  combined with filterSubject.
                items:
                  maxLength: 1024
                  minLength: 1
                  type: string
                maxItems: 4096
                type: array
                x-kubernetes-list-type: atomic
              flowControl:
                description: |-
                  flowControl enables flow control for a push consumer with a heartbeat. Defaults to false. A change requires
                  recreateOnImmutableChange.
                type: boolean
              headersOnly:
                description: headersOnly omits the payload. Defaults to false.
                type: boolean
              heartbeat:
                description: |-
                  heartbeat is the interval of a push consumer's idle heartbeats. Defaults to none. A change requires
                  recreateOnImmutableChange.
                maxLength: 64
                minLength: 0
                pattern: ^(0|([0-9]+(\.[0-9]+)?(ns|us|µs|ms|s|m|h))*)$
                type: string
                x-kubernetes-validations:
                - message: the largest unit is h, such as 168h for 7d
                  rule: '!self.endsWith(''d'') && !self.endsWith(''w'')'
              inactiveThreshold:
                description: |-
                  inactiveThreshold is how long the server keeps an unused consumer. The controller recreates an expired consumer
                  within two minutes. Defaults to the stream's limit.
                maxLength: 64
                minLength: 0
                pattern: ^(0|([0-9]+(\.[0-9]+)?(ns|us|µs|ms|s|m|h))*)$
                type: string
                x-kubernetes-validations:
                - message: the largest unit is h, such as 168h for 7d
                  rule: '!self.endsWith(''d'') && !self.endsWith(''w'')'
              maxAckPending:
                description: maxAckPending limits the unacknowledged messages. Defaults
                  to 1000, and -1 is unlimited.
                format: int64
                minimum: -1
                type: integer
              maxDeliver:
                description: maxDeliver limits the delivery attempts per message.
                  Defaults to -1, which is unlimited.
                format: int64
                minimum: -1
                type: integer
              maxRequestBatch:
                description: maxRequestBatch limits the messages per pull request.
                  Defaults to the server's limit.
                format: int64
                minimum: 0
                type: integer
              maxRequestExpires:
                description: maxRequestExpires limits how long a pull request waits.
                  Defaults to 0s, which is unlimited.
                maxLength: 64
                minLength: 0
                pattern: ^(0|([0-9]+(\.[0-9]+)?(ns|us|µs|ms|s|m|h))*)$
                type: string
                x-kubernetes-validations:
                - message: the largest unit is h, such as 168h for 7d
                  rule: '!self.endsWith(''d'') && !self.endsWith(''w'')'
              maxRequestMaxBytes:
                anyOf:
                - type: integer
                - type: string
                description: maxRequestMaxBytes limits the bytes per pull request.
                  Defaults to 0, which is unlimited.
                pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                x-kubernetes-int-or-string: true
                maxLength: 64
                x-kubernetes-validations:
                - message: write the unit as Ki, Mi or Gi, such as 8Mi for 8MB
                  rule: type(self) == int || !(self.endsWith('B') || self.endsWith('b')
                    || self.endsWith('K'))
              maxWaiting:
                description: maxWaiting limits the outstanding pull requests. Defaults
                  to 512. A change requires recreateOnImmutableChange.
                format: int64
                minimum: 0
                type: integer
              memoryStorage:
                description: memoryStorage keeps the consumer's state in memory. Defaults
                  to false. A change requires recreateOnImmutableChange.
                type: boolean
              metadata:
                additionalProperties:
                  type: string
                description: |-
                  metadata replaces the user metadata on the server. Keys that start with _nats. or jetstream.nats.mikluko.io/ are
                  reserved and ignored.
                maxProperties: 1024
                type: object
              name:
                description: name is the name on the server. Defaults to metadata.name.
                  Immutable.
                maxLength: 255
                minLength: 1
                type: string
              optStartSeq:
                description: optStartSeq is the first sequence number for ByStartSequence.
                  A change requires recreateOnImmutableChange.
                format: int64
                minimum: 0
                type: integer
              optStartTime:
                description: optStartTime is the start time for ByStartTime. A change
                  requires recreateOnImmutableChange.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                maxLength: 64
                minLength: 1
                type: string
              pauseUntil:
                description: pauseUntil suspends delivery until the given time. Set
                  a past time to resume.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                maxLength: 64
                minLength: 1
                type: string
              pinnedTTL:
                description: pinnedTTL is how long an idle client stays pinned under
                  PinnedClient. Defaults to 2m.
                maxLength: 64
                minLength: 0
                pattern: ^(0|([0-9]+(\.[0-9]+)?(ns|us|µs|ms|s|m|h))*)$
                type: string
                x-kubernetes-validations:
                - message: the largest unit is h, such as 168h for 7d
                  rule: '!self.endsWith(''d'') && !self.endsWith(''w'')'
              priorityGroups:
                description: priorityGroups lists the groups that pull requests can
                  join.
                items:
                  maxLength: 1024
                  minLength: 1
                  type: string
                maxItems: 4096
                type: array
                x-kubernetes-list-type: atomic
              priorityPolicy:
                description: priorityPolicy selects which pull requests in a group
                  are served first. Defaults to None.
                enum:
                - None
                - Overflow
                - PinnedClient
                - Prioritized
                type: string
              rateLimit:
                description: rateLimit limits a push consumer, in bits per second.
                  Defaults to 0, which is unlimited.
                format: int64
                minimum: 0
                type: integer
              recreateOnImmutableChange:
                description: |-
                  recreateOnImmutableChange lets the controller delete and recreate the consumer to change an immutable field. This
                  discards its position and pending acknowledgements. On an Interest stream, the controller waits until the consumer
                  has processed its messages, unless the accept-message-loss annotation names it. Defaults to false.
                type: boolean
              replayPolicy:
                description: replayPolicy selects the pace of delivery. Defaults to
                  Instant. A change requires recreateOnImmutableChange.
                enum:
                - Instant
                - Original
                type: string
              replicas:
                description: replicas is the number of replicas. Defaults to 0, which
                  follows the stream.
                format: int32
                maximum: 5
                minimum: 0
                type: integer
              sampleFrequency:
                description: sampleFrequency is the share of acknowledgements to report
                  as metrics, such as 10%. Defaults to none.
                maxLength: 1024
                minLength: 0
                type: string
              stream:
                description: stream is the name of a stream on the server. Set either
                  stream or streamRef. Immutable.
                maxLength: 255
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: stream is immutable
                  rule: self == oldSelf
              streamRef:
                description: streamRef names a NatsStream. The consumer waits until
                  it is Ready. Immutable.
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
                - message: streamRef is immutable
                  rule: self == oldSelf
              terminalPolicy:
                default: Hold
                description: |-
                  terminalPolicy selects whether a Terminal condition waits for a spec change (Hold) or is checked every resync period
                  (Retry). Defaults to Hold.
                enum:
                - Hold
                - Retry
                type: string
            type: object
            x-kubernetes-validations:
            - message: set exactly one of stream and streamRef
              rule: has(self.stream) != has(self.streamRef)
            - message: connectionRef is required unless streamRef is set
              rule: has(self.connectionRef) || has(self.streamRef)
            - message: stream, streamRef and connectionRef cannot be added or removed
              rule: has(self.stream) == has(oldSelf.stream) && has(self.connectionRef)
                == has(oldSelf.connectionRef)
            - message: deliverPolicy is immutable unless recreateOnImmutableChange
                is true
              rule: '!has(self.deliverPolicy) || !has(oldSelf.deliverPolicy) || self.deliverPolicy
                == oldSelf.deliverPolicy || has(self.recreateOnImmutableChange) &&
                self.recreateOnImmutableChange'
            - message: ackPolicy is immutable unless recreateOnImmutableChange is
                true
              rule: '!has(self.ackPolicy) || !has(oldSelf.ackPolicy) || self.ackPolicy
                == oldSelf.ackPolicy || has(self.recreateOnImmutableChange) && self.recreateOnImmutableChange'
            - message: replayPolicy is immutable unless recreateOnImmutableChange
                is true
              rule: '!has(self.replayPolicy) || !has(oldSelf.replayPolicy) || self.replayPolicy
                == oldSelf.replayPolicy || has(self.recreateOnImmutableChange) &&
                self.recreateOnImmutableChange'
            - message: optStartSeq is immutable unless recreateOnImmutableChange is
                true
              rule: '!has(self.optStartSeq) || !has(oldSelf.optStartSeq) || self.optStartSeq
                == oldSelf.optStartSeq || has(self.recreateOnImmutableChange) && self.recreateOnImmutableChange'
            - message: optStartTime is immutable unless recreateOnImmutableChange
                is true
              rule: '!has(self.optStartTime) || !has(oldSelf.optStartTime) || self.optStartTime
                == oldSelf.optStartTime || has(self.recreateOnImmutableChange) &&
                self.recreateOnImmutableChange'
            - message: heartbeat is immutable unless recreateOnImmutableChange is
                true
              rule: '!has(self.heartbeat) || !has(oldSelf.heartbeat) || self.heartbeat
                == oldSelf.heartbeat || self.heartbeat == "" || duration(self.heartbeat)
                == duration(oldSelf.heartbeat == "" ? ''0s'' : oldSelf.heartbeat)
                || has(self.recreateOnImmutableChange) && self.recreateOnImmutableChange'
            - message: flowControl is immutable unless recreateOnImmutableChange is
                true
              rule: '!has(self.flowControl) || !has(oldSelf.flowControl) || self.flowControl
                == oldSelf.flowControl || has(self.recreateOnImmutableChange) && self.recreateOnImmutableChange'
            - message: maxWaiting is immutable unless recreateOnImmutableChange is
                true
              rule: '!has(self.maxWaiting) || !has(oldSelf.maxWaiting) || self.maxWaiting
                == oldSelf.maxWaiting || has(self.recreateOnImmutableChange) && self.recreateOnImmutableChange'
          status:
            default:
              observedGeneration: -1
            description: status is the observed state.
            minProperties: 1
            properties:
              accountLimits:
                description: accountLimits has the limits of the account that apply
                  to a stream or bucket. It is omitted if there are none.
                minProperties: 1
                properties:
                  diskBytes:
                    description: diskBytes limits the size of the streams on disk.
                    format: int64
                    minimum: 0
                    type: integer
                  memoryBytes:
                    description: memoryBytes limits the size of the streams in memory.
                    format: int64
                    minimum: 0
                    type: integer
                  streams:
                    description: streams limits the number of streams.
                    format: int64
                    minimum: 1
                    type: integer
                  tier:
                    description: |-
                      tier is the replica count of the streams to which the limits apply. They then count one replica of each stream.
                      Without a tier, they count all replicas of all streams.
                    format: int64
                    minimum: 1
                    type: integer
                type: object
              applied:
                description: |-
                  applied describes the result of the last successful sync. It distinguishes an edit of a limit from drift.
                  This field is internal.
                properties:
                  generation:
                    description: generation is the metadata.generation that was applied.
                    format: int64
                    minimum: 1
                    type: integer
                  limits:
                    additionalProperties:
                      description: AppliedValue is a value in JSON, or its SHA-256
                        digest if that is shorter.
                      maxLength: 64
                      type: string
                    description: limits maps field names of the JetStream API to the
                      server's values. A long value is stored as a digest.
                    maxProperties: 32
                    type: object
                required:
                - generation
                type: object
              conditions:
                description: |-
                  conditions include Ready and Synced. Terminal, Stalled, Adopted, QuotaAvailable, Failing and ReferencesResolved
                  appear when they apply.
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
              consumer:
                description: consumer describes the backlog and the failures of a
                  NatsConsumer.
                minProperties: 1
                properties:
                  backlog:
                    description: |-
                      backlog has the counters of the consumer. They are updated at most once per resync period, and with any other change
                      of the status.
                    properties:
                      observedTime:
                        description: observedTime is when the counters were recorded.
                          It does not advance while they stay the same.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        type: string
                      pending:
                        description: pending counts the messages that have not been
                          delivered yet.
                        format: int64
                        minimum: 1
                        type: integer
                      redelivered:
                        description: redelivered counts the messages that were delivered
                          more than once, and were never acknowledged.
                        format: int64
                        minimum: 1
                        type: integer
                      unacknowledged:
                        description: unacknowledged counts the delivered messages
                          that await an acknowledgement.
                        format: int64
                        minimum: 1
                        type: integer
                    required:
                    - observedTime
                    type: object
                  deadLetters:
                    description: deadLetters describes the list that spec.deadLetters
                      has created.
                    properties:
                      messages:
                        description: messages is the length of the list. It is omitted
                          if the list is empty.
                        format: int64
                        minimum: 1
                        type: integer
                      stream:
                        description: stream is the name of the stream on the server
                          that stores the list.
                        maxLength: 255
                        minLength: 1
                        type: string
                    required:
                    - stream
                    type: object
                  givenUp:
                    description: givenUp is set until an hour after the consumer last
                      gave up a message, or until its dead letters are emptied.
                    properties:
                      lastTime:
                        description: lastTime is the time of the last failure.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        type: string
                      messages:
                        description: |-
                          messages counts the dead letters. Without spec.deadLetters, it counts the failures since the last hour without one,
                          and can be too low.
                        format: int64
                        minimum: 1
                        type: integer
                      oldestSequence:
                        description: oldestSequence is the stream sequence of the
                          oldest of them, if it is known.
                        format: int64
                        minimum: 1
                        type: integer
                    required:
                    - lastTime
                    - messages
                    type: object
                  knownExhausted:
                    description: |-
                      knownExhausted is how many of the redelivered messages are known to have used up their attempts. The controller
                      finds the failures that it has missed by comparing this with the server's counters.
                      This field is internal.
                    format: int64
                    minimum: 1
                    type: integer
                  pauseMinutes:
                    description: |-
                      pauseMinutes is the shorter of the application's last two absences, if it comes and goes. A missing client then
                      counts as a stall only after twice that time.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  stall:
                    description: stall is set while the consumer has a backlog and
                      acknowledges nothing.
                    properties:
                      ackFloor:
                        description: |-
                          ackFloor is the number of deliveries up to the last message before which all are acknowledged.
                          This field is internal.
                        format: int64
                        minimum: 1
                        type: integer
                      oldestSequence:
                        description: oldestSequence is the stream sequence of the
                          oldest unprocessed message, if it is known.
                        format: int64
                        minimum: 1
                        type: integer
                      reason:
                        description: reason is Redelivering if the application keeps
                          failing on the same messages, and NoClient if it asks for
                          none.
                        enum:
                        - Redelivering
                        - NoClient
                        type: string
                      since:
                        description: since is when the controller first saw the backlog
                          at this position.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        type: string
                    required:
                    - reason
                    - since
                    type: object
                type: object
              lastBlockedGeneration:
                description: |-
                  lastBlockedGeneration is the last generation that reported WouldDiscard. A consent that must come with an edit
                  no longer applies to it.
                  This field is internal.
                format: int64
                minimum: 1
                type: integer
              lastSyncedTime:
                description: lastSyncedTime is when a successful sync last changed
                  this status. It does not advance in steady state.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
              name:
                description: name is the name on the server.
                maxLength: 255
                minLength: 1
                type: string
              nextCheckTime:
                description: nextCheckTime is when a Terminal condition is checked
                  again under terminalPolicy Retry.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
              observedGeneration:
                description: observedGeneration is the metadata.generation that this
                  status describes, or -1 before the first reconcile.
                format: int64
                minimum: -1
                type: integer
              ownership:
                description: ownership is set once this resource has owned the server
                  object.
                properties:
                  origin:
                    description: origin is Created or Adopted.
                    enum:
                    - Created
                    - Adopted
                    type: string
                  uid:
                    description: uid is the UID of the owning resource.
                    maxLength: 255
                    minLength: 1
                    type: string
                required:
                - origin
                - uid
                type: object
              server:
                description: server is the last observed state of the server object.
                  Counters are updated at most once per resync period.
                properties:
                  bytes:
                    anyOf:
                    - type: integer
                    - type: string
                    description: bytes is the size of the stored messages.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                  checkpoint:
                    description: |-
                      checkpoint is the highest sequence number that was recorded. A purge keeps sequence numbers, so a stream that
                      uses them again has lost its messages.
                      This field is internal.
                    properties:
                      sequence:
                        description: sequence is the sequence number of the last message.
                        format: int64
                        minimum: 1
                        type: integer
                      time:
                        description: time is when the server reported it.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        maxLength: 64
                        minLength: 1
                        type: string
                    required:
                    - sequence
                    - time
                    type: object
                  created:
                    description: created is when the object was created on the server.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    maxLength: 64
                    minLength: 1
                    type: string
                  emptied:
                    description: |-
                      emptied is true from when the stream is found to have started over until it is restored or the loss is accepted.
                      This field is internal.
                    type: boolean
                  hadMessages:
                    description: |-
                      hadMessages is true if the stream has ever stored a message. Such a stream is recreated only on request.
                      This field is internal.
                    type: boolean
                  immutableFields:
                    description: |-
                      immutableFields names the immutable spec fields whose value on the server is not the default. Admission uses it
                      to validate a field that is added to the spec.
                      This field is internal.
                    items:
                      maxLength: 32
                      minLength: 1
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                  leader:
                    description: leader is the server that leads the object's Raft
                      group.
                    maxLength: 255
                    minLength: 1
                    type: string
                  messages:
                    description: messages is the number of stored messages. It is
                      omitted for empty streams and for consumers.
                    format: int64
                    minimum: 1
                    type: integer
                  observedTime:
                    description: observedTime is when messages and bytes were recorded.
                      It does not advance while the status stays the same.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  origins:
                    description: origins describes the mirror or up to 64 sources.
                      Those that are not connected come first.
                    items:
                      description: OriginStatus is the state of the replication from
                        a mirrored or sourced stream.
                      properties:
                        connected:
                          description: connected is true if the origin has sent a
                            message or heartbeat in the last 30 seconds.
                          type: boolean
                        error:
                          description: error is the server's reason why the origin
                            is not connected, if it has one.
                          maxLength: 512
                          minLength: 1
                          type: string
                        lag:
                          description: lag is the number of messages that were left
                            to replicate at the last contact.
                          format: int64
                          minimum: 1
                          type: integer
                        lastContact:
                          description: lastContact is set if the origin is not connected,
                            but has been since the stream's leader started.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        name:
                          description: name is the name of the origin stream, followed
                            by its external API prefix in parentheses if it has one.
                          maxLength: 512
                          minLength: 1
                          type: string
                      required:
                      - connected
                      - name
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  raftGroup:
                    description: |-
                      raftGroup is the last known name of the object's Raft group, such as S-R3F-x8Ke2bQd. It is omitted if the object
                      has always had one replica.
                    maxLength: 255
                    minLength: 1
                    type: string
                  replicaCount:
                    description: replicaCount is the number of replicas that a stream
                      or bucket is configured to have, including the leader.
                    format: int64
                    minimum: 1
                    type: integer
                  replicas:
                    description: replicas lists the followers.
                    items:
                      description: ReplicaStatus is the state of one follower.
                      properties:
                        current:
                          description: current is true if the follower is online and
                            has caught up.
                          type: boolean
                        lag:
                          description: lag is the number of operations that the follower
                            is behind.
                          format: int64
                          minimum: 1
                          type: integer
                        name:
                          description: name is the server's name.
                          maxLength: 255
                          minLength: 1
                          type: string
                      required:
                      - current
                      - name
                      type: object
                    maxItems: 1024
                    type: array
                    x-kubernetes-list-type: atomic
                required:
                - created
                type: object
              transfer:
                description: transfer is set while a stream or bucket moves to another
                  NATS cluster. Consumers move with their stream.
                properties:
                  consumers:
                    description: consumers is the progress of the stream's consumers.
                    properties:
                      moved:
                        description: moved counts the consumers that have finished
                          moving.
                        format: int32
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                      total:
                        description: total counts all consumers.
                        format: int32
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                    required:
                    - moved
                    - total
                    type: object
                  from:
                    description: from is the source NATS cluster.
                    maxLength: 1024
                    minLength: 1
                    type: string
                  replicas:
                    description: replicas lists the replicas in the target.
                    items:
                      description: ReplicaStatus is the state of one follower.
                      properties:
                        current:
                          description: current is true if the follower is online and
                            has caught up.
                          type: boolean
                        lag:
                          description: lag is the number of operations that the follower
                            is behind.
                          format: int64
                          minimum: 1
                          type: integer
                        name:
                          description: name is the server's name.
                          maxLength: 255
                          minLength: 1
                          type: string
                      required:
                      - current
                      - name
                      type: object
                    maxItems: 1024
                    type: array
                    x-kubernetes-list-type: atomic
                  started:
                    description: started is when the servers began the move.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  to:
                    description: to is the target NATS cluster.
                    maxLength: 1024
                    minLength: 1
                    type: string
                required:
                - from
                - started
                - to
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
        x-kubernetes-validations:
        - message: spec.name is immutable
          rule: '(has(self.spec.name) ? self.spec.name : self.metadata.name) == (has(oldSelf.spec.name)
            ? oldSelf.spec.name : self.metadata.name)'
        - fieldPath: .spec.deliverPolicy
          message: deliverPolicy is immutable unless recreateOnImmutableChange is
            true
          rule: 'has(oldSelf.spec.deliverPolicy) || !has(self.spec.deliverPolicy)
            || has(self.spec.recreateOnImmutableChange) && self.spec.recreateOnImmutableChange
            || (has(oldSelf.status) && has(oldSelf.status.server) ? (self.spec.deliverPolicy
            != ''All'') == (has(oldSelf.status.server.immutableFields) && ''deliverPolicy''
            in oldSelf.status.server.immutableFields) : !(self.spec.deliverPolicy
            != ''All'') || self.spec.adoptionPolicy != ''Never'')'
        - fieldPath: .spec.ackPolicy
          message: ackPolicy is immutable unless recreateOnImmutableChange is true
          rule: 'has(oldSelf.spec.ackPolicy) || !has(self.spec.ackPolicy) || has(self.spec.recreateOnImmutableChange)
            && self.spec.recreateOnImmutableChange || (has(oldSelf.status) && has(oldSelf.status.server)
            ? (self.spec.ackPolicy != ''Explicit'') == (has(oldSelf.status.server.immutableFields)
            && ''ackPolicy'' in oldSelf.status.server.immutableFields) : !(self.spec.ackPolicy
            != ''Explicit'') || self.spec.adoptionPolicy != ''Never'')'
        - fieldPath: .spec.replayPolicy
          message: replayPolicy is immutable unless recreateOnImmutableChange is true
          rule: 'has(oldSelf.spec.replayPolicy) || !has(self.spec.replayPolicy) ||
            has(self.spec.recreateOnImmutableChange) && self.spec.recreateOnImmutableChange
            || (has(oldSelf.status) && has(oldSelf.status.server) ? (self.spec.replayPolicy
            != ''Instant'') == (has(oldSelf.status.server.immutableFields) && ''replayPolicy''
            in oldSelf.status.server.immutableFields) : !(self.spec.replayPolicy !=
            ''Instant'') || self.spec.adoptionPolicy != ''Never'')'
        - fieldPath: .spec.optStartSeq
          message: optStartSeq is immutable unless recreateOnImmutableChange is true
          rule: 'has(oldSelf.spec.optStartSeq) || !has(self.spec.optStartSeq) || has(self.spec.recreateOnImmutableChange)
            && self.spec.recreateOnImmutableChange || (has(oldSelf.status) && has(oldSelf.status.server)
            ? (self.spec.optStartSeq != 0) == (has(oldSelf.status.server.immutableFields)
            && ''optStartSeq'' in oldSelf.status.server.immutableFields) : !(self.spec.optStartSeq
            != 0) || self.spec.adoptionPolicy != ''Never'')'
        - fieldPath: .spec.optStartTime
          message: optStartTime is immutable unless recreateOnImmutableChange is true
          rule: 'has(oldSelf.spec.optStartTime) || !has(self.spec.optStartTime) ||
            has(self.spec.recreateOnImmutableChange) && self.spec.recreateOnImmutableChange
            || (has(oldSelf.status) && has(oldSelf.status.server) ? (has(self.spec.optStartTime))
            == (has(oldSelf.status.server.immutableFields) && ''optStartTime'' in
            oldSelf.status.server.immutableFields) : !(has(self.spec.optStartTime))
            || self.spec.adoptionPolicy != ''Never'')'
        - fieldPath: .spec.heartbeat
          message: heartbeat is immutable unless recreateOnImmutableChange is true
          rule: 'has(oldSelf.spec.heartbeat) || !has(self.spec.heartbeat) || has(self.spec.recreateOnImmutableChange)
            && self.spec.recreateOnImmutableChange || (has(oldSelf.status) && has(oldSelf.status.server)
            ? (self.spec.heartbeat.matches(''[1-9]'')) == (has(oldSelf.status.server.immutableFields)
            && ''heartbeat'' in oldSelf.status.server.immutableFields) : !(self.spec.heartbeat.matches(''[1-9]''))
            || self.spec.adoptionPolicy != ''Never'')'
        - fieldPath: .spec.flowControl
          message: flowControl is immutable unless recreateOnImmutableChange is true
          rule: 'has(oldSelf.spec.flowControl) || !has(self.spec.flowControl) || has(self.spec.recreateOnImmutableChange)
            && self.spec.recreateOnImmutableChange || (has(oldSelf.status) && has(oldSelf.status.server)
            ? (self.spec.flowControl) == (has(oldSelf.status.server.immutableFields)
            && ''flowControl'' in oldSelf.status.server.immutableFields) : !(self.spec.flowControl)
            || self.spec.adoptionPolicy != ''Never'')'
        - fieldPath: .spec.maxWaiting
          message: maxWaiting is immutable unless recreateOnImmutableChange is true
          rule: 'has(oldSelf.spec.maxWaiting) || !has(self.spec.maxWaiting) || has(self.spec.recreateOnImmutableChange)
            && self.spec.recreateOnImmutableChange || (has(oldSelf.status) && has(oldSelf.status.server)
            ? (self.spec.maxWaiting != 0 && self.spec.maxWaiting != 512) == (has(oldSelf.status.server.immutableFields)
            && ''maxWaiting'' in oldSelf.status.server.immutableFields) : !(self.spec.maxWaiting
            != 0 && self.spec.maxWaiting != 512) || self.spec.adoptionPolicy != ''Never'')'
    served: true
    storage: true
    subresources:
      status: {}
