package revocation

import (
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
)

const (
	// Limit is the maximum number of revocations per account.
	Limit = 4096
	// MaxJWT is the size of the largest JWT that a status can store, in bytes.
	MaxJWT = 768 << 10

	// maxRecord limits the revocations in a status, in bytes, so that etcd accepts the object.
	maxRecord = 768 << 10
	// The sizes of one revocation in a JWT, and of one revocation and each of its issuers in a status.
	signedSize   = 94
	recordedSize = 114
	issuerSize   = 59
	// expirySize is the size of expiredBy.
	expirySize = 35
	// tenantSize is the largest size of tenant.
	tenantSize = 75
)

// Capacity returns the number of revocations that fit into a JWT of at most size bytes, next to the other claims.
func Capacity(account *jwt.AccountClaims, size int) int {
	bare := *account
	bare.Revocations = nil
	free := min(size, MaxJWT) - claims.Size(&bare)
	return min(Limit, free/signedSize)
}

// SafeCapacity is like Capacity, but also leaves room in the status for entries of the largest size.
func SafeCapacity(account *jwt.AccountClaims, size int) int {
	largest := recordedSize + issuerSize*(len(account.SigningKeys)+1) + expirySize + tenantSize
	return min(Capacity(account, size), maxRecord/largest)
}

// Fits reports whether the revocations can be stored in a status, and in a JWT with the given capacity.
func Fits(revocations []v1beta1.Revocation, capacity int) bool {
	size := 0
	for _, entry := range revocations {
		size += recordedSize + issuerSize*len(entry.Issuers)
		if entry.ExpiredBy != nil {
			size += expirySize
		}
		if entry.Tenant != "" {
			size += tenantSize
		}
	}
	return len(revocations) <= capacity && size <= maxRecord
}

// Compact replaces revocations that do not fit with one that revokes every user JWT issued until now, and reports
// whether it did. Revocations with a later time stay, as far as they fit.
func Compact(revocations []v1beta1.Revocation, capacity int, now time.Time) ([]v1beta1.Revocation, bool) {
	if len(revocations) == 0 || Fits(revocations, capacity) {
		return revocations, false
	}
	all := v1beta1.Revocation{RevokedKey: v1beta1.RevokedKey{PublicKey: jwt.All, At: metav1.Unix(now.Unix(), 0)}}
	all.Issuers = revocations[0].Issuers // Merge adds those of the others
	compacted := Merge(Sources{Recorded: append(slices.Clone(revocations), all)})
	for len(compacted) > 1 && !Fits(compacted, capacity) {
		compacted = compacted[:len(compacted)-1] // the wildcard sorts first
	}
	return compacted, true
}
