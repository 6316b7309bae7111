# Cluster-wide RBAC rules. A taint on the Kubernetes node keeps Rook from using the new disk for a new OSD.
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list, watch, patch]
