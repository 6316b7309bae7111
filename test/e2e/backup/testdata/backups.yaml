apiVersion: v1
kind: Namespace
metadata: {name: messaging}
---
apiVersion: v1
kind: Secret
metadata: {name: offsite, namespace: messaging}
stringData: {access-key-id: "KEY_ID", secret-access-key: "SECRET_KEY", password: drill}
---
apiVersion: backup.holdfast.dev/v1alpha1
kind: HoldfastBackupSchedule
metadata: {name: nightly, namespace: messaging}
spec:
  sources:
    identities: true
    nats: [{connectionRef: {name: orders}}, {connectionRef: {name: billing}}]
  destination:
    s3: {endpoint: "ENDPOINT", region: garage, bucket: backups, credentialsSecretRef: {name: offsite}}
    encryption: {secretRef: {name: offsite}}
---
apiVersion: v1
kind: Namespace
metadata: {name: storage}
---
# The guide's commands create this schedule's Secrets.
apiVersion: backup.holdfast.dev/v1alpha1
kind: HoldfastBackupSchedule
metadata: {name: nightly, namespace: storage}
spec:
  sources:
    identities: true
    garage: [{clusterRef: {name: garage}}]
  destination:
    s3: {endpoint: "ENDPOINT", region: garage, bucket: backups, credentialsSecretRef: {name: offsite}}
    encryption: {secretRef: {name: backup-password}}
