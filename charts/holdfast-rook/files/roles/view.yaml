# A replacement is reported on the OSD's Deployment.
- apiGroups: [apps]
  resources: [deployments]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [osd-replace-journal]
  verbs: [get]
