# The values that Garage's chart also has keep their names, so that one command installs either chart.
image: {repository: dxflrs/garage, tag: ""}
# Without an init image, the RPC secret comes from the environment. The simulated kubelet runs no init containers.
initImage: {repository: "", tag: ""}
deployment: {replicaCount: 3, podManagementPolicy: Parallel}
garage:
  replicationFactor: 3
  rpcSecret: 00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff
service: {type: ClusterIP, s3: {api: {port: 3900}}}
podAnnotations: {}
