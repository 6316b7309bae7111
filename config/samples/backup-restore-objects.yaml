# Brings back the deleted objects of one folder and one file, while applications keep writing.
# See docs/how-to/backup-restore.md.
apiVersion: backup.holdfast.dev/v1alpha1
kind: HoldfastRestore
metadata:
  name: contracts
spec:
  scheduleName: nightly
  garage:
    - clusterRef: {name: garage}
      buckets:
        include: [data]
      objects:
        prefixes: [contracts/]
        keys: [index.html]
      onlyMissing: true
