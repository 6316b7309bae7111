{{- $image := include "holdfast.image" (dict "root" $ "key" "controller" "values" .Values.controller) }}
{{- include "holdfast.controller" (dict
  "root" $ "key" "controller" "values" .Values.controller "program" "rook-osd-controller" "suffix" "osd-controller" "lease" "osd.rook.io"
  "args" (list (printf "--agent-image=%s" $image) (include "holdfast.pod-defaults" $))
) }}
