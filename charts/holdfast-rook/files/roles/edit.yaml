# A replacement is requested by annotating the OSD's Deployment.
- apiGroups: [apps]
  resources: [deployments]
  verbs: [get, list, watch, patch]
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [osd-replace-journal]
  verbs: [get]
