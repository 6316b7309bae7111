# The operator's Pod is never scheduled, and nothing answers its webhook.
apiVersion: apps/v1
kind: Deployment
metadata: {name: garage-operator, namespace: {{.Namespace}}}
spec:
  replicas: 1
  selector: {matchLabels: {control-plane: controller-manager}}
  template:
    metadata: {labels: {control-plane: controller-manager, app.kubernetes.io/name: garage-operator}}
    spec:
      nodeSelector: {fixture: never}
      containers: [{name: manager, image: "example.com/garage-operator:v0.7.5"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: garage-operator-validating}
webhooks:
  - name: keys.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    clientConfig: {service: {name: webhook, namespace: {{.Namespace}}, path: /validate-garage-rajsingh-info-key}}
    rules: [{apiGroups: [garage.rajsingh.info], apiVersions: [v1beta1], operations: [DELETE], resources: [garagekeys]}]
