apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  # A test build that is not published in any registry.
  image: dxflrs/garage:v2.5.0-short-block-delay
  network:
    rpcTimeout: 10s
  # Otherwise the resync errors that each restart causes can delay the drain by ten minutes.
  workers: {resyncTranquility: 0}
  storage:
    replicas: $REPLICAS
    # Stands in for the IDs that a platform such as OpenShift assigns.
    securityContext: {runAsNonRoot: true, runAsUser: 1000680000, fsGroup: 1000680000}
    metadata:
      size: 2Gi
    data: {size: 10Gi$CLASS}
