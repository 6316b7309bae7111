apiVersion: v2
name: holdfast-nats
description: Kubernetes operator for NATS clusters with JetStream, with health-gated rolling updates.
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.29.0-0"
keywords: [nats, jetstream, operator]
