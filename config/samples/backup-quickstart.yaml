# Backs up the clusters of the quickstart samples, in the namespace "default", every night. It needs
# backup-quickstart-destination.yaml, and the Secret "backup-password" with the key "password".
apiVersion: backup.holdfast.dev/v1alpha1
kind: HoldfastBackupSchedule
metadata:
  name: nightly
spec:
  schedule: "0 2 * * *"
  timeZone: Europe/Berlin
  sources:
    identities: true
    nats:
      - connectionRef: {name: demo}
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
  retention:
    keepLast: 7
    keepDays: 30
