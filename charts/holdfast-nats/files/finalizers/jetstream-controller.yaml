# With watchNamespaces, these rules outlive the Role in a namespace that is being deleted, so that the controller can
# remove its finalizers. An admission policy limits them to the watched namespaces.
- apiGroups: [jetstream.nats.mikluko.io]
  resources: [natsstreams, natsconsumers, natskeyvalues, natsobjectstores, natsclusterevacuations]
  verbs: [patch]
