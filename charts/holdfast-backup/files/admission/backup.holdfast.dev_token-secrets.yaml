# Prevents the backup controller from using Secrets to obtain Kubernetes credentials. Kubernetes fills a Secret
# of the first type with the token of any ServiceAccount in its namespace, and accepts the second type as a login.
# A controller is recognized as a ServiceAccount that may update the status of its kinds, whatever its release is named.
# A ServiceAccount that may request tokens anyway, such as a cluster administrator's, is not affected.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: token-secrets.backup.holdfast.dev
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE, UPDATE]
      resources: [secrets]
  matchConditions:
  - name: token
    expression: |-
      has(object.type) && object.type in ['kubernetes.io/service-account-token', 'bootstrap.kubernetes.io/token']
  - name: service-account
    expression: request.userInfo.username.startsWith('system:serviceaccount:')
  # The garbage collector has the same permissions, and must be able to remove finalizers and owner references.
  - name: content
    expression: |-
      oldObject == null || object.?data.orValue({}) != oldObject.?data.orValue({}) ||
        object.metadata.?annotations.orValue({}) != oldObject.metadata.?annotations.orValue({})
  variables:
  - name: isController
    expression: |-
      authorizer.group('backup.holdfast.dev').resource('holdfastbackups').subresource('status')
        .namespace(request.namespace).check('update').allowed()
  - name: mayRequestTokens
    expression: |-
      authorizer.group('').resource('serviceaccounts').subresource('token')
        .namespace(request.namespace).check('create').allowed()
  validations:
  - expression: "!variables.isController || variables.mayRequestTokens"
    reason: Forbidden
    message: >-
      A ServiceAccount with the permissions of a Holdfast controller cannot create or edit Kubernetes token Secrets.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: token-secrets.backup.holdfast.dev
spec:
  policyName: token-secrets.backup.holdfast.dev
  validationActions: [Deny]
