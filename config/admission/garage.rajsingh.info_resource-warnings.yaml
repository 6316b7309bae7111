# Warns about fields of buckets, keys, admin tokens and grants that are accepted but have no effect.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: resource-warnings.garage.rajsingh.info
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [garage.rajsingh.info]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [garagebuckets, garagekeys, garageadmintokens, garagereferencegrants]
  variables:
  - name: spec
    expression: dyn(object.spec)
  - name: template
    expression: variables.spec.?secretTemplate.orValue({})
  - name: unused
    expression: |-
      ((variables.template.?includeEndpoint.orValue(true) ? [] : ['endpointKey', 'hostKey', 'schemeKey']) +
      (variables.template.?includeRegion.orValue(true) ? [] : ['regionKey']) +
      (variables.template.?includeBucketName.orValue(false) ? [] : ['bucketNameKey']) +
      (variables.template.?includeCredentialsFile.orValue(false) ? [] : ['credentialsFileKey', 'credentialsFileProfile']))
      .filter(field, field in variables.template)
  validations:
  - expression: "!variables.spec.?from.orValue([]).exists(entry, entry.kind == 'GarageAdminToken')"
    message: >-
      spec.from entries of kind GarageAdminToken have no effect, because a token must be in its GarageCluster's namespace.
  - expression: size(variables.unused) == 0
    message: A field of spec.secretTemplate has no effect, because its include field is false.
    messageExpression: >-
      'spec.secretTemplate.' + variables.unused[0] + ' has no effect, because its include field is false.'
  - expression: |-
      variables.spec.?website.?enabled.orValue(false) ||
      !variables.spec.?website.?indexDocument.hasValue() && !variables.spec.?website.?errorDocument.hasValue()
    message: The documents in spec.website have no effect, because spec.website.enabled is not true.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: resource-warnings.garage.rajsingh.info
spec:
  policyName: resource-warnings.garage.rajsingh.info
  validationActions: [Warn]
