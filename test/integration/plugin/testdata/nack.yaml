# Together, these objects set every field of NACK that describes a stream, consumer or bucket.
apiVersion: jetstream.nats.io/v1beta2
kind: Account
metadata: {name: shop}
spec: {name: shop}
---
apiVersion: jetstream.nats.io/v1beta2
kind: Stream
metadata: {name: plain}
spec: {name: PLAIN}
---
apiVersion: jetstream.nats.io/v1beta2
kind: Stream
metadata: {name: orders}
spec:
  name: ORDERS
  account: shop
  description: text
  subjects: [orders.>]
  retention: interest
  storage: file
  replicas: 1
  placement: {cluster: east, tags: [ssd]}
  maxConsumers: 9
  maxMsgs: 1000
  maxMsgsPerSubject: 10
  maxBytes: 1000000
  maxMsgSize: 2000
  maxAge: 24h
  discard: new
  discardPerSubject: true
  duplicateWindow: 1m
  compression: s2
  firstSequence: 7
  subjectTransform: {source: orders.>, dest: orders.in.>}
  republish: {source: ">", destination: audit.>}
  denyDelete: true
  allowRollup: true
  allowDirect: true
  allowMsgTtl: true
  subjectDeleteMarkerTtl: 1h
  allowAtomicPublish: true
  consumerLimits: {inactiveThreshold: 2h, maxAckPending: 50}
  metadata: {team: shop}
  preventDelete: true
---
apiVersion: jetstream.nats.io/v1beta2
kind: Stream
metadata: {name: copy}
spec:
  name: COPY
  mirror: {name: PLAIN, optStartTime: "2026-01-02T04:04:05+01:00", filterSubject: a, externalApiPrefix: $JS.hub.API, externalDeliverPrefix: hub}
  mirrorDirect: true
---
apiVersion: jetstream.nats.io/v1beta2
kind: Stream
metadata: {name: merged}
spec:
  name: MERGED
  sources: [{name: PLAIN, optStartSeq: 1, subjectTransforms: [{source: PLAIN, dest: ""}]}]
  noAck: true
---
apiVersion: jetstream.nats.io/v1beta2
kind: Stream
metadata: {name: counters}
spec: {name: COUNTERS, storage: file, allowMsgCounter: true, persistMode: async, denyPurge: true}
---
apiVersion: jetstream.nats.io/v1beta2
kind: Stream
metadata: {name: timers}
spec: {name: TIMERS, allowMsgSchedules: true, allowRollup: false, maxMsgsPerSubject: 0, maxMsgs: -1, maxAge: ""}
---
apiVersion: jetstream.nats.io/v1beta2
kind: Stream
metadata: {name: archive}
spec: {name: ARCHIVE, sealed: true, discard: old, maxAge: 1h}
---
apiVersion: jetstream.nats.io/v1beta2
kind: Consumer
metadata: {name: plain}
spec: {streamName: PLAIN, durableName: plain}
---
apiVersion: jetstream.nats.io/v1beta2
kind: Consumer
metadata: {name: pull}
spec:
  streamName: ORDERS
  durableName: pull
  account: shop
  description: text
  deliverPolicy: byStartSequence
  optStartSeq: 7
  ackPolicy: explicit
  ackWait: 1ns
  backoff: [1s, 1m]
  maxDeliver: 5
  filterSubjects: [orders.in.a, orders.in.b]
  sampleFreq: "50"
  maxWaiting: 20
  maxAckPending: 30
  headersOnly: true
  maxRequestBatch: 40
  maxRequestExpires: 10s
  maxRequestMaxBytes: 5000
  inactiveThreshold: 1h
  pauseUntil: "2100-01-01T00:00:00Z"
  priorityPolicy: pinned_client
  priorityGroups: [g]
  pinnedTtl: 30s
  replicas: 1
  memStorage: true
  metadata: {team: shop}
---
apiVersion: jetstream.nats.io/v1beta2
kind: Consumer
metadata: {name: push}
spec:
  streamName: PLAIN
  durableName: push
  deliverPolicy: byStartTime
  optStartTime: "2026-01-02T03:04:05Z"
  deliverSubject: out
  deliverGroup: workers
  ackPolicy: all
  ackWait: 5s
  filterSubject: PLAIN
  replayPolicy: original
  rateLimitBps: 8000
  flowControl: true
  heartbeatInterval: 2s
---
apiVersion: jetstream.nats.io/v1beta2
kind: KeyValue
metadata: {name: sessions}
spec: {bucket: sessions, history: 5, ttl: 1h, limitMarkerTtl: 60000000000, maxValueSize: 100, compression: true, sources: [{name: other}]}
---
apiVersion: jetstream.nats.io/v1beta2
kind: ObjectStore
metadata: {name: files}
spec: {bucket: files, ttl: 48h, maxBytes: 4096, storage: memory, metadata: {team: shop}}
