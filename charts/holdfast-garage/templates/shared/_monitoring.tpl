{{- define "holdfast.monitoring" -}}
{{- if .root.Values.metrics.serviceMonitor.enabled }}
{{ include "holdfast.servicemonitor" . }}
---
{{ include "holdfast.scraper" . }}
{{- end }}
{{- $rules := .root.Values.metrics.prometheusRule.enabled }}
{{- if or $rules (and (kindIs "invalid" $rules) .root.Values.metrics.serviceMonitor.enabled) }}
---
{{ include "holdfast.prometheusrule" . }}
{{- end }}
{{- end -}}

{{- define "holdfast.servicemonitor" -}}
{{- $name := include "holdfast.name" . }}
{{- $metrics := .root.Values.metrics }}
{{- if not $metrics.service }}
{{- fail "metrics.serviceMonitor.enabled requires metrics.service" }}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .root.Release.Namespace | quote }}
  labels: {{- mergeOverwrite (include "holdfast.labels" . | fromYaml) $metrics.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "holdfast.selector" . | nindent 6 }}
  endpoints:
    - port: metrics
      scheme: https
      interval: {{ $metrics.serviceMonitor.interval }}
      # Keep the namespace of the custom resource, instead of replacing it with the controller's.
      honorLabels: true
      authorization:
        credentials: {name: {{ $name }}-scraper, key: token}
      tlsConfig:
        {{- with $metrics.certificateSecret }}
        serverName: {{ $name }}.{{ $.root.Release.Namespace }}.svc
        ca:
          secret: {name: {{ . | quote }}, key: ca.crt}
        {{- else }}
        insecureSkipVerify: true
        {{- end }}
{{- end -}}

{{/* The identity for scrapes, so that Prometheus never sends its own, more powerful token. */}}
{{- define "holdfast.scraper" -}}
{{- $name := printf "%s-scraper" (include "holdfast.name" .) -}}
{{- $labels := include "holdfast.labels" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .root.Release.Namespace | quote }}
  labels: {{- $labels | nindent 4 }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/service-account-token
metadata:
  name: {{ $name }}
  namespace: {{ .root.Release.Namespace | quote }}
  labels: {{- $labels | nindent 4 }}
  annotations:
    kubernetes.io/service-account.name: {{ $name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
rules:
  - nonResourceURLs: [/metrics]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .root.Release.Namespace | quote }}
{{- end -}}

{{/* The alerts of every controller, followed by those in files/alerts. */}}
{{- define "holdfast.prometheusrule" -}}
{{- $values := .root.Values.metrics.prometheusRule }}
{{- $common := include "holdfast.controller-alerts" . | fromYamlArray }}
{{- $rules := list }}
{{- range concat $common (.root.Files.Get (printf "files/alerts/%s.yaml" .suffix) | fromYamlArray) }}
{{- if not (has .alert $values.disabled) }}
{{- $_ := set .annotations "runbook_url" (printf "%s#%s" $values.runbookURL (lower .alert)) }}
{{- $rules = append $rules . }}
{{- end }}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "holdfast.name" . }}
  namespace: {{ .root.Release.Namespace | quote }}
  {{- $labels := $values.labels | default .root.Values.metrics.serviceMonitor.labels }}
  labels: {{- mergeOverwrite (include "holdfast.labels" . | fromYaml) $labels | toYaml | nindent 4 }}
spec:
  groups:
    - name: {{ .program }}
      rules: {{- toYaml $rules | nindent 8 }}
{{- end -}}

{{- define "holdfast.controller-alerts" -}}
{{- $target := printf "namespace=%q, service=%q" .root.Release.Namespace (include "holdfast.name" .) -}}
{{- $active := ternary "leader_election_master_status" "up" (dig "enabled" true .values.leaderElection) -}}
{{- $prefixes := dict "garage" "garage_operator" "nats" "nats_operator" "rook" "rook_osd_replacement" "backup" "holdfast_backup" -}}
{{- $wait := printf "%s_wait" (get $prefixes (first (splitList "-" .program))) -}}
{{- $service := printf "service=%q" (include "holdfast.name" .) -}}
{{- $object := "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}" -}}
- alert: HoldfastActionNeeded
  expr: max by (kind, namespace, name) ({{ $wait }}{ {{- $service }}, needs_user="true"})
  for: 1m
  labels: {severity: warning}
  annotations:
    summary: "{{ $object }} needs you. Run kubectl holdfast status for the cause and the remedies."
- alert: HoldfastOperationSlow
  expr: |
    max by (kind, namespace, name) ({{ $wait }}{ {{- $service -}} })
      unless max by (kind, namespace, name) ({{ $wait }}{ {{- $service }}, needs_user="true"})
  for: 6h
  labels: {severity: info}
  annotations:
    summary: "{{ $object }} has been changing for six hours."
- alert: HoldfastControllerDown
  expr: absent({{ $active }}{ {{- $target -}} } == 1)
  for: 10m
  labels:
    severity: critical
    namespace: {{ .root.Release.Namespace | quote }}
    service: {{ include "holdfast.name" . }}
  annotations:
    summary: {{ .program }} has no leader, or Prometheus cannot scrape it.
- alert: HoldfastReconcileErrors
  expr: |
    sum by (namespace, service, controller) (rate(controller_runtime_reconcile_errors_total{ {{- $target -}} }[5m])) > 0
  for: 30m
  labels: {severity: warning}
  annotations:
    summary: {{ .program }} keeps failing to reconcile a {{ "{{ $labels.controller }}" }}.
{{- if .revokes }}
- alert: HoldfastCredentialNotRevoked
  expr: max by (namespace, service) (holdfast_unrevoked_credentials{ {{- $target -}} }) > 0
  for: 1m
  labels: {severity: critical}
  annotations:
    summary: {{ .program }} could not revoke the credential of a deleted resource.
{{- end }}
{{- end -}}

{{/* Renders the chart's Grafana dashboard. Takes the root scope. */}}
{{- define "holdfast.dashboard" -}}
{{- if .Values.metrics.dashboard.enabled -}}
{{- $self := dict "root" . "program" .Chart.Name "suffix" "dashboard" -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "holdfast.name" $self }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- mergeOverwrite (include "holdfast.labels" $self | fromYaml) .Values.metrics.dashboard.labels | toYaml | nindent 4 }}
data:
  {{ .Chart.Name }}.json: {{ .Files.Get "files/dashboard.json" | quote }}
{{- end -}}
{{- end -}}
