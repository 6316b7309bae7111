{{/*
Templates shared by all charts. Edit them in charts/shared; `make generate` copies them into each chart.

Each template takes a dict that describes one controller:
  root      the chart's root scope ($)
  key       the key of the controller's section of the values, for messages
  values    that section
  program   the name of the binary
  suffix    appended to holdfast.prefix to form object names
  lease     appended to the release name to form the Lease name
  args      additional flags
  env       environment variables (optional)
  webhook   the port of the webhook server (optional)
  hostNetwork  true if the webhook listens on the Node (optional)
  recreate  true if two replicas must never run at once, even during an update (optional)
  guards    true if the controller keeps the PodDisruptionBudgets of servers up to date (optional)
  recovers  true if automaticRecovery.enabled applies to the controller (optional)
  revokes   true if the controller records credentials that it could not revoke (optional)
  resolves  true if it also revokes them later, and deletes their records (optional)
*/}}
{{- define "holdfast.controller" -}}
{{- range list "serviceaccount" "rbac" "services" "poddisruptionbudget" "networkpolicy" "deployment" "monitoring" "test" }}
---
{{ include (printf "holdfast.%s" .) $ }}
{{- end }}
{{- end -}}

{{/*
The start of every object's name. The Leases keep the release name, so that a renamed controller cannot lead beside its
predecessor. Takes the root scope.
*/}}
{{- define "holdfast.prefix" -}}
{{- if .Values.fullnameOverride -}}
{{ .Values.fullnameOverride }}
{{- else if contains (.Values.nameOverride | default "") .Release.Name -}}
{{ .Release.Name }}
{{- else -}}
{{ .Release.Name }}-{{ .Values.nameOverride }}
{{- end -}}
{{- end -}}

{{/*
The base name of the controller's objects. With "-health" appended it must be a valid Service name: at most 63
characters, starting with a letter, without dots. Other release names are sanitized and get a hash to stay distinct.
*/}}
{{- define "holdfast.name" -}}
{{- $base := include "holdfast.prefix" .root -}}
{{- $name := printf "%s-%s" $base .suffix -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,55}$" $name) -}}
{{- $prefix := regexReplaceAll "^([0-9])" (replace "." "-" $base) "r${1}" -}}
{{- $tail := printf "-%s-%s" (sha256sum $base | trunc 8) .suffix -}}
{{- $name = print (trunc (sub 56 (len $tail) | int) $prefix) $tail -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{- define "holdfast.selector" -}}
app.kubernetes.io/name: {{ .program }}
app.kubernetes.io/instance: {{ .root.Release.Name | quote }}
{{- end -}}

{{/* The labels of the controller's objects. commonLabels cannot replace the chart's own. */}}
{{- define "holdfast.labels" -}}
{{ merge (include "holdfast.own-labels" . | fromYaml) (.root.Values.commonLabels | default dict) | toYaml }}
{{- end -}}

{{- define "holdfast.own-labels" -}}
{{ include "holdfast.selector" . }}
app.kubernetes.io/version: {{ .root.Chart.AppVersion | replace "+" "_" | trunc 63 | trimAll "-_." | quote }}
app.kubernetes.io/part-of: holdfast
app.kubernetes.io/managed-by: {{ .root.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .root.Chart.Name .root.Chart.Version | replace "+" "_" | trunc 63 | trimAll "-_." }}
{{- end -}}

{{- define "holdfast.metadata" -}}
name: {{ include "holdfast.name" . }}
namespace: {{ .root.Release.Namespace | quote }}
labels: {{- include "holdfast.labels" . | nindent 2 }}
{{- end -}}

{{- define "holdfast.image" -}}
{{- with .values.image -}}
{{- $hint := printf "%s.image.repository is required, because none is published. Run make deploy, or see docs/install.md." $.key -}}
{{- $repository := required $hint .repository -}}
{{- $registry := dig "registry" "" ($.root.Values.podDefaults | default dict) -}}
{{- if and $registry (not (regexMatch "^([^/]*[.:][^/]*|localhost)/" $repository)) -}}
{{- $repository = print $registry (ternary "/" "/library/" (contains "/" $repository)) $repository -}}
{{- end -}}
{{ $repository }}:{{ .tag | default $.root.Chart.AppVersion }}{{ with .digest }}@{{ . }}{{ end }}
{{- end -}}
{{- end -}}

{{/* The flag that passes podDefaults to a controller that creates Pods. It takes the root scope. */}}
{{- define "holdfast.pod-defaults" -}}
{{- $defaults := deepCopy (.Values.podDefaults | default dict) -}}
{{- if eq (toString $defaults.assignedUIDs) "auto" -}}
{{- $_ := set $defaults "assignedUIDs" (.Capabilities.APIVersions.Has "security.openshift.io/v1") -}}
{{- end -}}
--pod-defaults={{ toJson $defaults }}
{{- end -}}

{{/* The field imagePullSecrets of the chart's own Pods, or nothing. */}}
{{- define "holdfast.pull-secrets" -}}
{{- $shared := dig "imagePullSecrets" list (.root.Values.podDefaults | default dict) -}}
{{- with concat (.root.Values.imagePullSecrets | default list) $shared | uniq -}}
imagePullSecrets: {{ toJson . }}
{{- end -}}
{{- end -}}

{{/* The controller's resources, with podDefaults.resources for what they lack. */}}
{{- define "holdfast.resources" -}}
{{- $own := deepCopy (.values.resources | default dict) -}}
{{- $defaults := deepCopy (dig "resources" dict (.root.Values.podDefaults | default dict)) -}}
{{- range keys ($own.limits | default dict) -}}
{{- $_ := unset ($defaults.requests | default dict) . -}}
{{- end -}}
{{ merge $own $defaults | toYaml }}
{{- end -}}

{{/*
The restricted Pod Security Standard, plus a read-only root file system. The user ID comes from the image, so that
platforms such as OpenShift can assign their own.
*/}}
{{- define "holdfast.container-security" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end -}}

{{- define "holdfast.pod-security" -}}
runAsNonRoot: true
seccompProfile:
  type: RuntimeDefault
{{- end -}}

{{/* The name of the leader election Lease. */}}
{{- define "holdfast.lease" -}}
{{ .root.Release.Name }}-{{ .lease }}
{{- end -}}

{{- define "holdfast.serviceaccount" -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "holdfast.metadata" . | nindent 2 }}
{{- end -}}
