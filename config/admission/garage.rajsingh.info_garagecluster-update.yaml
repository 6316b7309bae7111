# Rejects other spec changes in the same update as a scale-down or a drain cancellation, because a drain requires
# every node to run the current spec. The CRD's rules check the replica count itself, including through the scale
# subresource. Without this policy, the operator delays the drain until the rollout is complete.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: garagecluster-update.garage.rajsingh.info
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [garage.rajsingh.info]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [garageclusters]
  matchConditions:
  - name: not-a-management-handle
    expression: has(object.spec.storage) && has(oldObject.spec.storage)
  variables:
  - name: draining
    expression: has(oldObject.status) && has(oldObject.status.storageDrain)
  - name: fewer
    expression: object.spec.storage.replicas < oldObject.spec.storage.replicas
  - name: others
    expression: |-
      (dyn(object.spec).map(k, k) + dyn(oldObject.spec).map(k, k)).filter(k, k != 'storage' && dyn(object.spec)[?k] != dyn(oldObject.spec)[?k]) +
      (dyn(object.spec.storage).map(k, k) + dyn(oldObject.spec.storage).map(k, k)).filter(k, k != 'replicas' &&
      dyn(object.spec.storage)[?k] != dyn(oldObject.spec.storage)[?k]).map(k, 'storage.' + k)
  - name: converged
    expression: |-
      !has(oldObject.status) || !has(oldObject.status.layoutVersion) || has(oldObject.status.conditions) && oldObject.status.conditions.exists(c,
      c.type == 'StorageRolloutReady' && c.status == 'True' && c.?observedGeneration.orValue(0) == oldObject.metadata.generation)
  validations:
  - expression: "!variables.draining && !variables.fewer || variables.others.size() == 0"
    reason: Forbidden
    messageExpression: |-
      'spec.' + variables.others[0] + ' cannot change ' + (variables.draining ?
      'while ' + oldObject.status.storageDrain.garageNodeName + ' is draining' : 'together with a scale-down') +
      '. Apply that change before or after the drain.'
  - expression: "!variables.fewer || variables.converged"
    reason: Forbidden
    message: >-
      storage.replicas cannot decrease until the previous spec change has rolled out.
      Wait until StorageRolloutReady is True for the current generation.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: garagecluster-update.garage.rajsingh.info
spec:
  policyName: garagecluster-update.garage.rajsingh.info
  validationActions: [Deny]
