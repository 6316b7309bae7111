package plan

import (
	"context"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	garageconnect "github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
)

// applied reads the resources as they are after the commit, so that they count together. It refuses to get an edited
// NatsConnection, and nothing may connect to a GarageCluster that it returns: plan runs before any review.
type applied struct{ stored }

func (p Planner) applied(self client.Object) applied {
	return applied{stored: stored{overlay: overlay{Client: p.Session, commit: p.commit, self: self}}}
}

// Get implements client.Reader.
func (a applied) Get(ctx context.Context, key client.ObjectKey, into client.Object, options ...client.GetOption) error {
	switch into.(type) {
	case *v1beta2.GarageCluster, *garagev1beta1.GarageKey, *natsauth.NatsOperator, *natsauth.NatsSystemAccount,
		*natsauth.NatsAccount:
		if planned := a.commit.find(key, into); planned != nil {
			overwrite(into, planned)
			if cluster, isCluster := into.(*v1beta2.GarageCluster); isCluster {
				garageconnect.AssumeApplied(cluster)
			}
			return nil
		}
	}
	return a.stored.Get(ctx, key, into, options...)
}

// List implements client.Reader for typed lists without a selector. The items must not be modified.
func (a applied) List(ctx context.Context, into client.ObjectList, options ...client.ListOption) error {
	if err := a.Client.List(ctx, into, append(options, client.UnsafeDisableDeepCopy)...); err != nil {
		return err
	}

	kind := reflect.PointerTo(reflect.ValueOf(into).Elem().FieldByName("Items").Type().Elem())
	items, _ := meta.ExtractList(into) // it is a typed list
	items = slices.DeleteFunc(items, func(item runtime.Object) bool {
		return a.commit.objects[objectID{kind: kind, ObjectKey: client.ObjectKeyFromObject(item.(client.Object))}] != nil
	})

	namespace := (&client.ListOptions{}).ApplyOptions(options).Namespace
	for id, planned := range a.commit.objects {
		if id.kind == kind && (namespace == "" || namespace == id.Namespace) {
			items = append(items, planned)
		}
	}
	return meta.SetList(into, items)
}
