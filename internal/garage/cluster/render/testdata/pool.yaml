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
    garage.rajsingh.info/storage-disk-layout: '{"version":1,"disks":[{"path":"/data/metadata","hostPath":"/m"},{"path":"/data/data","hostPath":"/d"}]}'
  labels:
    app.kubernetes.io/component: storage
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: garage-operator
    app.kubernetes.io/name: garage
    garage.rajsingh.info/cluster: demo
    garage.rajsingh.info/node-local-pool: single
    garage.rajsingh.info/storage-group: node-local
    garage.rajsingh.info/tier: storage
  name: demo-storage-single-config-1340e8683241fce8
  namespace: objects
---
apiVersion: v1
data:
  garage.toml: |
    metadata_dir = '/data/metadata'
    db_engine = 'lmdb'
    replication_factor = 3
    consistency_mode = 'consistent'
    metadata_fsync = true
    data_fsync = true
    metadata_snapshots_dir = '/data/new/snapshots'
    rpc_bind_addr = '[::]:3901'

    [[data_dir]]
    path = '/data/old'
    read_only = true

    [[data_dir]]
    path = '/data/new'
    capacity = '2147483648B'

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
    garage.rajsingh.info/config-hash: 95986b1bb05d5944
    garage.rajsingh.info/storage-disk-layout: '{"version":1,"disks":[{"path":"/data/metadata","hostPath":"/m"},{"path":"/data/old","hostPath":"/old","readOnly":true},{"path":"/data/new","hostPath":"/new","create":true}]}'
  labels:
    app.kubernetes.io/component: storage
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: garage-operator
    app.kubernetes.io/name: garage
    garage.rajsingh.info/cluster: demo
    garage.rajsingh.info/node-local-pool: multi
    garage.rajsingh.info/storage-group: node-local
    garage.rajsingh.info/tier: storage
  name: demo-storage-multi-config-95986b1bb05d5944
  namespace: objects
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  annotations:
    garage.rajsingh.info/config-hash: 95986b1bb05d5944
    garage.rajsingh.info/node-local-pool-spec: '{"name":"multi","capacity":"1Gi","metadata":{"hostPath":"/m"},"dataPaths":[{"path":"/data/old","hostPath":"/old","readOnly":true},{"path":"/data/new","hostPath":"/new","hostPathType":"DirectoryOrCreate","capacity":"2Gi"}],"network":{"rpcPublicAddrTemplate":"{nodeName}.example.com:3901"},"podTemplate":{"extraContainers":[{"image":"sidecar","name":"sidecar"}]}}'
    garage.rajsingh.info/pod-spec-hash: ee72f196be1d1da9
    garage.rajsingh.info/storage-disk-layout: '{"version":1,"disks":[{"path":"/data/metadata","hostPath":"/m"},{"path":"/data/old","hostPath":"/old","readOnly":true},{"path":"/data/new","hostPath":"/new","create":true}]}'
  labels:
    app.kubernetes.io/component: storage
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: garage-operator
    app.kubernetes.io/name: garage
    garage.rajsingh.info/cluster: demo
    garage.rajsingh.info/node-local-pool: multi
    garage.rajsingh.info/storage-group: node-local
    garage.rajsingh.info/tier: storage
  name: demo-storage-multi
  namespace: objects
spec:
  selector:
    matchLabels:
      garage.rajsingh.info/cluster: demo
      garage.rajsingh.info/node-local-pool: multi
  template:
    metadata:
      annotations:
        garage.rajsingh.info/config-hash: 95986b1bb05d5944
        garage.rajsingh.info/pod-spec-hash: ee72f196be1d1da9
      labels:
        app.kubernetes.io/component: storage
        app.kubernetes.io/instance: demo
        app.kubernetes.io/managed-by: garage-operator
        app.kubernetes.io/name: garage
        garage.rajsingh.info/cluster: demo
        garage.rajsingh.info/node-local-pool: multi
        garage.rajsingh.info/storage-group: node-local
        garage.rajsingh.info/tier: storage
    spec:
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
        - mountPath: /data/old
          name: data-0
        - mountPath: /data/new
          name: data-1
        - mountPath: /var/run/garage-volume-markers/metadata
          name: marker-metadata
          readOnly: true
        - mountPath: /var/run/garage-volume-markers/data-0
          name: marker-data-0
          readOnly: true
      - image: sidecar
        name: sidecar
        resources: {}
      enableServiceLinks: false
      nodeSelector:
        garage.rajsingh.info/gc-40142a12184777db-node-local-pool-4bd77cffb0da8cbd: "true"
      schedulingGates:
      - name: garage.rajsingh.info/node-local-pool-activation
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 7
      volumes:
      - configMap:
          name: demo-storage-multi-config-95986b1bb05d5944
        name: config
      - hostPath:
          path: /m
          type: Directory
        name: metadata
      - hostPath:
          path: /m/.garage-volume-id
          type: File
        name: marker-metadata
      - hostPath:
          path: /old
          type: Directory
        name: data-0
      - hostPath:
          path: /old/.garage-volume-id
          type: File
        name: marker-data-0
      - hostPath:
          path: /new
          type: DirectoryOrCreate
        name: data-1
  updateStrategy:
    type: OnDelete
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageNode
metadata:
  annotations:
    garage.rajsingh.info/kubernetes-node: worker-a
  labels:
    app.kubernetes.io/component: storage
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: operator
    app.kubernetes.io/name: garage
    garage.rajsingh.info/cluster: demo
    garage.rajsingh.info/kubernetes-node: worker-a
    garage.rajsingh.info/node: demo-node-local-multi-worker-a
    garage.rajsingh.info/node-local-pool: multi
    garage.rajsingh.info/storage-group: node-local
    garage.rajsingh.info/tier: storage
  name: demo-node-local-multi-worker-a
  namespace: objects
spec:
  backing: NodeLocalPool
  capacity: 1Gi
  clusterRef:
    name: demo
  kubernetesNodeName: worker-a
  network:
    rpcPublicAddr: worker-a.example.com:3901
  nodeLocalPoolName: multi
  zone: default
---
metadata:
  annotations:
    garage.rajsingh.info/listing: t
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: garage-operator
    app.kubernetes.io/name: garage
    garage.rajsingh.info/cluster: demo
  name: demo-node-local-multi-worker-a-listing-t
  namespace: objects
spec:
  automountServiceAccountToken: false
  containers:
  - args:
    - blocks
    - /data/old
    - /data/new
    image: operator
    name: listing
    readinessProbe:
      httpGet:
        port: 3909
      timeoutSeconds: 5
    resources:
      limits:
        cpu: 100m
        memory: 128Mi
      requests:
        cpu: 50m
        memory: 64Mi
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop:
        - ALL
      readOnlyRootFilesystem: true
    terminationMessagePolicy: FallbackToLogsOnError
    volumeMounts:
    - mountPath: /var/run/garage-volume-markers/data-0
      name: marker-data-0
      readOnly: true
    - mountPath: /data/old
      name: data-0
      readOnly: true
    - mountPath: /data/new
      name: data-1
      readOnly: true
  enableServiceLinks: false
  readinessGates:
  - conditionType: garage.rajsingh.info/helper-pod-serves-nothing
  restartPolicy: Never
  securityContext:
    fsGroup: 1000
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 1000
    runAsNonRoot: true
    runAsUser: 1000
    seccompProfile:
      type: RuntimeDefault
  terminationGracePeriodSeconds: 1
  volumes:
  - hostPath:
      path: /old
      type: Directory
    name: data-0
  - hostPath:
      path: /old/.garage-volume-id
      type: File
    name: marker-data-0
  - hostPath:
      path: /new
      type: DirectoryOrCreate
    name: data-1
