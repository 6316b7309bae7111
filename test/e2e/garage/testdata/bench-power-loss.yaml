# Garage prefers peers in its own zone, so the node near sends its reads to the node lost. With equal zones, the order
# would depend on ping times, and a run could miss the pause. The benchmark substitutes the image and network settings.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  image: $IMAGE
  network: $NETWORK
  layoutPolicy: Manual
  storage:
    replicas: 0
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageNode
metadata:
  name: lost
spec:
  clusterRef: {name: garage}
  zone: a
  capacity: 10Gi
  storage: {metadata: {size: 2Gi}, data: {size: 10Gi}}
  nodeSelector: {kubernetes.io/hostname: $NODE1}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageNode
metadata:
  name: near
spec:
  clusterRef: {name: garage}
  zone: a
  capacity: 10Gi
  storage: {metadata: {size: 2Gi}, data: {size: 10Gi}}
  nodeSelector: {kubernetes.io/hostname: $NODE2}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageNode
metadata:
  name: far
spec:
  clusterRef: {name: garage}
  zone: b
  capacity: 10Gi
  storage: {metadata: {size: 2Gi}, data: {size: 10Gi}}
  nodeSelector: {kubernetes.io/hostname: $NODE3}
