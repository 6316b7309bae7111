# Permissions for the commands of kubectl holdfast. The commands recover and takeover need more.
# docs/reference/kubectl-holdfast.md lists the permissions by command.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kubectl-holdfast
rules:
  - apiGroups:
      - backup.holdfast.dev
      - garage.rajsingh.info
      - nats.mikluko.io
      - auth.nats.mikluko.io
      - cluster.nats.mikluko.io
      - jetstream.nats.mikluko.io
    resources: ["*"]
    verbs: [get, list, create, patch]
  - {apiGroups: [backup.holdfast.dev], resources: [holdfastrestores, holdfastcopies], verbs: [delete]}
  - apiGroups: [""]
    resources: [configmaps, events, namespaces, nodes, persistentvolumeclaims, pods, services]
    verbs: [get, list]
  - {apiGroups: [""], resources: [persistentvolumeclaims, persistentvolumes], verbs: [patch]}
  - {apiGroups: [""], resources: [persistentvolumeclaims, pods], verbs: [delete]}
  - {apiGroups: [""], resources: [pods], verbs: [create]}
  - {apiGroups: [""], resources: [services], verbs: [create, patch]}
  - {apiGroups: [""], resources: [persistentvolumes, pods/log, secrets], verbs: [get]}
  - {apiGroups: [""], resources: [pods/portforward, pods/exec], verbs: [get, create]}
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
    verbs: [get]
  - {apiGroups: [apps], resources: [daemonsets, deployments, statefulsets], verbs: [get, list, patch]}
  - {apiGroups: [batch], resources: [jobs], verbs: [list]}
  - {apiGroups: [ceph.rook.io], resources: [cephclusters], verbs: [get, list]}
  - {apiGroups: [garage.rajsingh.info], resources: [garagenodes], verbs: [watch]}
  - {apiGroups: [gateway.networking.k8s.io], resources: [httproutes], verbs: [list, create, patch]}
  - {apiGroups: [jetstream.nats.io], resources: [accounts, consumers, keyvalues, objectstores, streams], verbs: [list]}
  - {apiGroups: [karpenter.sh], resources: [nodeclaims], verbs: [get]}
  - {apiGroups: [monitoring.coreos.com], resources: [prometheusrules, servicemonitors], verbs: [list]}
  - {apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [list, create, patch]}
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [get, list, create, patch]}
  - {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [get, list]}
  - {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [get]}
