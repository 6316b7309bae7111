# With watchNamespaces, these rules outlive the Role in a namespace that is being deleted, so that the operator can
# remove its finalizers. An admission policy limits them to the watched namespaces.
- apiGroups: [garage.rajsingh.info]
  resources: [garageclusters, garagebuckets, garagekeys, garageadmintokens]
  verbs: [patch]
# Reports why a deletion waits. Removing the finalizer of a tenant's GarageKey also requires this.
- apiGroups: [garage.rajsingh.info]
  resources: [garagebuckets/status, garagekeys/status, garageadmintokens/status]
  verbs: [update]
