# Backs up every labelled NatsConnection and the buckets of one Garage cluster each night. See docs/how-to/backups.md.
apiVersion: backup.holdfast.dev/v1alpha1
kind: HoldfastBackupSchedule
metadata:
  name: offsite
spec:
  schedule: "30 2 * * *"
  timeZone: Europe/Berlin
  sources:
    nats:
      - connectionSelector:
          matchLabels: {backup: offsite}
        streams:
          exclude: [KV_cache*]
    garage:
      - clusterRef: {name: demo}
  destination:
    s3:
      endpoint: https://s3.example.com
      region: eu-central-1
      bucket: backups
      credentialsSecretRef: {name: offsite-credentials}
    encryption: {secretRef: {name: offsite-password}}
  retention: {keepLast: 7, keepDays: 30}
  verification: {samplePercent: 10}
---
# Starts one run now.
apiVersion: backup.holdfast.dev/v1alpha1
kind: HoldfastBackup
metadata:
  name: before-upgrade
spec:
  scheduleName: offsite
