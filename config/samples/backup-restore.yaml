# Restores one stream from the newest verified run into another account. See docs/how-to/backup-restore.md.
apiVersion: backup.holdfast.dev/v1alpha1
kind: HoldfastRestore
metadata:
  name: orders-copy
spec:
  scheduleName: offsite
  nats:
    - connectionRef: {name: staging}
      source: demo
      streams:
        include: [ORDERS]
      rename:
        - {from: ORDERS, to: ORDERS_COPY}
