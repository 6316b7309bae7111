apiVersion: v1
kind: Secret
metadata: {name: garage-admin, namespace: platform}
stringData:
  admin-token: "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
---
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata: {name: garage, namespace: platform}
spec:
  replication: {factor: 1}
  storage:
    replicas: 1
    metadata: {size: 1Gi}
    data: {size: 2Gi}
  admin:
    adminTokenSecretRef: {name: garage-admin, key: admin-token}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageBucket
metadata: {name: data, namespace: platform}
spec:
  clusterRef: {name: garage}
  quotas: {maxObjects: 1000000}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageBucket
metadata: {name: site, namespace: platform}
spec:
  clusterRef: {name: garage}
  globalAlias: www.example.com
  website: {enabled: true}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageKey
metadata: {name: writer, namespace: platform}
spec:
  clusterRef: {name: garage}
  bucketPermissions:
    - {bucketRef: {name: data}, read: true, write: true}
    - {bucketRef: {name: site}, read: true, write: true}
---
apiVersion: v1
kind: Secret
metadata: {name: reader-import, namespace: platform}
stringData:
  access-key-id: GK0123456789abcdef01234567
  secret-access-key: "fedcba9876543210fedcba9876543210fedcba9876543210fedcba9876543210"
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageKey
metadata: {name: reader, namespace: platform}
spec:
  clusterRef: {name: garage}
  importKey:
    secretRef: {name: reader-import}
  bucketPermissions:
    - {bucketRef: {name: data}, read: true, write: false}
