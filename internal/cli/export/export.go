// Package export builds manifests that adopt the streams, consumers and buckets of a running server. Applying them
// changes nothing. A manifest that adopts has deletionPolicy Retain, so deleting it again deletes no data.
package export

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/garage/bucket"
	"github.com/holdfast-dev/holdfast/internal/garage/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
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

	taken map[string]bool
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
	base := msgfmt.Truncate(notInNames.ReplaceAllString(strings.ToLower(serverName), "-"), maxLength)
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
		Metadata: map[string]any{"name": object.GetName(), "namespace": object.GetNamespace()}, Spec: object.Object["spec"],
	}
	annotations := object.GetAnnotations()
	delete(annotations, corev1.LastAppliedConfigAnnotation)
	for field, values := range map[string]map[string]string{"labels": object.GetLabels(), "annotations": annotations} {
		if len(values) > 0 {
			manifest.Metadata[field] = values
		}
	}
	manifest.SetGroupVersionKind(object.GroupVersionKind())
	e.Manifests = append(e.Manifests, manifest)
}

// reserveNames keeps the manifests from overwriting existing resources, unless those are exported too.
func (e *Exporter) reserveNames(ctx context.Context, version schema.GroupVersion, kinds ...string) error {
	e.taken = map[string]bool{}
	for _, kind := range kinds {
		objects, err := kube.List(ctx, e.Session, version.WithKind(kind), client.InNamespace(e.Session.Namespace))
		if err != nil {
			return err
		}
		for _, object := range objects {
			e.taken[kind+"/"+object.GetName()] = !e.All
		}
	}
	return nil
}

// Garage exports the buckets of a GarageCluster.
func (e *Exporter) Garage(ctx context.Context, name string) error {
	s, kind := e.Session, garagev1beta1.GroupVersion.WithKind(garagev1beta1.KindGarageBucket)
	target, err := connect.Resolve(ctx, s, client.ObjectKey{Namespace: s.Namespace, Name: name})
	if err := cmp.Or(e.reserveNames(ctx, kind.GroupVersion(), kind.Kind), err); err != nil {
		return err
	}
	api, err := connect.NewPool(s, s, s.Dialer(s.Namespace).Transport()).Connect(ctx, target.Cluster)
	if err != nil {
		return err
	}
	managed, err := e.managedBuckets(ctx)
	ids, listErr := api.ListBucketIDs(ctx)
	if err := cmp.Or(err, listErr); err != nil {
		return err
	}
	for _, id := range ids {
		observed, err := api.GetBucket(ctx, id)
		if err != nil {
			return err
		}
		switch spec := bucket.SpecOf(observed); {
		case spec.GlobalAlias == "":
			e.Skip("bucket "+id, "it has no global alias, and adopting it would add one")
		case managed[id]:
			e.Skip("bucket "+spec.GlobalAlias, alreadyManaged)
		default:
			spec.ClusterRef.Name = name
			e.add(kind, spec.GlobalAlias, spec)
		}
	}
	return nil
}

// managedBuckets returns the IDs of the buckets to leave out.
func (e *Exporter) managedBuckets(ctx context.Context) (map[string]bool, error) {
	var list garagev1beta1.GarageBucketList
	err := e.Session.List(ctx, &list)
	if apierrors.IsForbidden(err) {
		err = e.Session.List(ctx, &list, client.InNamespace(e.Session.Namespace))
	}
	managed := map[string]bool{}
	for _, object := range list.Items {
		managed[object.Status.BucketID] = !e.All
	}
	return managed, err
}
