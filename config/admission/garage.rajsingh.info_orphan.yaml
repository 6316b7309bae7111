# Rejects orphan deletion of a GarageCluster or GarageNode. A recreated object does not adopt the orphans, so they would
# run unmanaged. Without this policy, the operator leaves the Pods and PVCs in place.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: orphan.garage.rajsingh.info
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [garage.rajsingh.info]
      apiVersions: [v1beta2]
      operations: [DELETE]
      resources: [garageclusters]
    - apiGroups: [garage.rajsingh.info]
      apiVersions: [v1beta1]
      operations: [DELETE]
      resources: [garagenodes]
  matchConditions:
  - name: runs-pods
    expression: "['storage', 'gateway', 'nodeLocalPoolName'].exists(field, field in dyn(oldObject.spec))"
  variables:
  - name: options
    expression: "has(request.options) ? dyn(request.options) : dyn({})"
  - name: orphans
    expression: |-
      has(variables.options.propagationPolicy) ? variables.options.propagationPolicy == 'Orphan' :
      has(variables.options.orphanDependents) ? variables.options.orphanDependents == true :
      'orphan' in dyn(oldObject.metadata).?finalizers.orValue([])
  validations:
  - expression: "!variables.orphans"
    reason: Forbidden
    messageExpression: |-
      'Orphan deletion would leave the Pods of ' + oldObject.metadata.name + ' unmanaged, and a recreated object ' +
      'would not adopt them. To keep the data, make sure that the pvcRetentionPolicy of the GarageCluster is Retain, ' +
      'and then delete without --cascade=orphan.'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: orphan.garage.rajsingh.info
spec:
  policyName: orphan.garage.rajsingh.info
  validationActions: [Deny]
