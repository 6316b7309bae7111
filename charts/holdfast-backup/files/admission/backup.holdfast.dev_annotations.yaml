# Generated from doc comments by `make generate`. Do not edit.
# Warns when an annotation of Holdfast's API groups is added or changed, and has no effect on the object.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: annotations.backup.holdfast.dev
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
    - apiGroups:
      - backup.holdfast.dev
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: ["*"]
  variables:
  # The annotations that users set, with their kinds (empty for all) and a pattern for their typos.
  - name: requests
    expression: |-
      dyn({
        'backup.holdfast.dev/accept-copy-loss': {'kinds': 'HoldfastBackupSchedule', 'typo': '/accept-c|opy-loss$'},
        'backup.holdfast.dev/accept-overwrite': {'kinds': 'HoldfastRestore, HoldfastCopy', 'typo': '/accept-o|verwrite$'},
        'backup.holdfast.dev/accept-run-adoption': {'kinds': 'HoldfastBackupSchedule', 'typo': '/accept-ru|-adoption$'},
        'backup.holdfast.dev/runs-jobs': {'kinds': 'ServiceAccount', 'typo': '/runs|jobs$'},
        'holdfast.dev/adopt': {'kinds': '', 'typo': '/ad|pt$'},
        'holdfast.dev/delete-data': {'kinds': 'Namespace', 'typo': '/delet|-data$'},
        'holdfast.dev/previous-cluster': {'kinds': 'GarageCluster, NatsConnection, HoldfastBackupSchedule', 'typo': '/previous|-cluster$'},
        'holdfast.dev/reclaim': {'kinds': '', 'typo': '/rec|aim$'},
        'holdfast.dev/verify': {'kinds': 'GarageCluster, NatsCluster', 'typo': '/ver|ify$'},
      })
  - name: records
    expression: |-
      [
        'backup.holdfast.dev/issued-for',
        'backup.holdfast.dev/operation',
        'backup.holdfast.dev/ran-as',
        'backup.holdfast.dev/rotation-revision',
        'backup.holdfast.dev/schedule',
        'backup.holdfast.dev/schedule-uid',
        'holdfast.dev/image-source',
        'holdfast.dev/owner',
        'holdfast.dev/owner-uid',
        'holdfast.dev/pod-defaults',
        'holdfast.dev/reclaim-policy',
        'holdfast.dev/requested',
        'holdfast.dev/requested-metadata',
        'holdfast.dev/running-access',
        'holdfast.dev/taken-over',
        'holdfast.dev/taken-over-from',
        'holdfast.dev/takeover-final',
        'holdfast.dev/unrevoked-credential',
      ]
  # The annotations that only other operators implement, with the alternative.
  - name: peers
    expression: |-
      dyn({
      })
  - name: usable
    expression: |-
      variables.requests.filter(key,
        variables.requests[key].kinds == '' || request.kind.kind in variables.requests[key].kinds.split(', '))
  - name: before
    expression: "dyn(oldObject == null ? {} : dyn(oldObject.metadata).?annotations.orValue({}))"
  - name: after
    expression: dyn(dyn(object.metadata).?annotations.orValue({}))
  - name: ignored
    expression: |-
      variables.after.filter(key,
        !(key in variables.before && variables.before[key] == variables.after[key]) &&
        key.matches('^([^/]*[.])?(rajsingh[.]info|mikluko[.]io|holdfast[.]dev)/') &&
        !(key in variables.records) && !(key in variables.usable))
  validations:
  - expression: size(variables.ignored) == 0
    message: Several annotations have no effect. See the reference of Holdfast's annotations.
    messageExpression: |-
      variables.ignored.map(key, 'The annotation ' + string(key) + ' has no effect' + (
        key in variables.peers ? '. ' + string(variables.peers[key]) :
        key in variables.requests ? ' on this kind. It belongs on: ' + string(variables.requests[key].kinds) + '.' :
        '.' + variables.usable.filter(known, key.lowerAscii().matches(variables.requests[known].typo))
          .map(known, ' Did you mean ' + string(known) + '?').join('')
      )).join(' ')
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: annotations.backup.holdfast.dev
spec:
  policyName: annotations.backup.holdfast.dev
  validationActions: [Warn]
