apiVersion: v1
kind: Namespace
metadata:
  name: storage
---
apiVersion: v1
kind: Namespace
metadata:
  name: messaging
---
# Retained PersistentVolumes stand in for snapshots.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: retained
provisioner: holdfast.dev/local
reclaimPolicy: Retain
volumeBindingMode: WaitForFirstConsumer
