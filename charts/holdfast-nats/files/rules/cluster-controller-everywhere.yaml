# spec.zones reads a label of each server's Node.
- apiGroups: [""]
  resources: [nodes]
  verbs: [get]
