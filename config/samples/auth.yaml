# JWT authentication. Only users of accounts signed by your NATS operator can connect. The controller connects as a
# system account user, which lets it reload configuration without restarting servers.
# Replace the placeholder JWTs with your own from nsc. Until then, the NatsCluster reports Progressing=False with
# reason InvalidReference and has no servers. Create the Secret with the system user's credentials first:
#   kubectl create secret generic guarded-system --from-file=user.creds=system.creds
apiVersion: nats.mikluko.io/v1beta1
kind: NatsOperatorTrust
metadata:
  name: main
spec:
  operatorJWT: REPLACE-ME (nsc describe operator --raw)
  systemAccountJWT: REPLACE-ME (nsc describe account --name SYS --raw)
---
apiVersion: cluster.nats.mikluko.io/v1beta1
kind: NatsCluster
metadata:
  name: guarded
spec:
  version: 2.15.4
  replicas: 3
  jetstream:
    volumeClaimTemplate:
      spec:
        resources:
          requests:
            storage: 2Gi
  auth:
    trustRef:
      name: main
    systemCredentials:
      secretKeyRef:
        name: guarded-system
