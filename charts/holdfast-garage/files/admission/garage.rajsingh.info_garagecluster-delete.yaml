# Rejects the unprepared deletion of a federated site, whose nodes store data for the other sites. The operator's
# finalizer enforces the same, also during namespace deletion.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: garagecluster-delete.garage.rajsingh.info
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [garage.rajsingh.info]
      apiVersions: [v1beta2]
      operations: [DELETE]
      resources: [garageclusters]
  matchConditions:
  - name: federated
    expression: oldObject.spec.?remoteClusters.orValue([]).exists(r, r.zone != oldObject.spec.zone)
  # An orphan deletion stops no node.
  - name: not-orphaning
    expression: "!has(request.options) || dyn(request.options).?propagationPolicy.orValue('') != 'Orphan'"
  variables:
  - name: namespaceTerminating
    expression: namespaceObject.metadata.?deletionTimestamp.hasValue()
  - name: retired
    expression: |-
      oldObject.?status.?siteRetirement.?completedAt.hasValue() &&
      oldObject.metadata.?annotations[?'garage.rajsingh.info/drain'].orValue('') == 'true'
  validations:
  - expression: has(oldObject.spec.deletionPolicy) || variables.namespaceTerminating
    reason: Forbidden
    message: >-
      This site stores data for a federation. Set spec.deletionPolicy to Drain to move the data to the other sites,
      or to Destroy to stop the nodes and leave their roles in the layout.
  - expression: oldObject.spec.?deletionPolicy.orValue('') != 'Drain' || variables.retired || variables.namespaceTerminating
    reason: Forbidden
    messageExpression: |-
      'This site may still store needed data. Retire it and wait until StorageDrainReady has reason Completed: ' +
      'kubectl annotate garagecluster ' + oldObject.metadata.name + ' -n ' + oldObject.metadata.namespace +
      ' garage.rajsingh.info/drain=true'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: garagecluster-delete.garage.rajsingh.info
spec:
  policyName: garagecluster-delete.garage.rajsingh.info
  validationActions: [Deny]
