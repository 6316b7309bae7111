---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: natsclusters.cluster.nats.mikluko.io
spec:
  group: cluster.nats.mikluko.io
  names:
    categories:
    - holdfast
    - nats
    kind: NatsCluster
    listKind: NatsClusterList
    plural: natsclusters
    singular: natscluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.version
      name: Version
      type: string
    - jsonPath: .spec.replicas
      name: Replicas
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Settled")].status
      name: Settled
      type: string
    - jsonPath: .status.conditions[?(@.type=="Progressing")].reason
      name: Progress
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.conditions[?(@.type=="ReplicasAgree")].status
      name: Agree
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Progressing")].message
      name: Doing
      priority: 1
      type: string
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: NatsCluster is a cluster of NATS servers connected by routes.
          Each server runs in its own StatefulSet.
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
              auth:
                description: |-
                  auth enables JWT authentication: only users of accounts signed by the trusted NATS operator can connect. By
                  default, clients connect without authentication and share one account. It cannot be added or removed after
                  creation.
                properties:
                  accountTrustRefs:
                    description: |-
                      accountTrustRefs names NatsAccountTrusts whose JWTs the servers preload. Changing the list or a JWT restarts the
                      servers one at a time.
                    items:
                      description: ObjectReference names an object whose kind is determined
                        by the referring field.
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
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  resolver:
                    description: |-
                      resolver selects how servers store account JWTs. Full (the default) stores every account on every server. Cache
                      stores recently used accounts and fetches the others from a Full server, without which users cannot connect.
                      Cache is the default on a leaf node that preloads no account. Changing it restarts the servers one at a time.
                    enum:
                    - Full
                    - Cache
                    type: string
                  systemCredentials:
                    description: |-
                      systemCredentials selects the credentials of a system account user. The controller uses them to query servers
                      over NATS and to reload configuration. By default, it uses the monitoring port and restarts servers. Mutable.
                    properties:
                      secretKeyRef:
                        description: secretKeyRef selects a NATS credentials file,
                          as generated by nsc, from a Secret in the same namespace.
                        properties:
                          key:
                            default: user.creds
                            description: key is the key in the Secret. Defaults to
                              user.creds.
                            maxLength: 253
                            minLength: 1
                            type: string
                          name:
                            description: name is the Secret's name.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                    required:
                    - secretKeyRef
                    type: object
                  trustRef:
                    description: |-
                      trustRef names the NatsOperatorTrust that provides the operator and system account JWTs. A reference to another
                      namespace needs a NatsReferenceGrant. While the trust is missing, invalid or not granted, the servers keep their
                      last configuration. Mutable.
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
                - trustRef
                type: object
              automaticRecovery:
                description: automaticRecovery lets the controller replace a server
                  whose Node is gone, and repair a damaged replica.
                properties:
                  discardUnreplicated:
                    description: |-
                      discardUnreplicated lets the controller replace a lost server that has the only replica of some streams or
                      consumers. status.messageLoss then names them, and the server's PersistentVolume is retained.
                    type: boolean
                  enabled:
                    description: |-
                      enabled lets the operator replace a member whose Node and local volume are gone, recover a Garage node whose disk
                      is empty, and repair a damaged NATS replica. Setting it asserts that a deleted Node is powered off. It needs the
                      chart value of the same name.
                    type: boolean
                  gracePeriod:
                    description: |-
                      gracePeriod is how long a Node must be gone, or a Garage disk empty, before the operator acts. It is 15m by
                      default, and at least 30s.
                    maxLength: 32
                    minLength: 1
                    pattern: ^([0-9]{1,5}[hms]){1,3}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be at least 30s
                      rule: duration(self) >= duration('30s')
                type: object
              clientsFrom:
                description: |-
                  clientsFrom lists the peers that the NetworkPolicy allows to reach the client port, in addition to the controller's
                  namespace and the backup Jobs of the cluster's namespace. It is also the default for the WebSocket and MQTT ports.
                  If it is empty, every peer is allowed, unless another NetworkPolicy selects the servers. Mutable.
                items:
                  minProperties: 1
                  description: |-
                    NetworkPolicyPeer describes a peer to allow traffic to/from. Only certain combinations of
                    fields are allowed
                  properties:
                    ipBlock:
                      description: |-
                        ipBlock defines policy on a particular IPBlock. If this field is set then
                        neither of the other fields can be.
                      properties:
                        cidr:
                          pattern: ^((((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])))$
                          description: |-
                            cidr is a string representing the IPBlock
                            Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                          type: string
                        except:
                          description: |-
                            except is a slice of CIDRs that should not be included within an IPBlock
                            Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                            Except values will be rejected if they are outside the cidr range
                          items:
                            pattern: ^((((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])))$
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                      required:
                      - cidr
                      type: object
                    namespaceSelector:
                      description: |-
                        namespaceSelector selects namespaces using cluster-scoped labels. This field follows
                        standard label selector semantics; if present but empty, it selects all namespaces.

                        If podSelector is also set, then the NetworkPolicyPeer as a whole selects
                        the pods matching podSelector in the namespaces selected by namespaceSelector.
                        Otherwise it selects all pods in the namespaces selected by namespaceSelector.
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
                                pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])$
                                description: key is the label key that the selector
                                  applies to.
                                type: string
                              operator:
                                enum: [In, NotIn, Exists, DoesNotExist]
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
                                  pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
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
                            pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                            type: string
                          description: |-
                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    podSelector:
                      description: |-
                        podSelector is a label selector which selects pods. This field follows standard label
                        selector semantics; if present but empty, it selects all pods.

                        If namespaceSelector is also set, then the NetworkPolicyPeer as a whole selects
                        the pods matching podSelector in the Namespaces selected by NamespaceSelector.
                        Otherwise it selects the pods matching podSelector in the policy's own namespace.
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
                                pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])$
                                description: key is the label key that the selector
                                  applies to.
                                type: string
                              operator:
                                enum: [In, NotIn, Exists, DoesNotExist]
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
                                  pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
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
                            pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                            type: string
                          description: |-
                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              exporter:
                description: exporter configures the Prometheus exporter sidecar,
                  which is enabled by default.
                properties:
                  consumerMetrics:
                    description: |-
                      consumerMetrics adds series for each JetStream consumer, such as jetstream_consumer_num_pending. Defaults to
                      false, because thousands of consumers make a scrape expensive. It removes the exporter's default limits.
                      Changing it restarts the servers one at a time.
                    type: boolean
                  enabled:
                    description: |-
                      enabled adds the exporter container and its metrics port. Defaults to true. Changing it restarts the servers one
                      at a time.
                    type: boolean
                  from:
                    description: |-
                      from lists additional peers that the NetworkPolicy allows to reach the metrics port. By default, only the
                      controller's namespace can. Mutable.
                    items:
                      minProperties: 1
                      description: |-
                        NetworkPolicyPeer describes a peer to allow traffic to/from. Only certain combinations of
                        fields are allowed
                      properties:
                        ipBlock:
                          description: |-
                            ipBlock defines policy on a particular IPBlock. If this field is set then
                            neither of the other fields can be.
                          properties:
                            cidr:
                              pattern: ^((((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])))$
                              description: |-
                                cidr is a string representing the IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                              type: string
                            except:
                              description: |-
                                except is a slice of CIDRs that should not be included within an IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                                Except values will be rejected if they are outside the cidr range
                              items:
                                pattern: ^((((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])))$
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          description: |-
                            namespaceSelector selects namespaces using cluster-scoped labels. This field follows
                            standard label selector semantics; if present but empty, it selects all namespaces.

                            If podSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the namespaces selected by namespaceSelector.
                            Otherwise it selects all pods in the namespaces selected by namespaceSelector.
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
                                    pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])$
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    enum: [In, NotIn, Exists, DoesNotExist]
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
                                      pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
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
                                pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          description: |-
                            podSelector is a label selector which selects pods. This field follows standard label
                            selector semantics; if present but empty, it selects all pods.

                            If namespaceSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the Namespaces selected by NamespaceSelector.
                            Otherwise it selects the pods matching podSelector in the policy's own namespace.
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
                                    pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])$
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    enum: [In, NotIn, Exists, DoesNotExist]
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
                                      pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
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
                                pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  image:
                    description: |-
                      image overrides the exporter image. Unset fields use the controller's defaults, but the default digest applies
                      only if no field is set. Changing it restarts the servers one at a time.
                    properties:
                      digest:
                        description: digest pins the image, as sha256:<64 hexadecimal
                          digits>.
                        maxLength: 71
                        pattern: ^(sha256:[a-f0-9]{64})?$
                        type: string
                      repository:
                        description: repository is the image repository, without a
                          tag. Defaults to the controller's --exporter-repository.
                        maxLength: 255
                        pattern: ^(([a-z0-9]+([.-][a-z0-9]+)*(:[0-9]+)?/)?[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*)?$
                        type: string
                      tag:
                        description: tag is the image tag. Defaults to the controller's
                          --exporter-tag.
                        maxLength: 128
                        pattern: ^([A-Za-z0-9_][A-Za-z0-9_.-]*)?$
                        type: string
                    type: object
                  podMonitor:
                    description: podMonitor creates a PodMonitor for the exporter.
                      Also admit Prometheus in exporter.from. Mutable.
                    properties:
                      labels:
                        additionalProperties:
                          pattern: ^([-\w.]{0,63})$
                          type: string
                        description: labels are added to the PodMonitor, so that Prometheus
                          selects it.
                        maxProperties: 64
                        type: object
                    type: object
                  resources:
                    description: |-
                      resources replaces the exporter's default requests (10m CPU, 32Mi memory) and limits (500m CPU, 256Mi memory).
                      With consumerMetrics, there are no default limits. Changing it restarts the servers one at a time.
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
                type: object
              exposeWithoutLogins:
                description: |-
                  exposeWithoutLogins permits a Service of type LoadBalancer or NodePort for a listener that admits clients without
                  credentials. Anyone who reaches that Service can then use the cluster. By default, the controller refuses to create
                  such a Service, or to remove the logins behind one. Mutable.
                type: boolean
              extraConfig:
                description: |-
                  extraConfig adds nats-server settings. Changing it, or its Secret, restarts the servers one at a time. The rollout
                  stops at the first server that does not start.
                properties:
                  inline:
                    description: |-
                      inline is merged into the generated configuration, which is stored in ConfigMaps. Settings that contain a
                      password, token or encryption key are stored in the Secret NAME-extra-config instead.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  secretKeyRef:
                    description: secretKeyRef selects a YAML or JSON mapping of further
                      top-level keys, such as authorization or accounts.
                    properties:
                      key:
                        description: key is the key in the Secret.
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
                type: object
              gateway:
                description: |-
                  gateway joins a supercluster on port 7222. With JetStream, set it when you create the cluster. Changing it
                  restarts the servers one at a time.
                properties:
                  advertise:
                    description: |-
                      advertise is the host:port at which peers reach this listener. By default, servers announce their Pod IPs, except
                      to WebSocket clients, and to leaf nodes if their Service is a LoadBalancer or NodePort.
                    maxLength: 259
                    pattern: ^(([A-Za-z0-9.-]+|\[[0-9A-Fa-f:]+\]):[0-9]{1,5})?$
                    type: string
                  discovery:
                    description: discovery is Explicit to accept only the listed members,
                      or Gossip to learn further members from them.
                    enum:
                    - Explicit
                    - Gossip
                    type: string
                  from:
                    description: |-
                      from lists the peers that the NetworkPolicy allows to reach the port. If it is empty, the WebSocket and MQTT ports
                      use spec.clientsFrom, and the other ports allow every peer, unless another NetworkPolicy selects the servers.
                      Changing it restarts no server.
                    items:
                      minProperties: 1
                      description: |-
                        NetworkPolicyPeer describes a peer to allow traffic to/from. Only certain combinations of
                        fields are allowed
                      properties:
                        ipBlock:
                          description: |-
                            ipBlock defines policy on a particular IPBlock. If this field is set then
                            neither of the other fields can be.
                          properties:
                            cidr:
                              pattern: ^((((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])))$
                              description: |-
                                cidr is a string representing the IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                              type: string
                            except:
                              description: |-
                                except is a slice of CIDRs that should not be included within an IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                                Except values will be rejected if they are outside the cidr range
                              items:
                                pattern: ^((((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])))$
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          description: |-
                            namespaceSelector selects namespaces using cluster-scoped labels. This field follows
                            standard label selector semantics; if present but empty, it selects all namespaces.

                            If podSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the namespaces selected by namespaceSelector.
                            Otherwise it selects all pods in the namespaces selected by namespaceSelector.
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
                                    pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])$
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    enum: [In, NotIn, Exists, DoesNotExist]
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
                                      pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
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
                                pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          description: |-
                            podSelector is a label selector which selects pods. This field follows standard label
                            selector semantics; if present but empty, it selects all pods.

                            If namespaceSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the Namespaces selected by NamespaceSelector.
                            Otherwise it selects the pods matching podSelector in the policy's own namespace.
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
                                    pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])$
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    enum: [In, NotIn, Exists, DoesNotExist]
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
                                      pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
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
                                pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  remotes:
                    description: remotes lists the members. The cluster skips its
                      own entry, so every member can use the same list.
                    items:
                      description: GatewayRemote is a member of a supercluster.
                      properties:
                        name:
                          description: name is the member's cluster name, which is
                            the name of its NatsCluster.
                          maxLength: 253
                          minLength: 1
                          pattern: ^[!-~]+$
                          type: string
                        url:
                          description: url is the address of the member's gateway
                            port, such as tls://east.example.com:7222.
                          maxLength: 512
                          minLength: 1
                          pattern: ^[a-z-]+://([A-Za-z0-9.-]+|\[[0-9A-Fa-f:]+\]):[0-9]{1,5}$
                          type: string
                      required:
                      - name
                      - url
                      type: object
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  service:
                    description: |-
                      service customizes the listener's Service. Changing it restarts no server, unless that opens the leafnodes port to
                      the outside or closes it, and advertise is not set.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: annotations are added to the Service.
                        maxProperties: 64
                        type: object
                      loadBalancerClass:
                        pattern: ^((([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                        description: loadBalancerClass selects the load balancer implementation.
                          To change it, also delete the Service.
                        maxLength: 317
                        type: string
                      loadBalancerSourceRanges:
                        description: loadBalancerSourceRanges lists the CIDRs that
                          the load balancer admits, such as 203.0.113.5/32. Defaults
                          to all.
                        items:
                          pattern: ^( *(((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])) *)$
                          maxLength: 64
                          minLength: 1
                          type: string
                        maxItems: 256
                        type: array
                        x-kubernetes-list-type: set
                      type:
                        description: type is the Service type. Defaults to ClusterIP.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: loadBalancerClass and loadBalancerSourceRanges require
                        type LoadBalancer
                      rule: (has(self.type) && self.type == 'LoadBalancer') || ((!has(self.loadBalancerClass)
                        || size(self.loadBalancerClass) == 0) && (!has(self.loadBalancerSourceRanges)
                        || size(self.loadBalancerSourceRanges) == 0))
                  tls:
                    description: tls selects the certificate. By default, connections
                      are not encrypted.
                    minProperties: 1
                    properties:
                      certManager:
                        description: certManager requests the certificate from cert-manager.
                        properties:
                          dnsNames:
                            description: dnsNames replaces the default names, which
                              are those of the listener's Service and advertised address.
                            items:
                              maxLength: 253
                              minLength: 1
                              type: string
                            maxItems: 32
                            type: array
                            x-kubernetes-list-type: set
                          duration:
                            description: duration is the requested lifetime, such
                              as 720h. Defaults to 90 days.
                            maxLength: 32
                            pattern: ^(([0-9]{1,6}[hms]){1,3})?$
                            type: string
                          issuerRef:
                            description: issuerRef names the issuer. For routes and
                              gateways, it must provide ca.crt, which ACME issuers
                              do not.
                            properties:
                              group:
                                description: group is the issuer's API group. Defaults
                                  to cert-manager.io.
                                maxLength: 253
                                type: string
                              kind:
                                description: kind is the issuer's kind. Defaults to
                                  Issuer.
                                maxLength: 63
                                type: string
                              name:
                                description: name is the issuer's name.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                          renewBefore:
                            description: renewBefore is how long before expiry the
                              certificate is renewed. Defaults to a third of its lifetime.
                            maxLength: 32
                            pattern: ^(([0-9]{1,6}[hms]){1,3})?$
                            type: string
                        required:
                        - issuerRef
                        type: object
                      clientAuth:
                        description: clientAuth requires client certificates. A gateway
                          always requires them, and cannot set this field.
                        properties:
                          caSecretRef:
                            description: caSecretRef selects the PEM certificates
                              of the CAs that sign client certificates.
                            properties:
                              key:
                                description: key is the key in the Secret.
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
                          mapUsers:
                            description: |-
                              mapUsers logs each client in as the user of spec.staticAuth that its certificate identifies. Users with an NKey can
                              still log in, but anonymous clients and users with a password cannot. Defaults to false. Changing it restarts the
                              servers one at a time.
                            type: boolean
                        required:
                        - caSecretRef
                        type: object
                      secretRef:
                        description: secretRef names a kubernetes.io/tls Secret in
                          the same namespace. For a gateway, it must include ca.crt.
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
                    type: object
                    x-kubernetes-validations:
                    - message: set exactly one of secretRef and certManager
                      rule: has(self.secretRef) != has(self.certManager)
                required:
                - discovery
                - remotes
                type: object
                x-kubernetes-validations:
                - message: a gateway verifies its peers with the ca.crt of its own
                    certificate; remove tls.clientAuth
                  rule: '!has(self.tls) || !has(self.tls.clientAuth)'
              image:
                description: |-
                  image selects the nats-server image. The tag is always spec.version. Changing it restarts the servers one at a
                  time.
                properties:
                  digest:
                    description: |-
                      digest pins the image, as sha256:<64 hexadecimal digits>. You must ensure that it matches spec.version. Changing
                      it restarts the servers one at a time.
                    maxLength: 71
                    pattern: ^(sha256:[a-f0-9]{64})?$
                    type: string
                  repository:
                    description: |-
                      repository is the image repository, without a tag. Defaults to "nats". Changing it restarts the servers one at a
                      time.
                    maxLength: 255
                    pattern: ^(([a-z0-9]+([.-][a-z0-9]+)*(:[0-9]+)?/)?[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*)?$
                    type: string
                type: object
              jetstream:
                description: jetstream enables JetStream persistence. Disabled by
                  default. It cannot be added or removed after creation.
                properties:
                  domain:
                    description: |-
                      domain separates this JetStream from those of hubs and leaf nodes. Setting it restarts the servers one at a time.
                      It cannot be renamed.
                    maxLength: 63
                    minLength: 1
                    pattern: ^[A-Za-z0-9_-]+$
                    type: string
                    x-kubernetes-validations:
                    - message: domain cannot be renamed, because servers ignore peers
                        in another domain
                      rule: self == oldSelf
                  encryption:
                    description: |-
                      encryption encrypts the stored data. Disabled by default. Adding it restarts the servers one at a time, and each
                      encrypts its existing data. The controller blocks removing it from servers with PVCs.
                    properties:
                      cipher:
                        description: cipher defaults to ChaCha. Changing it restarts
                          the servers one at a time, and each converts its data.
                        enum:
                        - ChaCha
                        - AES
                        type: string
                      keySecretRef:
                        description: |-
                          keySecretRef selects the key, which should be at least 32 random bytes. Every byte counts, including a final
                          newline. With PVCs, the key can change only on a single server without auth and without consumers.
                        properties:
                          key:
                            description: key is the key in the Secret.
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
                      previousKeySecretRef:
                        description: previousKeySecretRef selects the key that keySecretRef
                          replaces. Remove it once the rollout is complete.
                        properties:
                          key:
                            description: key is the key in the Secret.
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
                    - keySecretRef
                    type: object
                  ephemeral:
                    description: |-
                      ephemeral set to true stores the streams in an emptyDir, so that each server loses its data with its Pod. false
                      asks for PVCs. If it is unset, a new cluster gets PVCs, and a cluster that runs on emptyDirs stays on them. A
                      change between the two kinds of storage replaces the servers, like a change of volumeClaimTemplate.
                    type: boolean
                  limits:
                    description: |-
                      limits overrides the per-server storage limits that are derived from the memory limit and PVC size. An increase
                      is reloaded if there is a system user. Other changes restart the servers one at a time.
                    properties:
                      maxFileStore:
                        anyOf:
                        - type: integer
                        - type: string
                        description: |-
                          maxFileStore limits file streams, in bytes. Defaults to 95% of the PVC, or less below 5Gi. The server's default
                          applies if this is 0, or if it is unset and there is no PVC. Mutable.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                        x-kubernetes-validations:
                        - message: must not be negative
                          rule: 'type(self) == int ? self >= 0 : !quantity(self).isLessThan(quantity(''0''))'
                        - message: write the unit as Ki, Mi or Gi, such as 8Mi for
                            8MB
                          rule: type(self) == int || !(self.endsWith('B') || self.endsWith('b')
                            || self.endsWith('K'))
                      maxMemoryStore:
                        anyOf:
                        - type: integer
                        - type: string
                        description: |-
                          maxMemoryStore limits memory streams, in bytes. Defaults to 75% of resources.limits.memory. The nats-server
                          default applies if this is 0, or if both are unset. Mutable.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                        x-kubernetes-validations:
                        - message: must not be negative
                          rule: 'type(self) == int ? self >= 0 : !quantity(self).isLessThan(quantity(''0''))'
                        - message: write the unit as Ki, Mi or Gi, such as 8Mi for
                            8MB
                          rule: type(self) == int || !(self.endsWith('B') || self.endsWith('b')
                            || self.endsWith('K'))
                    type: object
                  syncInterval:
                    description: |-
                      syncInterval is "always", which flushes to disk before each acknowledgement, or the time between flushes, such
                      as 2m. A time speeds up publishers, but a power cut can lose the messages acknowledged since the last flush.
                      Defaults to "always" on PVCs, and to 2m on ephemeral storage. Changing it restarts the servers one at a time.
                    maxLength: 7
                    pattern: ^(always|[1-9][0-9]{0,4}(ms|s|m))?$
                    type: string
                  volumeClaimTemplate:
                    description: |-
                      volumeClaimTemplate is the template for each server's JetStream PVC. By default, a new cluster gets PVCs of 10Gi
                      in the default StorageClass, or larger ones if limits.maxFileStore needs that, and an existing cluster keeps its
                      volumes. A larger storage request and changed metadata are applied to the PVCs in place. Other changes, or a
                      StorageClass that cannot expand, replace the servers one at a time, which needs a system user and at least three
                      servers.
                    properties:
                      metadata:
                        description: metadata adds labels and annotations to the PVCs,
                          including existing ones. Changing it restarts no server.
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            description: annotations are added to the object. They
                              cannot override those that the controller sets.
                            maxProperties: 64
                            type: object
                          labels:
                            additionalProperties:
                              pattern: ^([-\w.]{0,63})$
                              type: string
                            description: labels are added to the object. They cannot
                              override those that the controller sets.
                            maxProperties: 64
                            type: object
                        type: object
                      spec:
                        description: |-
                          spec is the PVC spec. accessModes defaults to [ReadWriteOnce]. resources.requests.storage sets the default file
                          storage limit.
                        properties:
                          accessModes:
                            description: |-
                              accessModes contains the desired access modes the volume should have.
                              More info: https://kubernetes.io/docs/concepts/storage/persistent-volumes#access-modes-1
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                          dataSource:
                            description: |-
                              dataSource field can be used to specify either:
                              * An existing VolumeSnapshot object (snapshot.storage.k8s.io/VolumeSnapshot)
                              * An existing PVC (PersistentVolumeClaim)
                              If the provisioner or an external controller can support the specified data source,
                              it will create a new volume based on the contents of the specified data source.
                              dataSource contents will be copied to dataSourceRef, and dataSourceRef contents will be
                              copied to dataSource when dataSourceRef.namespace is not specified.
                              If the namespace is specified, then dataSourceRef will not be copied to dataSource.
                            properties:
                              apiGroup:
                                description: |-
                                  APIGroup is the group for the resource being referenced.
                                  If APIGroup is not specified, the specified Kind must be in the core API group.
                                  For any other third-party types, APIGroup is required.
                                type: string
                              kind:
                                description: Kind is the type of resource being referenced
                                type: string
                              name:
                                description: Name is the name of resource being referenced
                                type: string
                            required:
                            - kind
                            - name
                            type: object
                            x-kubernetes-map-type: atomic
                          dataSourceRef:
                            description: |-
                              dataSourceRef specifies the object from which to populate the volume with data, if a non-empty
                              volume is desired. This may be any object from a non-empty API group (non
                              core object) or a PersistentVolumeClaim object.
                              When this field is specified, volume binding will only succeed if the type of
                              the specified object matches some installed volume populator or dynamic
                              provisioner.
                              This field will replace the functionality of the dataSource field and as such
                              if both fields are non-empty, they must have the same value. For backwards
                              compatibility, when namespace isn't specified in dataSourceRef,
                              both fields (dataSource and dataSourceRef) will be set to the same
                              value automatically if one of them is empty and the other is non-empty.
                              When namespace is specified in dataSourceRef,
                              dataSource isn't set to the same value and must be empty.
                              There are three important differences between dataSource and dataSourceRef:
                              * While dataSource only allows two specific types of objects, dataSourceRef
                                allows any non-core object, as well as PersistentVolumeClaim objects.
                              * While dataSource ignores disallowed values (dropping them), dataSourceRef
                                preserves all values, and generates an error if a disallowed value is
                                specified.
                              * While dataSource only allows local objects, dataSourceRef allows objects
                                in any namespaces.
                              (Alpha) Using the namespace field of dataSourceRef requires the CrossNamespaceVolumeDataSource feature gate to be enabled.
                            properties:
                              apiGroup:
                                description: |-
                                  APIGroup is the group for the resource being referenced.
                                  If APIGroup is not specified, the specified Kind must be in the core API group.
                                  For any other third-party types, APIGroup is required.
                                type: string
                              kind:
                                description: Kind is the type of resource being referenced
                                type: string
                              name:
                                description: Name is the name of resource being referenced
                                type: string
                              namespace:
                                description: |-
                                  Namespace is the namespace of resource being referenced
                                  Note that when a namespace is specified, a gateway.networking.k8s.io/ReferenceGrant object is required in the referent namespace to allow that namespace's owner to accept the reference. See the ReferenceGrant documentation for details.
                                  (Alpha) This field requires the CrossNamespaceVolumeDataSource feature gate to be enabled.
                                type: string
                            required:
                            - kind
                            - name
                            type: object
                          resources:
                            description: |-
                              resources represents the minimum resources the volume should have.
                              Users are allowed to specify resource requirements
                              that are lower than previous value but must still be higher than capacity recorded in the
                              status field of the claim.
                              More info: https://kubernetes.io/docs/concepts/storage/persistent-volumes#resources
                            properties:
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
                          selector:
                            description: selector is a label query over volumes to
                              consider for binding.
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
                          storageClassName:
                            description: |-
                              storageClassName is the name of the StorageClass required by the claim.
                              More info: https://kubernetes.io/docs/concepts/storage/persistent-volumes#class-1
                            type: string
                          volumeAttributesClassName:
                            description: |-
                              volumeAttributesClassName may be used to set the VolumeAttributesClass used by this claim.
                              If specified, the CSI driver will create or update the volume with the attributes defined
                              in the corresponding VolumeAttributesClass. This has a different purpose than storageClassName,
                              it can be changed after the claim is created. An empty string or nil value indicates that no
                              VolumeAttributesClass will be applied to the claim. If the claim enters an Infeasible error state,
                              this field can be reset to its previous value (including nil) to cancel the modification.
                              If the resource referred to by volumeAttributesClass does not exist, this PersistentVolumeClaim will be
                              set to a Pending state, as reflected by the modifyVolumeStatus field, until such as a resource
                              exists.
                              More info: https://kubernetes.io/docs/concepts/storage/volume-attributes-classes/
                            type: string
                          volumeMode:
                            description: |-
                              volumeMode defines what type of volume is required by the claim.
                              Value of Filesystem is implied when not included in claim spec.
                            type: string
                          volumeName:
                            description: volumeName is the binding reference to the
                              PersistentVolume backing this claim.
                            type: string
                        type: object
                    required:
                    - spec
                    type: object
                type: object
                x-kubernetes-validations:
                - fieldPath: .ephemeral
                  message: ephemeral cannot be true beside a volumeClaimTemplate;
                    remove one of them
                  rule: '!has(self.ephemeral) || !self.ephemeral || !has(self.volumeClaimTemplate)'
              lameDuck:
                description: |-
                  lameDuck sets how fast a stopping server disconnects its clients, which determines the duration of a rollout or
                  an eviction. Changing it restarts the servers one at a time, and that restart still uses the previous times.
                properties:
                  duration:
                    description: |-
                      duration is the longest time for the grace period and the disconnections together, from 30s to 5m. A server with
                      few clients stops sooner. Defaults to 2m. The Pod's termination grace period is 3m longer, and podTemplate can
                      lower that margin to 30s.
                    maxLength: 32
                    minLength: 1
                    pattern: ^(0|([0-9]{1,6}h)?([0-9]{1,7}m)?([0-9]{1,9}s)?)$
                    type: string
                    x-kubernetes-validations:
                    - message: must be from 30s to 5m
                      rule: duration(self) >= duration('30s') && duration(self) <=
                        duration('5m')
                    - message: the largest unit is h, such as 168h for 7d
                      rule: '!self.endsWith(''d'') && !self.endsWith(''w'')'
                  gracePeriod:
                    description: |-
                      gracePeriod is the time between notifying the clients and disconnecting the first one. It must be at least 1s and
                      less than duration. Defaults to 10s.
                    maxLength: 32
                    minLength: 1
                    pattern: ^(0|([0-9]{1,6}h)?([0-9]{1,7}m)?([0-9]{1,9}s)?)$
                    type: string
                    x-kubernetes-validations:
                    - message: must be at least 1s
                      rule: duration(self) >= duration('1s')
                    - message: the largest unit is h, such as 168h for 7d
                      rule: '!self.endsWith(''d'') && !self.endsWith(''w'')'
                type: object
                x-kubernetes-validations:
                - message: gracePeriod must be less than duration, which defaults
                    to 2m
                  rule: '!has(self.gracePeriod) || duration(self.gracePeriod) < duration(has(self.duration)
                    ? self.duration : ''2m'')'
              leafRemotes:
                description: |-
                  leafRemotes connects every server to hubs as a leaf node. Adding the first remote, adding the first with a
                  password or NKey, or removing the last restarts the servers one at a time. Other changes are reloaded if there is a
                  system user.
                items:
                  description: LeafRemote connects one local account to a hub. With
                    spec.auth, it must select that account.
                  properties:
                    connectionRef:
                      description: |-
                        connectionRef names the NatsConnection with the hub's leaf node URLs, CA and login, which cannot be a token. The
                        controller copies the login to a Secret in this namespace. A reference to another namespace needs a
                        NatsReferenceGrant.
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
                    localAccount:
                      description: localAccount names an account of spec.staticAuth.
                        Defaults to the account $G.
                      maxLength: 55
                      minLength: 1
                      pattern: ^(\$SYS|[A-Za-z0-9][A-Za-z0-9_-]*)$
                      type: string
                    localAccountTrustRef:
                      description: localAccountTrustRef names the NatsAccountTrust
                        of the local account. Its JWT, if any, is preloaded.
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
                    localSystemAccount:
                      description: localSystemAccount binds the system account, which
                        lets the servers fetch accounts from the hub.
                      type: boolean
                  required:
                  - connectionRef
                  type: object
                  x-kubernetes-validations:
                  - message: set at most one of localAccountTrustRef and localSystemAccount
                    rule: '!has(self.localAccountTrustRef) || !has(self.localSystemAccount)
                      || !self.localSystemAccount'
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              leafnodes:
                description: |-
                  leafnodes accepts leaf nodes on port 7422 of the Service NAME-leafnodes. It requires auth or staticAuth.
                  Changing it restarts the servers one at a time.
                properties:
                  advertise:
                    description: |-
                      advertise is the host:port at which peers reach this listener. By default, servers announce their Pod IPs, except
                      to WebSocket clients, and to leaf nodes if their Service is a LoadBalancer or NodePort.
                    maxLength: 259
                    pattern: ^(([A-Za-z0-9.-]+|\[[0-9A-Fa-f:]+\]):[0-9]{1,5})?$
                    type: string
                  from:
                    description: |-
                      from lists the peers that the NetworkPolicy allows to reach the port. If it is empty, the WebSocket and MQTT ports
                      use spec.clientsFrom, and the other ports allow every peer, unless another NetworkPolicy selects the servers.
                      Changing it restarts no server.
                    items:
                      minProperties: 1
                      description: |-
                        NetworkPolicyPeer describes a peer to allow traffic to/from. Only certain combinations of
                        fields are allowed
                      properties:
                        ipBlock:
                          description: |-
                            ipBlock defines policy on a particular IPBlock. If this field is set then
                            neither of the other fields can be.
                          properties:
                            cidr:
                              pattern: ^((((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])))$
                              description: |-
                                cidr is a string representing the IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                              type: string
                            except:
                              description: |-
                                except is a slice of CIDRs that should not be included within an IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                                Except values will be rejected if they are outside the cidr range
                              items:
                                pattern: ^((((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])))$
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          description: |-
                            namespaceSelector selects namespaces using cluster-scoped labels. This field follows
                            standard label selector semantics; if present but empty, it selects all namespaces.

                            If podSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the namespaces selected by namespaceSelector.
                            Otherwise it selects all pods in the namespaces selected by namespaceSelector.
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
                                    pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])$
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    enum: [In, NotIn, Exists, DoesNotExist]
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
                                      pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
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
                                pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          description: |-
                            podSelector is a label selector which selects pods. This field follows standard label
                            selector semantics; if present but empty, it selects all pods.

                            If namespaceSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the Namespaces selected by NamespaceSelector.
                            Otherwise it selects the pods matching podSelector in the policy's own namespace.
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
                                    pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])$
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    enum: [In, NotIn, Exists, DoesNotExist]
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
                                      pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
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
                                pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  service:
                    description: |-
                      service customizes the listener's Service. Changing it restarts no server, unless that opens the leafnodes port to
                      the outside or closes it, and advertise is not set.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: annotations are added to the Service.
                        maxProperties: 64
                        type: object
                      loadBalancerClass:
                        pattern: ^((([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                        description: loadBalancerClass selects the load balancer implementation.
                          To change it, also delete the Service.
                        maxLength: 317
                        type: string
                      loadBalancerSourceRanges:
                        description: loadBalancerSourceRanges lists the CIDRs that
                          the load balancer admits, such as 203.0.113.5/32. Defaults
                          to all.
                        items:
                          pattern: ^( *(((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])) *)$
                          maxLength: 64
                          minLength: 1
                          type: string
                        maxItems: 256
                        type: array
                        x-kubernetes-list-type: set
                      type:
                        description: type is the Service type. Defaults to ClusterIP.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: loadBalancerClass and loadBalancerSourceRanges require
                        type LoadBalancer
                      rule: (has(self.type) && self.type == 'LoadBalancer') || ((!has(self.loadBalancerClass)
                        || size(self.loadBalancerClass) == 0) && (!has(self.loadBalancerSourceRanges)
                        || size(self.loadBalancerSourceRanges) == 0))
                  tls:
                    description: tls selects the certificate. By default, connections
                      are not encrypted.
                    minProperties: 1
                    properties:
                      certManager:
                        description: certManager requests the certificate from cert-manager.
                        properties:
                          dnsNames:
                            description: dnsNames replaces the default names, which
                              are those of the listener's Service and advertised address.
                            items:
                              maxLength: 253
                              minLength: 1
                              type: string
                            maxItems: 32
                            type: array
                            x-kubernetes-list-type: set
                          duration:
                            description: duration is the requested lifetime, such
                              as 720h. Defaults to 90 days.
                            maxLength: 32
                            pattern: ^(([0-9]{1,6}[hms]){1,3})?$
                            type: string
                          issuerRef:
                            description: issuerRef names the issuer. For routes and
                              gateways, it must provide ca.crt, which ACME issuers
                              do not.
                            properties:
                              group:
                                description: group is the issuer's API group. Defaults
                                  to cert-manager.io.
                                maxLength: 253
                                type: string
                              kind:
                                description: kind is the issuer's kind. Defaults to
                                  Issuer.
                                maxLength: 63
                                type: string
                              name:
                                description: name is the issuer's name.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                          renewBefore:
                            description: renewBefore is how long before expiry the
                              certificate is renewed. Defaults to a third of its lifetime.
                            maxLength: 32
                            pattern: ^(([0-9]{1,6}[hms]){1,3})?$
                            type: string
                        required:
                        - issuerRef
                        type: object
                      clientAuth:
                        description: clientAuth requires client certificates. A gateway
                          always requires them, and cannot set this field.
                        properties:
                          caSecretRef:
                            description: caSecretRef selects the PEM certificates
                              of the CAs that sign client certificates.
                            properties:
                              key:
                                description: key is the key in the Secret.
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
                          mapUsers:
                            description: |-
                              mapUsers logs each client in as the user of spec.staticAuth that its certificate identifies. Users with an NKey can
                              still log in, but anonymous clients and users with a password cannot. Defaults to false. Changing it restarts the
                              servers one at a time.
                            type: boolean
                        required:
                        - caSecretRef
                        type: object
                      secretRef:
                        description: secretRef names a kubernetes.io/tls Secret in
                          the same namespace. For a gateway, it must include ca.crt.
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
                    type: object
                    x-kubernetes-validations:
                    - message: set exactly one of secretRef and certManager
                      rule: has(self.secretRef) != has(self.certManager)
                type: object
              maintenance:
                description: |-
                  maintenance suspends changes to the servers and their automatic recovery, so that you can stop them by hand. The
                  controller still updates status, revokes access, renews certificates and handles deletion. A suspension cannot
                  begin during a repair, removal or replacement.
                minProperties: 1
                properties:
                  suspended:
                    description: |-
                      suspended stops the operator from changing the resource, except to handle its deletion. Defaults to false.
                      Mutable.
                    type: boolean
                type: object
              maxPayload:
                anyOf:
                - type: integer
                - type: string
                description: |-
                  maxPayload is the largest message, in bytes, from 1Ki to 64Mi. Defaults to 1Mi. A change is reloaded if
                  there is a system user, and otherwise restarts the servers one at a time.
                pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                x-kubernetes-int-or-string: true
                maxLength: 64
                x-kubernetes-validations:
                - message: write the unit as Ki, Mi or Gi, such as 8Mi for 8MB
                  rule: type(self) == int || !(self.endsWith('B') || self.endsWith('b')
                    || self.endsWith('K'))
              monitor:
                description: monitor configures access to the unauthenticated monitoring
                  port of the servers.
                properties:
                  from:
                    description: |-
                      from lists additional peers that the NetworkPolicy allows to reach the monitoring port, such as KEDA. They can
                      read the names and statistics of every account's streams and clients. Mutable.
                    items:
                      minProperties: 1
                      description: |-
                        NetworkPolicyPeer describes a peer to allow traffic to/from. Only certain combinations of
                        fields are allowed
                      properties:
                        ipBlock:
                          description: |-
                            ipBlock defines policy on a particular IPBlock. If this field is set then
                            neither of the other fields can be.
                          properties:
                            cidr:
                              pattern: ^((((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])))$
                              description: |-
                                cidr is a string representing the IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                              type: string
                            except:
                              description: |-
                                except is a slice of CIDRs that should not be included within an IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                                Except values will be rejected if they are outside the cidr range
                              items:
                                pattern: ^((((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])))$
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          description: |-
                            namespaceSelector selects namespaces using cluster-scoped labels. This field follows
                            standard label selector semantics; if present but empty, it selects all namespaces.

                            If podSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the namespaces selected by namespaceSelector.
                            Otherwise it selects all pods in the namespaces selected by namespaceSelector.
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
                                    pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])$
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    enum: [In, NotIn, Exists, DoesNotExist]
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
                                      pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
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
                                pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          description: |-
                            podSelector is a label selector which selects pods. This field follows standard label
                            selector semantics; if present but empty, it selects all pods.

                            If namespaceSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the Namespaces selected by NamespaceSelector.
                            Otherwise it selects the pods matching podSelector in the policy's own namespace.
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
                                    pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])$
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    enum: [In, NotIn, Exists, DoesNotExist]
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
                                      pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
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
                                pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  networkPolicy:
                    description: |-
                      networkPolicy creates a NetworkPolicy that restricts the monitoring port to the controller's namespace. Defaults
                      to true. Mutable.
                    type: boolean
                type: object
              mqtt:
                description: |-
                  mqtt accepts MQTT clients on port 1883 of the Service NAME-mqtt. It requires JetStream. Changing it restarts the
                  servers one at a time.
                properties:
                  from:
                    description: |-
                      from lists the peers that the NetworkPolicy allows to reach the port. If it is empty, the WebSocket and MQTT ports
                      use spec.clientsFrom, and the other ports allow every peer, unless another NetworkPolicy selects the servers.
                      Changing it restarts no server.
                    items:
                      minProperties: 1
                      description: |-
                        NetworkPolicyPeer describes a peer to allow traffic to/from. Only certain combinations of
                        fields are allowed
                      properties:
                        ipBlock:
                          description: |-
                            ipBlock defines policy on a particular IPBlock. If this field is set then
                            neither of the other fields can be.
                          properties:
                            cidr:
                              pattern: ^((((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])))$
                              description: |-
                                cidr is a string representing the IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                              type: string
                            except:
                              description: |-
                                except is a slice of CIDRs that should not be included within an IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                                Except values will be rejected if they are outside the cidr range
                              items:
                                pattern: ^((((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])))$
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          description: |-
                            namespaceSelector selects namespaces using cluster-scoped labels. This field follows
                            standard label selector semantics; if present but empty, it selects all namespaces.

                            If podSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the namespaces selected by namespaceSelector.
                            Otherwise it selects all pods in the namespaces selected by namespaceSelector.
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
                                    pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])$
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    enum: [In, NotIn, Exists, DoesNotExist]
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
                                      pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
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
                                pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          description: |-
                            podSelector is a label selector which selects pods. This field follows standard label
                            selector semantics; if present but empty, it selects all pods.

                            If namespaceSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the Namespaces selected by NamespaceSelector.
                            Otherwise it selects the pods matching podSelector in the policy's own namespace.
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
                                    pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])$
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    enum: [In, NotIn, Exists, DoesNotExist]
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
                                      pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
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
                                pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  service:
                    description: |-
                      service customizes the listener's Service. Changing it restarts no server, unless that opens the leafnodes port to
                      the outside or closes it, and advertise is not set.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: annotations are added to the Service.
                        maxProperties: 64
                        type: object
                      loadBalancerClass:
                        pattern: ^((([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                        description: loadBalancerClass selects the load balancer implementation.
                          To change it, also delete the Service.
                        maxLength: 317
                        type: string
                      loadBalancerSourceRanges:
                        description: loadBalancerSourceRanges lists the CIDRs that
                          the load balancer admits, such as 203.0.113.5/32. Defaults
                          to all.
                        items:
                          pattern: ^( *(((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])) *)$
                          maxLength: 64
                          minLength: 1
                          type: string
                        maxItems: 256
                        type: array
                        x-kubernetes-list-type: set
                      type:
                        description: type is the Service type. Defaults to ClusterIP.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: loadBalancerClass and loadBalancerSourceRanges require
                        type LoadBalancer
                      rule: (has(self.type) && self.type == 'LoadBalancer') || ((!has(self.loadBalancerClass)
                        || size(self.loadBalancerClass) == 0) && (!has(self.loadBalancerSourceRanges)
                        || size(self.loadBalancerSourceRanges) == 0))
                  tls:
                    description: tls selects the certificate. By default, connections
                      are not encrypted.
                    minProperties: 1
                    properties:
                      certManager:
                        description: certManager requests the certificate from cert-manager.
                        properties:
                          dnsNames:
                            description: dnsNames replaces the default names, which
                              are those of the listener's Service and advertised address.
                            items:
                              maxLength: 253
                              minLength: 1
                              type: string
                            maxItems: 32
                            type: array
                            x-kubernetes-list-type: set
                          duration:
                            description: duration is the requested lifetime, such
                              as 720h. Defaults to 90 days.
                            maxLength: 32
                            pattern: ^(([0-9]{1,6}[hms]){1,3})?$
                            type: string
                          issuerRef:
                            description: issuerRef names the issuer. For routes and
                              gateways, it must provide ca.crt, which ACME issuers
                              do not.
                            properties:
                              group:
                                description: group is the issuer's API group. Defaults
                                  to cert-manager.io.
                                maxLength: 253
                                type: string
                              kind:
                                description: kind is the issuer's kind. Defaults to
                                  Issuer.
                                maxLength: 63
                                type: string
                              name:
                                description: name is the issuer's name.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                          renewBefore:
                            description: renewBefore is how long before expiry the
                              certificate is renewed. Defaults to a third of its lifetime.
                            maxLength: 32
                            pattern: ^(([0-9]{1,6}[hms]){1,3})?$
                            type: string
                        required:
                        - issuerRef
                        type: object
                      clientAuth:
                        description: clientAuth requires client certificates. A gateway
                          always requires them, and cannot set this field.
                        properties:
                          caSecretRef:
                            description: caSecretRef selects the PEM certificates
                              of the CAs that sign client certificates.
                            properties:
                              key:
                                description: key is the key in the Secret.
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
                          mapUsers:
                            description: |-
                              mapUsers logs each client in as the user of spec.staticAuth that its certificate identifies. Users with an NKey can
                              still log in, but anonymous clients and users with a password cannot. Defaults to false. Changing it restarts the
                              servers one at a time.
                            type: boolean
                        required:
                        - caSecretRef
                        type: object
                      secretRef:
                        description: secretRef names a kubernetes.io/tls Secret in
                          the same namespace. For a gateway, it must include ca.crt.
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
                    type: object
                    x-kubernetes-validations:
                    - message: set exactly one of secretRef and certManager
                      rule: has(self.secretRef) != has(self.certManager)
                type: object
              podDisruptionBudget:
                description: |-
                  podDisruptionBudget limits concurrent evictions. By default it allows one at a time, and protects the healthy
                  JetStream servers while another is unhealthy. Setting minAvailable or maxUnavailable makes it a fixed budget.
                  Mutable.
                properties:
                  enabled:
                    default: true
                    description: enabled creates a PodDisruptionBudget. Defaults to
                      true. Mutable.
                    type: boolean
                  maxUnavailable:
                    anyOf:
                    - type: integer
                    - type: string
                    description: |-
                      maxUnavailable is the number (1) or percentage (25%) of Pods that can be unavailable, as an alternative to
                      minAvailable. Mutable.
                    x-kubernetes-int-or-string: true
                    maximum: 2147483647
                    minimum: -2147483648
                    x-kubernetes-validations:
                    - message: must be a non-negative integer or a percentage such
                        as 50%
                      rule: 'type(self) == int ? self >= 0 : self.matches(''^([0-9]|[1-9][0-9]|100)%$'')'
                  minAvailable:
                    anyOf:
                    - type: integer
                    - type: string
                    description: |-
                      minAvailable is the number (2) or percentage (50%) of Pods that must stay available. Defaults to all but one in a
                      cluster with several Pods. Mutable.
                    x-kubernetes-int-or-string: true
                    maximum: 2147483647
                    minimum: -2147483648
                    x-kubernetes-validations:
                    - message: must be a non-negative integer or a percentage such
                        as 50%
                      rule: 'type(self) == int ? self >= 0 : self.matches(''^([0-9]|[1-9][0-9]|100)%$'')'
                type: object
                x-kubernetes-validations:
                - message: minAvailable and maxUnavailable are mutually exclusive
                  rule: '!(has(self.minAvailable) && has(self.maxUnavailable))'
              podTemplate:
                description: podTemplate is merged into the generated Pod template.
                  Changing it restarts the servers one at a time.
                properties:
                  metadata:
                    description: metadata adds labels and annotations to the Pods.
                      Changing it restarts the servers one at a time.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: annotations are added to the object. They cannot
                          override those that the controller sets.
                        maxProperties: 64
                        type: object
                      labels:
                        additionalProperties:
                          pattern: ^([-\w.]{0,63})$
                          type: string
                        description: labels are added to the object. They cannot override
                          those that the controller sets.
                        maxProperties: 64
                        type: object
                    type: object
                  spec:
                    description: |-
                      spec is a partial Pod spec, applied as a strategic merge patch. Containers (nats and exporter) and volumes merge
                      by name. The API server does not validate it. The controller reports an invalid patch as Progressing=False with
                      reason InvalidSpec. Changing it restarts the servers one at a time.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                type: object
              replicas:
                description: |-
                  replicas is the number of servers, from 1 to 64. A single server runs standalone. Scaling up creates the new
                  servers and then updates the routes of the others, by reload with a system user and otherwise by
                  rolling restart. With JetStream, scaling down moves streams and deletes the surplus PVCs, which needs
                  a system user, and replicas cannot change between 1 and more than 1.
                format: int32
                maximum: 64
                minimum: 1
                type: integer
              resources:
                description: |-
                  resources are the requests and limits of the nats container. limits.memory also sets GOMEMLIMIT (90%) and the
                  default JetStream memory limit (75%). Changing it restarts the servers one at a time.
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
              rollout:
                description: rollout controls rolling restarts.
                properties:
                  paused:
                    description: |-
                      paused stops a rollout before the next restart. A restart in progress completes, and reloads continue. Defaults
                      to false. Mutable.
                    type: boolean
                type: object
              routes:
                description: routes configures the connections between servers.
                properties:
                  tls:
                    description: |-
                      tls configures mutual TLS between servers. By default, it is enabled with a self-signed CA. Immutable while there
                      is more than one server.
                    properties:
                      certManager:
                        description: certManager requests the certificate from cert-manager
                          instead.
                        properties:
                          dnsNames:
                            description: dnsNames replaces the default names, which
                              are those of the listener's Service and advertised address.
                            items:
                              maxLength: 253
                              minLength: 1
                              type: string
                            maxItems: 32
                            type: array
                            x-kubernetes-list-type: set
                          duration:
                            description: duration is the requested lifetime, such
                              as 720h. Defaults to 90 days.
                            maxLength: 32
                            pattern: ^(([0-9]{1,6}[hms]){1,3})?$
                            type: string
                          issuerRef:
                            description: issuerRef names the issuer. For routes and
                              gateways, it must provide ca.crt, which ACME issuers
                              do not.
                            properties:
                              group:
                                description: group is the issuer's API group. Defaults
                                  to cert-manager.io.
                                maxLength: 253
                                type: string
                              kind:
                                description: kind is the issuer's kind. Defaults to
                                  Issuer.
                                maxLength: 63
                                type: string
                              name:
                                description: name is the issuer's name.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                          renewBefore:
                            description: renewBefore is how long before expiry the
                              certificate is renewed. Defaults to a third of its lifetime.
                            maxLength: 32
                            pattern: ^(([0-9]{1,6}[hms]){1,3})?$
                            type: string
                        required:
                        - issuerRef
                        type: object
                      enabled:
                        description: enabled turns on mutual TLS for routes. Defaults
                          to true.
                        type: boolean
                      secretRef:
                        description: |-
                          secretRef names a kubernetes.io/tls Secret with ca.crt in the same namespace. By default, the controller issues a
                          certificate for one year and renews it with the same CA key when a third of its lifetime remains.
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
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .secretRef
                      message: secretRef cannot be set when routes.tls.enabled is
                        false
                      rule: '!has(self.secretRef) || !has(self.enabled) || self.enabled'
                    - message: 'certManager cannot be combined with secretRef or with
                        enabled: false'
                      rule: '!has(self.certManager) || (!has(self.secretRef) && (!has(self.enabled)
                        || self.enabled))'
                type: object
              serverTags:
                additionalProperties:
                  type: string
                description: |-
                  serverTags are set on every server as key:value tags for stream placement. A change is reloaded if
                  there is a system user, and otherwise restarts the servers one at a time.
                maxProperties: 15
                type: object
                x-kubernetes-validations:
                - message: serverTags keys must have 1 to 63 characters, and values
                    at most 63
                  rule: self.all(k, size(k) >= 1 && size(k) <= 63 && size(self[k])
                    <= 63)
                - message: serverTags keys may contain only A-Z a-z 0-9 _ . -
                  rule: self.all(k, !k.matches(r'[^\w.-]'))
                - message: serverTags values may contain only A-Z a-z 0-9 _ . -
                  rule: self.all(k, !self[k].matches(r'[^\w.-]'))
              service:
                description: |-
                  service customizes the client Service. With the type LoadBalancer or NodePort, the servers announce no Pod IPs to
                  clients, so a change between those and ClusterIP restarts the servers one at a time. Mutable.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: annotations are added to the Service.
                    maxProperties: 64
                    type: object
                  loadBalancerClass:
                    pattern: ^((([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                    description: loadBalancerClass selects the load balancer implementation.
                      To change it, also delete the Service.
                    maxLength: 317
                    type: string
                  loadBalancerSourceRanges:
                    description: loadBalancerSourceRanges lists the CIDRs that the
                      load balancer admits, such as 203.0.113.5/32. Defaults to all.
                    items:
                      pattern: ^( *(((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])) *)$
                      maxLength: 64
                      minLength: 1
                      type: string
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: set
                  type:
                    description: type is the Service type. Defaults to ClusterIP.
                    enum:
                    - ClusterIP
                    - NodePort
                    - LoadBalancer
                    type: string
                type: object
                x-kubernetes-validations:
                - message: loadBalancerClass and loadBalancerSourceRanges require
                    type LoadBalancer
                  rule: (has(self.type) && self.type == 'LoadBalancer') || ((!has(self.loadBalancerClass)
                    || size(self.loadBalancerClass) == 0) && (!has(self.loadBalancerSourceRanges)
                    || size(self.loadBalancerSourceRanges) == 0))
              servicePorts:
                description: |-
                  servicePorts adds further ports to the client Service, for clients that use one host name for all of them. The
                  monitoring port has no authentication, so it is added only to a Service of type ClusterIP. Mutable.
                items:
                  description: ServicePort names a port that the client Service can
                    have besides the client port.
                  enum:
                  - websocket
                  - mqtt
                  - monitor
                  type: string
                maxItems: 3
                type: array
                x-kubernetes-list-type: set
              staticAuth:
                description: |-
                  staticAuth defines users and accounts with passwords, NKeys or a token from Secrets. Adding or removing it restarts
                  the servers one at a time. Other changes, including those of its Secrets, are reloaded if there is a system user.
                properties:
                  accounts:
                    description: |-
                      accounts are isolated from each other. Adding the first or removing the last, not counting the system account,
                      restarts the servers one at a time. The controller blocks an edit that would strand streams.
                    items:
                      description: StaticAccount is an account with its own subjects
                        and streams.
                      properties:
                        exports:
                          description: exports offers subjects to other accounts.
                          items:
                            description: StaticExport offers a subject to other accounts.
                            properties:
                              importers:
                                description: importers lists the accounts that may
                                  import the subject. By default, all may.
                                items:
                                  description: AccountName is the name of a static
                                    account.
                                  maxLength: 55
                                  minLength: 1
                                  pattern: ^(\$SYS|[A-Za-z0-9][A-Za-z0-9_-]*)$
                                  type: string
                                maxItems: 128
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: set
                              responseType:
                                description: responseType is the number of responses
                                  to a request. Defaults to Singleton.
                                enum:
                                - Singleton
                                - Stream
                                - Chunked
                                type: string
                              subject:
                                description: subject is the exported subject.
                                maxLength: 256
                                minLength: 1
                                pattern: ^((\*|[^\s.*>{}]+)\.)*(\*|>|[^\s.*>{}]+)$
                                type: string
                              type:
                                description: type is Stream for published messages
                                  or Service for requests.
                                enum:
                                - Stream
                                - Service
                                type: string
                            required:
                            - subject
                            - type
                            type: object
                            x-kubernetes-validations:
                            - message: responseType requires type Service
                              rule: '!has(self.responseType) || self.type == ''Service'''
                          maxItems: 64
                          type: array
                          x-kubernetes-list-type: atomic
                        imports:
                          description: imports uses the exports of other accounts.
                          items:
                            description: StaticImport uses an export of another account.
                            properties:
                              account:
                                description: account is the exporting account.
                                maxLength: 55
                                minLength: 1
                                pattern: ^(\$SYS|[A-Za-z0-9][A-Za-z0-9_-]*)$
                                type: string
                              localSubject:
                                description: localSubject is the subject in this account,
                                  with the same wildcards. Defaults to subject.
                                maxLength: 256
                                minLength: 1
                                pattern: ^((\*|[^\s.*>{}]+)\.)*(\*|>|[^\s.*>{}]+)$
                                type: string
                              subject:
                                description: subject is the exported subject, or a
                                  part of it.
                                maxLength: 256
                                minLength: 1
                                pattern: ^((\*|[^\s.*>{}]+)\.)*(\*|>|[^\s.*>{}]+)$
                                type: string
                              type:
                                description: type is the type of the export.
                                enum:
                                - Stream
                                - Service
                                type: string
                            required:
                            - account
                            - subject
                            - type
                            type: object
                          maxItems: 64
                          type: array
                          x-kubernetes-list-type: atomic
                        jetstream:
                          description: jetstream enables JetStream for the account.
                            Disabled by default.
                          properties:
                            maxConsumers:
                              description: maxConsumers limits the number of consumers
                                of each stream.
                              format: int32
                              maximum: 2147483647
                              minimum: 1
                              type: integer
                            maxFileStore:
                              anyOf:
                              - type: integer
                              - type: string
                              description: maxFileStore limits file streams, in bytes,
                                counting every replica.
                              pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            maxMemoryStore:
                              anyOf:
                              - type: integer
                              - type: string
                              description: maxMemoryStore limits memory streams, in
                                bytes, counting every replica.
                              pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                              x-kubernetes-int-or-string: true
                              maxLength: 64
                            maxStreams:
                              description: maxStreams limits the number of streams.
                              format: int32
                              maximum: 2147483647
                              minimum: 1
                              type: integer
                          type: object
                        mappings:
                          description: mappings changes the subjects of published
                            messages, without a restart. The system account cannot
                            have any.
                          items:
                            description: SubjectMapping changes the subject of the
                              messages that an account's clients publish.
                            properties:
                              destinations:
                                description: destinations share the messages by weight.
                                  The remainder keeps its subject, or is dropped if
                                  the source is listed.
                                items:
                                  description: MappingDestination receives a share
                                    of the messages of a mapping.
                                  properties:
                                    cluster:
                                      description: cluster restricts the destination
                                        to one NATS cluster, which then ignores the
                                        destinations without a cluster.
                                      maxLength: 256
                                      minLength: 1
                                      type: string
                                    subject:
                                      description: subject is the new subject. A token
                                        can be a mapping function of nats-server,
                                        such as wildcard or partition.
                                      maxLength: 256
                                      minLength: 1
                                      type: string
                                    weight:
                                      description: weight is the percentage of the
                                        messages. Defaults to 100.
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
                                description: source is the published subject. It can
                                  contain wildcards, and must not overlap another
                                  source.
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
                        maxConnections:
                          description: maxConnections limits the client connections
                            of an account other than the system account. Unlimited
                            by default.
                          format: int32
                          maximum: 2147483647
                          minimum: 1
                          type: integer
                        name:
                          description: name identifies the account. Its streams are
                            stored under this name, so it cannot be renamed while
                            it has any.
                          maxLength: 55
                          minLength: 1
                          pattern: ^(\$SYS|[A-Za-z0-9][A-Za-z0-9_-]*)$
                          type: string
                        users:
                          description: users can log in to the account.
                          items:
                            description: StaticUser is a login. While its Secret is
                              missing or invalid, the servers refuse the user.
                            properties:
                              anonymous:
                                description: |-
                                  anonymous makes this the user of clients without credentials. At most one user can be. Changing it restarts the
                                  servers one at a time.
                                type: boolean
                              certificate:
                                description: |-
                                  certificate identifies the user on the listeners that set tls.clientAuth.mapUsers. It is an email address, DNS name
                                  or URI in the client certificate, or its whole subject, such as CN=app,O=Example.
                                maxLength: 512
                                minLength: 1
                                pattern: ^[^$\s]
                                type: string
                              connectionTypes:
                                description: |-
                                  connectionTypes lists the protocols that the user can connect with. By default, it can use all, except that the
                                  anonymous user cannot be a leaf node.
                                items:
                                  description: ConnectionType is a client protocol.
                                  enum:
                                  - STANDARD
                                  - WEBSOCKET
                                  - LEAFNODE
                                  - LEAFNODE_WS
                                  - MQTT
                                  - MQTT_WS
                                  type: string
                                maxItems: 6
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: set
                              name:
                                description: name is the user name, which must be
                                  unique across all accounts.
                                maxLength: 128
                                minLength: 1
                                pattern: ^[A-Za-z0-9][A-Za-z0-9@._-]*$
                                type: string
                              nkeySecretRef:
                                description: nkeySecretRef selects the user's public
                                  NKey or its seed. The servers get only the public
                                  key.
                                properties:
                                  key:
                                    description: key is the key in the Secret.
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
                              passwordSecretRef:
                                description: passwordSecretRef selects the password
                                  or its bcrypt hash. A final newline is ignored.
                                properties:
                                  key:
                                    description: key is the key in the Secret.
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
                              permissions:
                                description: permissions restricts the user's subjects.
                                  By default, it can use all subjects of its account.
                                properties:
                                  allowResponses:
                                    description: |-
                                      allowResponses lets the user reply once to each request that it receives. It can then publish only those replies
                                      and what publish.allow and jetstream allow.
                                    type: boolean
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
                                        description: keyValueBuckets lists the key-value
                                          buckets that the user can use.
                                        items:
                                          description: BucketAccess is the access
                                            to one key-value bucket or object store.
                                          properties:
                                            access:
                                              description: access is Read to get,
                                                list and watch entries, or ReadWrite
                                                to also put and delete them.
                                              enum:
                                              - Read
                                              - ReadWrite
                                              type: string
                                            name:
                                              description: name is the bucket's name
                                                on the server, without the prefix
                                                KV_ or OBJ_ of its stream.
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
                                          description: BucketAccess is the access
                                            to one key-value bucket or object store.
                                          properties:
                                            access:
                                              description: access is Read to get,
                                                list and watch entries, or ReadWrite
                                                to also put and delete them.
                                              enum:
                                              - Read
                                              - ReadWrite
                                              type: string
                                            name:
                                              description: name is the bucket's name
                                                on the server, without the prefix
                                                KV_ or OBJ_ of its stream.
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
                                        description: streams lists the streams that
                                          the user can look up, publish to or read
                                          from.
                                        items:
                                          description: StreamAccess is the access
                                            to one stream. It always includes reading
                                            the stream's configuration and state.
                                          properties:
                                            consumers:
                                              description: |-
                                                consumers lists the consumers from which the user can fetch and acknowledge messages. For a push consumer, also
                                                allow subscribing to its deliver subject.
                                              items:
                                                description: JetStreamName is the
                                                  name of a stream or consumer. It
                                                  has no wildcard, dot, slash, brace
                                                  or white space.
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
                                              description: name is the stream's name
                                                on the server.
                                              maxLength: 255
                                              minLength: 1
                                              pattern: ^[^\s.*>/\\{}]+$
                                              type: string
                                            publish:
                                              description: publish lists the subjects
                                                that the user can publish to. They
                                                are not compared with the stream's
                                                subjects.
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
                                        description: allow lists the allowed subjects.
                                          If it and jetstream are unset, all subjects
                                          are allowed.
                                        items:
                                          description: Subject is a NATS subject,
                                            which can contain the wildcards * and
                                            >.
                                          maxLength: 256
                                          minLength: 1
                                          pattern: ^((\*|[^\s.*>{}]+)\.)*(\*|>|[^\s.*>{}]+)$
                                          type: string
                                        maxItems: 256
                                        minItems: 1
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      deny:
                                        description: deny lists the denied subjects.
                                          It overrides allow.
                                        items:
                                          description: Subject is a NATS subject,
                                            which can contain the wildcards * and
                                            >.
                                          maxLength: 256
                                          minLength: 1
                                          pattern: ^((\*|[^\s.*>{}]+)\.)*(\*|>|[^\s.*>{}]+)$
                                          type: string
                                        maxItems: 256
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    type: object
                                  subscribe:
                                    description: subscribe restricts subscribing.
                                      A client that sends requests needs its inbox,
                                      usually `_INBOX.>`.
                                    properties:
                                      allow:
                                        description: allow lists the allowed subjects.
                                          If it and jetstream are unset, all subjects
                                          are allowed.
                                        items:
                                          description: Subject is a NATS subject,
                                            which can contain the wildcards * and
                                            >.
                                          maxLength: 256
                                          minLength: 1
                                          pattern: ^((\*|[^\s.*>{}]+)\.)*(\*|>|[^\s.*>{}]+)$
                                          type: string
                                        maxItems: 256
                                        minItems: 1
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      deny:
                                        description: deny lists the denied subjects.
                                          It overrides allow.
                                        items:
                                          description: Subject is a NATS subject,
                                            which can contain the wildcards * and
                                            >.
                                          maxLength: 256
                                          minLength: 1
                                          pattern: ^((\*|[^\s.*>{}]+)\.)*(\*|>|[^\s.*>{}]+)$
                                          type: string
                                        maxItems: 256
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    type: object
                                type: object
                            required:
                            - name
                            type: object
                            x-kubernetes-validations:
                            - message: set exactly one of passwordSecretRef, nkeySecretRef,
                                certificate and anonymous
                              rule: '(has(self.passwordSecretRef) ? 1 : 0) + (has(self.nkeySecretRef)
                                ? 1 : 0) + (has(self.certificate) ? 1 : 0) + (has(self.anonymous)
                                && self.anonymous ? 1 : 0) == 1'
                          maxItems: 256
                          type: array
                          x-kubernetes-list-map-keys:
                          - name
                          x-kubernetes-list-type: map
                      required:
                      - name
                      type: object
                    maxItems: 128
                    minItems: 1
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  authCallout:
                    description: |-
                      authCallout lets a service authenticate the clients that are not declared here. Changing it, except for the timeout,
                      restarts the servers one at a time.
                    properties:
                      issuer:
                        description: issuer is the public account key with which the
                          service signs its responses.
                        maxLength: 56
                        minLength: 56
                        type: string
                      timeout:
                        description: |-
                          timeout limits each login, including the service's response. It is from 1s to 5m, and defaults to nats-server's
                          2s, or 3s with TLS.
                        maxLength: 32
                        minLength: 1
                        pattern: ^(0|([0-9]{1,6}h)?([0-9]{1,7}m)?([0-9]{1,9}s)?)$
                        type: string
                        x-kubernetes-validations:
                        - message: must be from 1s to 5m
                          rule: duration(self) >= duration('1s') && duration(self)
                            <= duration('5m')
                        - message: the largest unit is h, such as 168h for 7d
                          rule: '!self.endsWith(''d'') && !self.endsWith(''w'')'
                      user:
                        description: user names the user that the service logs in
                          as. The servers send their requests in its account.
                        maxLength: 128
                        minLength: 1
                        type: string
                      xkey:
                        description: xkey is the service's public curve key, to which
                          servers encrypt their requests. By default, they do not
                          encrypt.
                        maxLength: 56
                        minLength: 56
                        type: string
                    required:
                    - issuer
                    - user
                    type: object
                  mappings:
                    description: mappings changes the subjects of published messages
                      in the default account $G, without a restart.
                    items:
                      description: SubjectMapping changes the subject of the messages
                        that an account's clients publish.
                      properties:
                        destinations:
                          description: destinations share the messages by weight.
                            The remainder keeps its subject, or is dropped if the
                            source is listed.
                          items:
                            description: MappingDestination receives a share of the
                              messages of a mapping.
                            properties:
                              cluster:
                                description: cluster restricts the destination to
                                  one NATS cluster, which then ignores the destinations
                                  without a cluster.
                                maxLength: 256
                                minLength: 1
                                type: string
                              subject:
                                description: subject is the new subject. A token can
                                  be a mapping function of nats-server, such as wildcard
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
                  systemAccount:
                    description: systemAccount names the system account. List it in
                      accounts to give it users. Defaults to $SYS. Immutable.
                    maxLength: 55
                    minLength: 1
                    pattern: ^[A-Za-z0-9][A-Za-z0-9_-]*$
                    type: string
                  tokenSecretRef:
                    description: |-
                      tokenSecretRef selects one token for all clients. Such a cluster cannot have a system user: every change, including
                      a new token, restarts the servers one at a time, and JetStream servers cannot be removed or replaced.
                    properties:
                      key:
                        description: key is the key in the Secret.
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
                  users:
                    description: |-
                      users belong to the default account $G, which has the streams of a cluster without authentication. That account has
                      JetStream only while accounts lists nothing but the system account.
                    items:
                      description: StaticUser is a login. While its Secret is missing
                        or invalid, the servers refuse the user.
                      properties:
                        anonymous:
                          description: |-
                            anonymous makes this the user of clients without credentials. At most one user can be. Changing it restarts the
                            servers one at a time.
                          type: boolean
                        certificate:
                          description: |-
                            certificate identifies the user on the listeners that set tls.clientAuth.mapUsers. It is an email address, DNS name
                            or URI in the client certificate, or its whole subject, such as CN=app,O=Example.
                          maxLength: 512
                          minLength: 1
                          pattern: ^[^$\s]
                          type: string
                        connectionTypes:
                          description: |-
                            connectionTypes lists the protocols that the user can connect with. By default, it can use all, except that the
                            anonymous user cannot be a leaf node.
                          items:
                            description: ConnectionType is a client protocol.
                            enum:
                            - STANDARD
                            - WEBSOCKET
                            - LEAFNODE
                            - LEAFNODE_WS
                            - MQTT
                            - MQTT_WS
                            type: string
                          maxItems: 6
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: set
                        name:
                          description: name is the user name, which must be unique
                            across all accounts.
                          maxLength: 128
                          minLength: 1
                          pattern: ^[A-Za-z0-9][A-Za-z0-9@._-]*$
                          type: string
                        nkeySecretRef:
                          description: nkeySecretRef selects the user's public NKey
                            or its seed. The servers get only the public key.
                          properties:
                            key:
                              description: key is the key in the Secret.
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
                        passwordSecretRef:
                          description: passwordSecretRef selects the password or its
                            bcrypt hash. A final newline is ignored.
                          properties:
                            key:
                              description: key is the key in the Secret.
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
                        permissions:
                          description: permissions restricts the user's subjects.
                            By default, it can use all subjects of its account.
                          properties:
                            allowResponses:
                              description: |-
                                allowResponses lets the user reply once to each request that it receives. It can then publish only those replies
                                and what publish.allow and jetstream allow.
                              type: boolean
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
                                  description: keyValueBuckets lists the key-value
                                    buckets that the user can use.
                                  items:
                                    description: BucketAccess is the access to one
                                      key-value bucket or object store.
                                    properties:
                                      access:
                                        description: access is Read to get, list and
                                          watch entries, or ReadWrite to also put
                                          and delete them.
                                        enum:
                                        - Read
                                        - ReadWrite
                                        type: string
                                      name:
                                        description: name is the bucket's name on
                                          the server, without the prefix KV_ or OBJ_
                                          of its stream.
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
                                    description: BucketAccess is the access to one
                                      key-value bucket or object store.
                                    properties:
                                      access:
                                        description: access is Read to get, list and
                                          watch entries, or ReadWrite to also put
                                          and delete them.
                                        enum:
                                        - Read
                                        - ReadWrite
                                        type: string
                                      name:
                                        description: name is the bucket's name on
                                          the server, without the prefix KV_ or OBJ_
                                          of its stream.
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
                                  description: streams lists the streams that the
                                    user can look up, publish to or read from.
                                  items:
                                    description: StreamAccess is the access to one
                                      stream. It always includes reading the stream's
                                      configuration and state.
                                    properties:
                                      consumers:
                                        description: |-
                                          consumers lists the consumers from which the user can fetch and acknowledge messages. For a push consumer, also
                                          allow subscribing to its deliver subject.
                                        items:
                                          description: JetStreamName is the name of
                                            a stream or consumer. It has no wildcard,
                                            dot, slash, brace or white space.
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
                                        description: name is the stream's name on
                                          the server.
                                        maxLength: 255
                                        minLength: 1
                                        pattern: ^[^\s.*>/\\{}]+$
                                        type: string
                                      publish:
                                        description: publish lists the subjects that
                                          the user can publish to. They are not compared
                                          with the stream's subjects.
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
                                  description: allow lists the allowed subjects. If
                                    it and jetstream are unset, all subjects are allowed.
                                  items:
                                    description: Subject is a NATS subject, which
                                      can contain the wildcards * and >.
                                    maxLength: 256
                                    minLength: 1
                                    pattern: ^((\*|[^\s.*>{}]+)\.)*(\*|>|[^\s.*>{}]+)$
                                    type: string
                                  maxItems: 256
                                  minItems: 1
                                  type: array
                                  x-kubernetes-list-type: atomic
                                deny:
                                  description: deny lists the denied subjects. It
                                    overrides allow.
                                  items:
                                    description: Subject is a NATS subject, which
                                      can contain the wildcards * and >.
                                    maxLength: 256
                                    minLength: 1
                                    pattern: ^((\*|[^\s.*>{}]+)\.)*(\*|>|[^\s.*>{}]+)$
                                    type: string
                                  maxItems: 256
                                  type: array
                                  x-kubernetes-list-type: atomic
                              type: object
                            subscribe:
                              description: subscribe restricts subscribing. A client
                                that sends requests needs its inbox, usually `_INBOX.>`.
                              properties:
                                allow:
                                  description: allow lists the allowed subjects. If
                                    it and jetstream are unset, all subjects are allowed.
                                  items:
                                    description: Subject is a NATS subject, which
                                      can contain the wildcards * and >.
                                    maxLength: 256
                                    minLength: 1
                                    pattern: ^((\*|[^\s.*>{}]+)\.)*(\*|>|[^\s.*>{}]+)$
                                    type: string
                                  maxItems: 256
                                  minItems: 1
                                  type: array
                                  x-kubernetes-list-type: atomic
                                deny:
                                  description: deny lists the denied subjects. It
                                    overrides allow.
                                  items:
                                    description: Subject is a NATS subject, which
                                      can contain the wildcards * and >.
                                    maxLength: 256
                                    minLength: 1
                                    pattern: ^((\*|[^\s.*>{}]+)\.)*(\*|>|[^\s.*>{}]+)$
                                    type: string
                                  maxItems: 256
                                  type: array
                                  x-kubernetes-list-type: atomic
                              type: object
                          type: object
                      required:
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: set exactly one of passwordSecretRef, nkeySecretRef,
                          certificate and anonymous
                        rule: '(has(self.passwordSecretRef) ? 1 : 0) + (has(self.nkeySecretRef)
                          ? 1 : 0) + (has(self.certificate) ? 1 : 0) + (has(self.anonymous)
                          && self.anonymous ? 1 : 0) == 1'
                    maxItems: 256
                    minItems: 1
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                type: object
                x-kubernetes-validations:
                - message: set either tokenSecretRef, or users or accounts, because
                    nats-server accepts no token beside users
                  rule: has(self.tokenSecretRef) != (has(self.users) || has(self.accounts))
              systemUser:
                description: systemUser configures the system account users that the
                  controller generates if auth is not set.
                properties:
                  enabled:
                    description: |-
                      enabled generates a user with which the controller reloads, removes and replaces servers, in the Secret
                      NAME-system-user, and one for balancers in NAME-balancer-user. Servers that have these users refuse a client that
                      presents unknown credentials. Defaults to true. Changing it restarts the servers one at a time.
                    type: boolean
                type: object
              tls:
                description: |-
                  tls enables TLS for client connections. Disabled by default. Adding or removing it restarts the servers one at a
                  time. A renewed certificate is reloaded if there is a system user, and otherwise also causes a rolling restart.
                properties:
                  certManager:
                    description: certManager requests the certificate from cert-manager
                      instead.
                    properties:
                      dnsNames:
                        description: dnsNames replaces the default names, which are
                          those of the listener's Service and advertised address.
                        items:
                          maxLength: 253
                          minLength: 1
                          type: string
                        maxItems: 32
                        type: array
                        x-kubernetes-list-type: set
                      duration:
                        description: duration is the requested lifetime, such as 720h.
                          Defaults to 90 days.
                        maxLength: 32
                        pattern: ^(([0-9]{1,6}[hms]){1,3})?$
                        type: string
                      issuerRef:
                        description: issuerRef names the issuer. For routes and gateways,
                          it must provide ca.crt, which ACME issuers do not.
                        properties:
                          group:
                            description: group is the issuer's API group. Defaults
                              to cert-manager.io.
                            maxLength: 253
                            type: string
                          kind:
                            description: kind is the issuer's kind. Defaults to Issuer.
                            maxLength: 63
                            type: string
                          name:
                            description: name is the issuer's name.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      renewBefore:
                        description: renewBefore is how long before expiry the certificate
                          is renewed. Defaults to a third of its lifetime.
                        maxLength: 32
                        pattern: ^(([0-9]{1,6}[hms]){1,3})?$
                        type: string
                    required:
                    - issuerRef
                    type: object
                  clientAuth:
                    description: |-
                      clientAuth requires client certificates. The cluster controller generates its own, in the Secret
                      NAME-controller-tls. Each NatsConnection needs tls.clientCertificate.
                    properties:
                      caSecretRef:
                        description: caSecretRef selects the PEM certificates of the
                          CAs that sign client certificates.
                        properties:
                          key:
                            description: key is the key in the Secret.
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
                      mapUsers:
                        description: |-
                          mapUsers logs each client in as the user of spec.staticAuth that its certificate identifies. Users with an NKey can
                          still log in, but anonymous clients and users with a password cannot. Defaults to false. Changing it restarts the
                          servers one at a time.
                        type: boolean
                    required:
                    - caSecretRef
                    type: object
                  secretRef:
                    description: |-
                      secretRef names a kubernetes.io/tls Secret in the same namespace, with tls.crt, tls.key and optionally ca.crt. No
                      server is created or restarted while the Secret is missing. Changing it restarts the servers one at a time.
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
                  serverName:
                    description: |-
                      serverName is the host name that the controller verifies when it connects as the system user. Defaults
                      to NAME.NAMESPACE.svc if the certificate covers that, and otherwise to its first DNS name. Mutable.
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-validations:
                - message: set exactly one of secretRef and certManager
                  rule: has(self.secretRef) != has(self.certManager)
              verification:
                description: verification schedules checks of all stored data. The
                  interval defaults to 168h.
                properties:
                  enabled:
                    description: |-
                      enabled adds the sidecar that reads the files to each server with a PVC, at its next restart. Defaults to true.
                      Setting it to false restarts the servers one at a time.
                    type: boolean
                  interval:
                    description: 'interval is the time between verifications of a
                      member: at least 1h, or "0" for on request only.'
                    maxLength: 32
                    minLength: 1
                    pattern: ^(0|([0-9]{1,5}(\.[0-9]{1,3})?[hms]){1,3})$
                    type: string
                    x-kubernetes-validations:
                    - message: must be 0 or at least 1h
                      rule: self == '0' || duration(self) >= duration('1h')
                    - message: the largest unit is h, such as 168h for 7d
                      rule: '!self.endsWith(''d'') && !self.endsWith(''w'')'
                  mebibytesPerSecond:
                    description: mebibytesPerSecond limits the reads of a scan. Defaults
                      to 32. A change applies to the next scan.
                    format: int32
                    maximum: 10000
                    minimum: 1
                    type: integer
                  resources:
                    description: |-
                      resources replaces the sidecar's default requests (10m CPU, 32Mi memory) and limits (250m CPU, 256Mi memory). In a
                      Guaranteed Pod, the default requests equal those limits. Changing it restarts the servers one at a time.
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
                type: object
              version:
                description: |-
                  version is the nats-server version and image tag, a semantic version of at least 2.15.0. An update can move up or
                  down by one minor version and cannot change the major version. Changing it restarts the servers one at a time.
                maxLength: 64
                minLength: 5
                type: string
                x-kubernetes-validations:
                - message: version must be a semantic version of at least 2.15.0 without
                    build metadata, for example 2.15.4
                  rule: self.matches('^(0|[1-9][0-9]{0,8})[.](0|[1-9][0-9]{0,8})[.](0|[1-9][0-9]{0,8})(-(0|[1-9][0-9]*|[0-9]*[A-Za-z-][0-9A-Za-z-]*)([.](0|[1-9][0-9]*|[0-9]*[A-Za-z-][0-9A-Za-z-]*))*)?$')
                    && !self.matches('^([01][.]|2[.]([0-9]|1[0-4])[.]|2[.]15[.]0-)')
              websocket:
                description: |-
                  websocket accepts WebSocket clients on port 8080 of the Service NAME-websocket. Changing it restarts the servers
                  one at a time.
                properties:
                  advertise:
                    description: |-
                      advertise is the host:port at which peers reach this listener. By default, servers announce their Pod IPs, except
                      to WebSocket clients, and to leaf nodes if their Service is a LoadBalancer or NodePort.
                    maxLength: 259
                    pattern: ^(([A-Za-z0-9.-]+|\[[0-9A-Fa-f:]+\]):[0-9]{1,5})?$
                    type: string
                  from:
                    description: |-
                      from lists the peers that the NetworkPolicy allows to reach the port. If it is empty, the WebSocket and MQTT ports
                      use spec.clientsFrom, and the other ports allow every peer, unless another NetworkPolicy selects the servers.
                      Changing it restarts no server.
                    items:
                      minProperties: 1
                      description: |-
                        NetworkPolicyPeer describes a peer to allow traffic to/from. Only certain combinations of
                        fields are allowed
                      properties:
                        ipBlock:
                          description: |-
                            ipBlock defines policy on a particular IPBlock. If this field is set then
                            neither of the other fields can be.
                          properties:
                            cidr:
                              pattern: ^((((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])))$
                              description: |-
                                cidr is a string representing the IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                              type: string
                            except:
                              description: |-
                                except is a slice of CIDRs that should not be included within an IPBlock
                                Valid examples are "192.168.1.0/24" or "2001:db8::/64"
                                Except values will be rejected if they are outside the cidr range
                              items:
                                pattern: ^((((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])))$
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          description: |-
                            namespaceSelector selects namespaces using cluster-scoped labels. This field follows
                            standard label selector semantics; if present but empty, it selects all namespaces.

                            If podSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the namespaces selected by namespaceSelector.
                            Otherwise it selects all pods in the namespaces selected by namespaceSelector.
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
                                    pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])$
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    enum: [In, NotIn, Exists, DoesNotExist]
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
                                      pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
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
                                pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          description: |-
                            podSelector is a label selector which selects pods. This field follows standard label
                            selector semantics; if present but empty, it selects all pods.

                            If namespaceSelector is also set, then the NetworkPolicyPeer as a whole selects
                            the pods matching podSelector in the Namespaces selected by NamespaceSelector.
                            Otherwise it selects the pods matching podSelector in the policy's own namespace.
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
                                    pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])$
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    enum: [In, NotIn, Exists, DoesNotExist]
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
                                      pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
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
                                pattern: ^((([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  service:
                    description: |-
                      service customizes the listener's Service. Changing it restarts no server, unless that opens the leafnodes port to
                      the outside or closes it, and advertise is not set.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: annotations are added to the Service.
                        maxProperties: 64
                        type: object
                      loadBalancerClass:
                        pattern: ^((([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?)$
                        description: loadBalancerClass selects the load balancer implementation.
                          To change it, also delete the Service.
                        maxLength: 317
                        type: string
                      loadBalancerSourceRanges:
                        description: loadBalancerSourceRanges lists the CIDRs that
                          the load balancer admits, such as 203.0.113.5/32. Defaults
                          to all.
                        items:
                          pattern: ^( *(((25[0-5]|2[0-4]\d|[01]?\d?\d)\.){3}(25[0-5]|2[0-4]\d|[01]?\d?\d)/(3[0-2]|[0-2]?[0-9])|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){7}|([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?::([0-9A-Fa-f]{1,4}(:[0-9A-Fa-f]{1,4}){0,6})?|[0-9A-Fa-f:]+:\d+(\.\d+){3})/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9])) *)$
                          maxLength: 64
                          minLength: 1
                          type: string
                        maxItems: 256
                        type: array
                        x-kubernetes-list-type: set
                      type:
                        description: type is the Service type. Defaults to ClusterIP.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: loadBalancerClass and loadBalancerSourceRanges require
                        type LoadBalancer
                      rule: (has(self.type) && self.type == 'LoadBalancer') || ((!has(self.loadBalancerClass)
                        || size(self.loadBalancerClass) == 0) && (!has(self.loadBalancerSourceRanges)
                        || size(self.loadBalancerSourceRanges) == 0))
                  tls:
                    description: tls selects the certificate. By default, connections
                      are not encrypted.
                    minProperties: 1
                    properties:
                      certManager:
                        description: certManager requests the certificate from cert-manager.
                        properties:
                          dnsNames:
                            description: dnsNames replaces the default names, which
                              are those of the listener's Service and advertised address.
                            items:
                              maxLength: 253
                              minLength: 1
                              type: string
                            maxItems: 32
                            type: array
                            x-kubernetes-list-type: set
                          duration:
                            description: duration is the requested lifetime, such
                              as 720h. Defaults to 90 days.
                            maxLength: 32
                            pattern: ^(([0-9]{1,6}[hms]){1,3})?$
                            type: string
                          issuerRef:
                            description: issuerRef names the issuer. For routes and
                              gateways, it must provide ca.crt, which ACME issuers
                              do not.
                            properties:
                              group:
                                description: group is the issuer's API group. Defaults
                                  to cert-manager.io.
                                maxLength: 253
                                type: string
                              kind:
                                description: kind is the issuer's kind. Defaults to
                                  Issuer.
                                maxLength: 63
                                type: string
                              name:
                                description: name is the issuer's name.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                          renewBefore:
                            description: renewBefore is how long before expiry the
                              certificate is renewed. Defaults to a third of its lifetime.
                            maxLength: 32
                            pattern: ^(([0-9]{1,6}[hms]){1,3})?$
                            type: string
                        required:
                        - issuerRef
                        type: object
                      clientAuth:
                        description: clientAuth requires client certificates. A gateway
                          always requires them, and cannot set this field.
                        properties:
                          caSecretRef:
                            description: caSecretRef selects the PEM certificates
                              of the CAs that sign client certificates.
                            properties:
                              key:
                                description: key is the key in the Secret.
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
                          mapUsers:
                            description: |-
                              mapUsers logs each client in as the user of spec.staticAuth that its certificate identifies. Users with an NKey can
                              still log in, but anonymous clients and users with a password cannot. Defaults to false. Changing it restarts the
                              servers one at a time.
                            type: boolean
                        required:
                        - caSecretRef
                        type: object
                      secretRef:
                        description: secretRef names a kubernetes.io/tls Secret in
                          the same namespace. For a gateway, it must include ca.crt.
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
                    type: object
                    x-kubernetes-validations:
                    - message: set exactly one of secretRef and certManager
                      rule: has(self.secretRef) != has(self.certManager)
                type: object
              zones:
                description: |-
                  zones tags each server with the zone of its Node, and places the replicas of a stream in different zones. It needs
                  a system user. Disabled by default.
                properties:
                  nodeLabel:
                    description: |-
                      nodeLabel is the Node label whose value becomes each server's tag zone:VALUE, such as topology.kubernetes.io/zone.
                      Setting it is refused while the Node of a server lacks the label. A change is reloaded.
                    maxLength: 317
                    minLength: 1
                    type: string
                  spreadReplicas:
                    description: |-
                      spreadReplicas makes NATS place each new replica of a stream in a different zone. Defaults to true. Turning it on
                      is refused while a stream has more replicas than there are zones. Changing it restarts the servers one at a time.
                    type: boolean
                required:
                - nodeLabel
                type: object
            required:
            - replicas
            - version
            type: object
            x-kubernetes-validations:
            - message: leafnodes requires auth or staticAuth, because the listener
                would admit any leaf node
              rule: '!has(self.leafnodes) || has(self.auth) || has(self.staticAuth)'
            - message: a leaf node with jetstream requires jetstream.domain
              rule: '!has(self.leafRemotes) || size(self.leafRemotes) == 0 || !has(self.jetstream)
                || has(self.jetstream.domain)'
            - message: mqtt requires jetstream, which stores its sessions
              rule: '!has(self.mqtt) || has(self.jetstream) || has(self.gateway) ||
                has(self.leafRemotes)'
            - message: systemUser cannot be combined with auth; use auth.systemCredentials
              rule: '!has(self.systemUser) || !has(self.auth)'
            - message: clientsFrom and a listener's from need the NetworkPolicy, so
                the ports would stay open; remove them or monitor.networkPolicy
              rule: '!has(self.monitor) || !has(self.monitor.networkPolicy) || self.monitor.networkPolicy
                || ((!has(self.clientsFrom) || size(self.clientsFrom) == 0) && (!has(self.gateway)
                || !has(self.gateway.from) || size(self.gateway.from) == 0) && (!has(self.leafnodes)
                || !has(self.leafnodes.from) || size(self.leafnodes.from) == 0) &&
                (!has(self.websocket) || !has(self.websocket.from) || size(self.websocket.from)
                == 0) && (!has(self.mqtt) || !has(self.mqtt.from) || size(self.mqtt.from)
                == 0))'
            - message: set at most one of auth and staticAuth
              rule: '!has(self.staticAuth) || !has(self.auth)'
            - message: zones requires jetstream and more than one server
              rule: '!has(self.zones) || (has(self.jetstream) && self.replicas > 1)'
            - message: 'with a gateway, set zones.spreadReplicas: false until every
                member of the supercluster has zone tags, and then true; a meta leader
                that spreads replicas places no stream on a server without one'
              rule: '!has(self.zones) || !has(self.gateway) || has(self.zones.spreadReplicas)'
            - fieldPath: .staticAuth
              message: an anonymous user would be reachable through a Service of type
                LoadBalancer or NodePort; set exposeWithoutLogins to true to permit
                that
              reason: FieldValueForbidden
              rule: (has(self.exposeWithoutLogins) && self.exposeWithoutLogins) ||
                !has(self.staticAuth) || !has(oldSelf.staticAuth) || !((has(self.service)
                && has(self.service.type) && self.service.type != 'ClusterIP' && !(has(self.tls)
                && has(self.tls.clientAuth))) || (has(self.websocket) && has(self.websocket.service)
                && has(self.websocket.service.type) && self.websocket.service.type
                != 'ClusterIP' && !(has(self.websocket.tls) && has(self.websocket.tls.clientAuth)))
                || (has(self.mqtt) && has(self.mqtt.service) && has(self.mqtt.service.type)
                && self.mqtt.service.type != 'ClusterIP' && !(has(self.mqtt.tls) &&
                has(self.mqtt.tls.clientAuth)))) || ((has(oldSelf.staticAuth.users)
                && oldSelf.staticAuth.users.exists(u, has(u.anonymous) && u.anonymous))
                || (has(oldSelf.staticAuth.accounts) && oldSelf.staticAuth.accounts.exists(a,
                has(a.users) && a.users.exists(u, has(u.anonymous) && u.anonymous))))
                || !((has(self.staticAuth.users) && self.staticAuth.users.exists(u,
                has(u.anonymous) && u.anonymous)) || (has(self.staticAuth.accounts)
                && self.staticAuth.accounts.exists(a, has(a.users) && a.users.exists(u,
                has(u.anonymous) && u.anonymous))))
          status:
            default:
              observedGeneration: 0
            description: status is the most recently observed state.
            minProperties: 1
            properties:
              automaticRecovery:
                description: automaticRecovery reports what spec.automaticRecovery
                  has noticed and done.
                properties:
                  actions:
                    description: actions are the last 16 actions, with the oldest
                      first.
                    items:
                      description: A RecoveryRecord is an action that a member needs
                        or has had.
                      properties:
                        action:
                          description: action is what the member needs.
                          enum:
                          - Replace
                          - Refill
                          - Repair
                          type: string
                        emptyDisk:
                          description: emptyDisk is true if the member's Pod has started
                            on an empty disk.
                          type: boolean
                        finishedAt:
                          description: finishedAt is when the member had recovered.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        member:
                          description: member is the server or node.
                          maxLength: 253
                          minLength: 1
                          type: string
                        podUID:
                          description: |-
                            podUID is the Pod that ran on the empty disk when the grace period ended. The operator restarts it, in case the
                            disk was mounted late, and acts only if the next Pod finds it empty too.
                          maxLength: 64
                          type: string
                        requestedAt:
                          description: requestedAt is when the operator requested
                            the action.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        since:
                          description: since is when the operator noticed the need.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        target:
                          description: target identifies the lost volume or the damage.
                          maxLength: 64
                          minLength: 1
                          type: string
                      required:
                      - action
                      - member
                      - since
                      - target
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                  needs:
                    description: needs are the first eight members that are lost or
                      damaged now.
                    items:
                      description: A RecoveryRecord is an action that a member needs
                        or has had.
                      properties:
                        action:
                          description: action is what the member needs.
                          enum:
                          - Replace
                          - Refill
                          - Repair
                          type: string
                        emptyDisk:
                          description: emptyDisk is true if the member's Pod has started
                            on an empty disk.
                          type: boolean
                        finishedAt:
                          description: finishedAt is when the member had recovered.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        member:
                          description: member is the server or node.
                          maxLength: 253
                          minLength: 1
                          type: string
                        podUID:
                          description: |-
                            podUID is the Pod that ran on the empty disk when the grace period ended. The operator restarts it, in case the
                            disk was mounted late, and acts only if the next Pod finds it empty too.
                          maxLength: 64
                          type: string
                        requestedAt:
                          description: requestedAt is when the operator requested
                            the action.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        since:
                          description: since is when the operator noticed the need.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        target:
                          description: target identifies the lost volume or the damage.
                          maxLength: 64
                          minLength: 1
                          type: string
                      required:
                      - action
                      - member
                      - since
                      - target
                      type: object
                    maxItems: 8
                    type: array
                    x-kubernetes-list-type: atomic
                  obstacles:
                    description: obstacles are the first eight reasons why the loss
                      of a member would need the user, although the policy is on.
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 8
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              conditions:
                description: conditions include Ready, Settled and Progressing. The
                  others are present while they apply.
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
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              config:
                description: config describes the desired configuration revision and
                  how it is applied.
                minProperties: 1
                properties:
                  appliedBy:
                    description: appliedBy reports whether the revision is applied
                      by Reload or Restart.
                    enum:
                    - Reload
                    - Restart
                    type: string
                  restartReason:
                    description: restartReason describes the change that caused the
                      most recent rolling restart.
                    maxLength: 1024
                    minLength: 1
                    type: string
                  revision:
                    description: revision is a hash of the server configuration, Pod
                      template and certificates.
                    maxLength: 63
                    minLength: 1
                    type: string
                type: object
              damagedStreams:
                description: damagedStreams lists up to 64 streams and other Raft
                  groups with proven damage.
                items:
                  description: DamagedStream describes damage to a stream, a consumer
                    or the meta group.
                  properties:
                    absent:
                      description: absent is the fewest sequences for which a damaged
                        replica had no readable message.
                      format: int64
                      minimum: 1
                      type: integer
                    account:
                      description: account is the account's public key, or its name
                        if no NATS operator signed it.
                      maxLength: 255
                      minLength: 1
                      type: string
                    comparison:
                      description: comparison identifies the difference between the
                        message counts that the entry accounts for.
                      maxLength: 16
                      minLength: 1
                      type: string
                    consumer:
                      description: consumer is the name of the consumer.
                      maxLength: 255
                      minLength: 1
                      type: string
                    created:
                      description: created is the stream's creation time, in RFC 3339
                        format with nanoseconds.
                      maxLength: 40
                      minLength: 1
                      type: string
                    damaged:
                      description: damaged lists the servers whose replica lacks messages,
                        has purged ones, or does not follow the leader.
                      items:
                        maxLength: 63
                        minLength: 1
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: atomic
                    examination:
                      description: examination identifies the Pods and requests for
                        which all replicas were last scanned.
                      maxLength: 16
                      minLength: 1
                      type: string
                    examinedAt:
                      description: examinedAt is when those scans ended, if that is
                        known.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                    id:
                      description: id identifies this occurrence in the accept-kept-replica
                        annotation.
                      maxLength: 16
                      minLength: 1
                      type: string
                    intact:
                      description: intact lists the servers whose replica shows no
                        damage.
                      items:
                        maxLength: 63
                        minLength: 1
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: atomic
                    intactProcesses:
                      description: intactProcesses has the IDs of the nats-server
                        processes that last had what the damaged replicas lack.
                      items:
                        maxLength: 64
                        minLength: 1
                        type: string
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: atomic
                    message:
                      description: message describes each replica at the time when
                        the damage was found.
                      maxLength: 1024
                      minLength: 1
                      type: string
                    missing:
                      description: missing spans the messages that a comparison of
                        sequences has found a replica to lack.
                      properties:
                        first:
                          description: first is the lowest sequence.
                          format: int64
                          minimum: 1
                          type: integer
                        last:
                          description: last is the highest sequence.
                          format: int64
                          minimum: 1
                          type: integer
                      required:
                      - first
                      - last
                      type: object
                    otherCreated:
                      description: |-
                        otherCreated is a second creation time, which is set if the replicas disagree. The server that received a
                        restored stream has its own until it restarts. Either time identifies the stream.
                      maxLength: 40
                      minLength: 1
                      type: string
                    reason:
                      description: |-
                        reason is MessagesMissing, FilesDamaged, ReplicasDiffer, ReplicasDiverged, RaftStateCorrupt, ConsumerAhead or
                        PurgeMissed.
                      maxLength: 32
                      minLength: 1
                      type: string
                    scans:
                      description: scans has what reading the files of each replica
                        has shown.
                      items:
                        description: ReplicaScan is the result of reading the files
                          of one replica.
                        properties:
                          corrupt:
                            description: corrupt is true if the server cannot read
                              some of its data. A repair can then keep it only if
                              discards is set.
                            type: boolean
                          corruptBlocks:
                            description: corruptBlocks counts the files with corrupt
                              records, if those can be cut out.
                            format: int32
                            maximum: 2147483647
                            minimum: 1
                            type: integer
                          damage:
                            description: damage describes its corrupt or missing data.
                            maxLength: 256
                            minLength: 1
                            type: string
                          discards:
                            description: discards is the most messages that keeping
                              only this replica would lose. It is absent if that is
                              unknown.
                            format: int64
                            minimum: 0
                            type: integer
                          lastSequence:
                            description: lastSequence is the last sequence that the
                              damage can affect. The replica is scanned again once
                              it begins later.
                            format: int64
                            minimum: 1
                            type: integer
                          server:
                            description: server has the replica.
                            maxLength: 63
                            minLength: 1
                            type: string
                          unreadable:
                            description: unreadable is the most messages that cutting
                              out the corrupt records removes from the server's count.
                            format: int64
                            minimum: 1
                            type: integer
                        required:
                        - server
                        type: object
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: atomic
                    stream:
                      description: stream is the name of the stream.
                      maxLength: 255
                      minLength: 1
                      type: string
                    suspected:
                      description: suspected is true if nothing proves that the difference
                        is damage.
                      type: boolean
                    unloaded:
                      description: unloaded lists the damaged servers that cannot
                        load the Raft state. NATS cannot copy their replicas.
                      items:
                        maxLength: 63
                        minLength: 1
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: atomic
                  required:
                  - id
                  - message
                  - reason
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              endpoints:
                description: endpoints are the addresses of the NATS cluster.
                minProperties: 1
                properties:
                  client:
                    description: 'client is the URL that clients dial: nats://, or
                      tls:// with spec.tls.'
                    maxLength: 512
                    minLength: 1
                    type: string
                  gateway:
                    description: gateway is the address that the servers advertise
                      to other members of the supercluster.
                    maxLength: 512
                    minLength: 1
                    type: string
                  monitor:
                    description: monitor is the URL of the monitoring endpoint. The
                      NetworkPolicy restricts access to it.
                    maxLength: 512
                    minLength: 1
                    type: string
                type: object
              examination:
                description: |-
                  examination is the running scan of all replicas of damaged or suspected streams.
                  This field is internal.
                properties:
                  startedAt:
                    description: startedAt is when the scans began.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  subject:
                    description: subject identifies the streams, Pods and requests.
                    maxLength: 16
                    minLength: 1
                    type: string
                required:
                - startedAt
                - subject
                type: object
              gateways:
                description: gateways lists the configured and discovered remote members
                  of the supercluster.
                items:
                  description: GatewayStatus describes the connections to one remote
                    member of the supercluster.
                  properties:
                    connected:
                      description: connected is true if every responding server has
                        an outbound connection to the member.
                      type: boolean
                    inbound:
                      description: inbound is the number of connections from the member.
                      format: int32
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    name:
                      description: name is the member's cluster name.
                      maxLength: 253
                      minLength: 1
                      type: string
                    outbound:
                      description: outbound is the number of connections to the member.
                      format: int32
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                  required:
                  - connected
                  - inbound
                  - name
                  - outbound
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              inventory:
                description: |-
                  inventory lists the objects of optional features as Kind/name, so that they are cleaned up with the feature.
                  This field is internal.
                items:
                  maxLength: 128
                  minLength: 1
                  type: string
                maxItems: 32
                type: array
                x-kubernetes-list-type: set
              jetstream:
                description: jetstream is the state of JetStream. It is absent if
                  JetStream is disabled.
                minProperties: 1
                properties:
                  grownVolumes:
                    description: grownVolumes are the volumes that are larger than
                      the spec requests, for example because of a volume autoscaler.
                    items:
                      description: GrownVolume is a volume that is larger than the
                        spec requests.
                      properties:
                        server:
                          description: server is the name of the server that uses
                            it.
                          maxLength: 253
                          minLength: 1
                          type: string
                        size:
                          anyOf:
                          - type: integer
                          - type: string
                          description: size determines the server's default maxFileStore,
                            and the size of its next volume.
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                          x-kubernetes-int-or-string: true
                          maxLength: 64
                      required:
                      - server
                      - size
                      type: object
                    maxItems: 320
                    type: array
                    x-kubernetes-list-type: atomic
                  limits:
                    description: |-
                      limits are the configured limits per server, or the lowest if they differ. A limit that uses the nats-server
                      default is omitted.
                    minProperties: 1
                    properties:
                      maxFileStore:
                        anyOf:
                        - type: integer
                        - type: string
                        description: maxFileStore is the limit for file streams, in
                          bytes.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                      maxMemoryStore:
                        anyOf:
                        - type: integer
                        - type: string
                        description: maxMemoryStore is the limit for memory streams,
                          in bytes.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]{1,3}))?$
                        x-kubernetes-int-or-string: true
                        maxLength: 64
                    type: object
                  metaLeader:
                    description: |-
                      metaLeader is the leader of the JetStream meta group. It is empty if there is no leader or the server is
                      standalone.
                    maxLength: 253
                    minLength: 1
                    type: string
                  streamCount:
                    description: streamCount is the number of streams, including key-value
                      buckets and object stores.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  streams:
                    description: 'streams lists up to five streams: those with a problem,
                      and then the largest.'
                    items:
                      description: StreamSummary describes one stream.
                      properties:
                        account:
                          description: account is the account's public key, or its
                            name if no NATS operator signed it.
                          maxLength: 255
                          minLength: 1
                          type: string
                        behind:
                          description: behind lists the servers whose replica is offline
                            or catching up.
                          items:
                            maxLength: 63
                            minLength: 1
                            type: string
                          maxItems: 128
                          type: array
                          x-kubernetes-list-type: atomic
                        bytes:
                          description: |-
                            bytes is the size of its messages. It is updated when that has changed by a tenth, and by at least 1 MiB. It is
                            absent below 1 MiB.
                          format: int64
                          minimum: 1
                          type: integer
                        leader:
                          description: leader is the server that accepts its messages.
                            It is absent if there is none.
                          maxLength: 253
                          minLength: 1
                          type: string
                        name:
                          description: name is the name of the stream.
                          maxLength: 255
                          minLength: 1
                          type: string
                        replicas:
                          description: replicas is the configured number of replicas.
                          format: int32
                          maximum: 2147483647
                          minimum: 1
                          type: integer
                      required:
                      - account
                      - name
                      type: object
                    maxItems: 5
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              leafRemotes:
                description: leafRemotes has one entry for each of spec.leafRemotes.
                items:
                  description: LeafRemoteStatus describes the connections of one entry
                    in spec.leafRemotes.
                  properties:
                    account:
                      description: account is the public key of the hub account that
                        issued the credentials.
                      maxLength: 56
                      minLength: 1
                      type: string
                    connected:
                      description: |-
                        connected is the number of connected servers. Servers do not report which remote a connection belongs to, so the
                        connections of one local account are attributed to its remotes in order.
                      format: int32
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    connectionName:
                      description: connectionName is the name of the NatsConnection.
                      maxLength: 253
                      minLength: 1
                      type: string
                    connectionNamespace:
                      description: connectionNamespace is the namespace of the NatsConnection.
                      maxLength: 63
                      minLength: 1
                      type: string
                  required:
                  - connected
                  - connectionName
                  - connectionNamespace
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - connectionNamespace
                - connectionName
                x-kubernetes-list-type: map
              leftoverPVCs:
                description: leftoverPVCs lists the PVCs of removed servers that were
                  not deleted, because they lack the server's labels.
                items:
                  maxLength: 253
                  minLength: 1
                  type: string
                maxItems: 128
                type: array
                x-kubernetes-list-type: set
              messageLoss:
                description: messageLoss lists the streams and consumers whose last
                  good replica was lost, until you accept that.
                properties:
                  disks:
                    description: disks lists what existed only on the disks that servers
                      have lost.
                    items:
                      description: LostDisk lists what existed only on the earlier
                        disks of a server.
                      properties:
                        consumers:
                          description: consumers lists up to 50 durable consumers,
                            as account/stream/consumer.
                          items:
                            maxLength: 320
                            minLength: 1
                            type: string
                          maxItems: 50
                          type: array
                          x-kubernetes-list-type: atomic
                        incomplete:
                          description: incomplete is true if more may be lost, because
                            a list is full or the server is standalone.
                          type: boolean
                        server:
                          description: server is the name of the server.
                          maxLength: 63
                          minLength: 1
                          type: string
                        streams:
                          description: streams lists up to 50 file streams, as account/stream.
                          items:
                            maxLength: 320
                            minLength: 1
                            type: string
                          maxItems: 50
                          type: array
                          x-kubernetes-list-type: atomic
                      required:
                      - server
                      type: object
                    maxItems: 128
                    type: array
                    x-kubernetes-list-map-keys:
                    - server
                    x-kubernetes-list-type: map
                  findings:
                    description: findings has the last reports of up to 64 of the
                      streams.
                    items:
                      maxLength: 1024
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  id:
                    description: id identifies the loss in the dismiss-lost-messages
                      annotation. It changes when a stream is added.
                    maxLength: 16
                    minLength: 1
                    type: string
                  streams:
                    description: |-
                      streams identifies up to 64 of the streams. Their new backups count as incomplete. While the list is full,
                      those of all replicated streams do.
                    items:
                      description: StreamIdentity tells a stream apart from others
                        with its name.
                      properties:
                        created:
                          description: created is the stream's creation time, in RFC
                            3339 format with nanoseconds.
                          maxLength: 40
                          minLength: 1
                          type: string
                        name:
                          description: name is the name of the stream.
                          maxLength: 255
                          minLength: 1
                          type: string
                      required:
                      - name
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                required:
                - id
                type: object
              neverReady:
                description: |-
                  neverReady is true until the first server becomes ready. Until then, every field of the spec can be corrected.
                  This field is internal.
                type: boolean
              noQuorumSince:
                description: |-
                  noQuorumSince is when the responding servers were first seen without a meta leader or, without JetStream, without
                  routes to a majority. It is absent otherwise.
                  This field is internal.
                format: date-time
                pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                maxItems: 0
                minItems: 1
                type: string
              notZoneRedundant:
                description: |-
                  notZoneRedundant lists up to 64 streams, as ACCOUNT/STREAM, that the loss of one zone would stop. The entry "meta"
                  stands for the meta group. It needs spec.zones, and is not updated while the condition ZoneRedundant is Unknown.
                items:
                  maxLength: 512
                  minLength: 1
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              observedGeneration:
                description: observedGeneration is the metadata.generation that this
                  status describes, or 0 before the first reconcile.
                format: int64
                minimum: 0
                type: integer
              partialScans:
                description: |-
                  partialScans lists the servers whose last verification found all but a few streams intact, so that those do not
                  affect the others in a removal. This field is internal.
                items:
                  description: PartialScan describes a verification that found no
                    damage, but could not judge some streams.
                  properties:
                    name:
                      description: name is the name of the server.
                      maxLength: 63
                      minLength: 1
                      type: string
                    unverified:
                      description: unverified lists those streams.
                      items:
                        description: GroupReference identifies a stream or a consumer.
                          Without a stream, it means the meta group.
                        properties:
                          account:
                            description: account is the account's public key, or its
                              name if no NATS operator signed it.
                            maxLength: 255
                            minLength: 1
                            type: string
                          consumer:
                            description: consumer is the name of the consumer.
                            maxLength: 255
                            minLength: 1
                            type: string
                          stream:
                            description: stream is the name of the stream.
                            maxLength: 255
                            minLength: 1
                            type: string
                        type: object
                      maxItems: 64
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                  required:
                  - name
                  - unverified
                  type: object
                maxItems: 320
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              readyReplicas:
                description: readyReplicas is the number of servers that are ready.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              recreations:
                description: |-
                  recreations counts how often the operator has recreated each object for the present spec.
                  This field is internal.
                items:
                  description: A Recreation counts the deletions of one object. The
                    operator stops before the third.
                  properties:
                    count:
                      description: count is the number of deletions.
                      format: int32
                      maximum: 2147483647
                      minimum: 1
                      type: integer
                    object:
                      description: object is its kind and name.
                      maxLength: 128
                      minLength: 1
                      type: string
                    spec:
                      description: spec is a digest of what the object should become.
                      maxLength: 8
                      minLength: 1
                      type: string
                    uid:
                      description: uid is that of the last object that was deleted.
                      maxLength: 64
                      type: string
                  required:
                  - count
                  - object
                  - spec
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              removalScans:
                description: |-
                  removalScans has the verifications that precede removals. It is absent once no removal is left.
                  This field is internal.
                minProperties: 1
                properties:
                  leaving:
                    description: leaving is the server whose removal relies on them.
                      It is absent between two removals.
                    maxLength: 63
                    minLength: 1
                    type: string
                  servers:
                    description: servers has one entry for each server that is verified.
                    items:
                      description: RemovalScan requests the verification of one server.
                      properties:
                        name:
                          description: name is the name of the server.
                          maxLength: 63
                          minLength: 1
                          type: string
                        process:
                          description: process identifies the server's volume and
                            nats-server process at that time.
                          maxLength: 16
                          minLength: 1
                          type: string
                        replicas:
                          description: |-
                            replicas identifies the server's file streams at that time. It is removed when they change, and the result then
                            serves no later removal.
                          maxLength: 16
                          minLength: 1
                          type: string
                        reused:
                          description: reused is true if an earlier removal requested
                            it. It then counts only while the replicas are the same.
                          type: boolean
                        since:
                          description: since is when it was requested. Only a verification
                            that starts later counts.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                      required:
                      - name
                      - process
                      - since
                      type: object
                    maxItems: 320
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                type: object
              removals:
                description: |-
                  removals lists the JetStream servers that are being removed or replaced, and requested replacements.
                  This field is internal.
                items:
                  description: |-
                    RemovalStatus records the progress of a server's removal or replacement. The controller writes each phase before it
                    acts.
                  properties:
                    acceptServerLoss:
                      description: |-
                        acceptServerLoss is true if the accept-server-loss annotation named the server while it did not respond. If its Pod
                        cannot start, the server is removed without evacuation. The field is cleared when the server returns.
                      type: boolean
                    lostStreams:
                      description: lostStreams lists up to 50 streams that existed
                        only on a server that could not be evacuated, as account/stream.
                      items:
                        maxLength: 320
                        minLength: 1
                        type: string
                      maxItems: 50
                      type: array
                      x-kubernetes-list-type: atomic
                    name:
                      description: name is the name of the server.
                      maxLength: 63
                      minLength: 1
                      type: string
                    onlyIfLost:
                      description: |-
                        onlyIfLost is true if acceptServerLoss came with the request. The request then ends if the server returns before it
                        has been removed.
                      type: boolean
                    phase:
                      description: phase is the current step.
                      enum:
                      - Requested
                      - Evacuating
                      - Removed
                      - Deleting
                      - Rejoining
                      type: string
                    rejoinAfter:
                      description: rejoinAfter is the approximate time from which
                        NATS admits a server of this name to the meta group again.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                    scope:
                      description: |-
                        scope limits acceptServerLoss. It is a digest of the streams and consumers that were given up, or "automatic" for a
                        request of automatic recovery, which gives up only what the spec allows. acceptServerLoss is cleared if more would
                        be lost. Without a scope, it covers the whole volume.
                      maxLength: 16
                      minLength: 1
                      type: string
                    since:
                      description: since is when the phase began.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                    volumeUID:
                      description: |-
                        volumeUID identifies the volume whose loss was accepted. acceptServerLoss is cleared if the server gets another
                        PVC.
                      maxLength: 64
                      minLength: 1
                      type: string
                  required:
                  - name
                  - phase
                  - since
                  type: object
                maxItems: 128
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              repair:
                description: |-
                  repair records the repair in progress. It is absent otherwise.
                  This field is internal.
                properties:
                  continueAfter:
                    description: continueAfter is set if status.damagedStreams was
                      full. The repair then goes on with the groups after this one.
                    properties:
                      account:
                        description: account is the account's public key, or its name
                          if no NATS operator signed it.
                        maxLength: 255
                        minLength: 1
                        type: string
                      consumer:
                        description: consumer is the name of the consumer.
                        maxLength: 255
                        minLength: 1
                        type: string
                      stream:
                        description: stream is the name of the stream.
                        maxLength: 255
                        minLength: 1
                        type: string
                    type: object
                  forced:
                    description: forced is true if the force-step annotation has permitted
                      that restart.
                    type: boolean
                  groups:
                    description: groups lists what is repaired. It is absent while
                      the operator looks for the server's next damaged streams.
                    items:
                      description: RepairedGroup records which replicas of one group
                        a repair keeps and rebuilds.
                      properties:
                        account:
                          description: account is the account's public key, or its
                            name if no NATS operator signed it.
                          maxLength: 255
                          minLength: 1
                          type: string
                        choice:
                          description: choice is the id of the entry in status.damagedStreams
                            for which the user chose a replica.
                          maxLength: 16
                          minLength: 1
                          type: string
                        consumer:
                          description: consumer is the name of the consumer.
                          maxLength: 255
                          minLength: 1
                          type: string
                        discards:
                          description: discards is the most messages that the user
                            agreed to lose with that choice. It is absent if that
                            was unknown.
                          format: int64
                          minimum: 0
                          type: integer
                        keep:
                          description: keep lists the servers whose replica may be
                            copied. It is absent for the meta group.
                          items:
                            maxLength: 63
                            minLength: 1
                            type: string
                          maxItems: 128
                          type: array
                          x-kubernetes-list-type: atomic
                        messages:
                          description: messages describes the kept messages. It is
                            absent if only the Raft state is rebuilt.
                          properties:
                            lastSequence:
                              description: lastSequence is the last sequence of the
                                kept replica when the repair began.
                              format: int64
                              minimum: 1
                              type: integer
                            removed:
                              description: removed counts the sequences up to that
                                one for which the replica had no readable message.
                              format: int64
                              minimum: 1
                              type: integer
                          type: object
                        raftGroup:
                          description: raftGroup is the name of the Raft group and
                            of its directory. A stream with one replica has none.
                          maxLength: 255
                          minLength: 1
                          type: string
                        rebuild:
                          description: rebuild lists the servers whose replica is
                            rebuilt, in order.
                          items:
                            maxLength: 63
                            minLength: 1
                            type: string
                          maxItems: 128
                          type: array
                          x-kubernetes-list-type: atomic
                        stream:
                          description: stream is the name of the stream.
                          maxLength: 255
                          minLength: 1
                          type: string
                      type: object
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  inPlace:
                    description: inPlace is true if the damaged messages are deleted
                      before the copy, because the volume has no room for both.
                    type: boolean
                  offline:
                    description: offline is true if the streams stop during the repair,
                      because the kept replica cannot be elected otherwise.
                    type: boolean
                  podUID:
                    description: podUID identifies the Pod that the restart in progress
                      deletes.
                    maxLength: 64
                    minLength: 1
                    type: string
                  restarts:
                    description: restarts counts the completed restarts.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  reusesScans:
                    description: reusesScans is true if the replicas were scanned
                      directly before the request, and are not scanned again.
                    type: boolean
                  server:
                    description: server is the server that the request named.
                    maxLength: 63
                    minLength: 1
                    type: string
                  since:
                    description: since is when the request was accepted, or when the
                      repair went on to further groups.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  trim:
                    description: trim is true if the corrupt records are first cut
                      out of the kept replica, so that it can be copied.
                    type: boolean
                required:
                - server
                - since
                type: object
              replicas:
                description: replicas is the number of servers that exist.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              retainedData:
                description: |-
                  retainedData is true while neverReady is, if a PVC has data from an earlier NatsCluster.
                  This field is internal.
                type: boolean
              rollout:
                description: rollout records the rolling restart in progress. It is
                  absent otherwise.
                properties:
                  current:
                    description: current is the server being restarted. No other server
                      is changed until its restart is verified.
                    maxLength: 63
                    minLength: 1
                    type: string
                  gate:
                    description: gate describes the safety check that blocks the next
                      restart.
                    properties:
                      since:
                        description: since is when the next restart was first blocked.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        type: string
                      waitingFor:
                        description: waitingFor is the first gate that has not passed.
                        enum:
                        - Settled
                        - Ready
                        - TargetRevision
                        - Evacuated
                        type: string
                    required:
                    - since
                    - waitingFor
                    type: object
                  minors:
                    description: |-
                      minors lists the minor versions, such as 2.16, that restarted servers may have run during this rollout. Any of
                      them may have written JetStream data, so spec.version must stay within one minor version of each until the
                      rollout ends.
                      This field is internal.
                    items:
                      maxLength: 128
                      minLength: 1
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: set
                  pending:
                    description: pending are the servers still to be restarted, in
                      order.
                    items:
                      maxLength: 63
                      minLength: 1
                      type: string
                    maxItems: 128
                    type: array
                    x-kubernetes-list-type: atomic
                  targetRevision:
                    description: targetRevision is the configuration revision being
                      rolled out.
                    maxLength: 63
                    minLength: 1
                    type: string
                  updated:
                    description: updated lists the servers that are verified to run
                      targetRevision.
                    items:
                      maxLength: 63
                      minLength: 1
                      type: string
                    maxItems: 128
                    type: array
                    x-kubernetes-list-type: set
                required:
                - targetRevision
                type: object
              servers:
                description: servers has one entry per server that exists or is planned.
                items:
                  description: ServerStatus is the observed state of one server.
                  properties:
                    configRevision:
                      description: configRevision is the configuration revision that
                        the server reports.
                      maxLength: 63
                      minLength: 1
                      type: string
                    disk:
                      description: |-
                        disk describes the contents of that storage, which can be erased while the PVC stays.
                        This field is internal.
                      minProperties: 1
                      properties:
                        changedAt:
                          description: changedAt is when the controller noticed that
                            this disk had taken the place of another, without a replacement.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        id:
                          description: id is the random ID that the init container
                            check-store keeps on the disk. It is absent without that
                            container.
                          maxLength: 32
                          minLength: 1
                          type: string
                        marker:
                          description: marker is a message that was stored only on
                            this disk. It reveals an erased disk where id cannot.
                          minProperties: 1
                          properties:
                            processID:
                              description: processID is the ID of the server process
                                that reported the message.
                              maxLength: 64
                              minLength: 1
                              type: string
                            sequence:
                              description: sequence is the message's sequence number.
                              format: int64
                              minimum: 1
                              type: integer
                            storedAt:
                              description: storedAt is the message's timestamp.
                              format: date-time
                              pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                              maxItems: 0
                              minItems: 1
                              type: string
                            stream:
                              description: stream is a digest of the stream's account,
                                name and creation time.
                              maxLength: 32
                              minLength: 1
                              type: string
                          type: object
                        refilling:
                          description: refilling is true from then until the server
                            has caught up.
                          type: boolean
                        volumeUID:
                          description: volumeUID is the UID of the disk's PVC, or
                            of the Pod if storage is ephemeral.
                          maxLength: 64
                          minLength: 1
                          type: string
                      type: object
                    inventoryVolumeUID:
                      description: |-
                        inventoryVolumeUID identifies the storage for which those two lists are complete. It is set once the meta leader has
                        listed the streams of a server that is down, or if the storage is new.
                        This field is internal.
                      maxLength: 64
                      minLength: 1
                      type: string
                    joining:
                      description: |-
                        joining is true until a new or spare server has become ready and caught up for the first time.
                        This field is internal.
                      type: boolean
                    message:
                      description: message explains why the server is not ready.
                      maxLength: 1024
                      minLength: 1
                      type: string
                    name:
                      description: name is the name of the server and of its StatefulSet.
                      maxLength: 63
                      minLength: 1
                      type: string
                    ready:
                      description: ready reports whether the server's Pod is Ready
                        and the server reports no write error.
                      type: boolean
                    storage:
                      description: storage is the last usage that the server has reported.
                      minProperties: 1
                      properties:
                        full:
                          description: full is true if the server refuses writes,
                            because it has reached a limit or its volume has no space
                            left.
                          type: boolean
                        limitBytes:
                          description: 'limitBytes is the space for file streams:
                            maxFileStore, or the size of the volume if that is smaller.'
                          format: int64
                          minimum: 1
                          type: integer
                        usedPercent:
                          description: usedPercent is the share of that space that
                            messages take. It is updated when it is off by a whole
                            percent.
                          format: int32
                          maximum: 100
                          minimum: 1
                          type: integer
                      type: object
                    unreplicatedConsumers:
                      description: |-
                        unreplicatedConsumers is like unreplicatedStreams, for the durable consumers of replicated streams, as
                        account/stream/consumer.
                      items:
                        maxLength: 320
                        minLength: 1
                        type: string
                      maxItems: 50
                      type: array
                      x-kubernetes-list-type: atomic
                    unreplicatedStreams:
                      description: unreplicatedStreams lists up to 50 file streams
                        that exist only on this server, as account/stream.
                      items:
                        maxLength: 320
                        minLength: 1
                        type: string
                      maxItems: 50
                      type: array
                      x-kubernetes-list-type: atomic
                    unsettled:
                      description: |-
                        unsettled is true if the finding that makes the Settled condition False concerns this server.
                        This field is internal.
                      type: boolean
                    version:
                      description: version is the nats-server version that the server
                        reports.
                      maxLength: 64
                      minLength: 1
                      type: string
                    volumeUID:
                      description: |-
                        volumeUID identifies the JetStream storage that the server last ran on. It is the UID of the PVC, or of the Pod
                        if storage is ephemeral.
                        This field is internal.
                      maxLength: 64
                      minLength: 1
                      type: string
                    zone:
                      description: zone is the last known value of spec.zones.nodeLabel
                        on the server's Node.
                      maxLength: 63
                      minLength: 1
                      type: string
                  required:
                  - name
                  - ready
                  type: object
                maxItems: 128
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              spareServer:
                description: |-
                  spareServer names a temporary server beyond spec.replicas. It keeps streams fully replicated while other servers
                  are replaced, and is removed afterwards.
                  This field is internal.
                maxLength: 63
                minLength: 1
                type: string
              spareZone:
                description: |-
                  spareZone is the zone for which spareServer is created, with spec.zones.
                  This field is internal.
                maxLength: 63
                minLength: 1
                type: string
              suspectedStreams:
                description: suspectedStreams lists up to 64 streams whose replicas
                  differ without an explanation, and without proof of damage.
                items:
                  description: DamagedStream describes damage to a stream, a consumer
                    or the meta group.
                  properties:
                    absent:
                      description: absent is the fewest sequences for which a damaged
                        replica had no readable message.
                      format: int64
                      minimum: 1
                      type: integer
                    account:
                      description: account is the account's public key, or its name
                        if no NATS operator signed it.
                      maxLength: 255
                      minLength: 1
                      type: string
                    comparison:
                      description: comparison identifies the difference between the
                        message counts that the entry accounts for.
                      maxLength: 16
                      minLength: 1
                      type: string
                    consumer:
                      description: consumer is the name of the consumer.
                      maxLength: 255
                      minLength: 1
                      type: string
                    created:
                      description: created is the stream's creation time, in RFC 3339
                        format with nanoseconds.
                      maxLength: 40
                      minLength: 1
                      type: string
                    damaged:
                      description: damaged lists the servers whose replica lacks messages,
                        has purged ones, or does not follow the leader.
                      items:
                        maxLength: 63
                        minLength: 1
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: atomic
                    examination:
                      description: examination identifies the Pods and requests for
                        which all replicas were last scanned.
                      maxLength: 16
                      minLength: 1
                      type: string
                    examinedAt:
                      description: examinedAt is when those scans ended, if that is
                        known.
                      format: date-time
                      pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      maxItems: 0
                      minItems: 1
                      type: string
                    id:
                      description: id identifies this occurrence in the accept-kept-replica
                        annotation.
                      maxLength: 16
                      minLength: 1
                      type: string
                    intact:
                      description: intact lists the servers whose replica shows no
                        damage.
                      items:
                        maxLength: 63
                        minLength: 1
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: atomic
                    intactProcesses:
                      description: intactProcesses has the IDs of the nats-server
                        processes that last had what the damaged replicas lack.
                      items:
                        maxLength: 64
                        minLength: 1
                        type: string
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: atomic
                    message:
                      description: message describes each replica at the time when
                        the damage was found.
                      maxLength: 1024
                      minLength: 1
                      type: string
                    missing:
                      description: missing spans the messages that a comparison of
                        sequences has found a replica to lack.
                      properties:
                        first:
                          description: first is the lowest sequence.
                          format: int64
                          minimum: 1
                          type: integer
                        last:
                          description: last is the highest sequence.
                          format: int64
                          minimum: 1
                          type: integer
                      required:
                      - first
                      - last
                      type: object
                    otherCreated:
                      description: |-
                        otherCreated is a second creation time, which is set if the replicas disagree. The server that received a
                        restored stream has its own until it restarts. Either time identifies the stream.
                      maxLength: 40
                      minLength: 1
                      type: string
                    reason:
                      description: |-
                        reason is MessagesMissing, FilesDamaged, ReplicasDiffer, ReplicasDiverged, RaftStateCorrupt, ConsumerAhead or
                        PurgeMissed.
                      maxLength: 32
                      minLength: 1
                      type: string
                    scans:
                      description: scans has what reading the files of each replica
                        has shown.
                      items:
                        description: ReplicaScan is the result of reading the files
                          of one replica.
                        properties:
                          corrupt:
                            description: corrupt is true if the server cannot read
                              some of its data. A repair can then keep it only if
                              discards is set.
                            type: boolean
                          corruptBlocks:
                            description: corruptBlocks counts the files with corrupt
                              records, if those can be cut out.
                            format: int32
                            maximum: 2147483647
                            minimum: 1
                            type: integer
                          damage:
                            description: damage describes its corrupt or missing data.
                            maxLength: 256
                            minLength: 1
                            type: string
                          discards:
                            description: discards is the most messages that keeping
                              only this replica would lose. It is absent if that is
                              unknown.
                            format: int64
                            minimum: 0
                            type: integer
                          lastSequence:
                            description: lastSequence is the last sequence that the
                              damage can affect. The replica is scanned again once
                              it begins later.
                            format: int64
                            minimum: 1
                            type: integer
                          server:
                            description: server has the replica.
                            maxLength: 63
                            minLength: 1
                            type: string
                          unreadable:
                            description: unreadable is the most messages that cutting
                              out the corrupt records removes from the server's count.
                            format: int64
                            minimum: 1
                            type: integer
                        required:
                        - server
                        type: object
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: atomic
                    stream:
                      description: stream is the name of the stream.
                      maxLength: 255
                      minLength: 1
                      type: string
                    suspected:
                      description: suspected is true if nothing proves that the difference
                        is damage.
                      type: boolean
                    unloaded:
                      description: unloaded lists the damaged servers that cannot
                        load the Raft state. NATS cannot copy their replicas.
                      items:
                        maxLength: 63
                        minLength: 1
                        type: string
                      maxItems: 128
                      type: array
                      x-kubernetes-list-type: atomic
                  required:
                  - id
                  - message
                  - reason
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              toleratedDifferences:
                description: |-
                  toleratedDifferences lists up to 1,024 streams whose replicas may differ, because their settings or consumers
                  changed under load, or because the user has accepted that.
                  This field is internal.
                items:
                  description: ToleratedDifference is a difference between the replicas
                    of a stream that is not reported unless it grows.
                  properties:
                    accepted:
                      description: accepted spans the missing messages that the user
                        has given up.
                      properties:
                        first:
                          description: first is the lowest sequence.
                          format: int64
                          minimum: 1
                          type: integer
                        last:
                          description: last is the highest sequence.
                          format: int64
                          minimum: 1
                          type: integer
                      required:
                      - first
                      - last
                      type: object
                    account:
                      description: account is the account's public key, or its name
                        if no NATS operator signed it.
                      maxLength: 255
                      minLength: 1
                      type: string
                    firstSequence:
                      description: firstSequence is the sequence before which a limit
                        has removed all messages from some replica.
                      format: int64
                      minimum: 1
                      type: integer
                    gaps:
                      description: gaps is true if those messages can be anywhere.
                        Otherwise the replicas may only begin at different sequences.
                      type: boolean
                    interest:
                      description: interest is true if the retention was Interest.
                      type: boolean
                    messages:
                      description: messages is the most messages by which the counts
                        of two replicas may differ. A verification ignores it.
                      format: int64
                      minimum: 1
                      type: integer
                    perSubject:
                      description: perSubject is the lowest earlier limit on the messages
                        of a subject.
                      format: int64
                      minimum: 1
                      type: integer
                    stream:
                      description: stream is the name of the stream.
                      maxLength: 255
                      minLength: 1
                      type: string
                    subjects:
                      description: subjects is true if the number of subjects may
                        differ too.
                      type: boolean
                    untilSequence:
                      description: untilSequence is the last sequence to which perSubject
                        and interest can have applied.
                      format: int64
                      minimum: 1
                      type: integer
                  required:
                  - account
                  - stream
                  type: object
                maxItems: 1024
                type: array
                x-kubernetes-list-type: atomic
              verification:
                description: verification reports the checks of all stored data.
                properties:
                  current:
                    description: current is the running verification.
                    properties:
                      member:
                        description: member is being verified.
                        maxLength: 63
                        minLength: 1
                        type: string
                      percent:
                        description: percent is the share of the data that was checked,
                          in steps of 10. At 100, the result is being confirmed.
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                      startedAt:
                        description: startedAt is when it began.
                        format: date-time
                        pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                        maxItems: 0
                        minItems: 1
                        type: string
                    required:
                    - member
                    - startedAt
                    type: object
                  members:
                    description: members has each member's last finished verification.
                    items:
                      description: MemberVerification is a member's last verification.
                      properties:
                        createdAt:
                          description: createdAt is when its storage was created.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        message:
                          description: message explains the result.
                          maxLength: 256
                          type: string
                        name:
                          description: name identifies the member.
                          maxLength: 63
                          minLength: 1
                          type: string
                        result:
                          description: result is absent before the first verification.
                          enum:
                          - Verified
                          - Damaged
                          - Unverified
                          - Differs
                          - NotCompared
                          type: string
                        retryAt:
                          description: retryAt is the earliest retry, if it was inconclusive.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        startedAt:
                          description: startedAt is when the verification began.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                        unavailable:
                          description: unavailable is why a request skips the member.
                          maxLength: 96
                          type: string
                        verifiedAt:
                          description: verifiedAt is when it ended.
                          format: date-time
                          pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                          maxItems: 0
                          minItems: 1
                          type: string
                      required:
                      - createdAt
                      - name
                      type: object
                    maxItems: 320
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  request:
                    description: request is the accepted holdfast.dev/verify token,
                      or the hash of a long one.
                    maxLength: 64
                    type: string
                  requestedAt:
                    description: requestedAt is when it was accepted.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                  result:
                    description: result is the worst result of any member.
                    enum:
                    - Verified
                    - Damaged
                    - Unverified
                    - Differs
                    - NotCompared
                    type: string
                  verifiedAt:
                    description: verifiedAt is the time of the oldest evidence, if
                      every member has some.
                    format: date-time
                    pattern: ^.{10}T.{8}(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    maxItems: 0
                    minItems: 1
                    type: string
                type: object
              version:
                description: version is the last nats-server version that all desired
                  servers reported. It changes when an upgrade completes.
                maxLength: 64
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
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: name must be at most 40 characters, so that the names derived from
            it fit in 63
          rule: size(self.metadata.name) <= 40
        - message: name must start with a letter and contain no dots, because it is
            used as a Service name
          rule: self.metadata.name.matches('^[a-z][-a-z0-9]*$')
        - fieldPath: .spec.jetstream
          message: jetstream cannot be enabled or disabled after creation, because
            servers would lose their streams or have no quorum during the rollout;
            create a new NatsCluster and migrate the clients
          reason: FieldValueForbidden
          rule: (has(oldSelf.status) && has(oldSelf.status.neverReady) && oldSelf.status.neverReady)
            || has(self.spec.jetstream) == has(oldSelf.spec.jetstream)
        - fieldPath: .spec.replicas
          message: with jetstream, replicas cannot change between 1 and more than
            1, because the servers would delete their streams; to keep the URL, the
            messages and the consumers, follow 'Scale from or to one server' in the
            NATS scaling guide
          reason: FieldValueForbidden
          rule: (has(oldSelf.status) && has(oldSelf.status.neverReady) && oldSelf.status.neverReady)
            || !has(self.spec.jetstream) || !has(oldSelf.spec.jetstream) || (self.spec.replicas
            == 1) == (oldSelf.spec.replicas == 1)
        - fieldPath: .spec.routes
          message: routes.tls cannot change with more than one server, because restarted
            servers could not connect to the others; delete and recreate the NatsCluster,
            which keeps its PVCs
          reason: FieldValueForbidden
          rule: '(has(oldSelf.status) && has(oldSelf.status.neverReady) && oldSelf.status.neverReady)
            || self.spec.replicas == 1 || oldSelf.spec.replicas == 1 || ((!has(self.spec.routes)
            || !has(self.spec.routes.tls) || !has(self.spec.routes.tls.enabled) ||
            self.spec.routes.tls.enabled) == (!has(oldSelf.spec.routes) || !has(oldSelf.spec.routes.tls)
            || !has(oldSelf.spec.routes.tls.enabled) || oldSelf.spec.routes.tls.enabled)
            && ((!has(self.spec.routes) || !has(self.spec.routes.tls) || !has(self.spec.routes.tls.enabled)
            || self.spec.routes.tls.enabled) && has(self.spec.routes) && has(self.spec.routes.tls)
            && has(self.spec.routes.tls.secretRef) ? self.spec.routes.tls.secretRef.name
            : ''-'') == ((!has(oldSelf.spec.routes) || !has(oldSelf.spec.routes.tls)
            || !has(oldSelf.spec.routes.tls.enabled) || oldSelf.spec.routes.tls.enabled)
            && has(oldSelf.spec.routes) && has(oldSelf.spec.routes.tls) && has(oldSelf.spec.routes.tls.secretRef)
            ? oldSelf.spec.routes.tls.secretRef.name : ''-''))'
        - fieldPath: .spec.auth
          message: auth cannot be enabled or disabled after creation, because streams
            belong to accounts and restarted servers would share no account with the
            others; create a new NatsCluster and migrate the clients
          reason: FieldValueForbidden
          rule: (has(oldSelf.status) && has(oldSelf.status.neverReady) && oldSelf.status.neverReady)
            || has(self.spec.auth) == has(oldSelf.spec.auth)
        - fieldPath: .spec.version
          message: version can change by at most one minor version at a time and must
            keep its major version; apply each intermediate minor version in turn
          reason: FieldValueForbidden
          rule: (has(oldSelf.status) && has(oldSelf.status.neverReady) && oldSelf.status.neverReady)
            || !self.spec.version.matches('^[0-9]{1,9}[.][0-9]{1,9}[.]') || !oldSelf.spec.version.matches('^[0-9]{1,9}[.][0-9]{1,9}[.]')
            || (int(self.spec.version.split('.')[0]) == int(oldSelf.spec.version.split('.')[0])
            && (int(self.spec.version.split('.')[1]) - int(oldSelf.spec.version.split('.')[1]))
            in [-1, 0, 1])
        - fieldPath: .spec.routes
          message: routes.tls.certManager cannot be added or removed with more than
            one server, because restarted servers could not connect to the others
          reason: FieldValueForbidden
          rule: (has(oldSelf.status) && has(oldSelf.status.neverReady) && oldSelf.status.neverReady)
            || self.spec.replicas == 1 || oldSelf.spec.replicas == 1 || (has(self.spec.routes)
            && has(self.spec.routes.tls) && has(self.spec.routes.tls.certManager))
            == (has(oldSelf.spec.routes) && has(oldSelf.spec.routes.tls) && has(oldSelf.spec.routes.tls.certManager))
        - fieldPath: .spec.staticAuth
          message: systemAccount cannot be set, changed or removed after creation,
            because the servers would delete their streams; list $SYS in accounts
            to add system users
          reason: FieldValueForbidden
          rule: '(has(oldSelf.status) && has(oldSelf.status.neverReady) && oldSelf.status.neverReady)
            || (has(self.spec.staticAuth) && has(self.spec.staticAuth.systemAccount)
            ? has(oldSelf.spec.staticAuth) && has(oldSelf.spec.staticAuth.systemAccount)
            && self.spec.staticAuth.systemAccount == oldSelf.spec.staticAuth.systemAccount
            : !has(oldSelf.spec.staticAuth) || !has(oldSelf.spec.staticAuth.systemAccount))'
        - fieldPath: .spec.maintenance
          message: a cluster cannot be suspended during a repair, or while a server
            is removed or replaced; finish or cancel it with the steps in status.waits,
            and use podDisruptionBudget if a Pod must be evicted before that
          reason: FieldValueForbidden
          rule: '!(has(self.spec.maintenance) && has(self.spec.maintenance.suspended)
            && self.spec.maintenance.suspended) || (has(oldSelf.spec.maintenance)
            && has(oldSelf.spec.maintenance.suspended) && oldSelf.spec.maintenance.suspended)
            || !has(oldSelf.status) || !has(oldSelf.status.repair) && (!has(oldSelf.status.removals)
            || size(oldSelf.status.removals) == 0)'
    served: true
    storage: true
    subresources:
      status: {}
