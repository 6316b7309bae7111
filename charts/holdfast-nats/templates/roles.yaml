{{- include "holdfast.roles" . }}
