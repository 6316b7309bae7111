# Generated from doc comments by `make generate`. Do not edit.
# Warns when an annotation of Holdfast's API groups is added or changed, and has no effect on the object.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: annotations.<< .Group >>
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
    - apiGroups:
      <<- range .Groups >>
      - << . >>
      <<- end >>
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: ["*"]
  variables:
  # The annotations that users set, with their kinds (empty for all) and a pattern for their typos.
  - name: requests
    expression: |-
      dyn({
      <<- range $key, $use := .Requests >>
        '<< $key >>': {'kinds': '<< $use.Kinds >>', 'typo': '<< $use.Typo >>'},
      <<- end >>
      })
  - name: records
    expression: |-
      [
      <<- range .Records >>
        '<< . >>',
      <<- end >>
      ]
  # The annotations that only other operators implement, with the alternative.
  - name: peers
    expression: |-
      dyn({
      <<- range $key, $advice := .Peers >>
        '<< $key >>': '<< $advice >>',
      <<- end >>
      })
  - name: usable
    expression: |-
      variables.requests.filter(key,
        variables.requests[key].kinds == '' || request.kind.kind in variables.requests[key].kinds.split(', '))
  - name: before
    expression: "dyn(oldObject == null ? {} : dyn(oldObject.metadata).?annotations.orValue({}))"
  - name: after
    expression: dyn(dyn(object.metadata).?annotations.orValue({}))
  - name: ignored
    expression: |-
      variables.after.filter(key,
        !(key in variables.before && variables.before[key] == variables.after[key]) &&
        key.matches('^([^/]*[.])?(rajsingh[.]info|mikluko[.]io|holdfast[.]dev)/') &&
        !(key in variables.records) && !(key in variables.usable))
  validations:
  - expression: size(variables.ignored) == 0
    message: Several annotations have no effect. See the reference of Holdfast's annotations.
    messageExpression: |-
      variables.ignored.map(key, 'The annotation ' + string(key) + ' has no effect' + (
        key in variables.peers ? '. ' + string(variables.peers[key]) :
        key in variables.requests ? ' on this kind. It belongs on: ' + string(variables.requests[key].kinds) + '.' :
        '.' + variables.usable.filter(known, key.lowerAscii().matches(variables.requests[known].typo))
          .map(known, ' Did you mean ' + string(known) + '?').join('')
      )).join(' ')
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: annotations.<< .Group >>
spec:
  policyName: annotations.<< .Group >>
  validationActions: [Warn]
