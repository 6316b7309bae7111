# Rejects pool GarageNodes from users who could not activate a Kubernetes Node themselves. Without this policy, the
# operator still starts no Pod and assigns no role for a GarageNode on a Node that no pool selects.
# A restore tool removes the owner reference, so the annotation that the operator wrote is accepted in its place.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: garagenode-create.garage.rajsingh.info
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [garage.rajsingh.info]
      apiVersions: ["*"]
      operations: [CREATE]
      resources: [garagenodes]
  matchConditions:
  - name: pool-member
    expression: has(object.spec.nodeLocalPoolName)
  validations:
  - expression: |-
      (dyn(object.metadata).?ownerReferences.orValue([]).exists(o, o.kind == 'GarageCluster' && o.name == object.spec.clusterRef.name) ||
      object.metadata.?annotations[?'garage.rajsingh.info/spec-digest'].hasValue()) &&
      authorizer.group('').resource('nodes').check('patch').allowed()
    reason: Forbidden
    message: Only the operator creates pool members. Select the Kubernetes Node with spec.storage.nodeLocalPools instead.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: garagenode-create.garage.rajsingh.info
spec:
  policyName: garagenode-create.garage.rajsingh.info
  validationActions: [Deny]
