{{- include "holdfast.crds" (dict "root" $ "edit" "garage.add-conversion") }}

{{- /* Adds the conversion webhook and v1beta1 to the GarageCluster CRD. Takes root and crd. */}}
{{- define "garage.add-conversion" }}
{{- if eq .crd.spec.names.kind "GarageCluster" }}
  {{- $name := include "holdfast.name" (dict "root" .root "suffix" "garage-webhook") }}
  {{- $service := dict "name" $name "namespace" .root.Release.Namespace "path" "/convert" "port" 443 }}
  {{- /* With one version, the webhook is never called. It stays, because an injected caBundle is invalid without it. */}}
  {{- $webhook := dict "conversionReviewVersions" (list "v1") "clientConfig" (dict "service" $service) }}
  {{- $_ := set .crd.spec "conversion" (dict "strategy" "Webhook" "webhook" $webhook) }}
  {{- if include "garage.serves-v1beta1" .root }}
    {{- $version := deepCopy (first .crd.spec.versions) }}
    {{- include "garage.derive-v1beta1" $version }}
    {{- include "garage.shorten-v1beta2" (first .crd.spec.versions).schema.openAPIV3Schema }}
    {{- $_ = set .crd.spec "versions" (append .crd.spec.versions $version) }}
    {{- if .root.Values.webhook.certManager.enabled }}
      {{- $_ = set .crd.metadata.annotations "cert-manager.io/inject-ca-from" (print $service.namespace "/" $name) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{- /* Turns a copy of version v1beta2 into v1beta1. internal/garage/operator/conversion moves the same fields. */}}
{{- define "garage.derive-v1beta1" }}
  {{- $_ := set . "name" "v1beta1" }}
  {{- $_ = set . "storage" false }}
  {{- $_ = set . "deprecated" true }}
  {{- $_ = set .subresources.scale "specReplicasPath" ".spec.replicas" }}
  {{- $spec := .schema.openAPIV3Schema.properties.spec.properties }}
  {{- range list
    "replicas" "capacityReservePercent" "podDisruptionBudget" "resources" "nodeSelector" "tolerations"
    "affinity" "podAnnotations" "podLabels" "priorityClassName" "securityContext" "containerSecurityContext"
    "topologySpreadConstraints" "initContainers" "extraContainers" "extraVolumes"
  }}
    {{- $_ = set $spec . (get $spec.storage.properties .) }}
    {{- $_ = unset $spec.storage.properties . }}
  {{- end }}
  {{- $_ = unset $spec.storage.properties "nodeLocalPools" }}
  {{- $_ = set $spec "gateway" (dict "type" "boolean" "default" false) }}
  {{- /* Both versions have the same status. The webhook validates it against the schema of v1beta2. */}}
  {{- $status := pick .schema.openAPIV3Schema.properties.status "type" "default" }}
  {{- $_ = set $status "x-kubernetes-preserve-unknown-fields" true }}
  {{- $_ = set .schema.openAPIV3Schema.properties "status" $status }}
  {{- include "garage.strip-schema" .schema.openAPIV3Schema }}
  {{- $_ = set .schema.openAPIV3Schema "description" "Deprecated. See v1beta2 for the meaning of each field." }}
{{- end }}

{{- /* Removes descriptions, to save space, and CEL rules, which the webhook evaluates after conversion. */}}
{{- define "garage.strip-schema" }}
  {{- $_ := unset . "description" }}
  {{- $_ = unset . "x-kubernetes-validations" }}
  {{- range .properties }}{{ include "garage.strip-schema" . }}{{ end }}
  {{- with .items }}{{ include "garage.strip-schema" . }}{{ end }}
{{- end }}

{{- /* Makes room for v1beta1 by removing repeated descriptions, and those of status details. See ADR 12. */}}
{{- define "garage.shorten-v1beta2" }}
  {{- $spec := .properties.spec.properties }}
  {{- $storage := $spec.storage.properties }}
  {{- include "garage.refer-to" (list $storage.nodeLocalPools.items.properties.podTemplate "spec.storage") }}
  {{- include "garage.refer-to" (list $storage.data.properties.paths.items.properties.volume "spec.storage.data") }}
  {{- include "garage.refer-to" (list $spec.gateway.properties.metadata "spec.storage.metadata") }}

  {{- $status := .properties.status }}
  {{- $_ := set $status "description" (print $status.description " The API reference describes the nested fields.") }}
  {{- range omit $status.properties "waits" }}{{ include "garage.drop-nested-descriptions" . }}{{ end }}

  {{- include "garage.drop-item-descriptions" . }}
{{- end }}

{{- /* Replaces the descriptions within a field by a reference. Takes the schema, and the path of the same fields. */}}
{{- define "garage.refer-to" }}
  {{- $field := first . }}
  {{- $_ := set $field "description" (printf "%s Its fields are described in %s." $field.description (last .)) }}
  {{- include "garage.drop-nested-descriptions" $field }}
{{- end }}

{{- define "garage.drop-nested-descriptions" }}
  {{- range .properties }}
    {{- $_ := unset . "description" }}
    {{- include "garage.drop-nested-descriptions" . }}
  {{- end }}
  {{- with .items }}{{ include "garage.drop-nested-descriptions" . }}{{ end }}
{{- end }}

{{- /* Removes the description of each list's item type. The list and the item's fields keep theirs. */}}
{{- define "garage.drop-item-descriptions" }}
  {{- range .properties }}{{ include "garage.drop-item-descriptions" . }}{{ end }}
  {{- with .items }}
    {{- $_ := unset . "description" }}
    {{- include "garage.drop-item-descriptions" . }}
  {{- end }}
{{- end }}
