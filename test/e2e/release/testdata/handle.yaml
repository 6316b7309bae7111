apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata: {name: handle}
spec:
  connectTo: {clusterRef: {name: objects}}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageBucket
metadata: {name: indirect}
spec:
  clusterRef: {name: handle}
