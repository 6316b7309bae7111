package controller

import (
	"context"
	"time"

	"golang.org/x/sync/singleflight"
	utilcache "k8s.io/apimachinery/pkg/util/cache"

	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/resolver"
)

// confirmationTTL is how long it counts that the same server processes have all confirmed an account JWT.
const confirmationTTL = time.Second

// sharedLookups lets the users that one account JWT revokes share one lookup of that JWT. It is safe for concurrent
// use.
type sharedLookups struct {
	running   singleflight.Group
	confirmed *utilcache.Expiring
}

// otherJWTs returns the servers' JWTs of an account that differ from its current one. It omits a server that lacks the
// account, because that server accepts none of its users. The caller must not modify the result.
func (l *sharedLookups) otherJWTs(
	ctx context.Context, servers *resolver.Servers, view refs.Account,
) ([]string, error) {
	processes := servers.Fingerprint(servers.Len() + 1) // the address and every ID
	key := digest.Of([]any{view.Object.GetUID(), view.JWT, servers.Connection(), processes})
	result, err, _ := l.running.Do(key, func() (any, error) {
		if _, isConfirmed := l.confirmed.Get(key); isConfirmed {
			return []string{}, nil
		}

		stored, err := servers.Lookup(ctx, view.Status.PublicKey)
		others := lists.Filter(stored.JWTs, func(token string) bool { return token != view.JWT && token != "" })
		if stored.Complete && len(others) == 0 {
			l.confirmed.Set(key, true, confirmationTTL)
		}
		return others, err
	})
	others, _ := result.([]string)
	return others, err
}
