// Package export builds manifests that adopt the streams, consumers and buckets of a running server. Applying them
// only adds a marker. A manifest that adopts has deletionPolicy Retain, so deleting it again deletes no data.
package export

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// An Exporter collects manifests.
type Exporter struct {
	Session *kube.Session
	// All includes the objects that a resource already manages.
	All bool
	// Skip reports an object that is left out.
	Skip func(what, why string)
	// Manifests are the results, with each stream before its consumers.
	Manifests []Manifest

	taken   map[string]bool
	ownerID owner.ID
}

// A Manifest is an object without status.
type Manifest struct {
	metav1.TypeMeta `json:",inline"`
	Metadata        map[string]any `json:"metadata"`
	Spec            any            `json:"spec"`
}

const alreadyManaged = "a resource manages it or used to; --all includes it"

var notInNames = regexp.MustCompile(`[^a-z0-9]+`)

// add records a manifest under a valid, unused name that resembles the server's.
func (e *Exporter) add(kind schema.GroupVersionKind, serverName string, spec any) {
	const maxLength = 56
	dashed := notInNames.ReplaceAllString(strings.ToLower(serverName), "-")
	base := msgfmt.Truncate(dashed, maxLength)
	base = cmp.Or(strings.Trim(base, "-"), "unnamed")
	name := base
	for i := 2; e.taken[kind.Kind+"/"+name]; i++ {
		name = fmt.Sprintf("%s-%d", base, i)
	}

	e.taken[kind.Kind+"/"+name] = true
	manifest := Manifest{Metadata: map[string]any{"name": name, "namespace": e.Session.Namespace}, Spec: spec}
	manifest.SetGroupVersionKind(kind)
	e.Manifests = append(e.Manifests, manifest)
}

// addExisting records the manifest of a resource as it is, so that applying it changes neither its name nor its
// policies. kubectl apply would remove labels and annotations that the manifest omits.
func (e *Exporter) addExisting(object *unstructured.Unstructured) {
	manifest := Manifest{
		Metadata: map[string]any{"name": object.GetName(), "namespace": object.GetNamespace()},
		Spec:     object.Object["spec"],
	}

	annotations := object.GetAnnotations()
	delete(annotations, corev1.LastAppliedConfigAnnotation)
	delete(annotations, natsjetstream.AnnotationHadMessages) // the controller maintains it
	if labels := object.GetLabels(); len(labels) > 0 {
		manifest.Metadata["labels"] = labels
	}
	if len(annotations) > 0 {
		manifest.Metadata["annotations"] = annotations
	}

	manifest.SetGroupVersionKind(object.GroupVersionKind())
	e.Manifests = append(e.Manifests, manifest)
}
