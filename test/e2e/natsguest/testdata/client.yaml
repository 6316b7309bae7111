# A Pod from which the test opens connections.
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  automountServiceAccountToken: false
  containers:
    - name: client
      image: holdfast.dev/testbox:dev
      args: [write, /dev/null, started]
      resources:
        limits: {memory: 64Mi}
