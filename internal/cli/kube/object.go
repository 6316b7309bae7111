package kube

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/api/common"
)

// Typed converts an object that the API server or its schema has validated. It returns nil for nil.
func Typed[T any](object *unstructured.Unstructured) *T {
	if object == nil {
		return nil
	}

	into := new(T)
	_ = runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, into) // it is valid
	return into
}

// A Status has the fields that the statuses of Holdfast's kinds share.
type Status struct {
	ObservedGeneration int64              `json:"observedGeneration"`
	Conditions         []metav1.Condition `json:"conditions"`
	Waits              common.Waits       `json:"waits"`
}

// StatusOf returns the status of an object, or the zero value if it has none.
func StatusOf(object unstructured.Unstructured) (status Status) {
	fields, _ := object.Object["status"].(map[string]any)
	_ = runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &status) // validated by the CRD
	return status
}
