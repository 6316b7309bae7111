---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: cluster-controller
    app.kubernetes.io/name: nats
    cluster.nats.mikluko.io/cluster: demo
  name: demo
  namespace: messaging
spec:
  ports:
  - appProtocol: tcp
    name: client
    port: 4222
    protocol: TCP
    targetPort: 4222
  selector:
    cluster.nats.mikluko.io/cluster: demo
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: cluster-controller
    app.kubernetes.io/name: nats
    cluster.nats.mikluko.io/cluster: demo
  name: demo-headless
  namespace: messaging
spec:
  clusterIP: None
  ports:
  - appProtocol: tcp
    name: client
    port: 4222
    protocol: TCP
    targetPort: 4222
  - appProtocol: tcp
    name: route
    port: 6222
    protocol: TCP
    targetPort: 6222
  - appProtocol: http
    name: monitor
    port: 8222
    protocol: TCP
    targetPort: 8222
  publishNotReadyAddresses: true
  selector:
    cluster.nats.mikluko.io/cluster: demo
  type: ClusterIP
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: cluster-controller
    app.kubernetes.io/name: nats
    cluster.nats.mikluko.io/cluster: demo
  name: demo
  namespace: messaging
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      cluster.nats.mikluko.io/cluster: demo
---
apiVersion: v1
data:
  nats.conf: |
    {
      "server_name": "demo-0",
      "listen": "0.0.0.0:4222",
      "http": 8222,
      "pid_file": "/var/run/nats/nats.pid",
      "lame_duck_duration": "2m",
      "lame_duck_grace_period": "10s",
      "server_tags": [
        "az:1",
        "zone:b"
      ],
      "server_metadata": {
        "config_revision": "56af0ffde6"
      },
      "tls": {
        "cert_file": "/etc/nats-client-tls/tls.crt",
        "key_file": "/etc/nats-client-tls/tls.key"
      },
      "jetstream": {
        "store_dir": "/data/jetstream",
        "max_memory_store": 3221225472,
        "max_file_store": 20401094656,
        "sync_interval": "always"
      }
    }
kind: ConfigMap
metadata:
  annotations:
    cluster.nats.mikluko.io/client-certificate: c11e
    cluster.nats.mikluko.io/client-certificate-ends: "0001-01-01T00:00:00Z"
    cluster.nats.mikluko.io/config-revision: 56af0ffde6
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: cluster-controller
    app.kubernetes.io/name: nats
    cluster.nats.mikluko.io/cluster: demo
    cluster.nats.mikluko.io/server: demo-0
  name: demo-0-config
  namespace: messaging
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    cluster.nats.mikluko.io/config-revision: 56af0ffde6
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: cluster-controller
    app.kubernetes.io/name: nats
    cluster.nats.mikluko.io/cluster: demo
    cluster.nats.mikluko.io/server: demo-0
  name: demo-0
  namespace: messaging
spec:
  podManagementPolicy: Parallel
  replicas: 1
  selector:
    matchLabels:
      cluster.nats.mikluko.io/cluster: demo
      cluster.nats.mikluko.io/server: demo-0
  serviceName: demo-headless
  template:
    metadata:
      annotations:
        cluster.nats.mikluko.io/client-certificate: c11e
        cluster.nats.mikluko.io/config-revision: 56af0ffde6
      labels:
        app.kubernetes.io/instance: demo
        app.kubernetes.io/managed-by: cluster-controller
        app.kubernetes.io/name: nats
        cluster.nats.mikluko.io/cluster: demo
        cluster.nats.mikluko.io/server: demo-0
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  cluster.nats.mikluko.io/cluster: demo
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - command:
        - nats-server
        - --config
        - /etc/nats-config/nats.conf
        env:
        - name: GOMEMLIMIT
          value: "3865470566"
        image: nats:2.15.3
        lifecycle:
          preStop:
            exec:
              command:
              - nats-server
              - --signal
              - ldm=/var/run/nats/nats.pid
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /healthz?js-enabled-only=true
            port: monitor
          periodSeconds: 30
          timeoutSeconds: 5
        name: nats
        ports:
        - containerPort: 4222
          name: client
          protocol: TCP
        - containerPort: 6222
          name: route
          protocol: TCP
        - containerPort: 8222
          name: monitor
          protocol: TCP
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /healthz?js-server-only=true
            port: monitor
          periodSeconds: 2
          timeoutSeconds: 5
        resources:
          limits:
            memory: 4Gi
          requests:
            cpu: 500m
            memory: 4Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 86400
          httpGet:
            path: /healthz
            port: monitor
          periodSeconds: 1
          timeoutSeconds: 5
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/nats-config
          name: config
          readOnly: true
        - mountPath: /var/run/nats
          name: pid
        - mountPath: /etc/nats-client-tls
          name: client-tls
          readOnly: true
        - mountPath: /data
          name: data
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 300
      volumes:
      - configMap:
          name: demo-0-config
        name: config
      - emptyDir: {}
        name: pid
      - name: client-tls
        secret:
          defaultMode: 288
          items:
          - key: tls.crt
            path: tls.crt
          - key: tls.key
            path: tls.key
          secretName: demo-cert
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - metadata:
      annotations:
        cluster.nats.mikluko.io/standalone: "true"
      labels:
        app.kubernetes.io/managed-by: cluster-controller
        app.kubernetes.io/name: nats
        cluster.nats.mikluko.io/cluster: demo
        cluster.nats.mikluko.io/server: demo-0
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 20Gi
    status: {}
