# The UID of kube-system identifies this Kubernetes cluster in ownership markers.
- apiGroups: [""]
  resources: [namespaces]
  resourceNames: [kube-system]
  verbs: [get]
# An admission policy requires this verb, which allows no request by itself, for writing these statuses.
- apiGroups: [backup.holdfast.dev]
  resources: [holdfastbackups, holdfastcopies, holdfastrestores]
  verbs: [attest]
