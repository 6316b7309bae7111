# A consumer that lists the messages that its application fails on. Needs the stream of quickstart-stream.yaml.
# To read the list, run: kubectl holdfast dead-letters list refunds
apiVersion: jetstream.nats.mikluko.io/v1beta1
kind: NatsConsumer
metadata:
  name: refunds
spec:
  streamRef: {name: orders}
  filterSubject: orders.refunded
  maxDeliver: 5
  backOff: [30s, 5m]
  deadLetters:
    maxMessages: 1000
