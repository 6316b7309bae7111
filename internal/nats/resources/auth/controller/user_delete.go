package controller

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
)

// revocationPatience is how long after its deletion a user waits for its account without writing its status.
const revocationPatience = 5 * time.Second

// finalizeWithoutJournal finalizes a user whose only key the account revokes by itself, which saves a status write and
// an event. It makes the same checks as finalize, and leaves the user to finalize if one of them fails or the account
// is slow. The error is meaningful only if handled is true.
func (u *userRun) finalizeWithoutJournal(ctx context.Context) (handled bool, err error) {
	implied, isImplied := u.ImpliedRevocation()
	if !isImplied || u.Account.Object == nil || u.Account.IsSystem { // a system user may be the controller's own
		return false, nil
	}

	status := &u.User.Status
	status.ReplacedKeys = []v1beta1.RevokedKey{implied}
	defer func() { status.ReplacedKeys = nil }()

	phase := u.phase(ctx)
	left := revocationPatience - u.Clock.Since(u.User.DeletionTimestamp.Time)
	isRecent := left > 0 && left <= revocationPatience // the API server's clock may be ahead
	if isRecent && (phase == revocation.Revoking || phase == revocation.Distributing) {
		return true, resource.Skip(left, "the account is revoking the user") // its next status wakes the user
	}
	if phase != revocation.Kicking {
		return false, nil
	}

	creds, unread := u.keys.ReadCredentials(ctx, u.OwnerID, u.User)
	if isRecorded := unread == nil && u.HasRecorded(creds); !isRecorded {
		return false, nil
	}
	if isDisconnected := u.kick(ctx) == nil; !isDisconnected {
		return false, nil
	}
	return true, u.keys.DeleteRead(ctx, creds)
}
