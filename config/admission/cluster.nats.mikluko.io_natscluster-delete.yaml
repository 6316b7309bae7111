# Rejects foreground deletion of a NatsCluster with JetStream, which removes the servers before the finalizer can check
# for streams.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: natscluster-delete.cluster.nats.mikluko.io
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [cluster.nats.mikluko.io]
      apiVersions: ["*"]
      operations: [DELETE]
      resources: [natsclusters]
  variables:
  - name: policy
    expression: |-
      has(request.options) && has(request.options.propagationPolicy) ? string(request.options.propagationPolicy) :
      has(request.options) && has(request.options.orphanDependents) && request.options.orphanDependents ? 'Orphan' :
      'foregroundDeletion' in oldObject.metadata.?finalizers.orValue([]) ? 'Foreground' : ''
  - name: protected
    expression: "'cluster.nats.mikluko.io/jetstream-data' in oldObject.metadata.?finalizers.orValue([])"
  - name: force
    expression: oldObject.metadata.?annotations[?'cluster.nats.mikluko.io/force-delete'].orValue('false')
  - name: forced
    expression: variables.force == '' || variables.force.trim() == 'true'
  validations:
  - expression: "variables.policy != 'Foreground' || !variables.protected || variables.forced"
    reason: Forbidden
    messageExpression: |-
      'NatsCluster ' + oldObject.metadata.name + ' may have streams, and propagation policy ' + variables.policy +
      ' would bypass the check for them. ' +
      (variables.force == 'false' ? '' : 'Its force-delete annotation has no effect unless it is true or empty. ') +
      'Use background deletion, which waits until the streams are deleted: ' +
      'kubectl delete --cascade=background, or argocd app delete --propagation-policy background'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: natscluster-delete.cluster.nats.mikluko.io
spec:
  policyName: natscluster-delete.cluster.nats.mikluko.io
  validationActions: [Deny]
