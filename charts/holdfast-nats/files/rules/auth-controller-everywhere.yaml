# The UID of kube-system identifies this Kubernetes cluster in ownership markers.
- apiGroups: [""]
  resources: [namespaces]
  resourceNames: [kube-system]
  verbs: [get]
# An admission policy requires this verb, which allows no request by itself, for writing these statuses.
- apiGroups: [auth.nats.mikluko.io]
  resources: [natsaccounts, natsusers]
  verbs: [attest]
# The record of an unrevoked key stays while a volume of its cluster is retained.
- apiGroups: [""]
  resources: [persistentvolumes]
  verbs: [list]
