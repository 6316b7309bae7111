# The namespace guard: rejects the deletion of a namespace that has the volumes of NATS servers, unless the namespace
# has the annotation holdfast.dev/delete-data with its name. The API server evaluates it for each PVC in that namespace.
#
# Once no binding has PVCs as its parameters, the API server stops updating its list of them until it restarts
# (https://github.com/kubernetes/kubernetes/issues/130887). An uninstall therefore keeps both objects.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: namespace-delete.nats.mikluko.io
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: v1, kind: PersistentVolumeClaim}
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [DELETE]
      resources: [namespaces]
  variables:
  - name: allowAll
    expression: "false" # policies.allowNamespaceDeletion
  - name: name
    expression: oldObject.metadata.name
  - name: cluster
    expression: params.metadata.?labels[?'cluster.nats.mikluko.io/cluster'].orValue('')
  # A restored PVC may have lost the label, but not the record.
  - name: hasData
    expression: variables.cluster != '' || params.metadata.?annotations[?'cluster.nats.mikluko.io/history'].hasValue()
  - name: consent
    expression: oldObject.metadata.?annotations[?'holdfast.dev/delete-data'].orValue('')
  validations:
  - expression: |-
      variables.allowAll || !variables.hasData || variables.consent == variables.name ||
      has(oldObject.metadata.deletionTimestamp)
    reason: Forbidden
    messageExpression: |-
      'Namespace ' + variables.name + ' has the data of ' +
      (variables.cluster == '' ? 'a NatsCluster' : 'NatsCluster ' + variables.cluster) +
      ', for example on PVC ' + params.metadata.name + '. Deleting the namespace deletes all its PVCs and Secrets. ' +
      (variables.consent == '' ? '' : 'The annotation has no effect unless its value is the name of the namespace. ') +
      'To delete the data, first run: kubectl annotate namespace ' + variables.name +
      ' --overwrite holdfast.dev/delete-data=' + variables.name
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: namespace-delete.nats.mikluko.io
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  policyName: namespace-delete.nats.mikluko.io
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
  validationActions: [Deny]
