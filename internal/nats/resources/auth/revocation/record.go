package revocation

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
)

// A Request is a key that a NatsUser has journalled for revocation.
type Request struct {
	v1beta1.RevokedKey
	// External is true if the client supplied the key, which may therefore have JWTs that were issued elsewhere.
	External bool
	// Tenant is the namespace whose share of the list the revocation uses, if any.
	Tenant string
}

// Sources are the inputs of an account's revocation list.
type Sources struct {
	// Recorded is the list in the account's status.
	Recorded []v1beta1.Revocation
	// JWTs are the account's current JWT and the JWTs on the servers.
	JWTs     []*jwt.AccountClaims
	Requests []Request
	// Identity is the account's public key. Adopted is true if it may have signed users elsewhere.
	Identity string
	Adopted  bool
	// SigningKeys are the keys of the JWT to be signed. If there are none, Merge removes nothing.
	SigningKeys []string
}

// Merge returns the account's revocations, sorted by key. Times only move forward. A revocation is removed only when
// the account has none of its issuers left, or when a revocation of all users covers it.
func Merge(in Sources) []v1beta1.Revocation {
	merged := record{}
	for _, entry := range in.Recorded {
		merged.add(entry.RevokedKey, entry.Issuers, entry.Tenant)
	}

	for _, token := range in.JWTs {
		issuers := in.issuers(claims.SigningKeys(token), mayBeExternal)
		for key, at := range token.Revocations {
			// A JWT has no ExpiredBy. One that repeats a recorded revocation must not make it permanent.
			if existing, exists := merged[key]; !exists || at > existing.At.Unix() {
				merged.add(v1beta1.RevokedKey{PublicKey: key, At: metav1.Unix(at, 0)}, issuers, "")
			}
		}
	}

	if len(in.SigningKeys) > 0 {
		in.prune(merged)
	}

	for _, request := range in.Requests {
		merged.add(request.RevokedKey, in.issuers(in.SigningKeys, request.External), request.Tenant)
	}

	merged.dropCovered()
	return slices.SortedFunc(maps.Values(merged), func(a, b v1beta1.Revocation) int {
		return cmp.Compare(a.PublicKey, b.PublicKey)
	})
}

// mayBeExternal makes issuers treat a user key of unknown origin as one that a client supplied.
const mayBeExternal = true

// issuers returns the keys that may have signed a user. For an external user key, that includes an adopted identity.
func (in Sources) issuers(signingKeys []string, external bool) []string {
	issuers := sets.New(signingKeys...)
	if external && in.Adopted && in.Identity != "" {
		issuers.Insert(in.Identity)
	}
	return sets.List(issuers)
}

// prune removes the revocations that no longer affect a valid JWT.
func (in Sources) prune(merged record) {
	valid := sets.New(in.SigningKeys...).Insert(in.Identity)
	for key, entry := range merged {
		if len(entry.Issuers) == 0 { // recorded while the keys were unknown
			entry.Issuers = in.issuers(in.SigningKeys, mayBeExternal)
			merged[key] = entry
		}
		if !valid.HasAny(entry.Issuers...) {
			delete(merged, key)
		}
	}
}

// A record is a set of revocations, by user key.
type record map[string]v1beta1.Revocation

// add records a revocation unless an existing one covers it. Empty issuers mean that any key may be an issuer.
func (r record) add(key v1beta1.RevokedKey, issuers []string, tenant string) {
	existing, exists := r[key.PublicKey]
	existing.Tenant = cmp.Or(existing.Tenant, tenant)
	if exists {
		key.ExpiredBy = later(key.ExpiredBy, existing.ExpiredBy)
	}
	if exists && !key.At.After(existing.At.Time) {
		existing.ExpiredBy = key.ExpiredBy
		r[key.PublicKey] = existing
		return
	}

	if len(issuers) > 0 {
		issuers = sets.List(sets.New(issuers...).Insert(existing.Issuers...))
	}
	r[key.PublicKey] = v1beta1.Revocation{RevokedKey: key, Issuers: issuers, Tenant: existing.Tenant}
}

// dropCovered removes the entries that a revocation of all users covers. That revocation takes over their issuers, so
// that it lasts as long as any of them would.
func (r record) dropCovered() {
	all, exists := r[jwt.All]
	if !exists {
		return
	}

	issuers := sets.New[string]()
	unknown := false
	for key, entry := range r {
		if !entry.At.After(all.At.Time) {
			issuers.Insert(entry.Issuers...)
			unknown = unknown || len(entry.Issuers) == 0
			delete(r, key)
		}
	}

	all.Issuers = nil
	if !unknown {
		all.Issuers = sets.List(issuers)
	}
	r[jwt.All] = all
}

// List converts revocations to their form in an account JWT.
func List(revocations []v1beta1.Revocation) jwt.RevocationList {
	list := jwt.RevocationList{}
	for _, entry := range revocations {
		list.Revoke(entry.PublicKey, entry.At.Time)
	}
	return list
}

// Journal returns a user's pending revocations with one entry that covers key.
func Journal(pending []v1beta1.RevokedKey, key v1beta1.RevokedKey) []v1beta1.RevokedKey {
	next := slices.Clone(pending)
	for i, entry := range next {
		if entry.PublicKey == key.PublicKey {
			next[i].At = metav1.Unix(max(entry.At.Unix(), key.At.Unix()), 0)
			next[i].ExpiredBy = later(entry.ExpiredBy, key.ExpiredBy)
			return next
		}
	}
	return append(next, key)
}

// later returns the later of two times, of which nil means never.
func later(a, b *metav1.Time) *metav1.Time {
	if a == nil || b == nil {
		return nil
	}
	if a.After(b.Time) {
		return a
	}
	return b
}

// clockMargin is how far the clock of a server may be behind that of the controller.
const clockMargin = 5 * time.Minute

// Unexpired returns the revocations that may still affect a valid JWT, and those that a user is waiting for.
func Unexpired(revocations []v1beta1.Revocation, pending []Request, now time.Time) []v1beta1.Revocation {
	requested := sets.New[string]()
	for _, request := range pending {
		requested.Insert(request.PublicKey)
	}
	return slices.DeleteFunc(slices.Clone(revocations), func(entry v1beta1.Revocation) bool {
		return entry.ExpiredBy != nil && now.Sub(entry.ExpiredBy.Time) > clockMargin && !requested.Has(entry.PublicKey)
	})
}
