{{/* Renders the chart's admission policies if the API server serves them. Takes the root scope. */}}
{{- define "holdfast.policies" -}}
{{- $served := or (.Capabilities.APIVersions.Has "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy") (semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version) }}
{{- if and .Values.policies.install $served }}
{{- range $path, $_ := .Files.Glob "files/admission/*.yaml" }}
---
{{ $.Files.Get $path }}
{{- end }}
{{- end }}
{{- end -}}
