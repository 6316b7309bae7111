{{- if .Values.jetstream.enabled }}
{{- $controller := dict
  "root" $ "key" "jetstream" "values" .Values.jetstream "program" "nats-jetstream-controller" "suffix" "jetstream-controller"
  "lease" "jetstream.nats.mikluko.io" "args" (list (printf "--move-lease-namespace=%s" .Release.Namespace))
}}
{{- include "holdfast.controller" $controller }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "holdfast.name" $controller }}-moves
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" $controller | nindent 4 }}
rules: {{- .Files.Get "files/rules/move-leases.yaml" | fromYamlArray | toYaml | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "holdfast.name" $controller }}-moves
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" $controller | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "holdfast.name" $controller }}-moves
{{- include "holdfast.subjects" $controller }}
{{- end }}
