processor:
  ignoreTypes:
    - "^github.com/holdfast-dev/.*List$"
  ignoreFields:
    - "TypeMeta$"
render:
  kubernetesVersion: "1.34"
