apiVersion: backup.holdfast.dev/v1alpha1
kind: HoldfastBackupSchedule
metadata: {name: manual}
spec:
  sources: {identities: true, SOURCE}
  destination:
    s3: {endpoint: "http://offsite.default.svc:3900", region: garage, bucket: backups, credentialsSecretRef: {name: offsite}}
    encryption: {secretRef: {name: offsite}}
