# Generated from doc comments by `make generate`. Do not edit.
# Warns when an annotation of Holdfast's API groups is added or changed, and has no effect on the object.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: annotations.garage.rajsingh.info
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
    - apiGroups:
      - garage.rajsingh.info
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
        'garage.rajsingh.info/accept-block-loss': {'kinds': 'GarageCluster', 'typo': '/accept-b|ock-loss$'},
        'garage.rajsingh.info/accept-bucket-loss': {'kinds': 'GarageCluster', 'typo': '/accept-bu|cket-loss$'},
        'garage.rajsingh.info/accept-data-volume-loss': {'kinds': 'GarageNode', 'typo': '/accept-data|volume-loss$'},
        'garage.rajsingh.info/accept-metadata-loss': {'kinds': 'GarageNode', 'typo': '/accept-met|adata-loss$'},
        'garage.rajsingh.info/acknowledge-lost-source': {'kinds': 'GarageNode', 'typo': '/acknowledge|lost-source$'},
        'garage.rajsingh.info/allow-missing-data': {'kinds': 'GarageCluster, GarageNode', 'typo': '/allow-mis|sing-data$'},
        'garage.rajsingh.info/connect-nodes': {'kinds': 'GarageCluster', 'typo': '/connec|-nodes$'},
        'garage.rajsingh.info/cycle': {'kinds': 'GarageNode', 'typo': '/cy|le$'},
        'garage.rajsingh.info/dismiss-lost-history': {'kinds': 'GarageCluster', 'typo': '/dismiss-lo|st-history$'},
        'garage.rajsingh.info/dismiss-lost-objects': {'kinds': 'GarageBucket', 'typo': '/dismiss-lo|st-objects$'},
        'garage.rajsingh.info/drain': {'kinds': 'GarageNode, GarageCluster', 'typo': '/dr|in$'},
        'garage.rajsingh.info/force-layout-apply': {'kinds': 'GarageCluster', 'typo': '/force-lay|out-apply$'},
        'garage.rajsingh.info/node-local-out-of-service': {'kinds': 'GarageCluster', 'typo': '/node-local-o|t-of-service$'},
        'garage.rajsingh.info/purge-cluster-layout': {'kinds': 'GarageCluster', 'typo': '/purge-clus|ter-layout$'},
        'garage.rajsingh.info/purge-cluster-layout-abort': {'kinds': 'GarageCluster', 'typo': '/purge-cluster|-layout-abort$'},
        'garage.rajsingh.info/recover-storage-rollout': {'kinds': 'GarageCluster', 'typo': '/recover-sto|age-rollout$'},
        'garage.rajsingh.info/remove-lost-role': {'kinds': 'GarageNode, GarageCluster', 'typo': '/remove-l|ost-role$'},
        'garage.rajsingh.info/repair-metadata': {'kinds': 'GarageNode', 'typo': '/repair-|etadata$'},
        'garage.rajsingh.info/replace-lost-node': {'kinds': 'GarageNode', 'typo': '/replace-|ost-node$'},
        'garage.rajsingh.info/revert-layout': {'kinds': 'GarageCluster', 'typo': '/revert|layout$'},
        'garage.rajsingh.info/scrub-command': {'kinds': 'GarageCluster', 'typo': '/scrub-|ommand$'},
        'garage.rajsingh.info/skip-dead-nodes': {'kinds': 'GarageCluster', 'typo': '/skip-de|d-nodes$'},
        'garage.rajsingh.info/trigger-repair': {'kinds': 'GarageCluster', 'typo': '/trigger|-repair$'},
        'garage.rajsingh.info/trigger-snapshot': {'kinds': 'GarageCluster', 'typo': '/trigger-|snapshot$'},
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
        'garage.rajsingh.info/admin-token-secret',
        'garage.rajsingh.info/admitted-rejoin',
        'garage.rajsingh.info/auto-node-slot',
        'garage.rajsingh.info/cluster',
        'garage.rajsingh.info/cluster-uid',
        'garage.rajsingh.info/config-hash',
        'garage.rajsingh.info/cycle-sibling',
        'garage.rajsingh.info/database-engine',
        'garage.rajsingh.info/declared-metadata',
        'garage.rajsingh.info/deletion-pending',
        'garage.rajsingh.info/disk-settings',
        'garage.rajsingh.info/disk-task',
        'garage.rajsingh.info/equivalent-revision',
        'garage.rajsingh.info/former-s3-member',
        'garage.rajsingh.info/grown-volumes',
        'garage.rajsingh.info/kubernetes-node',
        'garage.rajsingh.info/launcher',
        'garage.rajsingh.info/launcher-failed',
        'garage.rajsingh.info/listing',
        'garage.rajsingh.info/lost-node-id',
        'garage.rajsingh.info/lost-source-refused',
        'garage.rajsingh.info/node',
        'garage.rajsingh.info/node-local-capability-probe',
        'garage.rajsingh.info/node-local-pool',
        'garage.rajsingh.info/node-local-pool-recovery-node-id',
        'garage.rajsingh.info/node-local-pool-retiring',
        'garage.rajsingh.info/node-local-pool-spec',
        'garage.rajsingh.info/numbered-volumes',
        'garage.rajsingh.info/pod-spec-hash',
        'garage.rajsingh.info/predecessor',
        'garage.rajsingh.info/public-endpoint',
        'garage.rajsingh.info/requested-attributes-class',
        'garage.rajsingh.info/rollout-adoption-fence',
        'garage.rajsingh.info/s3-member',
        'garage.rajsingh.info/scale-target',
        'garage.rajsingh.info/short-rpc-timeout',
        'garage.rajsingh.info/spec-digest',
        'garage.rajsingh.info/storage-disk-layout',
        'garage.rajsingh.info/storage-group',
        'garage.rajsingh.info/tier',
        'garage.rajsingh.info/tuned-workers',
        'garage.rajsingh.info/v1beta2-gateway-tier',
        'garage.rajsingh.info/v1beta2-node-local-pools',
        'garage.rajsingh.info/v1beta2-only',
        'garage.rajsingh.info/volume-request',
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
        'garage.rajsingh.info/acknowledge-legacy-config-migration': 'Finish that migration with garage-operator, before the takeover.',
        'garage.rajsingh.info/cleanup-mpu': 'Use abortIncompleteMultipartUploadDays in spec.lifecycle.',
        'garage.rajsingh.info/cleanup-mpu-older-than': 'Use abortIncompleteMultipartUploadDays in spec.lifecycle.',
        'garage.rajsingh.info/force-delete-unrevoked-operator-tokens': 'Holdfast creates no such tokens.',
        'garage.rajsingh.info/migrate-legacy-rpc-secret': 'Finish that migration with garage-operator, before the takeover.',
        'garage.rajsingh.info/pause-reconcile': 'Set spec.maintenance.suspended.',
        'garage.rajsingh.info/purge-blocks': 'To delete the objects of a lost block permanently, run /garage block purge HASH in a Pod.',
        'garage.rajsingh.info/retry-block-resync': 'Run /garage block retry-now --all in the Pod of the node.',
        'garage.rajsingh.info/retry-migration': 'Finish that migration with garage-operator, before the takeover.',
        'garage.rajsingh.info/verify-redundancy': 'Use holdfast.dev/verify.',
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
  name: annotations.garage.rajsingh.info
spec:
  policyName: annotations.garage.rajsingh.info
  validationActions: [Warn]
