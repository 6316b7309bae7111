# Rejects foreground deletion of a GarageAdminToken that may be in use, which removes its Secret before the finalizer
# can check for GarageClusters.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: garageadmintoken-delete.garage.rajsingh.info
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [garage.rajsingh.info]
      apiVersions: ["*"]
      operations: [DELETE]
      resources: [garageadmintokens]
  variables:
  - name: finalizers
    expression: oldObject.metadata.?finalizers.orValue([])
  - name: foreground
    expression: |-
      has(request.options) && has(request.options.propagationPolicy) ? string(request.options.propagationPolicy) == 'Foreground' :
      !(has(request.options) && has(request.options.orphanDependents)) && 'foregroundDeletion' in variables.finalizers
  - name: protected
    expression: "'garageadmintoken.garage.rajsingh.info/finalizer' in variables.finalizers"
  - name: unused
    expression: oldObject.?status.?conditions.orValue([]).exists(c, c.type == 'InUse' && c.status == 'False')
  validations:
  - expression: "!variables.foreground || !variables.protected || variables.unused"
    reason: Forbidden
    message: >-
      A GarageCluster may still use this token, and foreground deletion would delete its Secret at once.
      Use background deletion, which waits until the token is unused: kubectl delete --cascade=background,
      or the Argo CD sync option PrunePropagationPolicy=background
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: garageadmintoken-delete.garage.rajsingh.info
spec:
  policyName: garageadmintoken-delete.garage.rajsingh.info
  validationActions: [Deny]
