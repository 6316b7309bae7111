# spec.zones reads a label of each server's Node. While a server is down, the controller checks whether the Node of its
# volume still exists. Before a restart, it checks that this Node would accept the new Pod.
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list]
- apiGroups: [""]
  resources: [persistentvolumes]
  verbs: [get]
