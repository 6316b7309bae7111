{{- if include "nats.has-auth" . }}
{{- $args := list (printf "--orphan-grace=%s" .Values.auth.orphanGrace) }}
{{- with .Values.auth.systemConnection }}
{{- if and $.Values.watchNamespaces (not (has (dir .) $.Values.watchNamespaces)) }}
{{- fail "watchNamespaces must include the namespace of auth.systemConnection" }}
{{- end }}
{{- $args = append $args (printf "--system-connection=%s" .) }}
{{- end }}
{{- include "holdfast.controller" (dict
  "root" $ "key" "auth" "values" .Values.auth "program" "nats-auth-controller" "suffix" "auth-controller" "lease" "auth.nats.mikluko.io" "args" $args
  "revokes" true "resolves" true
) }}
{{- end }}
