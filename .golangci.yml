# The budgets, the import rules and the API rules of docs/architecture.md. `make lint` runs this in every module.
version: "2"

linters:
  default: none
  enable:
    # Sizes.
    - funlen
    - gocyclo
    - revive
    # Who may import and call what.
    - depguard
    - forbidigo
    - importas
    # The API's types.
    - kubeapilinter
    # Errors and contexts.
    - bodyclose
    - errcheck
    - errname
    - errorlint
    - fatcontext
    - nilerr
    # What is wrong, or does nothing.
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
      lines: 60
      statements: -1
    gocyclo:
      # Reported when above.
      min-complexity: 12
    revive:
      rules:
        - name: file-length-limit
          arguments: [{ max: 400 }]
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
            # The group whose kinds and value types all controllers of a service share.
            - github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1
            # The version that a group's kinds are stored in, whose value types its other versions borrow.
            - github.com/holdfast-dev/holdfast/api/garage/v1beta2
        kit:
          list-mode: lax
          files: ["**/internal/kit/**/*.go"]
          deny:
            - { pkg: github.com/holdfast-dev/holdfast/internal/nats, desc: "the kit serves every service and knows none" }
            - { pkg: github.com/holdfast-dev/holdfast/internal/garage, desc: "the kit serves every service and knows none" }
            - { pkg: github.com/holdfast-dev/holdfast/api, desc: "the kit serves every service and knows none" }
        product:
          list-mode: lax
          files: ["**/internal/**/*.go", "**/cmd/*-controller/*.go", "!$test", "!**/test/**"]
          deny:
            - { pkg: github.com/holdfast-dev/holdfast/test, desc: "what is shipped imports nothing that is for tests" }
            - { pkg: github.com/holdfast-dev/holdfast/tools, desc: "what is shipped imports nothing that is for tests" }
        everywhere:
          list-mode: lax
          files: ["$all"]
          deny:
            - { pkg: github.com/onsi/ginkgo, desc: "tests are of the standard library's testing" }
            - { pkg: github.com/stretchr/testify, desc: "compare with go-cmp" }
            - { pkg: github.com/pkg/errors, desc: "errors and fmt wrap" }
            - { pkg: k8s.io/utils/pointer, desc: "new(value) makes a pointer" }
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.Sleep$
          pkg: ^time$
          msg: "a sleep is not a wait: wait for the fact, or for the context's end"
        - pattern: ^print(ln)?$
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
    # An error of closing what was only read, or of printing, has nobody to tell.
    presets: [std-error-handling]
    rules:
      # The API rules are for the API.
      - path-except: ^api/
        linters: [kubeapilinter]
      # Optional structs that say by being there that a feature is on, or that something goes on: pointers.
      - path: ^api/
        linters: [kubeapilinter]
        text: field (NatsClusterSpec\.(TLS|Auth)|Auth\.SystemCredentials|NatsClusterStatus\.(Rollout|JetStream)|RolloutStatus\.Gate) does not allow the zero value
      # Types of Kubernetes, whose own validation the linter does not know.
      - path: ^api/
        linters: [kubeapilinter]
        text: field (NatsClusterSpec\.Resources|Auth\.TrustRef|VolumeClaimTemplate\.Spec|GateStatus\.Since) (has a valid zero value|should have the omitempty tag)
      # The same of Garage's kinds. Embedded structs and types of another package are not looked into, either.
      - path: ^api/garage/
        linters: [kubeapilinter]
        text: field (GarageNodeSpec\.(Storage|External)|AdminSpec\.(Admin|Metrics)TokenSecretRef|NetworkSpec\.RPCSecretRef|GarageNodeStatus\.(Data|Metadata)Partition|GarageClusterStatus\.(Health|LayoutHistory|LastOperation)) does not allow the zero value
      - path: ^api/garage/
        linters: [kubeapilinter]
        text: field (GarageNodeSpec\.(Logging|Maintenance)|GarageNodeStatus\.Phase|NodeStorage\.Metadata|NodeVolumeShape\.Type|LastOperation\.TriggeredAt|GarageClusterSpec\.Storage|DataPath\.Volume) (has a valid zero value|should have the omitempty tag)
      # The published kinds have it.
      - path: ^api/garage/
        linters: [kubeapilinter]
        text: "nophase: naming convention .* field Garage(Cluster|Node)Status\\.Phase"
      # A test's chance has to be the same every time.
      - path: _test\.go$
        linters: [gosec]
        text: G404
      # The budgets of tests are in test/repocheck: 1,000 lines a file, and tables are as long as their cases.
      - path: _test\.go$
        linters: [funlen]
      - path: _test\.go$
        linters: [revive]
        text: file-length-limit

formatters:
  enable: [gofmt, gci]
  settings:
    gci:
      sections: [standard, default, prefix(github.com/holdfast-dev/holdfast)]
  exclusions:
    generated: strict

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
