package policy

import (
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/marker"
	"github.com/holdfast-dev/holdfast/internal/garage/revoked"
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
	recorded := fromRecords(key, records)
	if manager == nil || recorded.Expire {
		return Returned{Expire: recorded.Expire, Disable: recorded.Disable}
	}
	marked, status := marker.OfKey(key), manager.Status
	r := Returned{
		Expire:       Overdue(manager, now)[key.ID].Equal(LongAgo),
		Disable:      key.ID == status.AccessKeyID && status.ExpiresAt != nil && !status.ExpiresAt.After(now),
		CreateBucket: marked.CreateBucket && !status.ManagedCreateBucket,
	}
	switch journal := marker.GrantsOf(status.ManagedGrants); {
	case marked.Grants.IsSummary() && journal.IsSummary():
		r.Grants = recorded.Grants
	case marked.Grants != journal:
		r.Grants = marked.Grants
	}
	return r
}

func fromRecords(key adminapi.Key, records []revoked.Entry) (r Returned) {
	marked := marker.OfKey(key)
	_, revivedByHand := SuspensionOf(key)
	for _, e := range records {
		switch {
		case key.Created.After(e.Created):
		case e.Grants != "":
			r.Grants += e.Grants + ","
		case e.Holder == "":
			r.Expire = true
		// Any other holder may have resumed the key through another GarageCluster, which has its own records.
		case e.Holder == marked.Holder, marked.Holder == "" && !revivedByHand, e.Local && marked.Local:
			r.Disable = true
		}
	}
	return r
}
