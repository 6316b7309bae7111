# Streams on a NATS cluster that Holdfast does not run. The Secret has the keys ca.crt and user.creds.
apiVersion: nats.mikluko.io/v1beta1
kind: NatsConnection
metadata:
  name: external
spec:
  servers: ["tls://nats.example.com:4222"]
  tls:
    ca:
      secretKeyRef:
        name: external-nats
  credentials:
    secretKeyRef:
      name: external-nats
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata:
  name: payments
spec:
  connectionRef:
    name: external
  # Changes nothing, and fills in this spec from the existing stream.
  adoptionPolicy: Adopt
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata:
  name: refunds
spec:
  connectionRef:
    name: external
  # Applies maxAge and fills in the other fields. It blocks if an existing stream keeps messages for longer.
  adoptionPolicy: AdoptOrCreate
  maxAge: 720h
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata:
  name: ledger
spec:
  connectionRef:
    name: external
  # Leaves an existing stream untouched, and creates this one when the name is free.
  adoptionPolicy: Never
  terminalPolicy: Retry
