apiVersion: v2
name: holdfast-garage
description: Kubernetes operator for Garage object storage, with health-gated rolling updates and verified drains.
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.25.0-0"
keywords: [garage, s3, operator]
