---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: natsaccounts.auth.nats.mikluko.io
spec:
  group: auth.nats.mikluko.io
  names:
    categories:
    - holdfast
    - nats
    kind: NatsAccount
    listKind: NatsAccountList
    plural: natsaccounts
    singular: natsaccount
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
          NatsAccount is an isolated subject namespace with its own users and limits. Deleting it removes the account from the
          servers and disconnects its clients. The deletion waits until the account has no streams.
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
            description: spec defines the claims of the account JWT.
            properties:
              authCallout:
                description: authCallout hands the logins of this account's users
                  to a service, except for the users that it lists. Mutable.
                properties:
                  allowedAccounts:
                    description: |-
                      allowedAccounts lists the other NatsAccounts that the service can admit clients to, or only "*" for all. It also
                      needs a signing key of each.
                    items:
                      description: NameOrKey is the name of an object in the same
                        namespace, or a public key.
                      maxLength: 253
                      minLength: 1
                      pattern: ^([a-z0-9.-]+|[AU][A-Z2-7]{55}|\*)$
                      type: string
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: set
                  users:
                    description: users lists the NatsUsers that log in without the
                      service, such as the service itself.
                    items:
                      description: NameOrKey is the name of an object in the same
                        namespace, or a public key.
                      maxLength: 253
                      minLength: 1
                      pattern: ^([a-z0-9.-]+|[AU][A-Z2-7]{55}|\*)$
                      type: string
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  xkey:
                    description: |-
                      xkey is the service's public curve key, to which servers encrypt their requests. A new callout admits no
                      client without it. If you remove it, the last key stays in use.
                    maxLength: 56
                    minLength: 56
                    type: string
                required:
                - users
                type: object
              exports:
                description: exports lists the subjects that other accounts can import.
                  Mutable.
                items:
                  description: Export makes a subject available to other accounts.
                  minProperties: 1
                  properties:
                    access:
                      description: access is Public, or Private to admit only the
                        listed importers. Defaults to Public.
                      enum:
                      - Public
                      - Private
                      type: string
                    importers:
                      description: importers lists the accounts that receive an activation
                        token.
                      items:
                        description: AccountReference names a NatsAccount or a NatsSystemAccount.
                        properties:
                          kind:
                            description: kind is NatsAccount or NatsSystemAccount.
                            enum:
                            - NatsAccount
                            - NatsSystemAccount
                            type: string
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
                        - kind
                        - name
                        type: object
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: atomic
                    name:
                      description: name identifies the export in imports. It must
                        be unique in the account.
                      maxLength: 128
                      minLength: 1
                      type: string
                    preset:
                      description: |-
                        preset selects predefined exports. jetstream-stepdown lets the system account move the leaders of this account's
                        streams and consumers.
                      enum:
                      - jetstream-stepdown
                      type: string
                    responseType:
                      description: responseType is Singleton for one response per
                        request, or Stream or Chunked for several. Defaults to Singleton.
                      enum:
                      - Singleton
                      - Stream
                      - Chunked
                      type: string
                    subject:
                      description: subject is the exported subject. It can contain
                        wildcards.
                      maxLength: 256
                      minLength: 1
                      type: string
                    type:
                      description: type is Stream for published messages or Service
                        for requests.
                      enum:
                      - Stream
                      - Service
                      type: string
                  type: object
                  x-kubernetes-validations:
                  - message: set either preset alone, or name, type and subject
                    rule: 'has(self.preset) ? !(has(self.name) || has(self.type) ||
                      has(self.subject) || has(self.access)) : (has(self.name) &&
                      has(self.type) && has(self.subject))'
                  - message: responseType requires type Service
                    rule: '!has(self.responseType) || (has(self.type) && self.type
                      == ''Service'')'
                  - message: importers requires access Private
                    rule: '!has(self.importers) || (has(self.access) && self.access
                      == ''Private'')'
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
              imports:
                description: imports lists the exports of other accounts that this
                  account uses. Mutable.
                items:
                  description: Import uses an export of another account of the same
                    NatsOperator.
                  minProperties: 1
                  properties:
                    accountRef:
                      description: accountRef names an exporting account that this
                        installation manages.
                      properties:
                        kind:
                          description: kind is NatsAccount or NatsSystemAccount.
                          enum:
                          - NatsAccount
                          - NatsSystemAccount
                          type: string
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
                      - kind
                      - name
                      type: object
                    activationToken:
                      description: activationToken is the JWT that its owner issued
                        for a private export. Only this account can use the token.
                      maxLength: 4096
                      minLength: 1
                      type: string
                    export:
                      description: export is the name of that account's export.
                      maxLength: 128
                      minLength: 1
                      type: string
                    localSubject:
                      description: localSubject is the subject in this account. Defaults
                        to the exported subject.
                      maxLength: 256
                      minLength: 1
                      type: string
                    publicKey:
                      description: publicKey identifies an exporting account that
                        this installation does not manage.
                      maxLength: 56
                      minLength: 1
                      pattern: ^A[A-Z2-7]{55}$
                      type: string
                    subject:
                      description: subject is the subject that it exports, or a subset
                        of it.
                      maxLength: 256
                      minLength: 1
                      type: string
                    type:
                      description: type is the type of that account's export, Stream
                        or Service.
                      enum:
                      - Stream
                      - Service
                      type: string
                  type: object
                  x-kubernetes-validations:
                  - message: set either accountRef and export, or publicKey, type,
                      subject and optionally activationToken
                    rule: 'has(self.publicKey) ? has(self.subject) && has(self.type)
                      && !has(self.accountRef) && !has(self.export) : has(self.accountRef)
                      && has(self.export) && !has(self.subject) && !has(self.type)
                      && !has(self.activationToken)'
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
              jwtTTL:
                anyOf:
                - type: integer
                - type: string
                default: 48h
                description: |-
                  jwtTTL is the lifetime of the account JWT, as a Go duration of at least 5s. The controller renews the JWT after half
                  of it. With 0 or 0s, the JWT never expires. Defaults to 48h. Mutable.
                maxLength: 32
                minLength: 1
                x-kubernetes-int-or-string: true
                maximum: 2147483647
                minimum: -2147483648
                x-kubernetes-validations:
                - message: jwtTTL must be 0, or a duration of at least 5s
                  rule: 'type(self) in [int] ? self == 0 : (duration(self) == duration(''0s'')
                    || duration(self) >= duration(''5s''))'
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
              limits:
                description: limits restricts the account. By default, JetStream is
                  disabled and everything else is unlimited. Mutable.
                properties:
                  connections:
                    description: connections is the maximum number of client connections.
                    format: int64
                    minimum: -1
                    type: integer
                  jetstream:
                    description: jetstream enables JetStream. An empty object enables
                      it without limits.
                    properties:
                      consumers:
                        description: consumers is the maximum number of consumers
                          per stream.
                        format: int64
                        minimum: -1
                        type: integer
                      diskMaxStreamBytes:
                        anyOf:
                        - type: integer
                        - type: string
                        description: diskMaxStreamBytes is the highest maxBytes of
                          a file stream.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                        x-kubernetes-validations:
                        - message: write the unit as Ki, Mi or Gi, such as 8Mi for
                            8MB
                          rule: type(self) == int || !(self.endsWith('B') || self.endsWith('b')
                            || self.endsWith('K'))
                      diskStorage:
                        anyOf:
                        - type: integer
                        - type: string
                        description: diskStorage is the total size of file streams,
                          in bytes. 0 disables them.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                        x-kubernetes-validations:
                        - message: write the unit as Ki, Mi or Gi, such as 8Mi for
                            8MB
                          rule: type(self) == int || !(self.endsWith('B') || self.endsWith('b')
                            || self.endsWith('K'))
                      maxAckPending:
                        description: maxAckPending is the maximum number of unacknowledged
                          messages per consumer.
                        format: int64
                        minimum: -1
                        type: integer
                      maxBytesRequired:
                        description: maxBytesRequired rejects streams that do not
                          set maxBytes. Defaults to false.
                        type: boolean
                      memoryMaxStreamBytes:
                        anyOf:
                        - type: integer
                        - type: string
                        description: memoryMaxStreamBytes is the highest maxBytes
                          of a memory stream.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                        x-kubernetes-validations:
                        - message: write the unit as Ki, Mi or Gi, such as 8Mi for
                            8MB
                          rule: type(self) == int || !(self.endsWith('B') || self.endsWith('b')
                            || self.endsWith('K'))
                      memoryStorage:
                        anyOf:
                        - type: integer
                        - type: string
                        description: memoryStorage is the total size of memory streams,
                          in bytes. 0 disables them.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                        x-kubernetes-validations:
                        - message: write the unit as Ki, Mi or Gi, such as 8Mi for
                            8MB
                          rule: type(self) == int || !(self.endsWith('B') || self.endsWith('b')
                            || self.endsWith('K'))
                      streams:
                        description: streams is the maximum number of streams.
                        format: int64
                        minimum: -1
                        type: integer
                      tiers:
                        description: tiers sets limits per replication factor. Streams
                          can use only the listed replication factors.
                        items:
                          description: JetStreamTier limits the streams of one replication
                            factor.
                          properties:
                            consumers:
                              description: consumers is the maximum number of consumers
                                per stream.
                              format: int64
                              minimum: -1
                              type: integer
                            diskMaxStreamBytes:
                              anyOf:
                              - type: integer
                              - type: string
                              description: diskMaxStreamBytes is the highest maxBytes
                                of a file stream.
                              pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                              x-kubernetes-validations:
                              - message: write the unit as Ki, Mi or Gi, such as 8Mi
                                  for 8MB
                                rule: type(self) == int || !(self.endsWith('B') ||
                                  self.endsWith('b') || self.endsWith('K'))
                            diskStorage:
                              anyOf:
                              - type: integer
                              - type: string
                              description: diskStorage is the total size of file streams,
                                in bytes. 0 disables them.
                              pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                              x-kubernetes-validations:
                              - message: write the unit as Ki, Mi or Gi, such as 8Mi
                                  for 8MB
                                rule: type(self) == int || !(self.endsWith('B') ||
                                  self.endsWith('b') || self.endsWith('K'))
                            maxAckPending:
                              description: maxAckPending is the maximum number of
                                unacknowledged messages per consumer.
                              format: int64
                              minimum: -1
                              type: integer
                            maxBytesRequired:
                              description: maxBytesRequired rejects streams that do
                                not set maxBytes. Defaults to false.
                              type: boolean
                            memoryMaxStreamBytes:
                              anyOf:
                              - type: integer
                              - type: string
                              description: memoryMaxStreamBytes is the highest maxBytes
                                of a memory stream.
                              pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                              x-kubernetes-validations:
                              - message: write the unit as Ki, Mi or Gi, such as 8Mi
                                  for 8MB
                                rule: type(self) == int || !(self.endsWith('B') ||
                                  self.endsWith('b') || self.endsWith('K'))
                            memoryStorage:
                              anyOf:
                              - type: integer
                              - type: string
                              description: memoryStorage is the total size of memory
                                streams, in bytes. 0 disables them.
                              pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                              x-kubernetes-validations:
                              - message: write the unit as Ki, Mi or Gi, such as 8Mi
                                  for 8MB
                                rule: type(self) == int || !(self.endsWith('B') ||
                                  self.endsWith('b') || self.endsWith('K'))
                            name:
                              description: name is the replication factor, R1 to R5.
                              enum:
                              - R1
                              - R2
                              - R3
                              - R4
                              - R5
                              type: string
                            streams:
                              description: streams is the maximum number of streams.
                              format: int64
                              minimum: -1
                              type: integer
                          required:
                          - name
                          type: object
                        maxItems: 5
                        minItems: 1
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                    type: object
                    x-kubernetes-validations:
                    - message: tiers and account-wide JetStream limits are mutually
                        exclusive
                      rule: '!has(self.tiers) || !(has(self.memoryStorage) || has(self.diskStorage)
                        || has(self.streams) || has(self.consumers) || has(self.maxAckPending)
                        || has(self.memoryMaxStreamBytes) || has(self.diskMaxStreamBytes)
                        || has(self.maxBytesRequired))'
                  leafNodes:
                    description: leafNodes is the maximum number of leaf node connections.
                    format: int64
                    minimum: -1
                    type: integer
                  payload:
                    anyOf:
                    - type: integer
                    - type: string
                    description: payload is the maximum message size, in bytes.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                    x-kubernetes-int-or-string: true
                    maxLength: 64
                    x-kubernetes-validations:
                    - message: write the unit as Ki, Mi or Gi, such as 8Mi for 8MB
                      rule: type(self) == int || !(self.endsWith('B') || self.endsWith('b')
                        || self.endsWith('K'))
                  subscriptions:
                    description: subscriptions is the maximum number of subscriptions
                      per connection.
                    format: int64
                    minimum: -1
                    type: integer
                type: object
              mappings:
                description: mappings changes the subjects of published messages.
                  Mutable.
                items:
                  description: SubjectMapping changes the subject of the messages
                    that an account's clients publish.
                  properties:
                    destinations:
                      description: destinations share the messages by weight. The
                        remainder keeps its subject, or is dropped if the source is
                        listed.
                      items:
                        description: MappingDestination receives a share of the messages
                          of a mapping.
                        properties:
                          cluster:
                            description: cluster restricts the destination to one
                              NATS cluster, which then ignores the destinations without
                              a cluster.
                            maxLength: 256
                            minLength: 1
                            type: string
                          subject:
                            description: subject is the new subject. A token can be
                              a mapping function of nats-server, such as wildcard
                              or partition.
                            maxLength: 256
                            minLength: 1
                            type: string
                          weight:
                            description: weight is the percentage of the messages.
                              Defaults to 100.
                            format: int32
                            maximum: 100
                            minimum: 1
                            type: integer
                        required:
                        - subject
                        type: object
                      maxItems: 100
                      minItems: 1
                      type: array
                      x-kubernetes-list-map-keys:
                      - subject
                      x-kubernetes-list-type: map
                    source:
                      description: source is the published subject. It can contain
                        wildcards, and must not overlap another source.
                      maxLength: 256
                      minLength: 1
                      pattern: ^((\*|[^\s.*>{}]+)\.)*(\*|>|[^\s.*>{}]+)$
                      type: string
                  required:
                  - destinations
                  - source
                  type: object
                maxItems: 1000
                type: array
                x-kubernetes-list-map-keys:
                - source
                x-kubernetes-list-type: map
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
              roleBindings:
                description: |-
                  roleBindings confines the NatsUsers of a namespace to some roles, and revokes its other users. The users of a
                  namespace that is not listed can have any role or permissions. It does not replace a NatsReferenceGrant. Mutable.
                items:
                  description: RoleBinding lists the roles that the NatsUsers of one
                    namespace can have.
                  properties:
                    namespace:
                      description: namespace is the namespace of the users.
                      maxLength: 63
                      minLength: 1
                      type: string
                    roles:
                      description: roles lists the allowed roles. Each user must have
                        one of them.
                      items:
                        description: RoleName identifies a role in an account.
                        maxLength: 63
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                        type: string
                      maxItems: 32
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                  required:
                  - namespace
                  - roles
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-map-keys:
                - namespace
                x-kubernetes-list-type: map
              roles:
                description: |-
                  roles lists permissions that NatsUsers select with spec.role. Each role is a scoped signing key, so the servers
                  apply a change without new credentials, and disconnect the role's clients to do so. Mutable.
                items:
                  description: Role is a set of permissions that the servers apply
                    to its users.
                  properties:
                    connectionTypes:
                      description: connectionTypes lists the allowed protocols. By
                        default, all are allowed.
                      items:
                        description: ConnectionType is a client protocol.
                        enum:
                        - STANDARD
                        - WEBSOCKET
                        - LEAFNODE
                        - LEAFNODE_WS
                        - MQTT
                        - MQTT_WS
                        - IN_PROCESS
                        type: string
                      maxItems: 7
                      type: array
                      x-kubernetes-list-type: set
                      x-kubernetes-validations:
                      - message: MQTT clients need a bearer token, which a role cannot
                          issue
                        rule: self.all(t, t != 'MQTT' && t != 'MQTT_WS')
                    name:
                      description: name identifies the role.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    permissions:
                      description: |-
                        permissions restricts subjects, which can contain templates for the user's name and namespace. By default, users
                        can use every subject in the account.
                      properties:
                        jetstream:
                          description: |-
                            jetstream gives access to streams and buckets by name. The user can then use only those, and the subjects that
                            publish and subscribe allow. Their deny lists override it.
                          properties:
                            domain:
                              description: |-
                                domain is the JetStream domain that the client selects, such as a hub's domain for the client of a leaf node. The
                                access also applies to the same names on the server that the client connects to.
                              maxLength: 63
                              minLength: 1
                              pattern: ^[A-Za-z0-9_-]+$
                              type: string
                            inboxPrefix:
                              description: |-
                                inboxPrefix is the prefix of the subjects on which the client receives replies and messages, such as
                                `_INBOX_billing`. Set the same prefix in the client. `_INBOX` is the default of every client, and lets the user read
                                what is sent to the other clients that use it.
                              maxLength: 128
                              minLength: 6
                              pattern: ^_INBOX[A-Za-z0-9_-]*(\.[A-Za-z0-9_-]+)*$
                              type: string
                            keyValueBuckets:
                              description: keyValueBuckets lists the key-value buckets
                                that the user can use.
                              items:
                                description: BucketAccess is the access to one key-value
                                  bucket or object store.
                                properties:
                                  access:
                                    description: access is Read to get, list and watch
                                      entries, or ReadWrite to also put and delete
                                      them.
                                    enum:
                                    - Read
                                    - ReadWrite
                                    type: string
                                  name:
                                    description: name is the bucket's name on the
                                      server, without the prefix KV_ or OBJ_ of its
                                      stream.
                                    maxLength: 251
                                    minLength: 1
                                    pattern: ^[A-Za-z0-9_-]+$
                                    type: string
                                required:
                                - access
                                - name
                                type: object
                              maxItems: 64
                              type: array
                              x-kubernetes-list-map-keys:
                              - name
                              x-kubernetes-list-type: map
                            objectStores:
                              description: |-
                                objectStores lists the object stores that the user can use. ReadWrite includes purging the store, which is how
                                clients delete an object.
                              items:
                                description: BucketAccess is the access to one key-value
                                  bucket or object store.
                                properties:
                                  access:
                                    description: access is Read to get, list and watch
                                      entries, or ReadWrite to also put and delete
                                      them.
                                    enum:
                                    - Read
                                    - ReadWrite
                                    type: string
                                  name:
                                    description: name is the bucket's name on the
                                      server, without the prefix KV_ or OBJ_ of its
                                      stream.
                                    maxLength: 251
                                    minLength: 1
                                    pattern: ^[A-Za-z0-9_-]+$
                                    type: string
                                required:
                                - access
                                - name
                                type: object
                              maxItems: 64
                              type: array
                              x-kubernetes-list-map-keys:
                              - name
                              x-kubernetes-list-type: map
                            streams:
                              description: streams lists the streams that the user
                                can look up, publish to or read from.
                              items:
                                description: StreamAccess is the access to one stream.
                                  It always includes reading the stream's configuration
                                  and state.
                                properties:
                                  consumers:
                                    description: |-
                                      consumers lists the consumers from which the user can fetch and acknowledge messages. For a push consumer, also
                                      allow subscribing to its deliver subject.
                                    items:
                                      description: JetStreamName is the name of a
                                        stream or consumer. It has no wildcard, dot,
                                        slash, brace or white space.
                                      maxLength: 255
                                      minLength: 1
                                      pattern: ^[^\s.*>/\\{}]+$
                                      type: string
                                    maxItems: 64
                                    type: array
                                    x-kubernetes-list-type: set
                                  createConsumers:
                                    description: |-
                                      createConsumers lets the user read the whole stream with consumers of its own. The user can then also use, change
                                      and delete the stream's other consumers. Defaults to false.
                                    type: boolean
                                  name:
                                    description: name is the stream's name on the
                                      server.
                                    maxLength: 255
                                    minLength: 1
                                    pattern: ^[^\s.*>/\\{}]+$
                                    type: string
                                  publish:
                                    description: publish lists the subjects that the
                                      user can publish to. They are not compared with
                                      the stream's subjects.
                                    items:
                                      description: |-
                                        StreamSubject is a subject of a stream. It can contain wildcards, but cannot start with one or with $, because it
                                        could then match the JetStream API.
                                      maxLength: 256
                                      minLength: 1
                                      pattern: ^[^\s.*>$][^\s.*>]*(\.(\*|[^\s.*>]+))*(\.>)?$
                                      type: string
                                    maxItems: 64
                                    type: array
                                    x-kubernetes-list-type: set
                                required:
                                - name
                                type: object
                              maxItems: 64
                              type: array
                              x-kubernetes-list-map-keys:
                              - name
                              x-kubernetes-list-type: map
                          required:
                          - inboxPrefix
                          type: object
                        publish:
                          description: publish restricts publishing.
                          properties:
                            allow:
                              description: allow lists the allowed subjects. If it
                                is empty and jetstream is unset, all subjects are
                                allowed.
                              items:
                                maxLength: 256
                                minLength: 1
                                type: string
                              maxItems: 256
                              type: array
                              x-kubernetes-list-type: atomic
                            deny:
                              description: deny lists the denied subjects. It overrides
                                allow.
                              items:
                                maxLength: 256
                                minLength: 1
                                type: string
                              maxItems: 256
                              type: array
                              x-kubernetes-list-type: atomic
                          type: object
                        subscribe:
                          description: subscribe restricts subscribing. A client that
                            sends requests needs its inbox, usually `_INBOX.>`.
                          properties:
                            allow:
                              description: allow lists the allowed subjects. If it
                                is empty and jetstream is unset, all subjects are
                                allowed.
                              items:
                                maxLength: 256
                                minLength: 1
                                type: string
                              maxItems: 256
                              type: array
                              x-kubernetes-list-type: atomic
                            deny:
                              description: deny lists the denied subjects. It overrides
                                allow.
                              items:
                                maxLength: 256
                                minLength: 1
                                type: string
                              maxItems: 256
                              type: array
                              x-kubernetes-list-type: atomic
                          type: object
                      type: object
                  required:
                  - name
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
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
              imports:
                description: imports lists the imports in the JWT, which sorts them
                  by subject.
                items:
                  description: ImportStatus describes a resolved import.
                  properties:
                    activation:
                      description: activation is Signed if the import has an activation
                        token for a private export.
                      enum:
                      - Signed
                      type: string
                    export:
                      description: export is account/export, namespace/account/export
                        for an account in another namespace, or publicKey/subject.
                      maxLength: 512
                      minLength: 1
                      type: string
                    localSubject:
                      description: localSubject is the subject in this account.
                      maxLength: 256
                      minLength: 1
                      type: string
                    subject:
                      description: subject is the exported subject.
                      maxLength: 256
                      minLength: 1
                      type: string
                    type:
                      description: type is Stream or Service.
                      enum:
                      - Stream
                      - Service
                      type: string
                  required:
                  - export
                  - localSubject
                  - subject
                  - type
                  type: object
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
              jwt:
                description: jwt is the current account JWT.
                maxLength: 786432
                minLength: 1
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
              privateExports:
                description: privateExports lists the private exports of the last
                  spec that was signed.
                items:
                  description: PrivateExportStatus describes who can import a private
                    export.
                  properties:
                    importers:
                      description: importers lists the accounts that can get an activation
                        token.
                      items:
                        description: AccountReference names a NatsAccount or a NatsSystemAccount.
                        properties:
                          kind:
                            description: kind is NatsAccount or NatsSystemAccount.
                            enum:
                            - NatsAccount
                            - NatsSystemAccount
                            type: string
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
                        - kind
                        - name
                        type: object
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: atomic
                    name:
                      description: name is the name of the export.
                      maxLength: 128
                      minLength: 1
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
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
