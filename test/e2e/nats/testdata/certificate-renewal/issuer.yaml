# A private CA with cert-manager's defaults, which give it a new key at each renewal.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: root
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: ca
spec:
  isCA: true
  commonName: routes
  secretName: ca
  issuerRef: {name: root}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: ca
spec:
  ca: {secretName: ca}
