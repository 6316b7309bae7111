# Lets labelled namespaces create their own buckets and keys. Apply it in the namespace of the GarageCluster.
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageReferenceGrant
metadata:
  name: tenants
spec:
  from:
    - kind: GarageBucket
      namespaceSelector: {matchLabels: {example.com/s3: enabled}}
    - kind: GarageKey
      namespaceSelector: {matchLabels: {example.com/s3: enabled}}
  to:
    - {kind: GarageCluster, name: garage}
  # Each namespace gets this much.
  limits:
    maxBuckets: 10
    maxKeys: 20
    bucketQuotas: {maxSize: 100Gi}
