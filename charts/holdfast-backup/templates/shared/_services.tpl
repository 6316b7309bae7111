{{- define "holdfast.services" -}}
{{- if .root.Values.metrics.service }}
apiVersion: v1
kind: Service
metadata: {{- include "holdfast.metadata" . | nindent 2 }}
spec:
  selector: {{- include "holdfast.selector" . | nindent 4 }}
  ports:
    - {name: metrics, port: 8080, targetPort: metrics}
---
{{- end }}
# Used by helm test. The Service routes only to ready Pods.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.name" . }}-health
  namespace: {{ .root.Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  selector: {{- include "holdfast.selector" . | nindent 4 }}
  ports:
    - {name: health, port: 8081, targetPort: health}
{{- end -}}
