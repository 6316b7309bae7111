# Rejects a new GarageReferenceGrant without spec.to, which would share every GarageBucket of its namespace. A stored
# grant without it keeps working, and can be edited.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: garagereferencegrant-to.garage.rajsingh.info
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [garage.rajsingh.info]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [garagereferencegrants]
  validations:
  - expression: has(object.spec.to) || (request.operation == 'UPDATE' && !has(oldObject.spec.to))
    message: >-
      spec.to must say what the grant shares.
      To let a team create its own buckets and keys, use to: [{kind: GarageCluster, name: CLUSTER}].
      To share one bucket, use to: [{kind: GarageBucket, name: BUCKET}].
      An older grant without spec.to means to: [{kind: GarageCluster}, {kind: GarageBucket}], which shares every
      GarageBucket of its namespace.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: garagereferencegrant-to.garage.rajsingh.info
spec:
  policyName: garagereferencegrant-to.garage.rajsingh.info
  validationActions: [Deny]
