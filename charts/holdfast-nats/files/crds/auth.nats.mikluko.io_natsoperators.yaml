---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: natsoperators.auth.nats.mikluko.io
spec:
  group: auth.nats.mikluko.io
  names:
    categories:
    - holdfast
    - nats
    kind: NatsOperator
    listKind: NatsOperatorList
    plural: natsoperators
    singular: natsoperator
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.conditions[?(@.type=="Connected")].status
      name: Connected
      type: string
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
        description: NatsOperator is the root of trust for NATS JWT authentication.
          It signs accounts.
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
            description: spec selects the keys, the system account and the connection
              to the servers.
            properties:
              jwt:
                description: |-
                  jwt is a NATS operator JWT that was signed elsewhere, which keeps the identity seed offline. It must list every key
                  in keys.signing. Mutable.
                maxLength: 65536
                minLength: 1
                type: string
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
              systemAccountRef:
                description: |-
                  systemAccountRef names the NatsSystemAccount to sign. It is mutable, but an existing NatsCluster cannot change its
                  system account.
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
              systemConnectionRef:
                description: |-
                  systemConnectionRef names the NatsConnection through which the controller sends account JWTs and revocations. It
                  must log in to the system account with the preset auth-controller. Defaults to the auth controller's
                  --system-connection flag. Mutable. If the new connection reaches other servers, revocations stay incomplete until
                  the earlier servers are given up.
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
            required:
            - systemAccountRef
            type: object
            x-kubernetes-validations:
            - message: jwt and keys.identity are mutually exclusive
              rule: '!has(self.jwt) || !has(self.keys) || !has(self.keys.identity)'
            - message: jwt requires at least one key in keys.signing
              rule: '!has(self.jwt) || (has(self.keys) && has(self.keys.signing) &&
                size(self.keys.signing) > 0)'
          status:
            default:
              observedGeneration: -1
            description: status is the observed state.
            minProperties: 1
            properties:
              conditions:
                description: |-
                  conditions include Ready, Connected, ReferencesResolved, RetiringKeysInUse, RevocationsUnrecovered, HistoryLost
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
              deletedAccounts:
                description: deletedAccounts lists the accounts that the controller
                  deletes or disables on every server that joins.
                items:
                  description: DeletedAccount is a deleted account whose last JWT
                    is still valid, or that may have streams.
                  properties:
                    expires:
                      description: |-
                        expires is when every JWT of the account has expired and this entry is removed. If it is unset, the entry is
                        permanent.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                    namespace:
                      description: namespace is that of the NatsAccount. It can be
                        unset for the NatsOperator's own namespace.
                      maxLength: 63
                      minLength: 1
                      type: string
                    publicKey:
                      description: publicKey is the account's identity.
                      maxLength: 56
                      minLength: 1
                      type: string
                    state:
                      description: state is Disabled if the account may have streams.
                        The servers then keep it, with a JWT that allows no connections.
                      enum:
                      - Disabled
                      type: string
                  required:
                  - publicKey
                  type: object
                maxItems: 8192
                type: array
                x-kubernetes-list-type: atomic
              jwt:
                description: jwt is the NATS operator JWT.
                maxLength: 65536
                minLength: 1
                type: string
              observedGeneration:
                description: observedGeneration is the metadata.generation that this
                  status describes, or -1 before the first reconcile.
                format: int64
                minimum: -1
                type: integer
              publicKey:
                description: publicKey is the NATS operator's identity.
                maxLength: 56
                minLength: 1
                type: string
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
                maxItems: 1024
                type: array
                x-kubernetes-list-type: atomic
              systemAccount:
                description: systemAccount is the current system account.
                properties:
                  jwt:
                    description: jwt is the account JWT. It never expires.
                    maxLength: 786432
                    minLength: 1
                    type: string
                  name:
                    description: name is the NatsSystemAccount's name.
                    maxLength: 253
                    minLength: 1
                    type: string
                  publicKey:
                    description: publicKey is the account's identity.
                    maxLength: 56
                    minLength: 1
                    type: string
                required:
                - name
                - publicKey
                type: object
              systemConnections:
                description: |-
                  systemConnections lists the connections that have reached servers which trust this NATS operator. It has more than
                  one entry while the servers of an earlier connection miss revocations.
                items:
                  description: SystemConnection is a NatsConnection whose servers
                    may have the accounts of a NATS operator.
                  properties:
                    name:
                      description: name is the NatsConnection's name.
                      maxLength: 253
                      minLength: 1
                      type: string
                    namespace:
                      description: namespace is the NatsConnection's namespace.
                      maxLength: 63
                      minLength: 1
                      type: string
                    serverIDs:
                      description: |-
                        serverIDs identifies up to 8 server processes that the connection has reached. Another connection that reaches one
                        of them replaces this entry.
                        This field is internal.
                      items:
                        maxLength: 56
                        minLength: 1
                        type: string
                      maxItems: 8
                      type: array
                      x-kubernetes-list-type: atomic
                  required:
                  - name
                  - namespace
                  type: object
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
