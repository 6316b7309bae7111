{{- include "holdfast.policies" . }}
