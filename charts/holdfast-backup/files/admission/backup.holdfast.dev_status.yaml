# The status of a backup, copy or restore records the credentials to revoke. Writing it requires
# a cluster-wide permission, which no Role in a tenant's namespace can give.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: status.backup.holdfast.dev
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [backup.holdfast.dev]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [holdfastbackups/status, holdfastcopies/status, holdfastrestores/status]
  validations:
  - expression: authorizer.group(request.resource.group).resource(request.resource.resource).check('attest').allowed()
    reason: Forbidden
    message: Writing this status requires the verb attest in all namespaces, which the backup controller has.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: status.backup.holdfast.dev
spec:
  policyName: status.backup.holdfast.dev
  validationActions: [Deny]
