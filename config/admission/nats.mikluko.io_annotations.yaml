# Generated from doc comments by `make generate`. Do not edit.
# Warns when an annotation of Holdfast's API groups is added or changed, and has no effect on the object.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: annotations.nats.mikluko.io
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
    - apiGroups:
      - auth.nats.mikluko.io
      - cluster.nats.mikluko.io
      - jetstream.nats.mikluko.io
      - nats.mikluko.io
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: ["*"]
  variables:
  # The annotations that users set, with their kinds (empty for all) and a pattern for their typos.
  - name: requests
    expression: |-
      dyn({
        'auth.nats.mikluko.io/accept-history-loss': {'kinds': '', 'typo': '/accept-hi|tory-loss$'},
        'auth.nats.mikluko.io/accept-key-loss': {'kinds': 'NatsOperator, NatsSystemAccount, NatsAccount', 'typo': '/accept-|ey-loss$'},
        'auth.nats.mikluko.io/accept-revocation-loss': {'kinds': 'NatsOperator', 'typo': '/accept-revo|cation-loss$'},
        'auth.nats.mikluko.io/accept-stream-access-loss': {'kinds': 'NatsAccount', 'typo': '/accept-strea|-access-loss$'},
        'auth.nats.mikluko.io/force-unencrypted-callout': {'kinds': 'NatsAccount', 'typo': '/force-unencr|pted-callout$'},
        'backup.holdfast.dev/accept-copy-loss': {'kinds': 'HoldfastBackupSchedule', 'typo': '/accept-c|opy-loss$'},
        'backup.holdfast.dev/accept-overwrite': {'kinds': 'HoldfastRestore, HoldfastCopy', 'typo': '/accept-o|verwrite$'},
        'backup.holdfast.dev/accept-run-adoption': {'kinds': 'HoldfastBackupSchedule', 'typo': '/accept-ru|-adoption$'},
        'backup.holdfast.dev/runs-jobs': {'kinds': 'ServiceAccount', 'typo': '/runs|jobs$'},
        'cluster.nats.mikluko.io/accept-difference': {'kinds': 'NatsCluster', 'typo': '/accept-d|fference$'},
        'cluster.nats.mikluko.io/accept-earlier-scans': {'kinds': 'NatsCluster', 'typo': '/accept-ear|lier-scans$'},
        'cluster.nats.mikluko.io/accept-kept-replica': {'kinds': 'NatsCluster', 'typo': '/accept-ke|t-replica$'},
        'cluster.nats.mikluko.io/accept-meta-group-change': {'kinds': 'NatsCluster', 'typo': '/accept-meta-|group-change$'},
        'cluster.nats.mikluko.io/accept-repair-step': {'kinds': 'NatsCluster', 'typo': '/accept-re|pair-step$'},
        'cluster.nats.mikluko.io/accept-restart-loss': {'kinds': 'NatsCluster', 'typo': '/accept-re|tart-loss$'},
        'cluster.nats.mikluko.io/accept-server-loss': {'kinds': 'NatsCluster', 'typo': '/accept-se|rver-loss$'},
        'cluster.nats.mikluko.io/dismiss-lost-messages': {'kinds': 'NatsCluster', 'typo': '/dismiss-lo|t-messages$'},
        'cluster.nats.mikluko.io/force-delete': {'kinds': 'NatsCluster', 'typo': '/force-|delete$'},
        'cluster.nats.mikluko.io/force-step': {'kinds': 'NatsCluster', 'typo': '/force|-step$'},
        'cluster.nats.mikluko.io/gateway-ca': {'kinds': 'NatsCluster', 'typo': '/gatew|ay-ca$'},
        'cluster.nats.mikluko.io/repair-server': {'kinds': 'NatsCluster', 'typo': '/repair|server$'},
        'cluster.nats.mikluko.io/replace-server': {'kinds': 'NatsCluster', 'typo': '/replace|-server$'},
        'holdfast.dev/adopt': {'kinds': '', 'typo': '/ad|pt$'},
        'holdfast.dev/delete-data': {'kinds': 'Namespace', 'typo': '/delet|-data$'},
        'holdfast.dev/previous-cluster': {'kinds': 'GarageCluster, NatsConnection, HoldfastBackupSchedule', 'typo': '/previous|-cluster$'},
        'holdfast.dev/reclaim': {'kinds': '', 'typo': '/rec|aim$'},
        'holdfast.dev/verify': {'kinds': 'GarageCluster, NatsCluster', 'typo': '/ver|ify$'},
        'jetstream.nats.mikluko.io/accept-lagging-replicas': {'kinds': 'NatsStream, NatsKeyValue, NatsObjectStore, NatsConsumer', 'typo': '/accept-lagg|ng-replicas$'},
        'jetstream.nats.mikluko.io/accept-message-loss': {'kinds': 'NatsConsumer', 'typo': '/accept-me|sage-loss$'},
        'jetstream.nats.mikluko.io/accept-mirror-lag': {'kinds': 'NatsStream, NatsKeyValue', 'typo': '/accept-m|rror-lag$'},
        'jetstream.nats.mikluko.io/accept-stream-loss': {'kinds': 'NatsStream, NatsKeyValue, NatsObjectStore', 'typo': '/accept-st|ream-loss$'},
        'jetstream.nats.mikluko.io/released': {'kinds': 'NatsConnection', 'typo': '/rele|ased$'},
        'nats.mikluko.io/accept-unverified-replicas': {'kinds': 'NatsCluster, NatsStream, NatsKeyValue, NatsObjectStore, NatsClusterEvacuation', 'typo': '/accept-unveri|fied-replicas$'},
      })
  - name: records
    expression: |-
      [
        'auth.nats.mikluko.io/deletion-pending',
        'auth.nats.mikluko.io/generated-by',
        'auth.nats.mikluko.io/generated-for',
        'auth.nats.mikluko.io/secret-uid',
        'backup.holdfast.dev/issued-for',
        'backup.holdfast.dev/operation',
        'backup.holdfast.dev/ran-as',
        'backup.holdfast.dev/rotation-revision',
        'backup.holdfast.dev/schedule',
        'backup.holdfast.dev/schedule-uid',
        'cluster.nats.mikluko.io/auth-callout',
        'cluster.nats.mikluko.io/client-certificate',
        'cluster.nats.mikluko.io/client-certificate-ends',
        'cluster.nats.mikluko.io/cluster',
        'cluster.nats.mikluko.io/config-apply',
        'cluster.nats.mikluko.io/config-revision',
        'cluster.nats.mikluko.io/deletion-pending',
        'cluster.nats.mikluko.io/downgraded-from',
        'cluster.nats.mikluko.io/encryption-key',
        'cluster.nats.mikluko.io/equivalent-class',
        'cluster.nats.mikluko.io/fence',
        'cluster.nats.mikluko.io/history',
        'cluster.nats.mikluko.io/leaf-remotes',
        'cluster.nats.mikluko.io/logins-checked',
        'cluster.nats.mikluko.io/predecessor',
        'cluster.nats.mikluko.io/predecessor-resolver',
        'cluster.nats.mikluko.io/preloads',
        'cluster.nats.mikluko.io/recovery-restart',
        'cluster.nats.mikluko.io/reload-since',
        'cluster.nats.mikluko.io/restart-pod',
        'cluster.nats.mikluko.io/restart-reason',
        'cluster.nats.mikluko.io/retired-disks',
        'cluster.nats.mikluko.io/route-authorities',
        'cluster.nats.mikluko.io/route-certificate',
        'cluster.nats.mikluko.io/route-certificate-ends',
        'cluster.nats.mikluko.io/route-trust',
        'cluster.nats.mikluko.io/server',
        'cluster.nats.mikluko.io/spec-digest',
        'cluster.nats.mikluko.io/standalone',
        'cluster.nats.mikluko.io/static-auth',
        'cluster.nats.mikluko.io/system-account',
        'cluster.nats.mikluko.io/system-user',
        'cluster.nats.mikluko.io/template-keys',
        'cluster.nats.mikluko.io/volume-version',
        'cluster.nats.mikluko.io/withdrawn-remotes',
        'cluster.nats.mikluko.io/zone',
        'cluster.nats.mikluko.io/zone-label',
        'cluster.nats.mikluko.io/zone-spread',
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
        'jetstream.nats.mikluko.io/deletion-pending',
        'jetstream.nats.mikluko.io/had-messages',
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
  name: annotations.nats.mikluko.io
spec:
  policyName: annotations.nats.mikluko.io
  validationActions: [Warn]
