apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: $NAME}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 10Gi}}
---
apiVersion: v1
kind: Secret
metadata: {name: $NAME}
stringData: {password: only-for-this-benchmark}
---
apiVersion: backup.holdfast.dev/v1alpha1
kind: HoldfastBackupSchedule
metadata: {name: $NAME}
spec:
  sources: {$SOURCE}
  destination:
    persistentVolumeClaim: {claimName: $NAME}
    encryption: {secretRef: {name: $NAME}}
