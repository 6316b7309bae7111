# With watchNamespaces, these rules outlive the Role in a namespace that is being deleted, so that the controller can
# remove its finalizers, also after a restart. An admission policy limits the writes to the watched namespaces.
- apiGroups: [jetstream.nats.mikluko.io]
  resources: [natsstreams, natsconsumers, natskeyvalues, natsobjectstores, natsclusterevacuations]
  verbs: [list, watch, patch]
- apiGroups: [jetstream.nats.mikluko.io]
  resources: [natsbalancers, natssystembalancers]
  verbs: [list, watch]
- apiGroups: [nats.mikluko.io]
  resources: [natsconnections, natsreferencegrants]
  verbs: [list, watch]
