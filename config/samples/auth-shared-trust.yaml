# A NatsOperatorTrust shared across namespaces. Without the NatsReferenceGrant, the NatsCluster reports
# Progressing=False with reason ReferenceNotPermitted. Create the namespaces nats-system and apps first, and
# replace the placeholder JWTs as described in auth.yaml.
apiVersion: nats.mikluko.io/v1beta1
kind: NatsOperatorTrust
metadata:
  namespace: nats-system
  name: main
spec:
  operatorJWT: REPLACE-ME (nsc describe operator --raw)
  systemAccountJWT: REPLACE-ME (nsc describe account --name SYS --raw)
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsReferenceGrant
metadata:
  namespace: nats-system
  name: apps
spec:
  from:
    - group: cluster.nats.mikluko.io
      kind: NatsCluster
      namespace: apps
  to:
    - group: nats.mikluko.io
      kind: NatsOperatorTrust
      name: main
---
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  namespace: apps
  name: guarded
spec:
  version: 2.15.4
  replicas: 3
  auth:
    trustRef:
      namespace: nats-system
      name: main
