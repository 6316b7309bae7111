# User-managed GarageNodes in separate zones, one of them external. Every object is stored in at least two zones.
# First create the PVCs garage-b-metadata and garage-b-hdd2, and the RPC secret, which the external node must share:
#   kubectl create secret generic garage-rpc --from-literal=rpc-secret=$(openssl rand -hex 32)
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: zones
spec:
  layoutPolicy: Manual
  storage:
    replicas: 0
    resources:
      limits:
        memory: 2Gi
  replication:
    factor: 3
    zoneRedundancyMode: AtLeast
    zoneRedundancyMinZones: 2
  network:
    rpcSecretRef:
      name: garage-rpc
  layoutManagement:
    drain:
      unverifiedPeersPolicy: AssumeConsistent
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageNode
metadata:
  name: zones-a
spec:
  clusterRef:
    name: zones
  zone: a
  capacity: 90Gi
  storage:
    metadata:
      size: 10Gi
    data:
      size: 100Gi
  nodeSelector:
    topology.kubernetes.io/zone: a
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageNode
metadata:
  name: zones-b
spec:
  clusterRef:
    name: zones
  zone: b
  capacity: 2900Gi
  tags:
    - hdd
  storage:
    metadata:
      existingClaim: garage-b-metadata
    dataPaths:
      - path: /data/hdd1
        size: 1Ti
      - path: /data/hdd2
        existingClaim: garage-b-hdd2
        capacity: 2Ti
  nodeSelector:
    topology.kubernetes.io/zone: b
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageNode
metadata:
  name: zones-c
spec:
  clusterRef:
    name: zones
  zone: c
  capacity: 100Gi
  nodeId: 4d0b2ba2f3e3ba0a5d2a33c2f0b1a0b8e1d5b0f2a0d9c8b7a6958473625140ff
  external:
    address: garage-c.example.com
