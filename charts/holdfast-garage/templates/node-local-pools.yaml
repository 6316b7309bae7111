{{- if and .Values.nodeLocalPools.enabled (not .Values.watchNamespaces) }}
{{- $operator := dict "root" $ "program" "garage-operator" "suffix" "garage-operator" }}
{{- $name := printf "%s-pools" (include "holdfast.name" $operator) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{- include "holdfast.labels" $operator | nindent 4 }}
rules: {{- .Files.Get "files/rules/optional/node-local-pools.yaml" | fromYamlArray | toYaml | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "holdfast.labels" $operator | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
{{- include "holdfast.subjects" $operator }}
{{- end }}
