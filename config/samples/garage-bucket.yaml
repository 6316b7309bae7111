# A public website with a quota and lifecycle rules, and a key that publishes to it. Needs garage-quickstart.yaml.
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageBucket
metadata:
  name: site
spec:
  clusterRef: {name: garage}
  globalAlias: www.example.com
  quotas: {maxSize: 10Gi, maxObjects: 100000}
  website: {enabled: true, errorDocument: 404.html}
  lifecycle:  # Requires Garage 2.3 or later.
    rules:
      - {id: previews, filter: {prefix: previews/}, expirationDays: 30}
      - {id: uploads, abortIncompleteMultipartUploadDays: 1}
  keyPermissions:
    - {keyRef: {name: publisher}, read: true, write: true}
  localAliases:
    - {keyRef: publisher, alias: site}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageKey
metadata:
  name: publisher
spec:
  clusterRef: {name: garage}
  rotation: {revision: "1", overlap: 24h}
  secretTemplate:  # These names suit envFrom.
    accessKeyIdKey: AWS_ACCESS_KEY_ID
    secretAccessKeyKey: AWS_SECRET_ACCESS_KEY
    endpointKey: AWS_ENDPOINT_URL
    regionKey: AWS_REGION  # The Secret then also has AWS_DEFAULT_REGION, which Python programs read.
