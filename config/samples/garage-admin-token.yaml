# Generates an admin token under the names that another tool expects, and a cluster that uses it.
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageAdminToken
metadata:
  name: console
spec:
  clusterRef: {name: with-console}
  secretTemplate: {tokenKey: ADMIN_TOKEN, endpointKey: ADMIN_URL}
---
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: with-console
spec:
  admin:
    adminTokenSecretRef: {name: console, key: ADMIN_TOKEN}
  storage:
    metadata: {size: 10Gi}
    data: {size: 100Gi}
