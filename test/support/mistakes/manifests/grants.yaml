apiVersion: garage.rajsingh.info/v1beta1
kind: GarageReferenceGrant
metadata: {name: team, namespace: platform}
spec:
  from:
    - {kind: GarageBucket, namespace: team}
    - {kind: GarageKey, namespace: team}
  to:
    - {kind: GarageCluster, name: garage}
---
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsAccount
metadata: {name: team, namespace: platform}
spec:
  operatorRef: {name: demo}
  limits:
    jetstream: {diskStorage: 100Mi}
---
apiVersion: nats.mikluko.io/v1beta1
kind: NatsReferenceGrant
metadata: {name: team, namespace: platform}
spec:
  from:
    - {group: auth.nats.mikluko.io, kind: NatsUser, namespace: team}
  to:
    - {group: auth.nats.mikluko.io, kind: NatsAccount, name: team}
