# Give each controller a standby replica and a PodDisruptionBudget. Recommended for production. It needs two Nodes.
highAvailability: false

# Object names start with the release name. nameOverride is appended to that, and fullnameOverride replaces it.
nameOverride: ""
fullnameOverride: ""

# Added to the chart's Pods and other objects, except for CRDs.
commonLabels: {}

# Namespaces of the CephClusters, which must exist. The controller can run privileged Pods in each of them.
# Empty means all namespaces.
watchNamespaces: [rook-ceph]

# Settings for every Pod of this chart, and for every Pod that its controllers create. See docs/how-to/platforms.md.
podDefaults:
  # The registry of images that name none, such as registry.example.com/dockerhub. "" leaves that to the container
  # runtime, and CRI-O may then refuse the image.
  registry: docker.io
  # Pull Secrets, such as [{name: my-registry}]. They are not copied: create them in each namespace that has such Pods.
  # The Jobs then no longer get those of the OSDs' ServiceAccount, so also list any that the Ceph image needs.
  imagePullSecrets: []
  # Requests and limits for the containers that lack them, such as {limits: {cpu: "1", memory: 1Gi}}.
  # The Job that prepares an OSD fails if its memory limit is too low for ceph-volume. Allow 2Gi.
  resources: {}

# istio or linkerd, if the Pods run in that mesh. The NetworkPolicies then admit its tunnel, which leads to every port.
serviceMesh: ""

# Further pull Secrets, only for the chart's own Pods in the release namespace.
imagePullSecrets: []

# The controller Deployment.
controller:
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
  # Number of CephClusters that are reconciled in parallel.
  maxConcurrentReconciles: 8
  # Time between checks while an OSD is draining or waiting for a disk. At least 1s.
  resyncPeriod: 10s
  # One of debug, info, warn and error.
  logLevel: info
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 256Mi}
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
  # NetworkPolicy egress rules. Empty allows all. They must allow the Kubernetes API server.
  egress: []
