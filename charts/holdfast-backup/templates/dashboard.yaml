{{- include "holdfast.dashboard" . }}
