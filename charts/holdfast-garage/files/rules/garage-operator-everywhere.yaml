# Cluster-wide RBAC rules. The operator reads StorageClasses to check whether PVCs can be expanded.
- apiGroups: [storage.k8s.io]
  resources: [storageclasses]
  verbs: [get]
# A running node restarts only if the Kubernetes node of its volumes would accept the new Pod.
# While a Garage node is down, the operator checks whether the Kubernetes node of its volumes still exists.
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list]
- apiGroups: [""]
  resources: [persistentvolumes]
  verbs: [get]
# The UID of kube-system identifies this Kubernetes cluster in ownership markers.
- apiGroups: [""]
  resources: [namespaces]
  resourceNames: [kube-system]
  verbs: [get]
# An admission policy requires this verb, which allows no request by itself, for writing these statuses.
- apiGroups: [garage.rajsingh.info]
  resources: [garagebuckets, garagekeys]
  verbs: [attest]
# The record of an unrevoked key stays while a volume of its cluster is retained.
- apiGroups: [""]
  resources: [persistentvolumes]
  verbs: [list]
