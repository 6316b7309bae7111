# A second Garage to try backups with. In production, use a destination outside this Kubernetes cluster.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: offsite
spec:
  replication: {factor: 1}
  storage:
    replicas: 1
    metadata: {size: 1Gi}
    data: {size: 10Gi}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageBucket
metadata:
  name: backups
spec:
  clusterRef: {name: offsite}
---
# Creates the Secret "offsite".
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageKey
metadata:
  name: offsite
spec:
  clusterRef: {name: offsite}
  bucketPermissions:
    - {bucketRef: {name: backups}, read: true, write: true}
