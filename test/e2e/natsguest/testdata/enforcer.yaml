# Runs kube-network-policies on the only node.
apiVersion: v1
kind: ServiceAccount
metadata: {name: enforcer, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: enforcer}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: enforcer, namespace: kube-system}]
---
apiVersion: v1
kind: Pod
metadata: {name: enforcer, namespace: kube-system}
spec:
  hostNetwork: true
  serviceAccountName: enforcer
  containers:
    - name: enforcer
      image: holdfast.dev/kube-network-policies:dev
      args: [--hostname-override=node-0, --disable-nri]
      securityContext: {privileged: true}
