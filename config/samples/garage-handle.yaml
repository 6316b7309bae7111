# Manages buckets and keys in a Garage cluster that runs elsewhere. The Secret needs the key admin-token.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: nas
spec:
  connectTo:
    adminApiEndpoint: https://garage-admin.example.com
    adminTokenSecretRef: {name: nas-admin}
    s3Endpoint: https://s3.example.com
