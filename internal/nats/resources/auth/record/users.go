package record

import (
	"maps"
	"slices"

	"github.com/nats-io/jwt/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
)

// Users is the state of an account's users.
type Users struct {
	Items []v1beta1.NatsUser
	// Denied has the namespaces that lost their grant.
	Denied map[string]bool
	// Account confines namespaces to roles.
	Account refs.Account
	// Requests are the revocations that the users call for, and Revoked are those that the account has.
	Requests []revocation.Request
	Revoked  jwt.RevocationList
}

// Access returns the Access of a user's entry.
func Access(spec v1beta1.NatsUserSpec) string {
	access := []any{spec.Preset, spec.Permissions, spec.ConnectionTypes}
	if spec.Role != "" || spec.IsBearer() || spec.JWTTTL != "" { // other users keep the digest that is recorded
		access = append(access, spec.Role, spec.IsBearer(), spec.JWTTTL)
	}
	return digest.Of(access)[:accessLength]
}

// MayKeep reports whether the JWT in a Secret can show that a key stays, although it is recorded with another Access.
// A role or a lifetime limits a key only if all of its JWTs have it, and a tenant chooses which one is in the Secret.
func MayKeep(spec v1beta1.NatsUserSpec, key string, creds keys.Credentials) bool {
	return spec.Role == "" && spec.JWTTTL == "" && creds.Token != "" && creds.Key.Public == key
}

// MayName reports whether a key in a user's status can be that user's. A tenant may be able to write its status.
func MayName(recorded map[string]Entry, key string, user *v1beta1.NatsUser) bool {
	if user.Spec.AccountRef.NamespaceFrom(user.Namespace) == user.Namespace {
		return true
	}
	entry, found := recorded[key]
	return key != jwt.All && (!found || entry.Owner == UserOwner(user))
}

func (u Users) isDenied(user *v1beta1.NatsUser) bool {
	return u.Denied[user.Namespace] || !u.Account.AllowsRoleOf(user)
}

func (u Users) hasEnded(user *v1beta1.NatsUser) bool {
	return u.isDenied(user) || !user.DeletionTimestamp.IsZero()
}

// keyOf returns the key that a user holds. A restored status can have a generated key that was revoked since.
func (u Users) keyOf(user *v1beta1.NatsUser) string {
	_, revoked := u.Revoked[user.Status.PublicKey]
	if u.hasEnded(user) || (revoked && user.Spec.PublicKey == "") {
		return ""
	}
	return user.Status.PublicKey
}

// isUnclaimed reports whether a user is missing, or has yet to get a key.
func (u Users) isUnclaimed(user *v1beta1.NatsUser) bool {
	return user == nil || (!u.hasEnded(user) && u.keyOf(user) == "")
}

// suits reports whether a user exists and asks for the recorded key and permissions. A user that changed may never be
// signed again, so it must not keep the earlier JWT valid.
func (e Entry) suits(key string, user *v1beta1.NatsUser) bool {
	if user == nil || e.Access != Access(user.Spec) {
		return false
	}
	staysGenerated := user.Spec.PublicKey == "" && !e.External
	return user.Spec.PublicKey == key || staysGenerated
}

// ReviewUsers returns the next entries of an account's record, and the revocations of the keys that it drops.
func ReviewUsers(previous map[string]Entry, users Users, grace Grace) (review Review, due []revocation.Request) {
	review = newReview(previous)
	byOwner := review.addUsers(previous, users, grace.Now.Unix())
	requested := sets.New[string]()
	for _, request := range users.Requests {
		requested.Insert(request.PublicKey)
	}

	for _, key := range slices.Sorted(maps.Keys(previous)) {
		entry := previous[key]
		_, held := review.Keys[key]
		alreadyRevoked := users.Revoked[key] >= max(entry.At, 1) // zero means that there is no revocation
		if held || requested.Has(key) || alreadyRevoked {
			continue
		}

		if user := byOwner[entry.Owner]; users.isUnclaimed(user) {
			if entry.suits(key, user) { // it may still reclaim the key
				entry.MissingSince = notMissing
				review.Keys[key] = entry
				continue
			}
			if hasTime := review.await(key, entry, grace); hasTime {
				continue
			}
			review.Orphaned = append(review.Orphaned, key)
		}
		revoked := v1beta1.RevokedKey{PublicKey: key, At: metav1.Unix(grace.Now.Unix(), 0)}
		due = append(due, revocation.Request{RevokedKey: revoked, External: entry.External})
	}
	return review, due
}

// addUsers records the keys that are in use, and returns the users by Owner.
func (r *Review) addUsers(previous map[string]Entry, users Users, now int64) map[string]*v1beta1.NatsUser {
	byOwner := map[string]*v1beta1.NatsUser{}
	for i := range users.Items {
		user := &users.Items[i]
		owner := UserOwner(user)
		key := users.keyOf(user)
		// A restored user whose grant has not returned counts as missing.
		if !users.isDenied(user) || user.Status.PublicKey != "" || !user.DeletionTimestamp.IsZero() {
			byOwner[owner] = user
		}

		if key == "" || !MayName(previous, key, user) {
			continue
		}
		entry := previous[key]
		access := Access(user.Spec)
		accessChanged := entry.Access != access && user.Status.ObservedGeneration == user.Generation
		if entry.Owner != owner || accessChanged {
			entry = Entry{Owner: owner, Access: access, At: now, External: user.Spec.PublicKey != ""}
		}
		entry.At = max(entry.At, users.Revoked[key]+1) // a supplied key can be signed again
		entry.MissingSince = notMissing
		r.put(key, entry, previous)
	}
	return byOwner
}
