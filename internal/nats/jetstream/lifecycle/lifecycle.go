// Package lifecycle decides whether a JetStream resource may create, adopt, update or delete its server object.
//
// The ownership marker is part of the object's configuration, so one request both creates or adopts the object and
// records its owner. After a crash or a lost reply, the next reconcile reads the outcome from the server. The finalizer
// is added before that request and removed after the deletion. Only an object that carries the resource's own UID is
// ever deleted.
//
// The JetStream API has no preconditions. If another client replaces an object between the controller's read and its
// next request, that request applies to the replacement.
package lifecycle

import "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"

// Input describes a resource and the server's reply about its object. Without a reply, there is nothing to decide.
type Input struct {
	// UID is the resource's UID.
	UID      string
	Adoption v1beta1.AdoptionPolicy
	// MayRecreate is spec.recreateOnImmutableChange.
	MayRecreate bool
	// RecreateOnLoss is spec.recreateOnLoss. For a consumer, it reports that its stream was recreated.
	RecreateOnLoss bool
	// AcceptedLoss is the value of the recreate annotation.
	AcceptedLoss string
	// Status is the resource's status before this reconcile.
	Status v1beta1.ResourceStatus
	// Object is nil if the server replied that the object does not exist.
	Object *Object
}

// Object describes an existing stream or consumer.
type Object struct {
	Created v1beta1.Timestamp
	// Owner is the UID in the ownership marker, if any. OwnerExists is true if a resource has that UID or, without a
	// marker, if a resource's status shows that it owns the object.
	Owner       string
	OwnerExists bool
	// WrongLayout is true if the resource is a bucket and the stream is not.
	WrongLayout bool
	// ImmutableChange is true if the spec differs in a field that the server cannot update.
	ImmutableChange bool
	// Differs is true if a declared field has another value on the server, and Harmful if applying it can lose messages,
	// now or later.
	Differs, Harmful bool
}

// Action is the next step for a resource.
type Action int

// The actions.
const (
	// Block changes nothing.
	Block Action = iota
	// Create creates the object.
	Create
	// Import fills in the spec's omitted fields, then marks the object.
	Import
	// Update applies the spec and the marker, if either differs.
	Update
	// Recreate deletes a consumer and creates it again.
	Recreate
)

// Plan is the result of Decide.
type Plan struct {
	Action Action
	// Reason is the condition reason for Block.
	Reason string
}

// Decide returns the next step for a resource that is not being deleted.
func Decide(in Input) Plan {
	if in.suspectsLoss() {
		return Plan{Reason: v1beta1.ReasonDataLossSuspected}
	}
	if in.Object == nil {
		return decideMissing(in)
	}
	marked := in.Object.Owner == in.UID
	if !marked && !in.lostMarker() {
		if reason := refuseAdoption(in); reason != "" {
			return Plan{Reason: reason}
		}
		if in.Adoption == v1beta1.AdoptionAdopt {
			return Plan{Action: Import}
		}
	}
	if !in.Object.ImmutableChange {
		return Plan{Action: Update}
	}
	if marked && in.MayRecreate {
		return Plan{Action: Recreate}
	}
	return Plan{Reason: v1beta1.ReasonImmutableField}
}

func (in Input) wasOwner() bool { return in.Status.Ownership.UID == in.UID }

// lostMarker reports whether a client removed the marker from the object that the resource owns. Any update without
// metadata does that. The creation time distinguishes the object from a replacement.
func (in Input) lostMarker() bool {
	return in.wasOwner() && in.Object.Owner == "" && in.Object.Created == in.Status.Server.Created
}

func (in Input) hadMessages() bool {
	return in.Status.Server.HadMessages != nil && *in.Status.Server.HadMessages
}

// suspectsLoss reports whether a stream that had messages is missing or replaced, and the user has not accepted that.
// A restored backup can have a new creation time, but it still carries the marker.
func (in Input) suspectsLoss() bool {
	created := in.Status.Server.Created
	if !in.hadMessages() || in.RecreateOnLoss || in.AcceptedLoss == string(created) {
		return false
	}
	return in.Object == nil || in.Object.Owner != in.UID && in.Object.Created != created
}

func decideMissing(in Input) Plan {
	if in.hadMessages() { // the user accepted the loss
		return Plan{Action: Create}
	}
	recreates := in.wasOwner() && (in.MayRecreate || in.RecreateOnLoss)
	if in.Adoption == v1beta1.AdoptionAdopt && !recreates {
		return Plan{Reason: v1beta1.ReasonNotFound}
	}
	return Plan{Action: Create}
}

func refuseAdoption(in Input) string {
	// A previous owner yields even to an unknown UID. Otherwise two Kubernetes clusters would adopt the object in turns.
	if in.Object.OwnerExists || in.Object.Owner != "" && in.wasOwner() {
		return v1beta1.ReasonOwnedByOther
	}
	if in.Object.WrongLayout {
		return v1beta1.ReasonNotABucket
	}
	if in.Adoption != v1beta1.AdoptionAdopt && in.Adoption != v1beta1.AdoptionAdoptOrCreate {
		return v1beta1.ReasonExistsUnowned
	}
	// Adopt must not overwrite a declared value either: the next apply of the manifest would restore it as an edit.
	if in.Object.Harmful || in.Object.Differs && in.Adoption == v1beta1.AdoptionAdopt {
		return v1beta1.ReasonSpecDiffers
	}
	return ""
}

// MayDelete reports whether a deleted resource with the given policy and UID deletes an object marked with owner.
func MayDelete(policy v1beta1.DeletionPolicy, uid, owner string) bool {
	return policy == v1beta1.DeletionDelete && owner != "" && owner == uid
}
