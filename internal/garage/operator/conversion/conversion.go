// Package conversion converts GarageClusters between v1beta1 and the storage version, v1beta2.
//
// It moves fields within the decoded JSON. Every other field therefore keeps its exact value, including fields that
// this operator does not know. The objects may be incomplete, because server-side apply converts subsets of them.
package conversion

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// These annotations carry the settings that v1beta1 has no fields for. They are never stored.
const (
	// AnnotationPools contains spec.storage.nodeLocalPools as JSON.
	AnnotationPools = "garage.rajsingh.info/v1beta2-node-local-pools"
	// AnnotationGateway contains spec.gateway as JSON. For edge gateways, it omits the fields that v1beta1 has.
	AnnotationGateway = "garage.rajsingh.info/v1beta2-gateway-tier"
	// AnnotationMarker lists which of AnnotationPools and AnnotationGateway are present, separated by commas.
	AnnotationMarker = "garage.rajsingh.info/v1beta2-only"
)

// Components of AnnotationMarker.
const (
	markerGateway  = "gateway-tier-present"
	markerPools    = "node-local-pools-present"
	markerTooLarge = "payload-too-large"
)

const (
	fieldStorage = "storage"
	fieldGateway = "gateway"
	fieldPools   = "nodeLocalPools"
)

var (
	reserved = []string{AnnotationPools, AnnotationGateway, AnnotationMarker}
	// topLevel lists the fields of a tier that v1beta1 has directly in spec. The chart's crds.yaml has the same list.
	topLevel = []string{
		"replicas", "capacityReservePercent", "podDisruptionBudget", "resources", "nodeSelector", "tolerations",
		"affinity", "podAnnotations", "podLabels", "priorityClassName", "securityContext", "containerSecurityContext",
		"topologySpreadConstraints", "initContainers", "extraContainers", "extraVolumes",
	}
	// edgeStorage lists the fields of edge gateways that v1beta1 has in spec.storage.
	edgeStorage = []string{"metadata", "rpcPublicAddr", "env", "envFrom"}
)

type fields = map[string]any

// ToV1beta1 returns the v1beta1 view of a v1beta2 object. If the payloads exceed the size limit of annotations, the
// view omits them and cannot be converted back. An error would fail every list that contains the object.
func ToV1beta1(stored *unstructured.Unstructured) *unstructured.Unstructured {
	view := project(stored)
	if validation.ValidateAnnotationsSize(view.GetAnnotations()) != nil {
		setReserved(view, map[string]string{AnnotationMarker: markerTooLarge})
	}
	return view
}

// project returns the v1beta1 view with payloads of any size.
func project(stored *unstructured.Unstructured) *unstructured.Unstructured {
	view, spec := copyAs(stored, v1beta1.GroupVersion.String())
	storage, hasStorage := take(spec, fieldStorage).(fields)
	gateway, hasGateway := take(spec, fieldGateway).(fields)
	spec[fieldGateway] = hasGateway && !hasStorage

	switch {
	case hasStorage:
		move(storage, spec, topLevel)
	case hasGateway:
		storage = fields{}
		move(gateway, spec, topLevel)
		move(gateway, storage, edgeStorage)
		hasGateway = len(gateway) > 0
	case spec["connectTo"] != nil:
		spec["replicas"] = int64(0)
	}

	payloads := map[string]string{}
	var markers []string
	if hasGateway {
		payloads[AnnotationGateway] = encode(gateway)
		markers = append(markers, markerGateway)
	}
	if pools := take(storage, fieldPools); pools != nil {
		payloads[AnnotationPools] = encode(pools)
		markers = append(markers, markerPools)
	}

	if len(markers) > 0 {
		payloads[AnnotationMarker] = strings.Join(markers, ",")
	}
	if len(storage) > 0 {
		spec[fieldStorage] = storage
	}
	setReserved(view, payloads)
	return view
}

// ToV1beta2 returns the v1beta2 form of a v1beta1 object. It returns an error if a payload is unusable.
func ToV1beta2(view *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	gateway, pools, err := decodePayloads(view.GetAnnotations())
	if err != nil {
		return nil, err
	}

	stored, spec := copyAs(view, v1beta2.GroupVersion.String())
	setReserved(stored, nil)

	tier := fields{}
	storage, _ := take(spec, fieldStorage).(fields)
	maps.Copy(tier, storage)
	move(spec, tier, topLevel)
	if pools != nil {
		tier[fieldPools] = pools
	}
	if edge, _ := take(spec, fieldGateway).(bool); edge {
		maps.Copy(tier, gateway)
		spec[fieldGateway] = tier
		return stored, nil
	}

	if gateway != nil {
		spec[fieldGateway] = gateway
	}
	if spec["connectTo"] == nil || !isBlank(tier) {
		spec[fieldStorage] = tier
	}
	return stored, nil
}

// isBlank reports whether a tier has nothing but replicas, which has a default, and the empty objects that typed
// clients send.
func isBlank(tier fields) bool {
	for name, value := range tier {
		object, isObject := value.(fields)
		isEmptyObject := isObject && len(object) == 0
		if name != "replicas" && !isEmptyObject {
			return false
		}
	}
	return true
}

func decodePayloads(annotations map[string]string) (gateway fields, pools []any, err error) {
	if annotations[AnnotationMarker] == markerTooLarge {
		return nil, nil, errors.New("the pools and gateways of this GarageCluster are too large for v1beta1; use v1beta2")
	}

	for name, target := range map[string]any{AnnotationGateway: &gateway, AnnotationPools: &pools} {
		payload, found := annotations[name]
		if !found {
			continue
		}
		if err := common.CheckDecodingCost[any]([]byte(payload)); err != nil {
			return nil, nil, fmt.Errorf("annotation %s: %w", name, err)
		}
		if err := json.Unmarshal([]byte(payload), target); err != nil {
			return nil, nil, fmt.Errorf("annotation %s: %w", name, err)
		}
	}
	return gateway, pools, nil
}

// CheckPayloads returns an error if a v1beta1 request adds, changes or removes a reserved annotation.
func CheckPayloads(oldAnnotations, annotations map[string]string) error {
	for _, name := range reserved {
		if oldAnnotations[name] != annotations[name] {
			return fmt.Errorf("annotation %s cannot be added, changed or removed; "+
				"use v1beta2 to manage pools and gateways", name)
		}
	}
	return nil
}

// CheckConvertible returns an error if a v1beta2 object has a reserved annotation or is too large for v1beta1.
func CheckConvertible(stored *unstructured.Unstructured) error {
	annotations := stored.GetAnnotations()
	for _, name := range reserved {
		if _, found := annotations[name]; found {
			return fmt.Errorf("annotation %s is reserved for v1beta1; remove it", name)
		}
	}
	if err := validation.ValidateAnnotationsSize(project(stored).GetAnnotations()); err != nil {
		return fmt.Errorf("spec.storage.nodeLocalPools and spec.gateway must fit in the annotations of v1beta1: %w", err)
	}
	return nil
}

// copyAs returns a copy with another apiVersion, and its spec. The API server requires metadata in a converted object.
func copyAs(object *unstructured.Unstructured, apiVersion string) (*unstructured.Unstructured, fields) {
	out := object.DeepCopy()
	out.SetAPIVersion(apiVersion)
	if out.Object["metadata"] == nil {
		out.Object["metadata"] = fields{}
	}
	if spec, found := out.Object["spec"].(fields); found {
		return out, spec
	}
	return out, fields{}
}

// setReserved replaces all reserved annotations.
func setReserved(object *unstructured.Unstructured, values map[string]string) {
	annotations := map[string]string{}
	maps.Copy(annotations, object.GetAnnotations())
	maps.DeleteFunc(annotations, func(name, _ string) bool { return slices.Contains(reserved, name) })
	maps.Copy(annotations, values)
	if len(annotations) == 0 {
		annotations = nil
	}
	object.SetAnnotations(annotations)
}

// take removes a field and returns its value.
func take(from fields, name string) any {
	value := from[name]
	delete(from, name)
	return value
}

func move(from, to fields, names []string) {
	for _, name := range names {
		if value := take(from, name); value != nil {
			to[name] = value
		}
	}
}

func encode(value any) string {
	data, _ := json.Marshal(value) // the value was decoded from JSON
	return string(data)
}
