package record

import (
	"cmp"
	"maps"
	"slices"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// Accounts is the state of a NATS operator's accounts.
type Accounts struct {
	Items []refs.Account
	// Removals is status.deletedAccounts.
	Removals []v1beta1.DeletedAccount
	// IsDenied reports whether an account lacks its grant. Its status cannot tell, because a tenant can block writes.
	IsDenied func(refs.Account) bool
	// Lookup returns the servers' newest JWT of an account, or nil. complete is false unless every server replied.
	Lookup func(key string) (newest *jwt.AccountClaims, complete bool)
}

// holderOf returns the Holder of an account's entry.
func holderOf(uid string) string { return uid[:min(len(uid), holderLength)] }

// isTaken reports whether a copy or another installation has signed an account during the NatsOperator's lifetime.
func (a Accounts) isTaken(key string, entry Entry, grace Grace) bool {
	stored, _ := a.Lookup(key)
	holder := holderOf(claims.MarkerOf(stored).Holder)
	return holder != "" && holder != entry.Holder && stored.IssuedAt > grace.Created.Unix()
}

// Restore returns the entries for a NatsOperator that was recreated or lost its status. It takes over the removals of
// a restored status. They are all as old as a backup, and an account may have returned and stored data since.
func Restore(previous map[string]Entry, removals []v1beta1.DeletedAccount) map[string]Entry {
	next := map[string]Entry{}
	for key, entry := range previous {
		entry.Restored = entry.Removal != nil
		next[key] = entry
	}
	for _, removal := range removals {
		next[removal.PublicKey] = Entry{Owner: next[removal.PublicKey].Owner, Removal: &removal, Restored: true}
	}
	return next
}

// ReviewAccounts returns the next entries of a NATS operator's record, and the removals to add to its status.
func ReviewAccounts(
	previous map[string]Entry, accounts Accounts, grace Grace,
) (review Review, due []v1beta1.DeletedAccount) {
	review = newReview(previous)
	unsigned := review.addAccounts(previous, accounts)

	for _, key := range slices.Sorted(maps.Keys(previous)) {
		entry := previous[key]
		_, held := review.Keys[key]
		claimed, exists := unsigned[entry.Owner]
		switch {
		case held: // addAccounts has recorded it
		case entry.Removal != nil && !entry.Restored: // the status has dropped the removal, so the record does too
		case exists && (claimed == "" || claimed == key):
			entry.MissingSince = notMissing
			review.Keys[key] = entry
		case entry.Removal != nil:
			due = append(due, review.resume(entry, accounts, grace)...)
		default:
			if hasTime := review.await(key, entry, grace); hasTime {
				continue
			}
			if accounts.isTaken(key, entry, grace) {
				continue
			}
			review.Orphaned = append(review.Orphaned, key)
			review.Keys[key] = entry // until the status has the removal
			due = append(due, v1beta1.DeletedAccount{
				PublicKey: key,
				Namespace: entry.Namespace(),
				State:     v1beta1.DeletedAccountDisabled,
			})
		}
	}
	return review, due
}

// addAccounts records the accounts that are signed or removed. It returns the keys, by Owner, of the admitted accounts
// that are not signed.
func (r *Review) addAccounts(previous map[string]Entry, accounts Accounts) (unsigned map[string]string) {
	unsigned = map[string]string{}
	for _, view := range accounts.Items {
		key := view.Status.PublicKey
		owner := AccountOwner(view.Object)
		distributed := view.WasPushed() && key != ""
		signedAgain := view.JWT != "" && previous[key].Owner == owner
		switch {
		case distributed || signedAgain:
			r.put(key, Entry{Owner: owner, Holder: holderOf(string(view.Object.GetUID()))}, previous)
		case !accounts.IsDenied(view):
			unsigned[owner] = key
		}
	}

	for _, removal := range accounts.Removals {
		key := removal.PublicKey
		r.put(key, Entry{Owner: cmp.Or(r.Keys[key].Owner, previous[key].Owner), Removal: &removal}, previous)
	}
	return unsigned
}

// resume returns a restored removal when it is safe to send. An account that a server has is only disabled.
func (r *Review) resume(entry Entry, accounts Accounts, grace Grace) []v1beta1.DeletedAccount {
	removal := *entry.Removal
	if removal.State != v1beta1.DeletedAccountDisabled {
		stored, complete := accounts.Lookup(removal.PublicKey)
		switch {
		case stored != nil:
			removal.State = v1beta1.DeletedAccountDisabled
			removal.Expires = nil
		case removal.Expires != nil && grace.Now.After(removal.Expires.Time):
			return nil
		case !complete:
			r.Keys[removal.PublicKey] = entry
			return nil
		}
	}

	r.Keys[removal.PublicKey] = entry // until the status has the removal
	return []v1beta1.DeletedAccount{removal}
}
