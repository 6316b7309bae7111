---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: storage
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: garage-operator
    app.kubernetes.io/name: garage
    garage.rajsingh.info/cluster: demo
  name: demo
  namespace: objects
spec:
  ports:
  - name: s3
    port: 3900
    protocol: TCP
    targetPort: s3
  - name: admin
    port: 3903
    protocol: TCP
    targetPort: admin
  - name: web
    port: 3902
    protocol: TCP
    targetPort: web
  selector:
    garage.rajsingh.info/cluster: demo
    garage.rajsingh.info/s3-member: "true"
    garage.rajsingh.info/tier: storage
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: storage
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: garage-operator
    app.kubernetes.io/name: garage
    garage.rajsingh.info/cluster: demo
  name: demo-headless
  namespace: objects
spec:
  clusterIP: None
  ports:
  - name: rpc
    port: 3901
    protocol: TCP
    targetPort: rpc
  - name: admin
    port: 3903
    protocol: TCP
    targetPort: admin
  publishNotReadyAddresses: true
  selector:
    garage.rajsingh.info/cluster: demo
    garage.rajsingh.info/tier: storage
  type: ClusterIP
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/component: storage
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: garage-operator
    app.kubernetes.io/name: garage
    garage.rajsingh.info/cluster: demo
  name: demo
  namespace: objects
spec:
  minAvailable: 2
  selector:
    matchLabels:
      garage.rajsingh.info/cluster: demo
      garage.rajsingh.info/s3-member: "true"
      garage.rajsingh.info/tier: storage
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageNode
metadata:
  labels:
    app.kubernetes.io/component: storage
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: operator
    app.kubernetes.io/name: garage
    garage.rajsingh.info/auto-node-slot: "0"
    garage.rajsingh.info/cluster: demo
    garage.rajsingh.info/storage-group: default
    garage.rajsingh.info/tier: storage
  name: demo-storage-0
  namespace: objects
spec:
  capacity: 100Gi
  clusterRef:
    name: demo
  storage:
    data:
      size: 100Gi
    metadata:
      size: 1Gi
  zone: default
---
apiVersion: v1
data:
  garage.toml: |
    metadata_dir = '/data/metadata'
    data_dir = '/data/data'
    db_engine = 'lmdb'
    replication_factor = 3
    consistency_mode = 'consistent'
    metadata_fsync = true
    data_fsync = true
    metadata_snapshots_dir = '/data/data/snapshots'
    rpc_bind_addr = '[::]:3901'

    [s3_api]
    api_bind_addr = '[::]:3900'
    s3_region = 'garage'

    [s3_web]
    bind_addr = '[::]:3902'
    root_domain = '.demo.objects.svc'

    [admin]
    api_bind_addr = '[::]:3903'
immutable: true
kind: ConfigMap
metadata:
  annotations:
    garage.rajsingh.info/config-hash: 1340e8683241fce8
  labels:
    app.kubernetes.io/component: storage
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: garage-operator
    app.kubernetes.io/name: garage
    garage.rajsingh.info/cluster: demo
    garage.rajsingh.info/tier: storage
  name: demo-config-1340e8683241fce8
  namespace: objects
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    garage.rajsingh.info/config-hash: 1340e8683241fce8
    garage.rajsingh.info/pod-spec-hash: 70d227e9379be57c
  labels:
    app.kubernetes.io/component: storage
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: garage-operator
    app.kubernetes.io/name: garage
    garage.rajsingh.info/cluster: demo
    garage.rajsingh.info/node: demo-storage-0
    garage.rajsingh.info/storage-group: default
    garage.rajsingh.info/tier: storage
  name: demo-storage-0
  namespace: objects
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 1
  selector:
    matchLabels:
      garage.rajsingh.info/cluster: demo
      garage.rajsingh.info/node: demo-storage-0
  serviceName: demo-headless
  template:
    metadata:
      annotations:
        garage.rajsingh.info/config-hash: 1340e8683241fce8
        garage.rajsingh.info/pod-spec-hash: 70d227e9379be57c
      labels:
        app.kubernetes.io/component: storage
        app.kubernetes.io/instance: demo
        app.kubernetes.io/managed-by: garage-operator
        app.kubernetes.io/name: garage
        garage.rajsingh.info/cluster: demo
        garage.rajsingh.info/node: demo-storage-0
        garage.rajsingh.info/scale-target: storage
        garage.rajsingh.info/storage-group: default
        garage.rajsingh.info/tier: storage
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  garage.rajsingh.info/cluster: demo
                  garage.rajsingh.info/tier: storage
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - command:
        - /garage
        - server
        env:
        - name: GARAGE_CONFIG_FILE
          value: /etc/garage/garage.toml
        - name: RUST_LOG
          value: garage=info
        - name: GARAGE_RPC_SECRET
          valueFrom:
            secretKeyRef:
              key: rpc-secret
              name: demo-rpc-secret
        - name: GARAGE_ADMIN_TOKEN
          valueFrom:
            secretKeyRef:
              key: admin-token
              name: demo-admin
        image: dxflrs/garage:v2.3.0
        imagePullPolicy: IfNotPresent
        name: garage
        ports:
        - containerPort: 3900
          name: s3
          protocol: TCP
        - containerPort: 3901
          name: rpc
          protocol: TCP
        - containerPort: 3903
          name: admin
          protocol: TCP
        - containerPort: 3902
          name: web
          protocol: TCP
        readinessProbe:
          failureThreshold: 15
          periodSeconds: 1
          tcpSocket:
            port: s3
          timeoutSeconds: 1
        resources: {}
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/garage
          name: config
          readOnly: true
        - mountPath: /data/metadata
          name: metadata
        - mountPath: /data/data
          name: data
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 7
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            garage.rajsingh.info/cluster: demo
            garage.rajsingh.info/tier: storage
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: demo-config-1340e8683241fce8
        name: config
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - metadata:
      labels:
        app.kubernetes.io/managed-by: garage-operator
        app.kubernetes.io/name: garage
        garage.rajsingh.info/cluster: demo
        garage.rajsingh.info/node: demo-storage-0
      name: metadata
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 1Gi
    status: {}
  - metadata:
      labels:
        app.kubernetes.io/managed-by: garage-operator
        app.kubernetes.io/name: garage
        garage.rajsingh.info/cluster: demo
        garage.rajsingh.info/node: demo-storage-0
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 100Gi
    status: {}
