{{- define "holdfast.deployment" -}}
{{- /* On a Node, the usual ports are likely to be taken. */ -}}
{{- $metrics := 8080 -}}
{{- if .hostNetwork }}{{ $metrics = add .webhook 1 }}{{ end -}}
{{- $health := add $metrics 1 -}}
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "holdfast.metadata" . | nindent 2 }}
spec:
  replicas: {{ include "holdfast.replicas" . }}
  {{- if .recreate }}
  strategy: {type: Recreate}
  {{- else if .hostNetwork }}
  # An additional Pod may find no Node whose ports are free.
  strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}
  {{- end }}
  selector:
    matchLabels: {{- include "holdfast.selector" . | nindent 6 }}
  template:
    metadata:
      {{- with .values.podLabels }}
      labels: {{- merge (include "holdfast.labels" $ | fromYaml) . | toYaml | nindent 8 }}
      {{- else }}
      labels: {{- include "holdfast.labels" . | nindent 8 }}
      {{- end }}
      {{- with .values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "holdfast.name" . }}
      {{- if .hostNetwork }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      securityContext: {{- include "holdfast.pod-security" . | nindent 8 }}
      {{- with include "holdfast.pull-secrets" . }}
      {{ . }}
      {{- end }}
      {{- with .values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- with .values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      tolerations:
        {{- with .values.tolerations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if not .recreate }}
        {{- /* Kubernetes needs up to 55 seconds to notice a dead Node. The first toleration that matches applies. */}}
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 5}
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 5}
        {{- end }}
      {{- with .values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- range . }}
        {{- $ownPods := dict "labelSelector" (dict "matchLabels" (include "holdfast.selector" $ | fromYaml)) }}
        - {{ ternary . (merge $ownPods .) (hasKey . "labelSelector") | toJson }}
        {{- end }}
      {{- end }}
      affinity:
        {{- with .values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "holdfast.selector" . | nindent 20 }}
        {{- end }}
      containers:
        - name: controller
          image: {{ include "holdfast.image" . | quote }}
          imagePullPolicy: {{ .values.image.pullPolicy }}
          args:
            - --leader-election-id={{ include "holdfast.lease" . }}
            {{- with .values.leaderElection }}
            - --leader-elect-lease-duration={{ .leaseDuration }}
            - --leader-elect-renew-deadline={{ .renewDeadline }}
            - --leader-elect-retry-period={{ .retryPeriod }}
            {{- end }}
            - --max-concurrent-reconciles={{ .values.maxConcurrentReconciles | int64 }}
            - --resync-period={{ .values.resyncPeriod }}
            - --log-level={{ .values.logLevel }}
            {{- if .hostNetwork }}
            - --metrics-bind-address=:{{ $metrics }}
            - --health-probe-bind-address=:{{ $health }}
            {{- end }}
            {{- with .root.Values.watchNamespaces }}
            - --watch-namespaces={{ join "," . }}
            {{- end }}
            {{- with .root.Values.ownerID }}
            - --owner-id={{ . }}
            {{- end }}
            {{- range concat .args (.values.extraArgs | default list) }}
            - {{ . | quote }}
            {{- end }}
            {{- if .root.Values.metrics.certificateSecret }}
            - --metrics-cert-dir=/etc/metrics
            {{- end }}
          {{- $env := .env | default list }}
          {{- with include "holdfast.memory" . }}
          {{- $env = append $env (dict "name" "GOMEMLIMIT" "value" .) }}
          {{- end }}
          {{- with $env }}
          env: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: metrics, containerPort: {{ $metrics }}}
            - {name: health, containerPort: {{ $health }}}
            {{- with .webhook }}
            - {name: webhook, containerPort: {{ . }}}
            {{- end }}
          # A controller that starts during an outage of the API server waits for it, and must not be restarted.
          startupProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 1
            failureThreshold: 86400
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: health}
            periodSeconds: 20
          {{- if eq (include "holdfast.handover" .) "delay" }}
          # A drain evicts this Pod together with the servers on its Node. The controller keeps running until it has
          # closed their budgets, which then stay closed until its successor has seen the servers catch up.
          lifecycle:
            preStop:
              sleep: {seconds: 15}
          {{- end }}
          resources: {{- include "holdfast.resources" . | nindent 12 }}
          securityContext: {{- include "holdfast.container-security" . | nindent 12 }}
          {{- if .root.Values.metrics.certificateSecret }}
          volumeMounts:
            - {name: metrics, mountPath: /etc/metrics, readOnly: true}
          {{- end }}
      {{- with .root.Values.metrics.certificateSecret }}
      volumes:
        - name: metrics
          secret:
            secretName: {{ . | quote }}
            items:
              - {key: tls.crt, path: tls.crt}
              - {key: tls.key, path: tls.key}
      {{- end }}
{{- end -}}

{{/*
How the servers' budgets stay correct while this controller is evicted: "delay", or "standby" where Kubernetes cannot
delay a stop. Without leader election, a controller must stop at once, because its successor starts at once.
*/}}
{{- define "holdfast.handover" -}}
{{- if and .guards (not .recreate) -}}
{{ ternary "delay" "standby" (semverCompare ">=1.30-0" .root.Capabilities.KubeVersion.Version) }}
{{- end -}}
{{- end -}}

{{- define "holdfast.replicas" -}}
{{- if or .root.Values.highAvailability (eq (include "holdfast.handover" .) "standby") -}}
{{ max .values.replicas 2 }}
{{- else -}}
{{ int .values.replicas }}
{{- end -}}
{{- end -}}

{{/* GOMEMLIMIT: 75% of a memory limit that is an integer in Mi or Gi, else empty. The binary needs the rest. */}}
{{- define "holdfast.memory" -}}
{{- $limit := dig "limits" "memory" "" (include "holdfast.resources" . | fromYaml) | toString -}}
{{- if regexMatch "^[0-9]+Mi$" $limit -}}
{{ div (mul (trimSuffix "Mi" $limit | atoi) 3) 4 }}MiB
{{- else if regexMatch "^[0-9]+Gi$" $limit -}}
{{ mul (trimSuffix "Gi" $limit | atoi) 768 }}MiB
{{- end -}}
{{- end -}}
