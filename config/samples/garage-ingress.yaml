# An S3 endpoint behind an Ingress, and a website with CORS rules behind a Gateway.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: public
spec:
  storage:
    metadata: {size: 1Gi}
    data: {size: 10Gi}
  network:
    service: {ipFamilyPolicy: PreferDualStack}
  s3Api: {rootDomain: .s3.example.com, clientEndpoint: "https://s3.example.com"}
  webApi: {rootDomain: .web.example.com}
  s3Exposure:
    hostnames: [s3.example.com, "*.s3.example.com"]
    ingress: {ingressClassName: public, tlsSecretName: s3-tls}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageBucket
metadata:
  name: assets
spec:
  clusterRef: {name: public}
  website: {enabled: true}
  websiteExposure:
    hostnames: [assets.example.com]
    gateway:
      parentRefs: [{name: public, namespace: gateways}]
  cors:  # Requires Garage 2.3 or later.
    rules:
      - allowedOrigins: ["https://www.example.com"]
        allowedMethods: [GET, HEAD]
        exposeHeaders: [ETag]
        maxAgeSeconds: 3600
