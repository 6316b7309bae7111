{{/* Renders the chart's admission policies if the API server serves them. Takes the root scope. */}}
{{- define "holdfast.policies" -}}
{{- if and .Values.policies.install (include "holdfast.serves-policies" .) }}
{{- range $path, $_ := .Files.Glob "files/admission/*.yaml" }}
---
{{- $text := $.Files.Get $path }}
{{- with $.Values.commonLabels }}
{{- $text = replace "\nmetadata:\n" (printf "\nmetadata:\n  labels: %s\n" (toJson .)) $text }}
{{- end }}
{{- if $.Values.policies.allowNamespaceDeletion }}
{{- $text = replace `"false" # policies.allowNamespaceDeletion` `"true"` $text }}
{{- end }}
{{ $text }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Renders "true" if the API server serves admission policies, and otherwise nothing. Takes the root scope. */}}
{{- define "holdfast.serves-policies" -}}
{{- if or (.Capabilities.APIVersions.Has "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy") (semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version) }}true{{ end }}
{{- end -}}
