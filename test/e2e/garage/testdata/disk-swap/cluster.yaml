# Three Garage nodes. RPCs to a powered-off node time out after 20 seconds instead of five minutes.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  # A test build that is not published in any registry.
  image: dxflrs/garage:v2.5.0-short-block-delay
  network:
    rpcTimeout: 20s
  storage:
    replicas: 3
    metadata:
      size: 2Gi
    data:
      size: 10Gi
