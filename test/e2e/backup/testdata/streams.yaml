# The applications create further streams and consumers themselves.
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata: {name: audit, namespace: messaging}
spec: {connectionRef: {name: orders}, name: AUDIT, subjects: [AUDIT], replicas: 3}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsConsumer
metadata: {name: audit, namespace: messaging}
spec: {streamRef: {name: audit}, name: declared, maxDeliver: 5}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata: {name: orders, namespace: messaging}
spec: {connectionRef: {name: orders}, name: ORDERS, subjects: [ORDERS], replicas: 3, maxAge: 720h}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata: {name: orders-copy, namespace: messaging}
spec: {connectionRef: {name: orders}, name: ORDERS_COPY, mirror: {name: ORDERS}, replicas: 3}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsKeyValue
metadata: {name: sessions, namespace: messaging}
spec: {connectionRef: {name: orders}, history: 5, replicas: 3}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsObjectStore
metadata: {name: invoices, namespace: messaging}
spec: {connectionRef: {name: billing}, replicas: 3}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsStream
metadata: {name: payments, namespace: messaging}
spec: {connectionRef: {name: billing}, name: PAYMENTS, subjects: [PAYMENTS], replicas: 3}
---
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsConsumer
metadata: {name: payments, namespace: messaging}
spec: {connectionRef: {name: billing}, stream: PAYMENTS, name: declared}
