# A user that the scenarios revoke.
apiVersion: auth.nats.mikluko.io/v1beta1
kind: NatsUser
metadata: {name: contractor, namespace: messaging}
spec:
  accountRef: {kind: NatsAccount, name: orders}
