# Unrelated objects with names that the NatsCluster needs.
apiVersion: v1
kind: Service
metadata:
  name: demo
spec:
  selector: {app: something-else}
  ports: [{port: 80}]
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: demo-1-config
data:
  mine: "1"
