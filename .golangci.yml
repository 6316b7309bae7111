# Size limits, import rules and API conventions. `make lint` runs this in every module.
version: "2"

linters:
  default: none
  enable:
    # Sizes.
    - funlen
    - gocyclo
    - lll
    - revive
    # One statement does one thing. The source is in tools/golangci-lint.
    - plainstatements
    # Allowed imports and calls.
    - depguard
    - forbidigo
    - importas
    # API types.
    - kubeapilinter
    # Errors and contexts.
    - bodyclose
    - errcheck
    - errname
    - errorlint
    - fatcontext
    - nilerr
    # Bugs and dead code.
    - copyloopvar
    - dupword
    - durationcheck
    - exhaustive
    - gocheckcompilerdirectives
    - gosec
    - govet
    - ineffassign
    - loggercheck
    - makezero
    - misspell
    - modernize
    - nakedret
    - nolintlint
    - predeclared
    - promlinter
    - staticcheck
    - thelper
    - unconvert
    - unparam
    - unused
    - usestdlibvars
    - usetesting
    - wastedassign

  settings:
    funlen:
      # The aim is 60 lines per function and 400 per file. The limits leave room for wrapped and blank lines.
      lines: 100
      statements: -1
    lll:
      line-length: 120
    gocyclo:
      # Reported when above.
      min-complexity: 20
    revive:
      rules:
        - name: file-length-limit
          arguments: [{ max: 700 }]
        - name: exported
          arguments: ["checkPrivateReceivers", "disableStutteringCheck"]
        - name: package-comments
        - name: context-as-argument
        - name: blank-imports
        - name: dot-imports
        - name: early-return
        - name: superfluous-else
        - name: unexported-return
        - name: unused-parameter
    depguard:
      rules:
        api:
          list-mode: strict
          files: ["**/api/**/*.go", "!$test"]
          allow:
            - $gostd
            - k8s.io/api/
            - k8s.io/apimachinery/
            # The strict decoder that apimachinery itself uses.
            - sigs.k8s.io/json
            - github.com/holdfast-dev/holdfast/api/common
            # Kinds and value types shared by the NATS controllers.
            - github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1
            # The storage version, whose value types the group's other versions reuse.
            - github.com/holdfast-dev/holdfast/api/garage/v1beta2
        kit:
          list-mode: lax
          files: ["**/internal/kit/**/*.go"]
          allow: [github.com/holdfast-dev/holdfast/api/common]
          deny:
            - { pkg: github.com/holdfast-dev/holdfast/internal/nats, desc: "kit must not depend on any one system" }
            - { pkg: github.com/holdfast-dev/holdfast/internal/garage, desc: "kit must not depend on any one system" }
            - { pkg: github.com/holdfast-dev/holdfast/api, desc: "kit must not depend on any one system" }
        product:
          list-mode: lax
          files: ["**/internal/**/*.go", "**/cmd/*-controller/*.go", "!$test", "!**/test/**"]
          deny:
            - { pkg: github.com/holdfast-dev/holdfast/test, desc: "product code must not import test code" }
            - { pkg: github.com/holdfast-dev/holdfast/tools, desc: "product code must not import test code" }
        everywhere:
          list-mode: lax
          files: ["$all"]
          deny:
            - { pkg: github.com/onsi/ginkgo, desc: "use the testing package" }
            - { pkg: github.com/stretchr/testify, desc: "compare with go-cmp" }
            - { pkg: github.com/pkg/errors, desc: "use errors and fmt" }
            - { pkg: k8s.io/utils/pointer, desc: "use new(value)" }
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.Sleep$
          pkg: ^time$
          msg: "wait for a condition or for the context instead"
        - pattern: ^print(ln)?$
        - pattern: ^(builder\.TypedBuilder.*\.(Complete|Build)|controller\.New\w*)$
          pkg: ^sigs\.k8s\.io/controller-runtime/pkg/(builder|controller)$
          msg: "use fairqueue or leader.Complete, so that the controller acts only with the Lease"
    importas:
      no-unaliased: true
      alias:
        - { pkg: k8s.io/api/apps/v1, alias: appsv1 }
        - { pkg: k8s.io/api/core/v1, alias: corev1 }
        - { pkg: k8s.io/api/networking/v1, alias: networkingv1 }
        - { pkg: k8s.io/api/policy/v1, alias: policyv1 }
        - { pkg: k8s.io/api/rbac/v1, alias: rbacv1 }
        - { pkg: k8s.io/apimachinery/pkg/api/errors, alias: apierrors }
        - { pkg: k8s.io/apimachinery/pkg/apis/meta/v1, alias: metav1 }
        - { pkg: github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1, alias: natsv1beta1 }
    exhaustive:
      default-signifies-exhaustive: true
    gosec:
      includes: [G108, G110, G112, G114, G401, G402, G403, G404, G405, G501, G502, G503, G505]
    loggercheck:
      require-string-key: true
    misspell:
      mode: restricted
    nolintlint:
      allow-unused: false
      require-explanation: true
      require-specific: true
    staticcheck:
      checks: [all, -ST1000]
    custom:
      plainstatements:
        type: module
        description: one statement does one thing
      kubeapilinter:
        type: module
        description: the Kubernetes API conventions
        settings:
          # Not minlength: it wants every list and map to refuse to be empty, and then a user who deletes the
          # last entry gets an error. optionalfields still wants a minimum of optional strings.
          linters:
            disable: ["*"]
            enable:
              - arrayofstruct
              - commentstart
              - conditions
              - conflictingmarkers
              - defaultorrequired
              - defaults
              - duplicatemarkers
              - integers
              - jsontags
              - maxlength
              - nodurations
              - nofloats
              - nomaps
              - nonullable
              - nophase
              - noreferences
              - notimestamp
              - optionalfields
              - optionalorrequired
              - requiredfields
              - ssatags
              - statusoptional
              - statussubresource
              - uniquemarkers
          lintersConfig:
            conditions:
              isFirstField: Warn
              useProtobuf: Forbid
              usePatchStrategy: Forbid
            conflictingmarkers:
              conflicts:
                - name: required and default
                  description: a field that has a default is never missing
                  sets:
                    - [default, kubebuilder:default]
                    - [required]
            defaults:
              preferredDefaultMarker: kubebuilder:default
            optionalfields:
              pointers: { preference: WhenRequired }

  exclusions:
    generated: strict
    # Errors from closing a read-only file or from printing need no handling.
    presets: [std-error-handling]
    rules:
      # Markers and URLs cannot be wrapped.
      - linters: [lll]
        source: '^\s*// \+|https?://'
      # The API rules are for the API.
      - path-except: ^api/
        linters: [kubeapilinter]
      # These optional structs are pointers because their presence has meaning.
      - path: ^api/
        linters: [kubeapilinter]
        text: field (NatsClusterSpec\.(TLS|Auth|Gateway)|Permissions\.JetStream|\w+\.CertManager|Auth\.SystemCredentials|JetStream\.Encryption|NatsClusterStatus\.(Rollout|JetStream)|RolloutStatus\.Gate) does not allow the zero value
      # The linter does not see the validation of upstream Kubernetes types.
      - path: ^api/
        linters: [kubeapilinter]
        text: field (NatsClusterSpec\.Resources|Auth\.TrustRef|LeafRemote\.\w+Ref|VolumeClaimTemplate\.Spec|(Gate|Removal|Repair)Status\.Since|RemovalScan\.Since|Examination\.StartedAt) (has a valid zero value|should have the omitempty tag)
      # Nor does it see that of api/common. An empty GroupReference means the meta group.
      - path: ^api/nats/
        linters: [kubeapilinter]
        text: (StaticAuthCallout\.Timeout|ConnectionTLS\.ClientCertificate|ClientCertificate\.SecretRef) has a valid zero value|PartialScan\.Unverified is an array
      # The same exceptions for Garage. The linter also skips embedded structs and types from other packages.
      - path: ^api/garage/
        linters: [kubeapilinter]
        text: field (GarageNodeSpec\.(Storage|External)|AdminSpec\.(Admin|Metrics)TokenSecretRef|(Network|ConnectTo)Spec\.RPCSecretRef|RemoteConnection\.AdminTokenSecretRef|GarageNodeStatus\.(Data|Metadata)Partition|GarageClusterStatus\.(Health|LayoutHistory|LastOperation)) does not allow the zero value
      - path: ^api/garage/
        linters: [kubeapilinter]
        text: field (GarageNodeSpec\.(Logging|Maintenance|ZoneFrom|PublicEndpoint)|GarageNodeStatus\.Phase|NodeStorage\.Metadata|NodeVolumeShape\.Type|LastOperation\.TriggeredAt|GarageClusterSpec\.Storage|DataPath\.Volume) (has a valid zero value|should have the omitempty tag)
      # The linter misses required fields of embedded and imported types. NATS allows a transform with either field.
      - path: ^api/nats/jetstream/
        linters: [kubeapilinter]
        text: \.(Spec|Status|ConnectionRef|StreamRef) has a valid zero value|StreamSource\.SubjectTransforms is an array
      # NATS and other operators write an empty string or 0 for a field that is not set.
      - path: ^api/nats/jetstream/
        linters: [kubeapilinter]
        text: "optionalfields: field (Placement|StreamSource|ExternalStream|SubjectTransform|Republish|\\w+Config|ConsumerLimits|BalancerSpec)\\.\\w+ has a valid zero value"
      # In a NatsCluster's spec, an empty string or object means the same as an unset field.
      - path: ^api/nats/cluster/v1beta1/(natscluster|listener)_types
        linters: [kubeapilinter]
        text: "optionalfields: .* has a valid zero value"
      # In buckets, keys, tokens and grants, an unset field means the same as its zero value unless it is a pointer.
      - path: ^api/garage/v1beta1/(garage(bucket|key|admintoken|referencegrant)|resource)_types
        linters: [kubeapilinter]
        text: "optionalfields: .* (has a valid|does not allow the) zero value|nophase: "
      # CEL rules or an embedded struct require the fields of these types. Prometheus requires none in a relabeling.
      - path: ^api/garage/
        linters: [kubeapilinter]
        text: \.(Rules|BucketPermissions|MetricRelabelings) is an array|field (GarageCluster\.Spec|ConnectToSpec\.AdminTokenSecretRef) .*zero value
      # The same for auth. An export has either a preset or a name, and observedGeneration is never zero.
      - path: ^api/nats/auth/
        linters: [kubeapilinter]
        text: \.(Spec|Status|\w+Ref|Credentials|At|ObservedGeneration) has a valid zero value|\.(Revocations|Exports) is an array
      # The same for backups, where an unset field means its zero value. A NATS source has a reference or a selector.
      # Inventory.Copies is a status field.
      - path: ^api/backup/
        linters: [kubeapilinter]
        text: "(optional|required)fields: .* has a valid zero value|(Sources\\.NATS|Inventory\\.Copies) is an array|nophase: "
      # A restore's listObjects is a pointer because its presence makes the dry run list objects.
      - path: ^api/backup/
        linters: [kubeapilinter]
        text: field HoldfastRestoreSpec\.ListObjects does not allow the zero value
      # These fields have the shapes that they have in the Gateway API and in a Service. Empty claimNames are unset.
      - path: ^api/garage/
        linters: [kubeapilinter]
        text: field (BackendReference\.(Group|Kind)|IPFamilySpec\.IPFamilyPolicy|NodeStorage\.ClaimNames) .*zero value
      # An empty verification or recovery, and an empty status, mean the same as none. The linter does not see the
      # validation of maintenance, whose type is in another package.
      - path: ^api/
        linters: [kubeapilinter]
        text: field (\w+\.(Verification|AutomaticRecovery|Maintenance)|GarageCluster\.Status) has a valid zero value
      # The linter asks for omitempty on the structs exempted above. It has no effect on a struct, and omitzero does.
      - path: ^api/
        linters: [kubeapilinter]
        text: should have the omitempty tag
        source: '^\s*\w+\s+[\w.]+\s+`json:"\w+,omitzero"'
      # The linter does not see the validation of resource requirements. Empty podDefaults mean that there were none.
      - path: ^api/garage/v1beta2/(poddefaults_types|garagecluster_status)
        linters: [kubeapilinter]
        text: PodDefaults
      # A wait always states needsUser and discards, so that a script cannot mistake a missing field for "false".
      - path: ^api/common/
        linters: [kubeapilinter]
        text: "(optional|required)fields: "
      # Existing clients of this API group read status.phase.
      - path: ^api/garage/
        linters: [kubeapilinter]
        text: "nophase: naming convention .* field (Garage(Cluster|Node)Status|FactorMigration)\\.Phase"
      # Tests need reproducible randomness.
      - path: _test\.go$
        linters: [gosec]
        text: G404
      # Table tests are as long as their cases.
      - path: _test\.go$
        linters: [funlen]
      - path: _test\.go$
        linters: [revive]
        text: file-length-limit

formatters:
  enable: [gofmt, gci, golines]
  settings:
    golines:
      max-len: 120
      tab-len: 1
      reformat-tags: false
    gci:
      sections: [standard, default, prefix(github.com/holdfast-dev/holdfast)]
  exclusions:
    generated: strict

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
