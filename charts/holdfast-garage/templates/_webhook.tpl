{{/* The webhook's Secret. cert-manager gets its own, so that either issuer can replace the other. */}}
{{- define "garage.webhook-secret" -}}
{{ include "holdfast.name" (dict "root" $ "suffix" "garage-webhook") }}
{{- if .Values.webhook.certManager.enabled }}-issued{{ end }}
{{- end -}}

{{/* The operator's webhook flags, as a YAML list. */}}
{{- define "garage.webhook-args" -}}
- --webhook-bind-address=:{{ .Values.webhook.port }}
- --webhook-secret={{ include "garage.webhook-secret" $ }}
- --webhook-secret-namespace={{ .Release.Namespace }}
{{- if not .Values.webhook.certManager.enabled }}
- --webhook-configuration={{ include "holdfast.name" (dict "root" $ "suffix" "garage-webhook") }}
{{- end }}
{{- end -}}
