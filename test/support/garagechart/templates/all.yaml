{{- $name := ternary .Release.Name (print .Release.Name "-garage") (contains "garage" .Release.Name) }}
{{- $selector := dict "app.kubernetes.io/name" "garage" "app.kubernetes.io/instance" .Release.Name }}
{{- $labels := merge (dict "helm.sh/chart" (print "garage-" .Chart.Version) "app.kubernetes.io/managed-by" "Helm") $selector | toJson }}
{{- $secret := dict "secretKeyRef" (dict "name" (print $name "-rpc-secret") "key" "rpcSecret") | toJson }}
{{- $init := .Values.initImage.repository }}
apiVersion: v1
kind: ServiceAccount
metadata: {name: {{ $name }}, labels: {{ $labels }}}
---
apiVersion: v1
kind: Secret
metadata: {name: {{ $name }}-rpc-secret, labels: {{ $labels }}}
data: {rpcSecret: {{ b64enc .Values.garage.rpcSecret | quote }}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ $name }}-config}
data:
  garage.toml: |
    metadata_dir = "/mnt/meta"
    data_dir = "/mnt/data"
    db_engine = "lmdb"
    replication_factor = {{ .Values.garage.replicationFactor }}
    rpc_bind_addr = "[::]:3901"
    {{ if $init }}rpc_secret = "__FILLED_IN__"{{ end }}
    [s3_api]
    api_bind_addr = "[::]:3900"
    s3_region = "garage"
    [s3_web]
    bind_addr = "[::]:3902"
    root_domain = ".web.example.com"
    [admin]
    api_bind_addr = "[::]:3903"
{{- range $suffix := list "" "-headless" }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}{{ $suffix }}, labels: {{ $labels }}}
spec:
  {{ if $suffix }}clusterIP: None{{ else }}type: {{ $.Values.service.type }}{{ end }}
  selector: {{ toJson $selector }}
  ports:
    - {name: s3-api, port: {{ $.Values.service.s3.api.port }}, targetPort: 3900}
    - {name: s3-web, port: 3902, targetPort: 3902}
{{- end }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}-metrics, labels: {{ $labels }}}
spec:
  clusterIP: None
  selector: {{ toJson $selector }}
  ports: [{name: metrics, port: 3903}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: {{ $name }}-s3-api, labels: {{ $labels }}}
spec:
  defaultBackend: {service: {name: {{ $name }}, port: {name: s3-api}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ $name }}, labels: {{ $labels }}}
spec:
  replicas: {{ .Values.deployment.replicaCount }}
  podManagementPolicy: {{ .Values.deployment.podManagementPolicy }}
  serviceName: {{ $name }}-headless
  selector: {matchLabels: {{ toJson $selector }}}
  template:
    metadata: {labels: {{ toJson $selector }}, annotations: {{ toJson .Values.podAnnotations }}}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: false
      securityContext:
        {runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      volumes:
        - {name: template, configMap: {name: {{ $name }}-config}}
      {{- if $init }}
        - {name: config, emptyDir: {}}
      initContainers:
        - name: garage-init
          image: {{ $init }}:{{ .Values.initImage.tag }}
          command: [sh, -c, 'sed "s,__FILLED_IN__,$RPC_SECRET," </in/garage.toml >/out/garage.toml']
          env: [{name: RPC_SECRET, valueFrom: {{ $secret }}}]
          volumeMounts: [{name: template, mountPath: /in}, {name: config, mountPath: /out}]
      {{- end }}
      containers:
        - name: garage
          image: {{ .Values.image.repository }}:{{ .Values.image.tag }}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          {{- if not $init }}
          env: [{name: GARAGE_RPC_SECRET, valueFrom: {{ $secret }}}]
          {{- end }}
          ports:
            - {name: s3-api, containerPort: 3900}
            - {name: web-api, containerPort: 3902}
            - {name: admin, containerPort: 3903}
          volumeMounts:
            - {name: meta, mountPath: /mnt/meta}
            - {name: data, mountPath: /mnt/data}
            - {name: {{ if $init }}config{{ else }}template{{ end }}, mountPath: /etc/garage.toml, subPath: garage.toml}
  volumeClaimTemplates:
  {{- range list "meta" "data" }}
    - metadata: {name: {{ . }}}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  {{- end }}
