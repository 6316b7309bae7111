# Give each controller a standby replica and a PodDisruptionBudget. Recommended for production. It needs two Nodes.
highAvailability: false

# Object names start with the release name. nameOverride is appended to that, and fullnameOverride replaces it.
nameOverride: ""
fullnameOverride: ""

# Added to the chart's Pods and other objects, except for CRDs.
commonLabels: {}

# Namespaces to watch. Empty means all. If set, the chart grants access to workloads and Secrets
# only in these namespaces. Include the namespace of every referenced object.
watchNamespaces: []

# Names this installation in the ownership markers on servers, Secrets and PVCs. After a prune, a restore or a rebuild, a
# resource reclaims what has its kind, namespace, name and owner ID. Keep the value when you rebuild. Use a different
# one in each Kubernetes cluster that manages objects on the same servers.
ownerID: default

# Settings for every Pod of this chart, and for every Pod that its controllers create. See docs/how-to/platforms.md.
# A change restarts no server. A cluster keeps the resources and assignedUIDs with which its first server started.
podDefaults:
  # The registry of images that name none, such as registry.example.com/dockerhub. "" leaves that to the container
  # runtime, and CRI-O may then refuse the image.
  registry: docker.io
  # Pull Secrets, such as [{name: my-registry}]. They are not copied: create them in each namespace that has such Pods.
  imagePullSecrets: []
  # Requests and limits for the containers that lack them, such as {limits: {cpu: "1", memory: 1Gi}}.
  resources: {}
  # Name no user or group in Pods, because the platform assigns them. true, false, or auto, which is true on OpenShift.
  assignedUIDs: auto

# istio or linkerd, if the Pods run in that mesh. The NetworkPolicies then admit its tunnel, which leads to every port.
serviceMesh: ""

# Further pull Secrets, only for the chart's own Pods in the release namespace.
imagePullSecrets: []

crds:
  # Install and upgrade the CRDs with the chart. Uninstalling keeps the CRDs and their resources.
  install: true

policies:
  # Install the admission policies on Kubernetes 1.30 or later. They are cluster-wide, so enable them in one release.
  # They reject foreground and orphan deletion of a NatsCluster with JetStream, which bypass the check for streams.
  # They also keep the controllers from creating ServiceAccount token Secrets.
  install: true
  # Let anyone who may delete a namespace delete it with its data volumes, as on a CI cluster. Otherwise the namespace
  # needs the annotation holdfast.dev/delete-data.
  allowNamespaceDeletion: false

automaticRecovery:
  # Act on spec.automaticRecovery of NatsClusters. The cluster controller may then patch every PersistentVolume, which it
  # needs to retain the volume of a server that it replaces.
  enabled: false

# The NATS cluster controller Deployment.
cluster:
  # Reconcile NatsClusters. Disable it if Holdfast does not run your NATS servers.
  enabled: true
  # One replica is the leader, and the others are on standby. highAvailability raises this to 2.
  replicas: 1
  image:
    # Set by a release and by "make deploy". Required otherwise.
    repository: ""
    # Defaults to the chart's appVersion.
    tag: ""
    # Optional digest (sha256:...) that pins the image.
    digest: ""
    pullPolicy: IfNotPresent
  # Open no NATS listener to every peer, as if another NetworkPolicy selected the servers. Set this if your default-deny
  # is a policy that the controller cannot see, such as one of Calico or Cilium.
  assumeDefaultDeny: false
  # Accept gateways without TLS. Any host that reaches such a gateway can join the supercluster.
  allowGatewayWithoutTLS: false
  # Run this image as an init container of clustered servers, so that none starts on a volume whose streams it would
  # delete.
  storeCheck: true
  # Run this image as a sidecar of servers with a PVC, to verify their files.
  scrub: true
  # Default image of the Prometheus exporter sidecar. To pin it, set the digest that your registry reports.
  exporter:
    image:
      repository: natsio/prometheus-nats-exporter
      tag: 0.20.2
      digest: ""
  leaderElection:
    # How long a standby waits before replacing an unresponsive leader. Must exceed renewDeadline.
    leaseDuration: 15s
    # How long the leader tries to renew its Lease before pausing. Must exceed 1.2 times retryPeriod.
    renewDeadline: 10s
    # Time between attempts to acquire or renew the Lease.
    retryPeriod: 2s
  # Number of NatsClusters that are reconciled in parallel per namespace.
  maxConcurrentReconciles: 8
  # Time between reconciles of a NatsCluster in steady state. At least 1s.
  resyncPeriod: 1m
  # One of debug, info, warn and error.
  logLevel: info
  # Memory use grows with the number of streams. Observing 10,000 streams with three replicas reads about 50 MB, and
  # needs several times that in memory.
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 512Mi}
  nodeSelector: {}
  # These take precedence over the chart's own, with which a Pod leaves a dead Node within a minute.
  tolerations: []
  # A constraint without a labelSelector selects this controller's Pods.
  topologySpreadConstraints: []
  # Replaces the default anti-affinity, which spreads the replicas across Kubernetes nodes.
  affinity: {}
  priorityClassName: ""
  # Added to the controller's Pods and to the Pod of helm test.
  podLabels: {}
  podAnnotations: {}
  # Additional command-line flags. Leader election, namespace and listener flags are not allowed here.
  extraArgs: []

# The JetStream controller Deployment.
jetstream:
  # Reconcile NatsConnections, streams, consumers and buckets.
  enabled: true
  # One replica is the leader, and the others are on standby. highAvailability raises this to 2.
  replicas: 1
  image:
    # Set by a release and by "make deploy". Required otherwise.
    repository: ""
    # Defaults to the chart's appVersion.
    tag: ""
    # Optional digest (sha256:...) that pins the image.
    digest: ""
    pullPolicy: IfNotPresent
  leaderElection:
    # How long a standby waits before replacing an unresponsive leader. Must exceed renewDeadline.
    leaseDuration: 15s
    # How long the leader tries to renew its Lease before pausing. Must exceed 1.2 times retryPeriod.
    renewDeadline: 10s
    # Time between attempts to acquire or renew the Lease.
    retryPeriod: 2s
  # Number of resources of each kind that are reconciled in parallel per NatsConnection.
  maxConcurrentReconciles: 8
  # Time between drift checks, and between updates of the message counters in status. At least 1s.
  resyncPeriod: 10m
  # One of debug, info, warn and error.
  logLevel: info
  # Memory use grows with the number of resources.
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 512Mi}
  nodeSelector: {}
  # These take precedence over the chart's own, with which a Pod leaves a dead Node within a minute.
  tolerations: []
  # A constraint without a labelSelector selects this controller's Pods.
  topologySpreadConstraints: []
  # Replaces the default anti-affinity, which spreads the replicas across Kubernetes nodes.
  affinity: {}
  priorityClassName: ""
  # Added to the controller's Pods and to the Pod of helm test.
  podLabels: {}
  podAnnotations: {}
  # Additional command-line flags. Leader election, namespace and listener flags are not allowed here.
  extraArgs: []

# The auth controller Deployment.
auth:
  # Reconcile NATS operators, accounts and users. true, false, or auto, which is true if systemConnection is set.
  enabled: auto
  # Optional NAMESPACE/NAME of the NatsConnection for a NatsOperator that has no spec.systemConnectionRef. Without
  # either, accounts and revocations are signed but do not reach the servers.
  systemConnection: ""
  # How long a user or account stays valid after its object vanished without being finalized. Set it to more than a
  # restore takes to create all NatsAccounts and NatsUsers.
  orphanGrace: 5m
  # One replica is the leader, and the others are on standby. highAvailability raises this to 2.
  replicas: 1
  image:
    # Set by a release and by "make deploy". Required otherwise.
    repository: ""
    # Defaults to the chart's appVersion.
    tag: ""
    # Optional digest (sha256:...) that pins the image.
    digest: ""
    pullPolicy: IfNotPresent
  leaderElection:
    # How long a standby waits before replacing an unresponsive leader. Must exceed renewDeadline.
    leaseDuration: 15s
    # How long the leader tries to renew its Lease before pausing. Must exceed 1.2 times retryPeriod.
    renewDeadline: 10s
    # Time between attempts to acquire or renew the Lease.
    retryPeriod: 2s
  # Number of resources of each kind that are reconciled in parallel per namespace and NatsOperator.
  maxConcurrentReconciles: 8
  # Time between checks of each Secret and of the servers' account JWTs. At least 1s.
  resyncPeriod: 1m
  # One of debug, info, warn and error.
  logLevel: info
  # Memory use grows with the number of resources.
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 512Mi}
  nodeSelector: {}
  # These take precedence over the chart's own, with which a Pod leaves a dead Node within a minute.
  tolerations: []
  # A constraint without a labelSelector selects this controller's Pods.
  topologySpreadConstraints: []
  # Replaces the default anti-affinity, which spreads the replicas across Kubernetes nodes.
  affinity: {}
  priorityClassName: ""
  # Added to the controller's Pods and to the Pod of helm test.
  podLabels: {}
  podAnnotations: {}
  # Additional command-line flags. Leader election, namespace and listener flags are not allowed here.
  extraArgs: []

metrics:
  # Create a Service for the HTTPS metrics port. Clients need RBAC permission to get /metrics.
  service: true
  # TLS Secret in the release namespace for the metrics port. Defaults to a self-signed certificate.
  certificateSecret: ""
  serviceMonitor:
    # Create a ServiceMonitor, and a ServiceAccount token that may read /metrics. Needs the Prometheus Operator.
    # With certificateSecret, Prometheus verifies the name SERVICE.NAMESPACE.svc against that Secret's ca.crt.
    enabled: false
    # Labels that match the serviceMonitorSelector of your Prometheus, such as {release: prometheus}.
    labels: {}
    # Time between scrapes.
    interval: 30s
  prometheusRule:
    # Create the alerting rules: true or false. By default, they are created with the ServiceMonitor.
    enabled: null
    # Labels that match the ruleSelector of your Prometheus. Defaults to the labels of the ServiceMonitor.
    labels: {}
    # Names of alerts to omit.
    disabled: []
    # Address of docs/runbooks.md in your repository or documentation site. Each alert links to its section.
    runbookURL: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks.md
  dashboard:
    # Create a ConfigMap with the Grafana dashboard.
    enabled: false
    # Labels by which Grafana's sidecar finds the ConfigMap.
    labels: {grafana_dashboard: "1"}

networkPolicy:
  # Allow ingress to the controller Pods only on the metrics and health ports.
  enabled: true
  # NetworkPolicy peers that can reach the metrics port. Empty allows all.
  metricsFrom: []
  # NetworkPolicy egress rules. Empty allows all. They must allow the Kubernetes API server, DNS and the servers.
  egress: []
