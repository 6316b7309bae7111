# Another level of compression, which every node reads when it starts.
apiVersion: garage.rajsingh.info/v1beta2
kind: GarageCluster
metadata:
  name: garage
spec:
  # For tests alone, and in no registry: leave the line out elsewhere.
  image: dxflrs/garage:v2.4.1-short-block-delay
  network:
    rpcTimeout: 20s
  blocks:
    compressionLevel: "3"
  storage:
    replicas: 3
    metadata:
      size: 2Gi
    data:
      size: 10Gi
