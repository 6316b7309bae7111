apiVersion: v1
kind: Secret
metadata: {name: garage-operator-token, annotations: {owner: GarageCluster/garage}}
stringData: {token: "{{.OperatorToken}}"}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageBucket
metadata:
  name: ledger
  annotations: {owner: GarageCluster/garage}
  finalizers: [garage.rajsingh.info/fixture]
spec: {clusterRef: {name: garage}}
status: {bucketId: "{{.BucketID}}", globalAlias: ledger, phase: Ready, managedGlobalAlias: ledger}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageKey
metadata: {name: ledger}
spec:
  clusterRef: {name: garage}
  bucketPermissions: [{bucketRef: {name: ledger}, read: true, write: true}]
  secretTemplate: {includeBucketName: true}
status: {accessKeyId: "{{.AccessKeyID}}", keyId: "{{.AccessKeyID}}", phase: Ready}
---
apiVersion: v1
kind: Secret
metadata: {name: ledger, annotations: {owner: GarageKey/ledger}}
stringData:
  access-key-id: "{{.AccessKeyID}}"
  secret-access-key: "{{.SecretAccessKey}}"
  bucket: ledger
  region: garage
  endpoint: http://garage.{{.Namespace}}.svc:3900
{{- if .OperatorImage}}
---
apiVersion: garage.rajsingh.info/v1beta1
kind: GarageBucket
metadata: {name: through-handle}
spec: {clusterRef: {name: handle}}
{{- end}}
