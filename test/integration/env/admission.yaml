# Changes StatefulSets as policy engines do. Words in capitals are replaced by MutateStatefulSets.
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicy
metadata: {name: NAMESPACE}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: NAMESPACE}}
    resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [statefulsets]}]
  reinvocationPolicy: Never
  mutations:
  # PVC templates are immutable, so they change only at creation.
  - patchType: JSONPatch
    jsonPatch:
      expression: |-
        [
          JSONPatch{op: "add", path: "/spec/volumeClaimTemplates/0/spec/storageClassName", value: "CLASS"},
          JSONPatch{op: "add", path: "/spec/volumeClaimTemplates/0/metadata/labels/team", value: "platform"}
        ].filter(patch, request.operation == "CREATE")
  - patchType: ApplyConfiguration
    applyConfiguration:
      expression: |-
        Object{spec: Object.spec{template: Object.spec.template{
          metadata: Object.spec.template.metadata{labels: {"team": "platform"}},
          spec: Object.spec.template.spec{
            topologySpreadConstraints: object.spec.template.spec.?topologySpreadConstraints.orValue([]).map(c,
              Object.spec.template.spec.topologySpreadConstraints{
                topologyKey: c.topologyKey, whenUnsatisfiable: c.whenUnsatisfiable, maxSkew: 2
              }),
            containers: object.spec.template.spec.containers.map(c, Object.spec.template.spec.containers{
              name: c.name,
              image: c.image.startsWith("REGISTRY") ? c.image : "REGISTRY" + c.image,
              resources: Object.spec.template.spec.containers.resources{requests: {"cpu": "7m"}}
            }),
            initContainers: object.spec.template.spec.?initContainers.orValue([]).map(c,
              Object.spec.template.spec.initContainers{
                name: c.name,
                image: c.image.startsWith("REGISTRY") ? c.image : "REGISTRY" + c.image
              })
          }
        }}}
---
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicyBinding
metadata: {name: NAMESPACE}
spec:
  policyName: NAMESPACE
