---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: natssystemaccounts.auth.nats.mikluko.io
spec:
  group: auth.nats.mikluko.io
  names:
    categories:
    - holdfast
    - nats
    kind: NatsSystemAccount
    listKind: NatsSystemAccountList
    plural: natssystemaccounts
    singular: natssystemaccount
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.operatorRef.name
      name: Operator
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.distribution.current
      name: Current
      type: integer
    - jsonPath: .status.distribution.servers
      name: Servers
      type: integer
    - jsonPath: .status.publicKey
      name: Public Key
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          NatsSystemAccount is the account for server monitoring and administration. It is a separate kind so that RBAC can
          restrict it to the platform team. Its JWT is in the NatsOperator's status.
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
            description: spec selects the NATS operator and the keys.
            properties:
              keys:
                description: keys selects existing seeds. By default, the controller
                  generates an identity and one signing key.
                properties:
                  identity:
                    description: |-
                      identity is the key that identifies the NATS operator or account. The seed can move to another Secret, but the key
                      cannot change.
                    properties:
                      secretKeyRef:
                        description: secretKeyRef selects the seed.
                        properties:
                          key:
                            description: key is the key in the Secret. Generated Secrets
                              use the key seed.
                            maxLength: 253
                            minLength: 1
                            type: string
                          name:
                            description: name is the Secret's name.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - key
                        - name
                        type: object
                    required:
                    - secretKeyRef
                    type: object
                  signing:
                    description: signing lists the keys that sign JWTs. Removing a
                      key invalidates every JWT that it signed. Mutable.
                    items:
                      description: SigningKey selects the seed of a signing key.
                      properties:
                        name:
                          description: name identifies the key in this list.
                          maxLength: 63
                          minLength: 1
                          type: string
                        retiring:
                          description: |-
                            retiring keeps the key valid while the controller re-signs its JWTs with another key. Remove the key when the
                            condition RetiringKeysInUse is False. Defaults to false.
                          type: boolean
                        secretKeyRef:
                          description: secretKeyRef selects the seed.
                          properties:
                            key:
                              description: key is the key in the Secret. Generated
                                Secrets use the key seed.
                              maxLength: 253
                              minLength: 1
                              type: string
                            name:
                              description: name is the Secret's name.
                              maxLength: 253
                              minLength: 1
                              type: string
                          required:
                          - key
                          - name
                          type: object
                      required:
                      - name
                      - secretKeyRef
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                    x-kubernetes-validations:
                    - message: at least one signing key must not be retiring
                      rule: size(self) == 0 || self.exists(k, !has(k.retiring) ||
                        !k.retiring)
                type: object
              monitoringExports:
                description: |-
                  monitoringExports adds or removes the two exports that nsc gives a system account, account-monitoring-services
                  and account-monitoring-streams. An account that imports them can monitor itself, which requires the value true.
                  By default, an adopted account keeps these exports, and a new account has none. Mutable.
                type: boolean
              operatorRef:
                description: operatorRef names the NatsOperator that signs the account.
                  Immutable.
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
                - message: operatorRef is immutable
                  rule: self == oldSelf
              publicKey:
                description: |-
                  publicKey is the identity of an account whose identity seed stays offline. It cannot change after status.publicKey
                  records it.
                maxLength: 56
                minLength: 1
                pattern: ^A[A-Z2-7]{55}$
                type: string
              takeover:
                description: takeover controls the adoption of an account that already
                  exists on the servers. Mutable.
                properties:
                  droppedClaims:
                    description: |-
                      droppedClaims applies if the servers' JWT has claims that the spec lacks. Block, which also applies without
                      takeover, lists them in status.droppedClaims and leaves the servers unchanged. Accept discards them.
                    enum:
                    - Block
                    - Accept
                    type: string
                required:
                - droppedClaims
                type: object
            required:
            - operatorRef
            type: object
            x-kubernetes-validations:
            - message: publicKey and keys.identity are mutually exclusive
              rule: '!has(self.publicKey) || !has(self.keys) || !has(self.keys.identity)'
            - message: publicKey requires at least one key in keys.signing
              rule: '!has(self.publicKey) || (has(self.keys) && has(self.keys.signing)
                && size(self.keys.signing) > 0)'
          status:
            default:
              observedGeneration: -1
            description: status is the observed state.
            minProperties: 1
            properties:
              conditions:
                description: |-
                  conditions include Ready, ReferencesResolved, Distributed, RetiringKeysInUse, RevocationsUnrecovered, HistoryLost
                  and OrphanedKeys.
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
              distribution:
                description: distribution reports which servers have the current JWT.
                  It is unset until a server has the account.
                properties:
                  behind:
                    description: behind names up to 64 servers that have not confirmed
                      the current JWT.
                    items:
                      maxLength: 256
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  current:
                    description: current is the number of servers that have the current
                      JWT.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  lastPushTime:
                    description: lastPushTime is when a server last acknowledged an
                      update.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  servers:
                    description: servers is the number of known servers.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                type: object
              droppedClaims:
                description: droppedClaims lists up to 256 claims that block adoption.
                  See spec.takeover.
                items:
                  maxLength: 512
                  minLength: 1
                  type: string
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              earlierJWTExpiry:
                description: |-
                  earlierJWTExpiry is when the last earlier JWT expires, if that is after the current one. A server that was away may
                  have that JWT, so a deletion of the account is repeated until then. The year 9999 means never.
                  This field is internal.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
              jwtHash:
                description: |-
                  jwtHash identifies the current JWT.
                  This field is internal.
                maxLength: 64
                minLength: 1
                type: string
              observedGeneration:
                description: observedGeneration is the metadata.generation that this
                  status describes, or -1 before the first reconcile.
                format: int64
                minimum: -1
                type: integer
              ownership:
                description: ownership records that this object has written the account
                  on the servers, or that another one has taken it.
                minProperties: 1
                properties:
                  cluster:
                    description: cluster is the Kubernetes cluster of that object,
                      while taking the account from there needs consent.
                    maxLength: 8
                    minLength: 1
                    type: string
                  displacedBy:
                    description: displacedBy is the UID of the object that has the
                      account instead.
                    maxLength: 64
                    minLength: 1
                    type: string
                  since:
                    description: since is the time of issue of the JWT with which
                      this object took the account.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  uid:
                    description: uid is the metadata.uid that the other fields apply
                      to.
                    maxLength: 64
                    minLength: 1
                    type: string
                type: object
              publicKey:
                description: publicKey is the account's identity.
                maxLength: 56
                minLength: 1
                type: string
              revocations:
                description: |-
                  revocations lists the revoked user keys. Rotating the signing key clears it. If it is full, the next revocation
                  replaces it with the key *, which revokes every user JWT issued until then.
                items:
                  description: Revocation is a revoked key in the account JWT.
                  properties:
                    at:
                      description: at is the revocation time. JWTs issued in or before
                        that second are invalid.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                    expiredBy:
                      description: |-
                        expiredBy is a time by which every revoked JWT has expired. The revocation is removed five minutes later. It is
                        set only for a generated key of a user with spec.jwtTTL.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                    issuers:
                      description: |-
                        issuers lists the account keys that may have signed a revoked JWT. The revocation is removed when the account has
                        none of them left.
                      items:
                        maxLength: 56
                        minLength: 1
                        type: string
                      maxItems: 1024
                      type: array
                      x-kubernetes-list-type: atomic
                    publicKey:
                      description: publicKey is the user key, or * for all users.
                      maxLength: 56
                      minLength: 1
                      type: string
                    tenant:
                      description: tenant is the namespace whose share of the revocation
                        list the entry uses.
                      maxLength: 63
                      minLength: 1
                      type: string
                  required:
                  - at
                  - publicKey
                  type: object
                maxItems: 4096
                type: array
                x-kubernetes-list-type: atomic
              seedSecrets:
                description: seedSecrets names the generated Secrets. Back them up.
                minProperties: 1
                properties:
                  identity:
                    description: identity is the Secret with the identity seed.
                    maxLength: 253
                    minLength: 1
                    type: string
                  records:
                    description: |-
                      records is the Secret with the revocations, issued keys and deleted accounts. It changes with them. A generated seed
                      Secret also has a copy.
                    maxLength: 253
                    minLength: 1
                    type: string
                  signing:
                    description: signing lists the Secrets with signing seeds.
                    items:
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              signingKeys:
                description: signingKeys lists the public signing keys in the JWT.
                items:
                  maxLength: 56
                  minLength: 1
                  type: string
                maxItems: 16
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
