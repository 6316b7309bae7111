apiVersion: v2
name: holdfast-backup
description: Backs up JetStream streams and Garage buckets, verifies each backup, and restores it.
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.29.0-0"
keywords: [backup, nats, jetstream, garage, s3]
