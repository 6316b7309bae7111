# Keeps a tenant's key from outliving its GarageKey, after which the operator could not revoke its permissions. The
# operator and cluster administrators are recognized by the cluster-wide verb attest, which no Role can give.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: garagekey-retain.garage.rajsingh.info
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [garage.rajsingh.info]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [garagekeys]
  matchConditions:
  - name: tenant
    expression: dyn(object.spec.clusterRef)[?'namespace'].orValue(request.namespace) != request.namespace
  variables:
  - name: finalizer
    expression: "'garagekey.garage.rajsingh.info/finalizer'"
  - name: removesFinalizer
    expression: |-
      oldObject != null && variables.finalizer in dyn(oldObject.metadata).?finalizers.orValue([]) &&
      !(variables.finalizer in dyn(object.metadata).?finalizers.orValue([]))
  - name: setsRetain
    expression: |-
      object.spec.?deletionPolicy.orValue('') == 'Retain' &&
      (oldObject == null || oldObject.spec.?deletionPolicy.orValue('') != 'Retain')
  validations:
  - expression: |-
      !variables.removesFinalizer && !variables.setsRetain ||
      authorizer.group('garage.rajsingh.info').resource('garagekeys').check('attest').allowed()
    reason: Forbidden
    message: >-
      A key in another namespace's GarageCluster must be deleted with its GarageKey. Only an administrator with the
      verb attest in all namespaces can set deletionPolicy to Retain or remove the finalizer.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: garagekey-retain.garage.rajsingh.info
spec:
  policyName: garagekey-retain.garage.rajsingh.info
  validationActions: [Deny]
