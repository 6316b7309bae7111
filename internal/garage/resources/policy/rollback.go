package policy

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/revoked"
)

// Returned is the revoked access that a key may have again after a rollback.
type Returned struct {
	// Expire ends the key for good, and Disable until its GarageKey undoes that.
	Expire, Disable, CreateBucket bool
	// Grants were once declared. Those that the journal lacks were revoked.
	Grants marker.Grants
}

// DecideReturned compares a listed key with its records, and with the GarageKey that manages it, which may be nil.
func DecideReturned(key adminapi.Key, records []revoked.Entry, manager *v1beta1.GarageKey, now time.Time) Returned {
	if !key.Expiration.IsZero() && !key.Expiration.After(now) {
		return Returned{}
	}

	recorded := Recorded(key, records)
	if manager == nil || recorded.Expire {
		return recorded
	}

	marked := marker.OfKey(key)
	status := manager.Status
	r := Returned{
		Expire:       Overdue(manager, now)[key.ID].Equal(LongAgo),
		Disable:      key.ID == status.AccessKeyID && status.ExpiresAt != nil && !status.ExpiresAt.After(now),
		CreateBucket: (marked.CreateBucket || recorded.CreateBucket) && !status.ManagedCreateBucket,
		Grants:       recorded.Grants,
	}

	// The marker still shows a revocation whose record is lost.
	journal := marker.GrantsOf(status.ManagedGrants)
	bothAreSummaries := marked.Grants.IsSummary() && journal.IsSummary()
	if marked.Grants != journal && !bothAreSummaries {
		r.Grants += marked.Grants
	}
	return r
}

// Recorded returns the revocations that the key's marker does not show as applied.
func Recorded(key adminapi.Key, records []revoked.Entry) (r Returned) {
	marked := marker.OfKey(key)
	for _, e := range records {
		if key.Created.After(e.Created) {
			continue // the record is about an earlier key with this ID
		}

		// A key is disabled again only if no other holder can have resumed it through another GarageCluster. That would
		// have left this GarageCluster's record in place.
		hasSameHolder := e.Holder == marked.Holder
		hasNoHolder := marked.IsZero() && !isRevivedByHand(key)
		isOnlyManagedHere := e.Local && marked.Local
		switch {
		case e.IsWithdrawal():
			if e.At > marked.Checked && !isRevivedByHand(key) {
				r.Grants += e.Grants
				r.CreateBucket = r.CreateBucket || e.CreateBucket
			}
		case e.IsDeletion():
			r.Expire = true
		case hasSameHolder || hasNoHolder || isOnlyManagedHere:
			r.Disable = true
		}
	}
	return r
}

// isRevivedByHand reports whether an administrator has changed the expiry of a suspended key.
func isRevivedByHand(key adminapi.Key) bool {
	_, suspended := SuspensionOf(key)
	return suspended && !key.Expiration.Equal(LongAgo)
}
