# Keeps a user from getting an Ingress or HTTPRoute through the operator that they could not create themselves.
# Without this policy, the operator still limits the hostnames of GarageBuckets outside their cluster's namespace.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: exposure.garage.rajsingh.info
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [garage.rajsingh.info]
      apiVersions: [v1beta2] # the API server converts v1beta1 requests
      operations: [CREATE, UPDATE]
      resources: [garageclusters]
    - apiGroups: [garage.rajsingh.info]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [garagebuckets]
  matchConditions:
  - name: has-a-route
    expression: has(dyn(object.spec).s3Exposure) || has(dyn(object.spec).websiteExposure)
  variables:
  - name: field
    expression: "has(dyn(object.spec).s3Exposure) ? 's3Exposure' : 'websiteExposure'"
  - name: route
    expression: dyn(object.spec)[variables.field]
  - name: unchanged
    expression: oldObject != null && variables.field in dyn(oldObject.spec) && dyn(oldObject.spec)[variables.field] == variables.route
  validations:
  - expression: |-
      variables.unchanged || authorizer.group(has(variables.route.ingress) ? 'networking.k8s.io' : 'gateway.networking.k8s.io')
      .resource(has(variables.route.ingress) ? 'ingresses' : 'httproutes').namespace(request.namespace).check('create').allowed()
    reason: Forbidden
    message: >-
      Setting s3Exposure or websiteExposure requires the permission to create that Ingress or HTTPRoute in this namespace.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exposure.garage.rajsingh.info
spec:
  policyName: exposure.garage.rajsingh.info
  validationActions: [Deny]
