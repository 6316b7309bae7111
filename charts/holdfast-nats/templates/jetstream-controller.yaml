{{- if .Values.jetstream.enabled }}
{{- include "holdfast.controller" (dict
  "root" $ "values" .Values.jetstream "program" "nats-jetstream-controller" "suffix" "jetstream-controller"
  "lease" "jetstream.nats.mikluko.io" "args" (list)
) }}
{{- end }}
