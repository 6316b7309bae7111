# With watchNamespaces, these rules outlive the Role in a namespace that is being deleted, so that the controller can
# revoke its users and accounts, also after a restart. An admission policy limits the writes to the watched namespaces.
- apiGroups: [auth.nats.mikluko.io]
  resources: [natsoperators, natssystemaccounts, natsaccounts, natsusers]
  verbs: [get, list, watch, patch]
- apiGroups: [auth.nats.mikluko.io]
  resources: [natsoperators/status, natssystemaccounts/status, natsaccounts/status, natsusers/status]
  verbs: [update]
- apiGroups: [nats.mikluko.io]
  resources: [natsoperatortrusts, natsaccounttrusts, natsreferencegrants]
  verbs: [list, watch]
- apiGroups: [nats.mikluko.io]
  resources: [natsconnections]
  verbs: [list, watch, patch]
