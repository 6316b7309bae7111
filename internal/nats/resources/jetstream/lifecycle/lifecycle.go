// Package lifecycle decides whether a JetStream resource may create, adopt, update or delete its server object.
//
// The ownership marker is part of the object's configuration, so one request both creates or adopts the object and
// records its owner. After a crash or a lost reply, the next reconcile reads the outcome from the server. With deletion
// policy Delete, the finalizer is added before that request and removed after the deletion. Only an object that carries
// the resource's own UID is ever deleted. The marker also has the resource's identity, by which a recreated resource
// reclaims the object.
//
// The JetStream API has no preconditions. If another client replaces an object between the controller's read and its
// next request, that request applies to the replacement.
package lifecycle

import (
	"cmp"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// Input describes a resource and the server's reply about its object. Without a reply, there is nothing to decide.
type Input struct {
	// UID is the resource's UID.
	UID      string
	Identity owner.Identity
	Adoption v1beta1.AdoptionPolicy
	// MayRecreate is spec.recreateOnImmutableChange.
	MayRecreate bool
	// RecreateOnLoss is spec.recreateOnLoss. For a consumer, it reports that its stream was recreated.
	RecreateOnLoss bool
	// AcceptedLoss and Reclaim are the values of the annotations with those purposes.
	AcceptedLoss, Reclaim string
	// Status is the resource's status before this reconcile.
	Status v1beta1.ResourceStatus
	// Object is nil if the server replied that the object does not exist.
	Object *Object
}

// Object describes an existing stream or consumer.
type Object struct {
	Created v1beta1.Timestamp
	// RaftGroup is empty for a single replica.
	RaftGroup string
	// Owner is the UID in the ownership marker, if any. OwnerExists is true if a resource has that UID or, without a
	// marker, if a resource's status shows that it owns the object.
	Owner       string
	OwnerExists bool
	// Identity is the identity in the ownership marker, if any.
	Identity string
	// IsElsewhere is true if the marker names a Kubernetes cluster from which the resource may not take the object.
	IsElsewhere bool
	// Emptied is the result of Contents.IsEmptied.
	Emptied bool
	// WrongLayout is true if the resource is a bucket and the stream is not.
	WrongLayout bool
	// ImmutableChange is true if the spec differs in a field that the server cannot update.
	ImmutableChange bool
	// Differs is true if a declared field has another value on the server, and Harmful if applying it can lose messages,
	// now or later.
	Differs, Harmful bool
}

// isRecorded reports whether the status is about an object, and not about another one with its name. Either proof
// is enough: the replicas of a restored stream report different creation times, and scaling can rename the Raft group.
func isRecorded(status v1beta1.ServerStatus, created v1beta1.Timestamp, raftGroup string) bool {
	return created == status.Created || (raftGroup != "" && raftGroup == status.RaftGroup)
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
	verdict := in.verdict()
	if verdict == owner.Displaced {
		return Plan{Action: Block, Reason: v1beta1.ReasonDisplaced}
	}
	if verdict == owner.Elsewhere {
		return Plan{Action: Block, Reason: owner.ReasonOwnedByOtherCluster}
	}

	if in.suspectsLoss() {
		return Plan{Action: Block, Reason: v1beta1.ReasonDataLossSuspected}
	}
	if in.Object == nil {
		return decideMissing(in)
	}
	return decideExisting(in, verdict)
}

func decideExisting(in Input, verdict owner.Verdict) Plan {
	if !in.isMarked() && !in.lostMarker() {
		if reason := refuseAdoption(in); reason != "" {
			return Plan{Action: Block, Reason: reason}
		}
		if in.Adoption == v1beta1.AdoptionAdopt {
			return Plan{Action: Import}
		}
	}

	if !in.Object.ImmutableChange {
		return Plan{Action: Update}
	}

	// Until a first sync, the difference is not an edit. A restore can bring back an older spec.
	if verdict == owner.Held && in.MayRecreate && in.wasSynced() {
		return Plan{Action: Recreate}
	}
	return Plan{Action: Block, Reason: v1beta1.ReasonImmutableField}
}

// verdict returns how the ownership marker relates to the resource.
func (in Input) verdict() owner.Verdict {
	wasDisplaced := meta.IsStatusConditionTrue(in.Status.Conditions, v1beta1.ConditionDisplaced)
	if wasDisplaced && in.holder() == "" && in.Reclaim != in.UID {
		return owner.Displaced // the copy restores a missing marker or object, unless it deleted the object on purpose
	}
	if in.Object == nil {
		return owner.Unmarked
	}

	return owner.Claim{
		Identity:       in.Identity.String(),
		Holder:         in.UID,
		MarkedIdentity: in.Object.Identity,
		MarkedHolder:   in.Object.Owner,
		HasHeld:        in.wasOwner(),
		Reclaim:        in.Reclaim,
		IsElsewhere:    in.Object.IsElsewhere,
	}.Verdict()
}

// holder returns the UID in the marker, or "" if there is no marker or no object.
func (in Input) holder() string {
	if in.Object == nil {
		return ""
	}
	return in.Object.Owner
}

// isMarked reports whether the marker names this resource or an earlier incarnation of it.
func (in Input) isMarked() bool {
	return in.verdict() == owner.Held || in.verdict() == owner.Reclaimable
}

func (in Input) wasOwner() bool { return in.Status.Ownership.UID == in.UID }

// wasSynced reports whether the resource has had a successful sync.
func (in Input) wasSynced() bool { return in.Status.Applied.Generation != 0 }

// lostMarker reports whether a client removed the marker from the object that the resource owns. Any update without
// metadata does that.
func (in Input) lostMarker() bool {
	return in.wasOwner() && in.Object.Owner == "" && isRecorded(in.Status.Server, in.Object.Created, in.Object.RaftGroup)
}

func (in Input) hadMessages() bool {
	return in.Status.Server.HadMessages != nil && *in.Status.Server.HadMessages
}

// suspectsLoss reports whether a stream that had messages is missing, replaced or emptied, without acceptance.
// A restored backup can have a new creation time, but it still carries the marker.
func (in Input) suspectsLoss() bool {
	if !in.hadMessages() || in.RecreateOnLoss || in.AcceptedLoss == string(in.lossID()) {
		return false
	}
	if in.Object == nil {
		return true
	}
	replaced := !in.isMarked() && !isRecorded(in.Status.Server, in.Object.Created, in.Object.RaftGroup)
	return in.Object.Emptied || replaced
}

// lossID returns the value that accepts this loss and no later one. An emptied stream keeps its creation time.
func (in Input) lossID() v1beta1.Timestamp {
	if in.Object != nil && in.Object.Emptied {
		return cmp.Or(in.Status.Server.Checkpoint.Time, in.Status.Server.Created)
	}
	return in.Status.Server.Created
}

func decideMissing(in Input) Plan {
	if in.hadMessages() { // the user accepted the loss
		return Plan{Action: Create}
	}
	recreates := in.wasOwner() && (in.MayRecreate || in.RecreateOnLoss)
	if in.Adoption == v1beta1.AdoptionAdopt && !recreates {
		return Plan{Action: Block, Reason: v1beta1.ReasonNotFound}
	}
	return Plan{Action: Create}
}

// mayHaveRemoteOwner reports whether the marker can belong to a living resource that this controller cannot see. A
// previous owner yields to any unknown UID. Otherwise two Kubernetes clusters would adopt the object in turns.
func (in Input) mayHaveRemoteOwner() bool {
	if in.Object.Owner == "" || in.Reclaim == in.Object.Owner {
		return false
	}
	marked, valid := owner.Parse(in.Object.Identity)
	ofOtherInstallation := valid && marked.ID != in.Identity.ID
	return in.wasOwner() || ofOtherInstallation
}

// refuseAdoption returns the reason why the resource may not adopt the object, or "".
func refuseAdoption(in Input) string {
	if in.Object.OwnerExists || in.mayHaveRemoteOwner() {
		return v1beta1.ReasonOwnedByOther
	}
	if in.Object.WrongLayout {
		return v1beta1.ReasonNotABucket
	}

	if in.Adoption != v1beta1.AdoptionAdopt && in.Adoption != v1beta1.AdoptionAdoptOrCreate {
		return v1beta1.ReasonExistsUnowned
	}

	// Adopt must not overwrite a declared value either: the next apply of the manifest would restore it as an edit.
	if in.Object.Harmful || (in.Object.Differs && in.Adoption == v1beta1.AdoptionAdopt) {
		return v1beta1.ReasonSpecDiffers
	}
	return ""
}

// MayDelete reports whether a deleted resource with the given policy and UID deletes an object marked with holder.
func MayDelete(policy v1beta1.DeletionPolicy, uid, holder string) bool {
	return policy == v1beta1.DeletionDelete && holder != "" && holder == uid
}
