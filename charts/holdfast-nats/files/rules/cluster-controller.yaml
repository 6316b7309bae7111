# RBAC rules for the watched namespaces. The integration tests run with exactly these rules.
# Kubernetes cannot cancel a deletion, so the controller creates a NatsCluster again if it is applied while it waits.
# delete only repeats such a deletion with --cascade=orphan, where the controller may not release the Secrets itself.
- apiGroups: [cluster.nats.mikluko.io]
  resources: [natsclusters]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [cluster.nats.mikluko.io]
  resources: [natsclusters/status]
  verbs: [update]
# Required to set blockOwnerDeletion when the OwnerReferencesPermissionEnforcement admission plugin is enabled.
- apiGroups: [cluster.nats.mikluko.io]
  resources: [natsclusters/finalizers]
  verbs: [update]
# A NatsConnection whose Secret is missing names the NatsUser that is about to write it.
- apiGroups: [auth.nats.mikluko.io]
  resources: [natsusers]
  verbs: [list]
# Resolves the references in spec.auth and spec.leafRemotes.
- apiGroups: [nats.mikluko.io]
  resources: [natsaccounttrusts, natsconnections, natsoperatortrusts, natsreferencegrants]
  verbs: [list, watch]
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [services]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [cert-manager.io]
  resources: [certificates]
  verbs: [get, create, patch, delete]
- apiGroups: [monitoring.coreos.com]
  resources: [podmonitors]
  verbs: [get, create, patch, delete]
# OwnerReferencesPermissionEnforcement requires delete to reclaim the budget of a recreated cluster.
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, list, watch, create, patch, delete]
# Writes the policy of each NatsCluster, and reads the others so that it does not open what they close.
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [get, list, watch, create, patch, delete]
# The StatefulSets use OnDelete, so the controller restarts a server by deleting its Pod.
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch, delete]
# Expands PVCs, and deletes those of removed servers and those that were never bound.
# create is only for a dry run, which shows the StorageClass that admission would give a new PVC.
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  verbs: [get, list, watch, create, patch, delete]
# Kubernetes reports only in events why it cannot create a Pod or provision a volume.
- apiGroups: [""]
  resources: [events]
  verbs: [list]
# No list or watch. The controller reads certificates and credentials by name and writes the Secrets that it owns.
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, create, patch]
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create, patch]
