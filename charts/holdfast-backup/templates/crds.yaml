{{- include "holdfast.crds" (dict "root" $) }}
