apiVersion: v1
kind: Namespace
metadata: {name: NAMESPACE}
---
apiVersion: v1
kind: Secret
metadata: {name: offsite, namespace: NAMESPACE}
stringData: {access-key-id: "KEY", secret-access-key: "SECRET", password: drill}
---
apiVersion: backup.holdfast.dev/v1alpha1
kind: HoldfastBackupSchedule
metadata: {name: nightly, namespace: NAMESPACE}
spec:
  sources: {identities: true, SOURCE}
  destination:
    s3: {endpoint: "ENDPOINT", region: garage, bucket: backups, credentialsSecretRef: {name: offsite}}
    encryption: {secretRef: {name: offsite}}
