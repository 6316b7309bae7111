package controller

import (
	"cmp"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/config"
)

// A kind is one of the resource kinds that share the lifecycle.
type kind struct {
	name   string
	object client.Object
	list   client.ObjectList
}

var kinds = []kind{
	{v1beta1.KindNatsStream, &v1beta1.NatsStream{}, &v1beta1.NatsStreamList{}},
	{v1beta1.KindNatsConsumer, &v1beta1.NatsConsumer{}, &v1beta1.NatsConsumerList{}},
	{v1beta1.KindNatsKeyValue, &v1beta1.NatsKeyValue{}, &v1beta1.NatsKeyValueList{}},
	{v1beta1.KindNatsObjectStore, &v1beta1.NatsObjectStore{}, &v1beta1.NatsObjectStoreList{}},
}

func (k kind) newObject() client.Object   { return k.object.DeepCopyObject().(client.Object) }
func (k kind) newList() client.ObjectList { return k.list.DeepCopyObject().(client.ObjectList) }

// A resource is a uniform view of an object of any kind. spec.Fields and status point into the object.
type resource struct {
	v1beta1.StreamLifecycle

	object client.Object
	noun   string
	spec   config.Spec
	status *v1beta1.ResourceStatus

	// Only consumers have these fields.
	stream      string
	streamRef   natsv1beta1.ObjectReference
	mayRecreate bool
}

func view(object client.Object) resource {
	of := func(noun string, policies v1beta1.StreamLifecycle, fields any, status *v1beta1.ResourceStatus) resource {
		spec := config.Spec{Name: cmp.Or(policies.Name, object.GetName()), Fields: fields}
		return resource{StreamLifecycle: policies, object: object, noun: noun, spec: spec, status: status}
	}
	switch o := object.(type) {
	case *v1beta1.NatsStream:
		return of("stream", o.Spec.StreamLifecycle, &o.Spec.StreamConfig, &o.Status)
	case *v1beta1.NatsKeyValue:
		return of("bucket", o.Spec.StreamLifecycle, &o.Spec.KeyValueConfig, &o.Status)
	case *v1beta1.NatsObjectStore:
		return of("bucket", o.Spec.StreamLifecycle, &o.Spec.ObjectStoreConfig, &o.Status)
	case *v1beta1.NatsConsumer:
		r := of("consumer", v1beta1.StreamLifecycle{
			Lifecycle: o.Spec.Lifecycle, ConnectionRef: o.Spec.ConnectionRef, DeletionPolicy: o.Spec.DeletionPolicy,
		}, &o.Spec.ConsumerConfig, &o.Status)
		r.stream, r.streamRef = o.Spec.Stream, o.Spec.StreamRef
		r.mayRecreate = ptr.Deref(o.Spec.RecreateOnImmutableChange, false)
		return r
	}
	panic(fmt.Sprintf("%T is not a JetStream resource", object))
}

// pinnedCluster returns spec.placement.cluster, or "".
func (r resource) pinnedCluster() string {
	var placement *v1beta1.Placement
	switch fields := r.spec.Fields.(type) {
	case *v1beta1.StreamConfig:
		placement = fields.Placement
	case *v1beta1.KeyValueConfig:
		placement = fields.Placement
	case *v1beta1.ObjectStoreConfig:
		placement = fields.Placement
	}
	return ptr.Deref(placement, v1beta1.Placement{}).Cluster
}

// title names the server object in messages.
func (r resource) title() string { return r.noun + " " + r.spec.Name }

func (r resource) uid() string { return string(r.object.GetUID()) }

func (r resource) isDeleting() bool { return r.object.GetDeletionTimestamp() != nil }

// has reports whether a condition is true for the current generation.
func (r resource) has(conditionType string) bool {
	c := meta.FindStatusCondition(r.status.Conditions, conditionType)
	return c != nil && c.Status == metav1.ConditionTrue && c.ObservedGeneration == r.object.GetGeneration()
}

func (r resource) mayAdopt() bool {
	return r.AdoptionPolicy == v1beta1.AdoptionAdopt || r.AdoptionPolicy == v1beta1.AdoptionAdoptOrCreate
}

// needsLateInit reports whether omitted fields are still to be filled in from the server. That happens once, so that
// the user can remove a field again.
func (r resource) needsLateInit() bool {
	return r.AdoptionPolicy == v1beta1.AdoptionAdoptOrCreate && r.status.LastSyncedTime == nil
}
