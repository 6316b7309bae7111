apiVersion: v1
kind: Secret
metadata: {name: offsite, namespace: platform}
stringData:
  access-key-id: offsite
  secret-access-key: offsite-secret
---
apiVersion: v1
kind: Secret
metadata: {name: backup-password, namespace: platform}
stringData:
  password: a-password-for-the-backups
---
# The schedule is not due while the test runs, so nothing contacts its destination.
apiVersion: backup.holdfast.dev/v1alpha1
kind: HoldfastBackupSchedule
metadata: {name: leap-day, namespace: platform}
spec:
  schedule: "0 2 29 2 *"
  sources:
    nats:
      - connectionRef: {name: orders}
    garage:
      - clusterRef: {name: garage}
  destination:
    s3:
      endpoint: http://offsite.platform.svc:3900
      bucket: backups
      credentialsSecretRef: {name: offsite}
    encryption:
      secretRef: {name: backup-password}
