package revocation

import (
	"cmp"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
)

// IssuedJWT returns the last JWT that was issued for a user's recorded key, or "" if it is unknown.
func IssuedJWT(status v1beta1.NatsUserStatus) string { return cmp.Or(status.JWT, status.IssuedJWT) }

// Recorded returns the revocation of every JWT that was issued for a user's recorded key.
func Recorded(status v1beta1.NatsUserStatus, now time.Time) v1beta1.RevokedKey {
	issued := claims.DecodeUser(IssuedJWT(status)).IssuedAt // a previous leader's clock may have been ahead
	return Of(status, status.PublicKey, time.Unix(max(now.Unix(), issued), 0))
}

// upToLastJWT is like Recorded, but ends at the last issued JWT instead of the current time.
func upToLastJWT(status v1beta1.NatsUserStatus) v1beta1.RevokedKey {
	return Recorded(status, time.Time{})
}

// Of returns the revocation of the JWTs that were issued for a key until at. It has an end only for the recorded
// generated key, because any other key may have JWTs with an unknown lifetime.
func Of(status v1beta1.NatsUserStatus, key string, at time.Time) v1beta1.RevokedKey {
	revoked := v1beta1.RevokedKey{PublicKey: key, At: metav1.Unix(at.Unix(), 0)}
	issued := claims.DecodeUser(status.IssuedJWT)
	if issued.Subject == key && issued.Expires != 0 {
		revoked.ExpiredBy = new(metav1.Unix(max(at.Add(claims.Lifetime(issued)).Unix(), issued.Expires), 0))
	}
	return revoked
}

// Outdated returns the revocation that a user's spec calls for, and a clause with its cause, which is empty if there is
// none. It needs neither the Secret nor a valid spec.
func Outdated(
	spec v1beta1.NatsUserSpec, status v1beta1.NatsUserStatus, now time.Time,
) (revoked v1beta1.RevokedKey, cause string) {
	token := IssuedJWT(status)
	external := spec.PublicKey != ""

	suppliesOtherKey := external && spec.PublicKey != status.PublicKey
	stopsSupplyingKey := !external && status.JWT != ""
	switch {
	case status.PublicKey == "":
		return revoked, ""
	case suppliesOtherKey || stopsSupplyingKey:
		return Recorded(status, now), "spec.publicKey changed"
	case token == "" || !Narrowed(spec, status.PublicKey, token):
		return revoked, ""
	case external: // the key gets a new JWT, which must stay valid
		return upToLastJWT(status), CauseNarrowed
	}
	return Recorded(status, now), CauseNarrowed
}

// CauseNarrowed is the cause of the revocation of a JWT that allows more than the spec.
const CauseNarrowed = "the spec allows less than the issued JWT, or has another role or lifetime"

// Narrowed reports whether token may allow key something that the spec does not. An invalid subject removes nothing.
func Narrowed(spec v1beta1.NatsUserSpec, key, token string) bool {
	wanted, err := claims.User("", key, "", spec)
	if err != nil && wanted != nil && spec.Permissions != nil {
		wanted.Permissions = claims.ValidPermissions(spec.Permissions)
	}
	return wanted != nil && claims.Narrows(token, wanted)
}

// Due returns the revocations that an account needs for one user: its journal, and its recorded key if the user is
// being deleted, is denied or has an outdated JWT. recorded are the account's revocations.
func Due(user *v1beta1.NatsUser, denied bool, recorded jwt.RevocationList, now time.Time) (requests []Request) {
	status := user.Status
	external := user.Spec.PublicKey != "" || user.Status.JWT != ""
	for _, key := range status.ReplacedKeys {
		requests = append(requests, Request{RevokedKey: key, External: external})
	}

	var key v1beta1.RevokedKey
	if denied || !user.DeletionTimestamp.IsZero() {
		key = Recorded(status, now)
	} else if user.Generation != status.ObservedGeneration {
		key, _ = Outdated(user.Spec, status, now)
	}

	if key.PublicKey == "" {
		return requests
	}

	issued := upToLastJWT(status)
	journalled := slices.ContainsFunc(status.ReplacedKeys, func(entry v1beta1.RevokedKey) bool {
		return entry.PublicKey == key.PublicKey && !entry.At.Before(&issued.At)
	})
	if journalled || recorded.IsRevoked(issued.PublicKey, issued.At.Time) {
		return requests
	}
	return append(requests, Request{RevokedKey: key, External: external})
}
