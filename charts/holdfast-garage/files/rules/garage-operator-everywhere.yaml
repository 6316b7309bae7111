# Cluster-wide RBAC rules. The operator reads StorageClasses to check whether PVCs can be expanded.
- apiGroups: [storage.k8s.io]
  resources: [storageclasses]
  verbs: [get]
