# With watchNamespaces, these rules outlive the Role in a namespace that is being deleted, so that the controller can
# remove its finalizers. An admission policy limits the writes to the watched namespaces.
- apiGroups: [backup.holdfast.dev]
  resources: [holdfastbackups, holdfastrestores, holdfastcopies]
  verbs: [list, watch, patch]
