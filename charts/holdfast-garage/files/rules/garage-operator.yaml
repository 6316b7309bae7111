# RBAC rules for the watched namespaces. The integration tests run with exactly these rules.
# patch manages finalizers and removes the annotations of completed operations.
- apiGroups: [garage.rajsingh.info]
  resources: [garageclusters]
  verbs: [get, list, watch, patch]
# delete is used for scale-down and cluster deletion.
- apiGroups: [garage.rajsingh.info]
  resources: [garagenodes]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [garage.rajsingh.info]
  resources: [garageclusters/status, garagenodes/status]
  verbs: [update]
# Required to set blockOwnerDeletion when the OwnerReferencesPermissionEnforcement admission plugin is enabled.
- apiGroups: [garage.rajsingh.info]
  resources: [garageclusters/finalizers, garagenodes/finalizers]
  verbs: [update]
# Buckets, keys and admin tokens. patch manages their finalizers.
- apiGroups: [garage.rajsingh.info]
  resources: [garagebuckets, garagekeys, garageadmintokens]
  verbs: [get, list, watch, patch]
# Cancels a waiting deletion when the manifest is applied again.
- apiGroups: [garage.rajsingh.info]
  resources: [garageclusters, garagebuckets, garagekeys, garageadmintokens]
  verbs: [create]
- apiGroups: [garage.rajsingh.info]
  resources: [garagereferencegrants]
  verbs: [list, watch]
- apiGroups: [garage.rajsingh.info]
  resources: [garagebuckets/status, garagekeys/status, garageadmintokens/status, garagereferencegrants/status,
    garagebuckets/finalizers, garagekeys/finalizers, garageadmintokens/finalizers]
  verbs: [update]
# Used only with spec.monitoring.
- apiGroups: [monitoring.coreos.com]
  resources: [servicemonitors]
  verbs: [get, create, patch, delete]
# Used only with s3Exposure and websiteExposure.
- apiGroups: [networking.k8s.io]
  resources: [ingresses]
  verbs: [get, create, patch, delete]
- apiGroups: [gateway.networking.k8s.io]
  resources: [httproutes]
  verbs: [get, create, patch, delete]
# The labels of a namespace are read for a grant's namespaceSelector. In a Role, this covers only its own namespace.
- apiGroups: [""]
  resources: [namespaces]
  verbs: [get]
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [services]
  verbs: [get, list, watch, create, patch, delete]
# delete removes unused configuration revisions.
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, list, watch, create, patch, delete]
# The operator labels Pods for the S3 Service, deletes them in a rollout, and creates disk-scan Pods in a drain.
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch, create, patch, delete]
# It scans volumes that only one Pod can mount in an ephemeral container of that Pod.
- apiGroups: [""]
  resources: [pods/ephemeralcontainers]
  verbs: [patch]
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  verbs: [get, list, watch, create, patch, delete]
# No list or watch. The operator reads referenced Secrets by name and manages immutable snapshots of them.
# It also writes the Secrets of GarageKeys and GarageAdminTokens, and copies of management handles' tokens.
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, create, patch, delete]
# Kubernetes reports a refused Pod or an unprovisioned PVC only as an event, which the status quotes.
- apiGroups: [""]
  resources: [events]
  verbs: [list]
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create, patch]
