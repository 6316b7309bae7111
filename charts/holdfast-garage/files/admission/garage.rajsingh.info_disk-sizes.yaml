# Rejects a smaller size for one of several data volumes. The CRDs check single volumes themselves, but this rule would
# exceed their cost limit on older versions of Kubernetes. Without this policy, the PVC keeps its size.
# A size can be corrected while a disk is being added, because its PVC may be too large to create.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: disk-sizes.garage.rajsingh.info
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [garage.rajsingh.info]
      apiVersions: [v1beta2] # the API server converts v1beta1 requests
      operations: [UPDATE]
      resources: [garageclusters]
    - apiGroups: [garage.rajsingh.info]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [garagenodes]
  matchConditions:
  - name: has-started
    expression: |-
      has(oldObject.status) && has(object.spec.storage) && has(oldObject.spec.storage) &&
      ['layoutVersion', 'layoutChange', 'nodeId', 'everInLayout'].exists(field, field in dyn(oldObject.status))
  variables:
  - name: disks # before and after the update
    expression: |-
      [dyn(oldObject.spec.storage), dyn(object.spec.storage)].map(storage,
      (storage.?dataPaths.orValue([]) + storage.?data.?paths.orValue([storage.?data.orValue(dyn({}))])).map(disk,
      {'path': string(disk.?path.orValue('/data/data')),
      'size': string(disk.?volume.orValue(disk).?size.orValue(''))}).filter(disk, disk.size != ''))
  validations:
  - expression: |-
      variables.disks[0].all(old, old.path in dyn(oldObject.status).?pendingDataPaths.orValue([]) ||
      old.path != variables.disks[0][0].path && dyn(oldObject.status).?waits.orValue([]).exists(w, w.gate == 'AddedDisksMounted') ||
      variables.disks[1].all(disk,
      disk.path != old.path || !quantity(disk.size).isLessThan(quantity(old.size))))
    reason: Invalid
    message: >-
      A data path's size cannot decrease, because PVCs cannot shrink; move the data to nodes with smaller volumes instead
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: disk-sizes.garage.rajsingh.info
spec:
  policyName: disk-sizes.garage.rajsingh.info
  validationActions: [Deny]
