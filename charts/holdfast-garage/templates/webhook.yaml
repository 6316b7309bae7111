{{- if .Values.webhook.enabled }}
{{- $operator := dict "root" $ "program" "garage-operator" "suffix" "garage-operator" }}
{{- $webhook := dict "root" $ "program" "garage-operator" "suffix" "garage-webhook" }}
{{- $name := include "holdfast.name" $webhook }}
{{- $certManager := .Values.webhook.certManager }}
{{- $v1beta1 := include "garage.serves-v1beta1" $ }}
apiVersion: v1
kind: Service
metadata: {{- include "holdfast.metadata" $webhook | nindent 2 }}
spec:
  selector: {{- include "holdfast.selector" $operator | nindent 4 }}
  ports:
    - {name: webhook, port: 443, targetPort: webhook}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ $name }}
  labels: {{- include "holdfast.labels" $webhook | nindent 4 }}
  {{- if $certManager.enabled }}
  annotations:
    cert-manager.io/inject-ca-from: {{ printf "%s/%s" .Release.Namespace $name | quote }}
  {{- end }}
webhooks:
  {{- range $kind, $version := dict "garagecluster" "v1beta2" "garagenode" "v1beta1" }}
  - name: {{ $kind }}.garage.rajsingh.info
    admissionReviewVersions: [v1]
    sideEffects: None
    # The operator repeats every check, so an unavailable webhook does not have to block changes.
    failurePolicy: Ignore
    timeoutSeconds: 3
    clientConfig:
      service: {name: {{ $name }}, namespace: {{ $.Release.Namespace | quote }}, path: /validate-{{ $kind }}}
    rules:
      - apiGroups: [garage.rajsingh.info]
        apiVersions: [{{ $version }}]
        operations: [CREATE, UPDATE]
        resources: [{{ $kind }}s]
        scope: Namespaced
    {{- if semverCompare ">=1.28-0" $.Capabilities.KubeVersion.Version }}
    # Otherwise an unreachable webhook would delay each of the operator's own writes.
    matchConditions:
      - name: not-the-operator
        expression: >-
          request.userInfo.username !=
          'system:serviceaccount:{{ $.Release.Namespace }}:{{ include "holdfast.name" $operator }}'
      {{- with $.Values.watchNamespaces }}
      # AKS rewrites a namespaceSelector and becomes its field manager, with which the next upgrade would conflict.
      - name: in-a-watched-namespace
        expression: {{ printf "request.namespace in %s" (toJson .) | quote }}
      {{- end }}
    {{- else if $.Values.watchNamespaces }}
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: In, values: {{ toJson $.Values.watchNamespaces }}}
    {{- end }}
  {{- end }}
  {{- if $v1beta1 }}
  # Enforces the CEL rules of v1beta2 for requests that use v1beta1, in every namespace.
  - name: v1beta1.garagecluster.garage.rajsingh.info
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    matchPolicy: Exact
    clientConfig:
      service: {name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}, path: /validate-garagecluster-v1beta1}
    rules:
      - apiGroups: [garage.rajsingh.info]
        apiVersions: [v1beta1]
        operations: [CREATE, UPDATE]
        resources: [garageclusters, garageclusters/status, garageclusters/scale]
        scope: Namespaced
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "holdfast.metadata" $webhook | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "garage.webhook-secret" $ }}]
    verbs: [get{{ if not $certManager.enabled }}, patch{{ end }}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "holdfast.metadata" $webhook | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
{{- include "holdfast.subjects" $operator }}
---
{{- if $certManager.enabled }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "holdfast.metadata" $webhook | nindent 2 }}
spec:
  secretName: {{ include "garage.webhook-secret" $ }}
  dnsNames: [{{ printf "%s.%s.svc" $name .Release.Namespace }}]
  issuerRef: {{ $certManager.issuerRef | default (dict "kind" "Issuer" "name" $name) | toJson }}
{{- if not $certManager.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {{- include "holdfast.metadata" $webhook | nindent 2 }}
spec:
  selfSigned: {}
{{- end }}
{{- else }}
# The operator stores its certificate here and copies the CA bundle to the webhook configuration and the CRD.
apiVersion: v1
kind: Secret
metadata: {{- include "holdfast.metadata" $webhook | nindent 2 }}
{{- end }}
{{- if or $v1beta1 (not $certManager.enabled) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{- include "holdfast.labels" $webhook | nindent 4 }}
rules:
  {{- if not $certManager.enabled }}
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [{{ $name }}]
    verbs: [get, patch]
  {{- end }}
  {{- if $v1beta1 }}
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames: [garageclusters.garage.rajsingh.info]
    verbs: [get{{ if not $certManager.enabled }}, patch{{ end }}]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "holdfast.labels" $webhook | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
{{- include "holdfast.subjects" $operator }}
{{- end }}
{{- end }}
