package policy

import (
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
)

// OrphanGrace is how long a key may be without a GarageKey, so that a restore can bring back both in any order.
const OrphanGrace = 10 * time.Minute

// A Location is where a GarageKey's clusterRef leads, compared with the cluster that has a key.
type Location int

// The locations. Two GarageClusters can lead to the same servers unless this installation runs both.
const (
	LocationUnknown Location = iota
	LocationHere
	LocationElsewhere
)

// Manages reports whether the GarageKey with the given holder manages a key whose ID is in its status. The ID is not
// enough, because a GarageKey that moves to another cluster imports the credentials in its Secret there.
func Manages(marked marker.Key, holder string, at Location) bool {
	isHolder := marked.Holder == holder && at != LocationElsewhere
	isGeneratedHere := at == LocationHere && !marked.Imported
	return isHolder || isGeneratedHere
}

// An Orphan is a key with this installation's marker, which may have lost its GarageKey.
type Orphan struct {
	Marker marker.Key
	// HasResource is true if a GarageKey with the marker's name exists, and IsManaged if it manages the key.
	HasResource, IsManaged bool
	// IsLocal is true if this installation runs the whole Garage cluster.
	IsLocal bool
	// HasRecord is true if the key is recorded as not revoked. IsDeleted is true if the key's holder made that record when
	// it was deleted with the policy Delete.
	HasRecord, IsDeleted  bool
	IsExpired, IsReported bool
	// Age is the time since the key was first seen without a GarageKey.
	Age time.Duration
}

// An OrphanAction is the next step for an Orphan.
type OrphanAction string

// The steps. OrphanDisable expires the key until a GarageKey reclaims it, and OrphanForget removes its records.
const (
	OrphanIgnore  OrphanAction = "Ignore"
	OrphanWait    OrphanAction = "Wait"
	OrphanReport  OrphanAction = "Report"
	OrphanDisable OrphanAction = "Disable"
	OrphanDelete  OrphanAction = "Delete"
	OrphanForget  OrphanAction = "Forget"
)

// DecideOrphan returns the next step. Only a recorded deletion deletes a key. Without one, a key is changed only if no
// other Kubernetes cluster with the same owner ID can have issued it.
func DecideOrphan(o Orphan) OrphanAction {
	mayStayValid := o.Marker.Retained && !o.IsDeleted
	switch {
	case o.IsDeleted && !o.HasResource:
		return finishDeletion(o)
	case !o.IsManaged && !o.IsExpired && !mayStayValid:
		return withdraw(o)
	case o.HasRecord && (o.IsManaged || o.IsExpired):
		return OrphanForget
	}
	return OrphanIgnore
}

// finishDeletion returns the next step for a key whose GarageKey was deleted before it could revoke the key.
func finishDeletion(o Orphan) OrphanAction {
	switch {
	case !o.IsExpired:
		return OrphanDisable
	case o.Marker.Imported:
		return OrphanForget
	case o.Age < OrphanGrace:
		return OrphanWait
	}
	return OrphanDelete
}

// withdraw returns the next step for a valid key that no GarageKey manages.
func withdraw(o Orphan) OrphanAction {
	switch {
	case o.Age < OrphanGrace:
		return OrphanWait
	case o.IsDeleted || (o.IsLocal && o.Marker.Local):
		return OrphanDisable
	case o.IsReported:
		return OrphanIgnore
	}
	return OrphanReport
}
