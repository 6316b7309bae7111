# Cluster-wide RBAC rules for nodeLocalPools.enabled. patch writes the activation labels and HostPath claims.
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list, watch, patch]
- apiGroups: [apps]
  resources: [daemonsets]
  verbs: [get, list, watch, create, patch, delete]
