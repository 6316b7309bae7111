# The UID of kube-system identifies this Kubernetes cluster in ownership markers.
- apiGroups: [""]
  resources: [namespaces]
  resourceNames: [kube-system]
  verbs: [get]
