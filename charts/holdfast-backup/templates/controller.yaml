{{- $image := include "holdfast.image" (dict "root" $ "key" "agent" "values" .Values.agent) }}
{{- include "holdfast.controller" (dict
  "root" $ "key" "controller" "values" .Values.controller "program" "backup-controller" "suffix" "controller" "lease" "backup.holdfast.dev"
  "args" (list (printf "--agent-image=%s" $image) (printf "--agent-pull-policy=%s" .Values.agent.image.pullPolicy)
    (include "holdfast.pod-defaults" $))
) }}
