apiVersion: source.toolkit.fluxcd.io/v1
kind: Bucket
metadata:
  name: manifests
spec:
  endpoint: ENDPOINT
  insecure: true
  region: garage
  bucketName: manifests
  secretRef: {name: offsite}
  interval: 5s
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: apps
spec:
  sourceRef: {kind: Bucket, name: manifests}
  prune: true
  wait: true
  interval: 1m
  retryInterval: 5s
  timeout: 30s
