# Explains why the deletion of a user's GarageNode is accepted but does not finish. It rejects nothing.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: garagenode-delete-warning.garage.rajsingh.info
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
    - apiGroups: [garage.rajsingh.info]
      apiVersions: ["*"]
      operations: [DELETE]
      resources: [garagenodes]
  matchConditions:
  - name: storage-member
    expression: "!oldObject.spec.?gateway.orValue(false) && oldObject.?status.?inLayout.orValue(false)"
  - name: created-by-a-user
    expression: "!dyn(oldObject.metadata).?ownerReferences.orValue([]).exists(o, o.kind == 'GarageCluster')"
  - name: not-orphaning
    expression: "!has(request.options) || dyn(request.options).?propagationPolicy.orValue('') != 'Orphan'"
  validations:
  - expression: oldObject.?status.?teardownSince.hasValue() || namespaceObject.metadata.?deletionTimestamp.hasValue()
    messageExpression: |-
      'GarageNode ' + oldObject.metadata.name + ' keeps running until it is drained or its GarageCluster is deleted. ' +
      'See its DrainPrepared condition.'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: garagenode-delete-warning.garage.rajsingh.info
spec:
  policyName: garagenode-delete-warning.garage.rajsingh.info
  validationActions: [Warn]
