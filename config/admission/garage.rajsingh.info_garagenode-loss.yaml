# Checks the annotations that declare a node or its data lost. Without this policy, the operator ignores an invalid
# acknowledgement, and continues an accepted one even if its annotation is removed.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: garagenode-loss.garage.rajsingh.info
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [garage.rajsingh.info]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [garagenodes]
  variables:
  - name: id
    expression: oldObject.?status.?nodeId.orValue(oldObject.spec.?nodeId.orValue('')).lowerAscii()
  - name: annotations
    expression: object.metadata.?annotations.orValue({})
  - name: lost
    expression: "'garage.rajsingh.info/acknowledge-lost-source'"
  - name: changed
    expression: |-
      [variables.lost, 'garage.rajsingh.info/remove-lost-role', 'garage.rajsingh.info/accept-data-volume-loss']
      .filter(k, variables.annotations[?k] != oldObject.metadata.?annotations[?k])
  - name: added
    expression: variables.changed.filter(k, k in variables.annotations)
  - name: accepted
    expression: |-
      oldObject.?status.?conditions.orValue([]).exists(c, c.type == 'DrainPrepared' &&
      c.reason in ['ReplacingLostNode', 'WaitingForReplacement', 'PreparedForDeletion'])
  validations:
  - expression: variables.added.all(k, variables.annotations[k].lowerAscii() == variables.id)
    reason: Forbidden
    messageExpression: "'To confirm a loss, set the annotation to the node ID: ' + variables.id"
  - expression: |-
      !(variables.lost in variables.added) || variables.annotations[?'garage.rajsingh.info/drain'].orValue('') == 'true'
    reason: Forbidden
    message: acknowledge-lost-source also requires the annotation garage.rajsingh.info/drain=true.
  - expression: "!(variables.lost in variables.changed) || variables.lost in variables.added || !variables.accepted"
    reason: Forbidden
    message: acknowledge-lost-source cannot be removed, because the operator has already stopped the node.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: garagenode-loss.garage.rajsingh.info
spec:
  policyName: garagenode-loss.garage.rajsingh.info
  validationActions: [Deny]
