{{/*
Deleting a watched namespace deletes the controller's Role before the resources that have its finalizer. A ClusterRole
cannot name namespaces, so an admission policy confines this one. Without policies, neither is installed.
*/}}
{{- define "holdfast.finalizers" -}}
{{- $file := .root.Files.Get (printf "files/finalizers/%s.yaml" .suffix) }}
{{- if and $file .root.Values.watchNamespaces .root.Values.policies.install (include "holdfast.serves-policies" .root) }}
{{- $name := printf "%s-finalizers" (include "holdfast.name" .) }}
{{- $labels := include "holdfast.labels" . }}
{{- $rules := fromYamlArray $file }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
rules:
  {{- toYaml $rules | nindent 2 }}
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: {{ toJson .root.Values.watchNamespaces }}
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
{{- include "holdfast.subjects" . }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      {{- range $rules }}
      - apiGroups: {{ toJson .apiGroups }}
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: {{ toJson .resources }}
      {{- end }}
  matchConditions:
    - name: controller
      expression: >-
        request.userInfo.username == "system:serviceaccount:{{ .root.Release.Namespace }}:{{ include "holdfast.name" . }}"
  validations:
    - expression: >-
        request.namespace in {{ toJson .root.Values.watchNamespaces }}
      reason: Forbidden
      message: The controller cannot change resources outside its watchNamespaces.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
{{- end -}}
