package plan

import (
	"cmp"
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/bucket"
	garagemanaged "github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// A claim is the name of a bucket in a GarageCluster, or of a stream behind a NatsConnection.
type claim struct {
	noun, name string
	server     client.ObjectKey
}

// claims has the first manifest that asks for each name. The servers cannot show a conflict between two new objects.
type claims map[claim]string

// add blocks the object if an earlier manifest asks for the same name.
func (c claims) add(object *Object, accepted client.Object) {
	var wanted claim
	switch typed := accepted.(type) {
	case *garagev1beta1.GarageBucket:
		cluster := garagemanaged.Locate(typed, typed.Spec.ClusterRef)
		wanted = claim{noun: "bucket", name: cmp.Or(typed.Spec.GlobalAlias, typed.Name), server: cluster}
	case *natsjetstream.NatsStream, *natsjetstream.NatsKeyValue, *natsjetstream.NatsObjectStore:
		view := managed.View(typed)
		connection := client.ObjectKey{
			Namespace: view.ConnectionRef.NamespaceFrom(object.Namespace),
			Name:      view.ConnectionRef.Name,
		}
		wanted = claim{noun: "stream", name: view.Spec.ServerName(), server: connection}
	default:
		return
	}

	own := object.Kind + " " + object.Namespace + "/" + object.Name
	switch {
	case object.Steps.Has(preview.Blocked, preview.Rejected):
		// The object will not get the name.
	case c[wanted] == "" || c[wanted] == own:
		c[wanted] = own
	default:
		object.Steps = slices.DeleteFunc(object.Steps, func(step preview.Step) bool { return step.Action == preview.Create })
		object.Steps.Note(preview.Blocked, c[wanted]+" also declares "+wanted.noun+" "+wanted.name+". Rename one of them.")
	}
}

// managerOf returns a function that finds another GarageBucket by its bucket ID, among those that the user may list.
// The result has the alias that the input gives it, because buckets can exchange their aliases in one change.
func (p Planner) managerOf(ctx context.Context, own *garagev1beta1.GarageBucket) bucket.ManagerOf {
	return func(id string) *garagev1beta1.GarageBucket {
		all := p.buckets(ctx, own.Namespace)
		i := slices.IndexFunc(all, func(other garagev1beta1.GarageBucket) bool {
			return other.Status.BucketID == id && other.UID != own.UID
		})
		if i < 0 {
			return nil
		}

		other := &all[i]
		for _, manifest := range p.input {
			if p.declares(manifest, garagev1beta1.KindGarageBucket, client.ObjectKeyFromObject(other)) {
				other.Spec.GlobalAlias, _, _ = unstructured.NestedString(manifest.Object, "spec", "globalAlias")
			}
		}
		return other
	}
}

// declares reports whether the manifest describes the object with this kind and key.
func (p Planner) declares(manifest *unstructured.Unstructured, kind string, name client.ObjectKey) bool {
	namespace := cmp.Or(manifest.GetNamespace(), p.Session.Namespace)
	return manifest.GetKind() == kind && manifest.GetName() == name.Name && namespace == name.Namespace
}

// buckets lists the GarageBuckets of all namespaces or, if that is denied, of the given one. It lists them once.
func (p Planner) buckets(ctx context.Context, namespace string) []garagev1beta1.GarageBucket {
	if all, known := p.listed[namespace]; known {
		return all
	}

	var list garagev1beta1.GarageBucketList
	if err := p.Session.List(ctx, &list); err != nil {
		_ = p.Session.List(ctx, &list, client.InNamespace(namespace))
	}
	p.listed[namespace] = list.Items
	return list.Items
}
