# Restores the newest verified backup of backup-quickstart.yaml. It does not need the schedule.
apiVersion: backup.holdfast.dev/v1alpha1
kind: HoldfastRestore
metadata:
  name: everything
spec:
  destination:
    s3:
      endpoint: http://offsite.default.svc:3900
      region: garage
      bucket: backups
      credentialsSecretRef: {name: offsite}
    encryption:
      secretRef: {name: backup-password}
  # The owner ID, namespace and name of the schedule.
  path: default/default/nightly
