# The status of a GarageBucket or GarageKey records what to revoke, and reserves hostnames. Writing it requires
# a cluster-wide permission, which no Role in a tenant's namespace can give.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: status.garage.rajsingh.info
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [garage.rajsingh.info]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [garagebuckets/status, garagekeys/status]
  validations:
  - expression: authorizer.group(request.resource.group).resource(request.resource.resource).check('attest').allowed()
    reason: Forbidden
    message: Writing this status requires the verb attest in all namespaces, which the operator has.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: status.garage.rajsingh.info
spec:
  policyName: status.garage.rajsingh.info
  validationActions: [Deny]
