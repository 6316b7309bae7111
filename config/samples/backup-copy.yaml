# Copies a bucket of another S3 service into the GarageBucket "uploads". It needs the Secret "minio".
apiVersion: backup.holdfast.dev/v1alpha1
kind: HoldfastCopy
metadata:
  name: uploads
spec:
  source:
    endpoint: https://minio.example.com
    bucket: uploads
    credentialsSecretRef: {name: minio}
  bucketName: uploads
