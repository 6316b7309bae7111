package claims

import (
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

const (
	// managedTag distinguishes the controller's account JWTs from those that it adopts.
	managedTag = "managed-by:holdfast"
	// markerTag is followed by ID/NAMESPACE/HOLDER/CLUSTER. Earlier markers have no cluster.
	markerTag = "holdfast-owner:"
)

// IsManaged reports whether the controller signed an account JWT.
func IsManaged(account *jwt.AccountClaims) bool { return account.Tags.Contains(managedTag) }

// A Marker names the installation, namespace, object UID and Kubernetes cluster that an account JWT was signed for.
type Marker struct {
	ID, Namespace, Holder string
	Cluster               owner.Cluster
}

// MarkerOf returns the marker of an account, which may be nil, or the zero value.
func MarkerOf(account *jwt.AccountClaims) Marker {
	if account == nil {
		return Marker{}
	}
	for _, tag := range account.Tags {
		text, found := strings.CutPrefix(tag, markerTag)
		parts := strings.Split(text, "/")
		if !found || len(parts) < 3 {
			continue
		}

		cluster := "" // an earlier marker has none
		if len(parts) > 3 {
			cluster = parts[3]
		}
		return Marker{ID: parts[0], Namespace: parts[1], Holder: parts[2], Cluster: owner.ParseCluster(cluster)}
	}
	return Marker{}
}

// IsTaken reports whether one of the servers' JWTs of an account is newer than own, and was signed for another object.
func IsTaken(account, own string, stored []string) bool {
	holder := MarkerOf(DecodeAccount(own, account)).Holder
	issued := Header(own).IssuedAt
	return slices.ContainsFunc(stored, func(token string) bool {
		other := MarkerOf(DecodeAccount(token, account)).Holder
		return other != "" && other != holder && Header(token).IssuedAt > issued
	})
}

// Set replaces the marker of an account. It does not modify tags that the claims share with others.
func (m Marker) Set(account *jwt.AccountClaims) {
	isMarker := func(tag string) bool { return strings.HasPrefix(tag, markerTag) }
	account.Tags = slices.DeleteFunc(slices.Clone(account.Tags), isMarker)
	if m != (Marker{}) {
		account.Tags = append(account.Tags, markerTag+m.ID+"/"+m.Namespace+"/"+m.Holder+"/"+string(m.Cluster))
	}
}
