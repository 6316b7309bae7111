// Package emptying decides the steps that delete the objects of a GarageBucket with spec.deleteContents.
//
// # Crash safety
//
// The journal is in Garage, because a cancellation replaces the GarageBucket and its status. It is the key that deletes
// the objects: nothing is deleted before the bucket lists that key, and the key stays until the bucket is gone or the
// user has accepted the loss.
//
// An object quota of zero blocks new uploads from every client. The name of the deleting key records the original
// quota. The key gets its write permission after that is recorded and before the quota is set to zero, and loses it
// after the quota is restored. The zero is therefore never mistaken for the original quota.
package emptying

import (
	"regexp"
	"slices"
	"strconv"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

// A Phase is how far the deletion of a bucket's objects has come.
type Phase int

const (
	// NotStarted means that no object was deleted.
	NotStarted Phase = iota
	// Running means that the key can delete objects, and that the bucket may be fenced.
	Running
	// Stopped means that the bucket is usable again, but may lack objects.
	Stopped
)

// A Journal is what a bucket's keys record about the deletion of its objects.
type Journal struct {
	Phase Phase
	// KeyID is set unless the phase is NotStarted.
	KeyID string
	// Quotas are the bucket's quotas without the fence.
	Quotas adminapi.Quotas
}

// keyName cannot match the key of a GarageKey, whose name ends with a marker.
var keyName = regexp.MustCompile(`^Holdfast deletion of bucket (\w+), object quota (none|\d+)$`)

// KeyName returns the name of the key for a bucket that is not fenced.
func KeyName(bucket adminapi.Bucket) string {
	quota := "none"
	if limit := bucket.Quotas.MaxObjects; limit != nil {
		quota = strconv.FormatInt(*limit, 10)
	}
	return "Holdfast deletion of bucket " + bucket.ID + ", object quota " + quota
}

// IsKeyOf reports whether a key's name is a result of KeyName for the bucket.
func IsKeyOf(bucketID, name string) bool {
	parts := keyName.FindStringSubmatch(name)
	return parts != nil && parts[1] == bucketID
}

// originalQuota returns the object quota in a result of KeyName, or nil if there was none.
func originalQuota(name string) *int64 {
	limit, err := strconv.ParseInt(keyName.FindStringSubmatch(name)[2], 10, 64)
	if err != nil {
		return nil
	}
	return &limit
}

// JournalOf returns the journal in Garage's report on one bucket.
func JournalOf(bucket adminapi.Bucket) Journal {
	journal := Journal{Phase: NotStarted, Quotas: bucket.Quotas}
	for _, key := range bucket.Keys {
		if !IsKeyOf(bucket.ID, key.Name) {
			continue
		}

		journal.KeyID = key.ID
		journal.Phase = Stopped
		if key.Permissions.Write {
			journal.Phase = Running
			if isFenced(bucket) {
				journal.Quotas.MaxObjects = originalQuota(key.Name)
			}
			return journal
		}
	}
	return journal
}

func isFenced(bucket adminapi.Bucket) bool {
	limit := bucket.Quotas.MaxObjects
	return limit != nil && *limit == 0
}

// IsDeclared reports whether deleting the GarageBucket would delete its objects.
func IsDeclared(bucket *v1beta1.GarageBucket) bool {
	return bucket.Spec.DeletionPolicy == v1beta1.DeletionDelete && bucket.Spec.DeleteContents
}

// An Input is the state of a bucket and of the GarageBucket that holds it.
type Input struct {
	Holder *v1beta1.GarageBucket
	// Managers are all GarageBuckets with this bucket. Concurrent adoptions can leave several, and they must agree.
	Managers []v1beta1.GarageBucket
	// IsCancelled is true if the holder's manifest was applied during its deletion.
	IsCancelled bool
	Observed    adminapi.Bucket
}

// A Step is the next action.
type Step string

const (
	// Keep deletes nothing, and stops a deletion that is running.
	Keep Step = "Keep"
	// Start gives the key its name and its permissions.
	Start Step = "Start"
	// Fence sets the object quota to zero.
	Fence Step = "Fence"
	// Delete deletes objects.
	Delete Step = "Delete"
)

// Decide returns the next step for a bucket that is not empty.
func Decide(in Input) Step {
	keeps := func(b v1beta1.GarageBucket) bool { return b.DeletionTimestamp == nil || !IsDeclared(&b) }
	if in.IsCancelled || keeps(*in.Holder) || slices.ContainsFunc(in.Managers, keeps) {
		return Keep
	}
	if JournalOf(in.Observed).Phase != Running {
		return Start
	}
	if !isFenced(in.Observed) {
		return Fence
	}
	return Delete
}
