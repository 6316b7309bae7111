# Give each controller a standby replica and a PodDisruptionBudget. Recommended for production. It needs two Nodes.
highAvailability: false

# Object names start with the release name. nameOverride is appended to that, and fullnameOverride replaces it.
nameOverride: ""
fullnameOverride: ""

# Added to the chart's Pods and other objects, except for CRDs.
commonLabels: {}

# Namespaces to watch for GarageClusters. Empty means all. If set, the chart grants access to workloads and Secrets
# only in these namespaces.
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
  # They reject deleting an undrained generated node, and combining a scale-down with other changes. Without them,
  # the request is accepted and the operator blocks it until it is safe.
  # They also keep the controllers from creating ServiceAccount token Secrets.
  install: true
  # Let anyone who may delete a namespace delete it with its data volumes, as on a CI cluster. Otherwise the namespace
  # needs the annotation holdfast.dev/delete-data.
  allowNamespaceDeletion: false

webhook:
  # Reject invalid initContainers, extraContainers and extraVolumes when they are applied. Without the webhook, or while
  # it is unreachable, they are accepted and the operator reports PodExtrasValid=False.
  enabled: true
  # Also serve the deprecated version v1beta1 of GarageCluster. Ignored unless enabled and crds.install are true.
  conversion: true
  # Container port. The API server must be able to reach it.
  port: 9443
  # Run the operator in the Node's network, for an API server that cannot reach Pod addresses. Metrics and health checks
  # then use the two ports after port. It needs a Node for each replica, and a namespace that allows hostNetwork.
  hostNetwork: false
  certManager:
    # Request the certificate from cert-manager. By default, the operator issues and renews a self-signed one.
    enabled: false
    # An existing issuer, such as {kind: ClusterIssuer, name: internal-ca}. Defaults to a new self-signed Issuer.
    issuerRef: {}

nodeLocalPools:
  # Support spec.storage.nodeLocalPools and zoneFrom. The operator may then watch and label Nodes and manage DaemonSets.
  # Ignored if watchNamespaces is set. Do not disable it while pools exist: their new Pods would not start.
  enabled: true

automaticRecovery:
  # Let GarageClusters use spec.automaticRecovery. The operator may then patch any PersistentVolume, which it does to
  # retain the volumes of a lost node.
  enabled: false

# The Garage operator Deployment.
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
  # Default Garage image for new GarageClusters that do not set one. Existing clusters keep theirs.
  garageImage: dxflrs/garage:v2.6.0
  leaderElection:
    # Leader election prevents two replicas from writing conflicting layouts.
    enabled: true
    # Disabling leader election requires this to be true and replicas to be 1.
    unsafeAllowDisabled: false
    # How long a standby waits before replacing an unresponsive leader. Must exceed renewDeadline.
    leaseDuration: 15s
    # How long the leader tries to renew its Lease before pausing. Must exceed 1.2 times retryPeriod.
    renewDeadline: 10s
    # Time between attempts to acquire or renew the Lease.
    retryPeriod: 2s
  # Number of objects of each kind that are reconciled in parallel per namespace. Buckets and keys count for the
  # namespace of their GarageCluster.
  maxConcurrentReconciles: 8
  # Time between reconciles of a GarageCluster in steady state. At least 1s.
  resyncPeriod: 1m
  # Time between checks of an unchanged bucket or key in Garage, which also refresh bucket usage. At least 1s.
  driftPeriod: 10m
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
  # Allow ingress to the controller Pods only on the metrics, health and webhook ports.
  enabled: true
  # NetworkPolicy peers that can reach the metrics port. Empty allows all.
  metricsFrom: []
  # NetworkPolicy egress rules. Empty allows all. They must allow the Kubernetes API server, DNS and the servers.
  egress: []
