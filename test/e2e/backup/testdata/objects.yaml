apiVersion: backup.holdfast.dev/v1alpha1
kind: HoldfastBackupSchedule
metadata:
  name: nightly
spec:
  sources:
    garage:
      - clusterRef: {name: garage}
  destination:
    s3:
      endpoint: http://offsite.default.svc:3900
      region: garage
      bucket: backups
      credentialsSecretRef: {name: offsite}
    encryption:
      secretRef: {name: backup-password}
