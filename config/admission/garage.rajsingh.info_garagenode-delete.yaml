# Rejects deletion of a GarageNode that has not been drained. A policy sees only the deleted object, so the operator's
# finalizer checks again against the live Garage cluster.
#
# Two deletions are left to the finalizer, because they stop nothing. A user's node is often deleted just before its
# GarageCluster, and an orphan deletion leaves the StatefulSet for a recreated node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: garagenode-delete.garage.rajsingh.info
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [garage.rajsingh.info]
      apiVersions: ["*"]
      operations: [DELETE]
      resources: [garagenodes]
  matchConditions:
  - name: not-a-gateway
    expression: "!oldObject.spec.?gateway.orValue(false)"
  variables:
  - name: id
    expression: |-
      oldObject.?status.?nodeId.orValue(oldObject.spec.?nodeId.orValue(dyn(oldObject.metadata).uid)).lowerAscii()
  - name: neverInLayout
    expression: "!oldObject.?status.?everInLayout.orValue(false) && !oldObject.?status.?inLayout.orValue(false)"
  - name: drained
    expression: |-
      has(oldObject.status) && has(oldObject.status.drainProof) && oldObject.status.drainProof.nodeId ==
      (has(oldObject.status.nodeId) ? oldObject.status.nodeId : has(oldObject.spec.nodeId) ? oldObject.spec.nodeId.lowerAscii() : '') &&
      !oldObject.?status.?inLayout.orValue(false) &&
      oldObject.status.drainProof.?podUid.orValue('') == oldObject.status.?observedPodUid.orValue('')
  - name: dataLossAccepted
    expression: |-
      !oldObject.?status.?inLayout.orValue(false) &&
      oldObject.metadata.?annotations[?'garage.rajsingh.info/allow-missing-data'].orValue('').lowerAscii() ==
      variables.id
  - name: replacedAsLost
    expression: |-
      oldObject.metadata.?annotations[?'garage.rajsingh.info/acknowledge-lost-source'].orValue('')
      .trim().lowerAscii() == variables.id &&
      !oldObject.?status.?connected.orValue(false) &&
      oldObject.?status.?conditions.orValue([]).exists(c, c.type == 'DrainPrepared' &&
      c.reason in ['PreparedForDeletion', 'WaitingForReplacement'])
  - name: teardown
    expression: oldObject.?status.?teardownSince.hasValue()
  - name: namespaceTerminating
    expression: namespaceObject.metadata.?deletionTimestamp.hasValue()
  - name: options
    expression: "has(request.options) ? dyn(request.options) : dyn({})"
  - name: propagation
    expression: |-
      has(variables.options.propagationPolicy) ? variables.options.propagationPolicy :
      has(variables.options.orphanDependents) && variables.options.orphanDependents == true ? 'Orphan' :
      'foregroundDeletion' in dyn(oldObject.metadata).?finalizers.orValue([]) ? 'Foreground' : 'Background'
  - name: keepsRunning
    expression: |-
      'garagenode.garage.rajsingh.info/finalizer' in dyn(oldObject.metadata).?finalizers.orValue([]) &&
      (variables.propagation == 'Orphan' && has(oldObject.spec.storage) ||
      (variables.propagation != 'Foreground' || has(oldObject.spec.external)) &&
      !dyn(oldObject.metadata).?ownerReferences.orValue([]).exists(o, o.kind == 'GarageCluster'))
  validations:
  - expression: |-
      variables.neverInLayout || variables.drained || variables.dataLossAccepted ||
      variables.replacedAsLost || variables.teardown || variables.namespaceTerminating || variables.keepsRunning
    reason: Forbidden
    messageExpression: |-
      'GarageNode ' + oldObject.metadata.name + ' has had a layout role and may still store needed data. ' +
      'Drain it and wait for DrainPrepared=True: kubectl annotate garagenode ' + oldObject.metadata.name +
      ' -n ' + oldObject.metadata.namespace + ' garage.rajsingh.info/drain=true'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: garagenode-delete.garage.rajsingh.info
spec:
  policyName: garagenode-delete.garage.rajsingh.info
  validationActions: [Deny]
