{{- $name := ternary .Release.Name (printf "%s-nats" .Release.Name) (contains "nats" .Release.Name) }}
{{- $config := .Values.config }}
{{- $selector := dict "app.kubernetes.io/name" "nats" "app.kubernetes.io/instance" .Release.Name "app.kubernetes.io/component" "nats" }}
{{- $labels := merge (dict "app.kubernetes.io/managed-by" "Helm" "helm.sh/chart" (printf "nats-%s" .Chart.Version)) $selector }}
{{- $servers := ternary (int $config.cluster.replicas) 1 $config.cluster.enabled }}
{{- $ports := dict "nats" 4222 "monitor" 8222 }}
{{- $secrets := dict }}
{{- $claims := list }}

{{- $file := dict "server_name" "<< $SERVER_NAME >>" "port" 4222 "http_port" 8222 "pid_file" "/var/run/nats/nats.pid" }}
{{- $_ := merge $file (dict "lame_duck_duration" "30s" "lame_duck_grace_period" "10s") }}
{{- if $config.cluster.enabled }}
  {{- $routes := list }}
  {{- range until $servers }}
    {{- $routes = append $routes (printf "%s://%s-%d.%s-headless:6222" (ternary "tls" "nats" $config.cluster.tls.enabled) $name . $name) }}
  {{- end }}
  {{- $_ := set $file "cluster" (dict "name" $name "port" 6222 "no_advertise" true "routes" $routes) }}
  {{- $_ := set $ports "cluster" 6222 }}
{{- end }}
{{- range $listener, $block := dict "nats" $file "cluster" $file.cluster }}
  {{- $tls := (get $config $listener).tls }}
  {{- if $tls.enabled }}
    {{- $dir := printf "/etc/nats-certs/%s" $listener }}
    {{- $_ := set $block "tls" (dict "cert_file" (print $dir "/tls.crt") "key_file" (print $dir "/tls.key")) }}
    {{- $_ := set $secrets (print $listener "-tls") (dict "dir" $dir "secret" $tls.secretName) }}
    {{- if $.Values.tlsCA.enabled }}
      {{- $_ := set $block.tls "ca_file" "/etc/nats-ca-cert/ca.crt" }}
      {{- $_ := set $secrets "tls-ca" (dict "dir" "/etc/nats-ca-cert" "secret" $.Values.tlsCA.secretName) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- with $config.jetstream }}
  {{- if .enabled }}
    {{- $memory := ternary .memoryStore.maxSize "0" .memoryStore.enabled }}
    {{- $_ := set $file "jetstream" (dict "store_dir" "/data" "max_file_store" (printf "<< %s >>" .fileStore.pvc.size) "max_memory_store" (printf "<< %s >>" $memory)) }}
    {{- $claims = append $claims (dict "name" (print $name "-js") "dir" "/data" "pvc" .fileStore.pvc) }}
  {{- end }}
{{- end }}
{{- with $config.resolver }}
  {{- if .enabled }}
    {{- $_ := set $file "resolver" (merge (dict "dir" "/data/resolver") .merge) }}
    {{- $claims = append $claims (dict "name" (print $name "-resolver") "dir" "/data/resolver" "pvc" .pvc) }}
  {{- end }}
{{- end }}
{{- $text := mergeOverwrite $file $config.merge | toPrettyJson | replace "\\u003c" "<" | replace "\\u003e" ">" }}
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ $name }}-config, labels: {{ toJson $labels }}}
data:
  nats.conf: {{ $text | replace "\"<< " "" | replace " >>\"" "" | quote }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}, labels: {{ toJson $labels }}}
spec:
  selector: {{ toJson $selector }}
  ports:
    - {name: nats, port: 4222, targetPort: nats, appProtocol: {{ ternary "tls" "tcp" $config.nats.tls.enabled }}}
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}-headless, labels: {{ toJson $labels }}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ toJson $selector }}
  ports:
    {{- range $port, $number := $ports }}
    - {name: {{ $port }}, port: {{ $number }}, targetPort: {{ $port }}}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{ $name }}, labels: {{ toJson $labels }}}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {{ toJson $selector }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ $name }}, labels: {{ toJson $labels }}}
spec:
  replicas: {{ $servers }}
  serviceName: {{ $name }}-headless
  podManagementPolicy: Parallel
  selector: {matchLabels: {{ toJson $selector }}}
  template:
    metadata: {labels: {{ toJson $labels }}}
    spec:
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      containers:
        - name: nats
          image: {{ .Values.container.image.repository }}:{{ .Values.container.image.tag }}
          args: [--config, /etc/nats-config/nats.conf]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: SERVER_NAME, value: $(POD_NAME)}
            {{- range $variable, $source := .Values.container.env }}
            - {{ merge (dict "name" $variable) (ternary (dict "value" $source) $source (kindIs "string" $source)) | toJson }}
            {{- end }}
          ports:
            {{- range $port, $number := $ports }}
            - {name: {{ $port }}, containerPort: {{ $number }}}
            {{- end }}
          lifecycle:
            preStop: {exec: {command: [nats-server, -sl=ldm=/var/run/nats/nats.pid]}}
          startupProbe: {httpGet: {path: /healthz, port: monitor}, periodSeconds: 1, failureThreshold: 900}
          readinessProbe: {httpGet: {path: "/healthz?js-server-only=true", port: monitor}, periodSeconds: 2, timeoutSeconds: 5}
          volumeMounts:
            - {name: config, mountPath: /etc/nats-config}
            - {name: pid, mountPath: /var/run/nats}
            {{- range $claims }}
            - {name: {{ .name }}, mountPath: {{ .dir }}}
            {{- end }}
            {{- range $volume, $mount := $secrets }}
            - {name: {{ $volume }}, mountPath: {{ $mount.dir }}}
            {{- end }}
      volumes:
        - {name: config, configMap: {name: {{ $name }}-config}}
        - {name: pid, emptyDir: {}}
        {{- range $volume, $mount := $secrets }}
        - {name: {{ $volume }}, secret: {secretName: {{ $mount.secret }}}}
        {{- end }}
  volumeClaimTemplates:
    {{- range $claims }}
    - metadata: {name: {{ .name }}}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .pvc.size }}}}
        {{- with .pvc.storageClassName }}
        storageClassName: {{ . }}
        {{- end }}
    {{- end }}
