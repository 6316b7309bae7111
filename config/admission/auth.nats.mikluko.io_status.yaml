# The status of a NatsUser or NatsAccount journals revocations, which the controller cannot refuse. Writing it requires
# a cluster-wide permission, which no Role in a tenant's namespace can give.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: status.auth.nats.mikluko.io
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [auth.nats.mikluko.io]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [natsaccounts/status, natsusers/status]
  validations:
  - expression: authorizer.group(request.resource.group).resource(request.resource.resource).check('attest').allowed()
    reason: Forbidden
    message: Writing this status requires the verb attest in all namespaces, which the auth controller has.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: status.auth.nats.mikluko.io
spec:
  policyName: status.auth.nats.mikluko.io
  validationActions: [Deny]
