// Package managed gives streams, consumers, key-value buckets and object stores one shape.
package managed

import (
	"cmp"
	"fmt"
	"reflect"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
)

// A Kind is one of the resource kinds that share the lifecycle.
type Kind struct {
	Name   string
	Object client.Object
	List   client.ObjectList
}

// Kinds lists the kinds that View accepts.
var Kinds = []Kind{
	{Name: v1beta1.KindNatsStream, Object: &v1beta1.NatsStream{}, List: &v1beta1.NatsStreamList{}},
	{Name: v1beta1.KindNatsConsumer, Object: &v1beta1.NatsConsumer{}, List: &v1beta1.NatsConsumerList{}},
	{Name: v1beta1.KindNatsKeyValue, Object: &v1beta1.NatsKeyValue{}, List: &v1beta1.NatsKeyValueList{}},
	{Name: v1beta1.KindNatsObjectStore, Object: &v1beta1.NatsObjectStore{}, List: &v1beta1.NatsObjectStoreList{}},
}

// NewObject returns an empty object of the kind.
func (k Kind) NewObject() client.Object { return k.Object.DeepCopyObject().(client.Object) }

// NewList returns an empty list of the kind.
func (k Kind) NewList() client.ObjectList { return k.List.DeepCopyObject().(client.ObjectList) }

// A Resource is a uniform view of an object of any kind. Spec.Fields and Status point into the object.
type Resource struct {
	v1beta1.StreamLifecycle

	Object client.Object
	Noun   string
	Spec   config.Spec
	Status *v1beta1.ResourceStatus

	// Only consumers have these fields.
	Stream      string
	StreamRef   natsv1beta1.ObjectReference
	MayRecreate bool
	DeadLetters *v1beta1.DeadLetters
}

// View returns the view of an object of one of Kinds.
func View(object client.Object) Resource {
	of := func(noun string, policies v1beta1.StreamLifecycle, fields any, status *v1beta1.ResourceStatus) Resource {
		spec := config.Spec{Name: cmp.Or(policies.Name, object.GetName()), Fields: fields}
		return Resource{StreamLifecycle: policies, Object: object, Noun: noun, Spec: spec, Status: status}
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
			Lifecycle:      o.Spec.Lifecycle,
			ConnectionRef:  o.Spec.ConnectionRef,
			DeletionPolicy: o.Spec.DeletionPolicy,
		}, &o.Spec.ConsumerConfig, &o.Status)
		r.Stream = o.Spec.Stream
		r.StreamRef = o.Spec.StreamRef
		r.DeadLetters = o.Spec.DeadLetters
		r.MayRecreate = ptr.Deref(o.Spec.RecreateOnImmutableChange, false)
		return r
	}
	panic(fmt.Sprintf("%T is not a JetStream resource", object))
}

// PinnedCluster returns spec.placement.cluster, or "".
func (r Resource) PinnedCluster() string {
	var placement *v1beta1.Placement
	switch fields := r.Spec.Fields.(type) {
	case *v1beta1.StreamConfig:
		placement = fields.Placement
	case *v1beta1.KeyValueConfig:
		placement = fields.Placement
	case *v1beta1.ObjectStoreConfig:
		placement = fields.Placement
	}
	return ptr.Deref(placement, v1beta1.Placement{}).Cluster
}

// Title names the server object in messages.
func (r Resource) Title() string { return r.Noun + " " + r.Spec.Name }

// UID returns metadata.uid.
func (r Resource) UID() string { return string(r.Object.GetUID()) }

// IsDeleting reports whether the resource has a deletion timestamp.
func (r Resource) IsDeleting() bool { return r.Object.GetDeletionTimestamp() != nil }

// Kind returns the name of the resource's kind.
func (r Resource) Kind() string { return reflect.TypeOf(r.Object).Elem().Name() }

// Has reports whether a condition is true for the current generation.
func (r Resource) Has(conditionType string) bool {
	c := meta.FindStatusCondition(r.Status.Conditions, conditionType)
	return c != nil && c.Status == metav1.ConditionTrue && c.ObservedGeneration == r.Object.GetGeneration()
}

// IsApplied reports whether the last reconcile applied the current generation.
func (r Resource) IsApplied() bool {
	ready := r.Ready()
	return ready.ObservedGeneration == r.Object.GetGeneration() && r.WasApplied()
}

// WasApplied is IsApplied for whichever generation was last reconciled.
func (r Resource) WasApplied() bool {
	ready := r.Ready()
	return ready.Status == metav1.ConditionTrue || ready.Reason == v1beta1.ReasonNoLeader ||
		ready.Reason == v1beta1.ReasonOriginConnecting || ready.Reason == v1beta1.ReasonOriginUnreachable ||
		ready.Reason == v1beta1.ReasonPositionInvalid
}

// Ready returns the Ready condition, or the zero value.
func (r Resource) Ready() metav1.Condition {
	return ptr.Deref(meta.FindStatusCondition(r.Status.Conditions, v1beta1.ConditionReady), metav1.Condition{})
}

// IsConsumer reports whether the resource is a NatsConsumer.
func (r Resource) IsConsumer() bool { return r.Noun == "consumer" }

// Declared returns the server fields that the spec sets, or a problem if one is invalid.
func (r Resource) Declared() (config.Config, error) {
	declared, err := r.Spec.Declared()
	if err != nil {
		return nil, resource.Stalled(v1beta1.ReasonRejected, "The spec is invalid: %v.", err).
			With(wait.EditSpec("Correct the spec"))
	}
	// Omitting deliverSubject declares a pull consumer, except in a manifest that adopts: it can be applied again.
	adopts := r.AdoptionPolicy != v1beta1.AdoptionNever && r.Status.Ownership.Origin != v1beta1.OriginCreated
	if r.IsConsumer() && !adopts {
		declared["deliver_subject"] = declared.Text("deliver_subject")
	}
	return declared, nil
}

// NeedsLateInit reports whether omitted fields are still to be filled in from the server. That happens once, so that
// the user can remove a field again, and never for an object that was reclaimed.
func (r Resource) NeedsLateInit(marker config.Marker) bool {
	return r.AdoptionPolicy == v1beta1.AdoptionAdoptOrCreate && r.Status.LastSyncedTime == nil && !marker.Reclaimed
}

// Recall corrects the status of a restored resource, in memory. A status that another incarnation wrote is no consent
// to an edit. Without a status, an annotation shows that the stream had messages.
func (r Resource) Recall() {
	if uid := r.Status.Ownership.UID; uid != "" && uid != r.UID() {
		*r.Status = v1beta1.ResourceStatus{
			ObservedGeneration:    r.Status.ObservedGeneration,
			LastBlockedGeneration: r.Status.LastBlockedGeneration,
			Server:                r.Status.Server,
		}
	}
	created := r.Object.GetAnnotations()[v1beta1.AnnotationHadMessages]
	at, err := time.Parse(time.RFC3339, created)
	if err == nil && r.Status.Server.Created == "" && !r.IsConsumer() {
		r.Status.Server.Created = v1beta1.Timestamp(at.UTC().Format(time.RFC3339Nano))
		r.Status.Server.HadMessages = new(true)
	}
}
