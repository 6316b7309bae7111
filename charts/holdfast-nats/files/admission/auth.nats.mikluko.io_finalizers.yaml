# Prevents a tenant from removing the auth controller's finalizers, which would delete a NatsUser or NatsAccount without
# revoking its access. The controller and cluster administrators are recognized by the cluster-wide verb attest.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: finalizers.auth.nats.mikluko.io
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [auth.nats.mikluko.io]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [natsaccounts, natsusers]
  variables:
  - name: removed
    expression: |-
      ['auth.nats.mikluko.io/revoke', 'auth.nats.mikluko.io/delete'].exists(name,
        name in oldObject.metadata.?finalizers.orValue([]) && !(name in object.metadata.?finalizers.orValue([])))
  validations:
  - expression: |-
      !variables.removed ||
      authorizer.group(request.resource.group).resource(request.resource.resource).check('attest').allowed()
    reason: Forbidden
    message: >-
      Removing this finalizer would skip the revocation, so it requires the verb attest in all namespaces.
      If a deletion is blocked, see the Ready condition. To edit the object, use kubectl apply instead of replace.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: finalizers.auth.nats.mikluko.io
spec:
  policyName: finalizers.auth.nats.mikluko.io
  validationActions: [Deny]
