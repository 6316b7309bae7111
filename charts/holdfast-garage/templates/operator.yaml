{{- $args := list (printf "--default-garage-image=%s" .Values.controller.garageImage) (printf "--operator-image=%s" (include "holdfast.image" (dict "root" $ "key" "controller" "values" .Values.controller))) }}
{{- $args = append $args (printf "--drift-period=%s" .Values.controller.driftPeriod) }}
{{- $args = append $args (include "holdfast.pod-defaults" $) }}
{{- if and .Values.nodeLocalPools.enabled (not .Values.watchNamespaces) }}
{{- $args = append $args "--node-local-pools" }}
{{- end }}
{{- if .Values.automaticRecovery.enabled }}
{{- $args = append $args "--automatic-recovery" }}
{{- end }}
{{- $election := .Values.controller.leaderElection }}
{{- if not $election.enabled }}
{{- if not $election.unsafeAllowDisabled }}
{{- fail "Without leader election, two replicas could write conflicting layouts. To accept this risk, set controller.leaderElection.unsafeAllowDisabled=true." }}
{{- end }}
{{- if or .Values.highAvailability (ne (int .Values.controller.replicas) 1) }}
{{- fail "Disabling leader election requires controller.replicas=1 and highAvailability=false" }}
{{- end }}
{{- $args = concat $args (list "--leader-elect=false" "--unsafe-allow-no-leader-election") }}
{{- end }}
{{- if .Values.webhook.enabled }}
{{- $args = concat $args (include "garage.webhook-args" $ | fromYamlArray) }}
{{- end }}
{{- include "holdfast.controller" (dict
  "root" $ "key" "controller" "values" .Values.controller "program" "garage-operator" "suffix" "garage-operator" "lease" "garage.rajsingh.info" "args" $args
  "recreate" (not $election.enabled) "webhook" (and .Values.webhook.enabled .Values.webhook.port) "revokes" true
  "guards" true "resolves" true "recovers" true "hostNetwork" (and .Values.webhook.enabled .Values.webhook.hostNetwork)
) }}
