# Rejects other spec changes in the same update as a removal of members, because a drain requires every node to run
# the current spec. The CRD's rules check the replica count itself, including through the scale subresource. An edit
# that returns to status.readyMembership is exempt, so that a failed change can be reverted in one step.
# Without this policy, the operator delays the drain until the rollout is complete and the cluster is healthy.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: garagecluster-update.garage.rajsingh.info
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [garage.rajsingh.info]
      apiVersions: [v1beta2] # the API server converts v1beta1 requests
      operations: [UPDATE]
      resources: [garageclusters]
  matchConditions:
  - name: not-a-management-handle
    expression: has(object.spec.storage) && has(oldObject.spec.storage)
  variables:
  - name: draining
    expression: has(oldObject.status) && has(oldObject.status.storageDrain)
  - name: pools
    expression: dyn(object.spec.storage).?nodeLocalPools.orValue([])
  - name: oldPools
    expression: dyn(oldObject.spec.storage).?nodeLocalPools.orValue([])
  - name: hasLayout
    expression: has(oldObject.status) && has(oldObject.status.layoutVersion)
  - name: reverts
    expression: |-
      oldObject.?status.?readyMembership.hasValue() &&
      object.spec.storage.replicas >= oldObject.status.readyMembership.replicas &&
      dyn(oldObject.status.readyMembership).?nodeLocalPools.orValue([]).all(o,
      variables.pools.exists(p, p.name == o.name && dyn(p.selector).?matchLabels.orValue({}) == dyn(o.selector).?matchLabels.orValue({}) &&
      dyn(p.selector).?matchExpressions.orValue([]).map(e, [e.key, e.operator, e.?values.orValue([])]) ==
      dyn(o.selector).?matchExpressions.orValue([]).map(e, [e.key, e.operator, e.?values.orValue([])])))
  - name: fewer
    expression: object.spec.storage.replicas < oldObject.spec.storage.replicas && !variables.reverts
  - name: healthy
    expression: oldObject.?status.?health.?healthy.orValue(false)
  - name: recovering
    expression: oldObject.?status.?lostNodes.orValue([]).exists(n, n.step != 'Completed')
  - name: removedPools
    expression: variables.oldPools.filter(o, variables.hasLayout && !variables.pools.exists(p, p.name == o.name))
  - name: unselects
    expression: |-
      variables.hasLayout && !variables.reverts &&
      variables.oldPools.exists(o, !variables.pools.exists(p, p.name == o.name && p.selector == o.selector))
  - name: others
    expression: |-
      (dyn(object.spec).map(k, k) + dyn(oldObject.spec).map(k, k)).filter(k, !(k in ['storage', 'remoteClusters', 'deletionPolicy']) && dyn(object.spec)[?k] != dyn(oldObject.spec)[?k]) +
      (dyn(object.spec.storage).map(k, k) + dyn(oldObject.spec.storage).map(k, k)).filter(k, k != 'replicas' && k != 'nodeLocalPools' &&
      dyn(object.spec.storage)[?k] != dyn(oldObject.spec.storage)[?k]).map(k, 'storage.' + k) +
      variables.pools.filter(p, variables.oldPools.exists(o, o.name == p.name &&
      (p.map(k, k) + o.map(k, k)).exists(k, k != 'selector' && p[?k] != o[?k]))).map(p, 'storage.nodeLocalPools[' + p.name + ']')
  - name: converged
    expression: |-
      !has(oldObject.status) || !has(oldObject.status.layoutVersion) || has(oldObject.status.conditions) && oldObject.status.conditions.exists(c,
      c.type == 'StorageRolloutReady' && c.status == 'True' && c.?observedGeneration.orValue(0) == oldObject.metadata.generation)
  validations:
  # The manifests of a federation differ only in the zone, so one is easily applied at the wrong site.
  - expression: |-
      object.spec.?zone == oldObject.spec.?zone ||
      !oldObject.?status.?remoteClusters.orValue([]).exists(r, r.?zone == object.spec.?zone && r.?nodes.orValue(0) > 0)
    reason: Forbidden
    message: >-
      spec.zone is the zone of another site, so Garage would no longer spread replicas across the two.
      Check that this manifest is for this site. To take over the zone, first remove it from spec.remoteClusters.
  # Without this rule, the operator keeps the previous factor until the change is confirmed.
  - expression: |-
      object.spec.replication.factor in [oldObject.spec.replication.factor, oldObject.?status.?replicationFactor.orValue(object.spec.replication.factor)] ||
      ['', ',force'].exists(suffix, object.metadata.?annotations[?'garage.rajsingh.info/purge-cluster-layout'].orValue('') ==
      'factor=' + string(object.spec.replication.factor) + suffix)
    reason: Forbidden
    messageExpression: |-
      'Changing replication.factor stops all nodes. To accept the downtime, set the annotation ' +
      'garage.rajsingh.info/purge-cluster-layout to factor=' + string(object.spec.replication.factor)
  - expression: "!variables.fewer || variables.others.size() == 0"
    reason: Forbidden
    messageExpression: |-
      'spec.' + variables.others[0] + ' cannot change together with a scale-down. Apply that change first.'
  - expression: "!variables.fewer || variables.draining || variables.converged"
    reason: Forbidden
    message: >-
      storage.replicas cannot decrease until the previous spec change has rolled out.
      Wait until StorageRolloutReady is True for the current generation.
  - expression: "!variables.unselects || variables.others.size() == 0"
    reason: Forbidden
    messageExpression: |-
      'spec.' + variables.others[0] + ' cannot change together with a pool selector or the removal of a pool. Apply that change first.'
  - expression: |-
      !variables.unselects || variables.draining || variables.recovering || variables.converged || oldObject.status.?conditions.orValue([]).exists(c,
      c.type == 'StorageRolloutReady' && c.reason == 'Initializing' || c.type == 'Ready' && c.reason == 'ReconcileFailed')
    reason: Forbidden
    message: >-
      A pool cannot be removed or change its selector until the previous spec change has rolled out.
      Wait until StorageRolloutReady is True for the current generation.
  - expression: |-
      variables.removedPools.size() == 0 || variables.reverts ||
      object.spec.replication.consistencyMode == 'consistent' && variables.healthy
    reason: Forbidden
    message: A pool can be removed only when status.health.healthy is true and replication.consistencyMode is consistent.
  # A selector may have to change to cancel a drain, to replace a lost member, or to find the members of a recreated
  # cluster, which has not been Ready yet.
  - expression: |-
      !variables.unselects || variables.healthy || variables.draining || variables.recovering ||
      !has(oldObject.status.readyMembership)
    reason: Forbidden
    message: >-
      A pool can change its selector only when status.health.healthy is true. Repair the member that is down, declare
      it lost, or restore the selectors in status.readyMembership. Labels on Nodes can change at any time.
  # The selectors overlap for certain if they are equal, or if one only adds requirements to the other's labels.
  - expression: |-
      !variables.removedPools.exists(o, variables.pools.exists(p, !variables.oldPools.exists(q, q.name == p.name) &&
      (p.selector == o.selector || [[p, o], [o, p]].exists(pair,
      pair[0].selector.?matchExpressions.orValue([]).size() == 0 && pair[0].selector.matchLabels.all(k,
      pair[1].selector.?matchLabels.orValue({})[?k] == pair[0].selector.matchLabels[?k]) ||
      (pair[0].?dataPaths.orValue([]) + [pair[0].metadata, pair[0].?data.orValue(pair[0].metadata)]).exists(a,
      (pair[1].?dataPaths.orValue([]) + [pair[1].metadata, pair[1].?data.orValue(pair[1].metadata)]).exists(b,
      (a.hostPath + '/').startsWith(b.hostPath + '/')))))))
    reason: Forbidden
    message: >-
      A pool cannot be renamed, or replaced by one with overlapping Nodes or directories, in one update.
      Remove it, wait until it is drained, and then add the new pool.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: garagecluster-update.garage.rajsingh.info
spec:
  policyName: garagecluster-update.garage.rajsingh.info
  validationActions: [Deny]
