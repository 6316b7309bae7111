package controller

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/resolver"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
)

// deleteBatch is the number of accounts per delete request, which keeps it within 8 KiB.
const deleteBatch = 96

// A serverLink sends the account JWTs and account removals of one NATS operator to the servers that trust it.
type serverLink struct {
	signers keys.Signers
	// accepted lists the signing keys that every server trusts. Without a system connection, it lists all of them.
	accepted []string
	// err is a problem, with a reason of the Distributed condition, if the servers cannot be used.
	err error
	// leftBehind is a problem if an earlier connection reached servers that this link does not.
	leftBehind error
	// stored is the result of lookup.
	stored resolver.Stored

	servers *resolver.Servers
	trust   map[string]resolver.Trust
}

// openLink checks that the servers trust one of the NATS operator's signing keys. Servers store any JWT that is pushed,
// so without this check a tenant's own NatsOperator could overwrite other accounts.
//
// wasConnected is true if the NATS operator is known to own the servers. Rejected keys are then a fault to report, and
// otherwise mean that its servers are elsewhere.
func (r *shared) openLink(
	ctx context.Context, operator *v1beta1.NatsOperator, signers keys.Signers, wasConnected bool,
) *serverLink {
	unconfigured := func(cause string) *serverLink {
		err := resource.Waiting(v1beta1.ReasonNoSystemConnection,
			"Account JWTs and revocations do not reach the servers. There is %s.", cause)
		return &serverLink{signers: signers, accepted: signers.Public(), err: err}
	}

	servers, err := r.rosters.servers(ctx, refs.Of(operator))
	if errors.Is(err, resolver.ErrNotConfigured) {
		return unconfigured(err.Error())
	}
	if err != nil {
		return &serverLink{signers: signers, err: unreachable(err)}
	}

	link := &serverLink{signers: signers, servers: servers, trust: map[string]resolver.Trust{}}
	link.leftBehind = checkLeftBehind(operator, servers)
	trusted := false
	rejected := false
	for _, key := range signers {
		trust, err := servers.Trust(ctx, key)
		if err != nil {
			return &serverLink{signers: signers, err: unreachable(err)}
		}

		link.trust[key.Public] = trust
		trusted = trusted || trust.Any
		rejected = rejected || len(trust.Rejecting) > 0
		if trust.All {
			link.accepted = append(link.accepted, key.Public)
		}
	}

	if !trusted && rejected && !wasConnected {
		return unconfigured("no system connection to servers that trust this NatsOperator's signing keys")
	}
	if !trusted {
		link.err = errUntrusted
	}
	return link
}

var errUntrusted error = resource.Waiting(v1beta1.ReasonUntrustedSigner,
	"No server confirms that it trusts the NatsOperator's signing key. "+
		"The servers need the current NATS operator JWT and a resolver with allow_delete.")

func unreachable(err error) error {
	return resource.Waiting(v1beta1.ReasonUnreachable, "The system connection failed: %v", err)
}

// isConfigured reports whether there is a system connection to the NATS operator's servers, working or not.
func (l *serverLink) isConfigured() bool {
	return resource.ReasonOf(l.err) != v1beta1.ReasonNoSystemConnection
}

// lookup returns the servers' JWTs of an account that differ from token, oldest first. It sets l.stored, and l.err if
// the request fails.
func (l *serverLink) lookup(ctx context.Context, account, token string) (others []*jwt.AccountClaims) {
	if l.err != nil {
		return nil
	}

	var err error
	l.stored, err = l.servers.Lookup(ctx, account)
	if err != nil {
		l.err = unreachable(err)
	}

	for _, stored := range sets.List(sets.New(l.stored.JWTs...).Delete(token)) {
		if other := claims.DecodeAccount(stored, account); other != nil {
			others = append(others, other)
		}
	}

	slices.SortStableFunc(others, func(x, y *jwt.AccountClaims) int { return cmp.Compare(x.IssuedAt, y.IssuedAt) })
	return others
}

// A pushResult describes the servers after a push.
type pushResult struct {
	total  int
	failed resolver.Failures
	// needed is true if a server had another JWT, and untrusted if one rejects the signing key.
	needed, untrusted bool
}

// push sends the JWT of the account that was looked up, unless every server has it.
func (l *serverLink) push(ctx context.Context, token, issuer string) (r pushResult, err error) {
	if l.err != nil {
		return r, l.err
	}
	if !l.trust[issuer].Any {
		return r, errUntrusted
	}

	confirmed := l.stored.Count(token)
	r = pushResult{total: l.servers.Len(), failed: resolver.Failures{}, needed: confirmed < len(l.stored.JWTs)}
	if r.needed || confirmed < r.total {
		r.failed, err = l.servers.Push(ctx, token)
		if err != nil {
			return r, unreachable(err)
		}
	}

	for _, server := range l.trust[issuer].Rejecting {
		r.untrusted = true
		r.failed[server] = "does not trust the signing key"
	}
	return r, nil
}

// checkHolder returns a problem unless the servers show that no other installation has taken the system account. The
// NatsSystemAccount cannot tell: it may be deleted, or not have noticed yet.
func (l *serverLink) checkHolder(ctx context.Context, system v1beta1.SystemAccount) error {
	if l.err != nil {
		return l.err
	}
	if system.PublicKey == "" {
		return nil
	}

	stored, err := l.servers.Lookup(ctx, system.PublicKey)
	if err != nil {
		return unreachable(err)
	}
	if claims.IsTaken(system.PublicKey, system.JWT, stored.JWTs) {
		return resource.Stalled(v1beta1.ReasonDisplaced,
			"A copy or another installation holds the system account, and decides which accounts are deleted or disabled.").
			With(wait.Do("To reclaim it, follow the Ready condition of NatsSystemAccount " + system.Name))
	}
	return nil
}

// remove deletes or disables accounts. The error has the reason ServersBehind if only some servers failed.
func (l *serverLink) remove(
	ctx context.Context, system v1beta1.SystemAccount, entries []v1beta1.DeletedAccount,
) (err error) {
	if err := l.checkHolder(ctx, system); err != nil {
		return err
	}

	signer := l.signers.Choose(claims.Header(system.JWT).Issuer, l.accepted)
	failed := resolver.Failures{}
	accounts := []string{}
	collect := func(servers resolver.Failures, failure error) {
		maps.Copy(failed, servers)
		err = cmp.Or(err, failure)
	}

	for _, deleted := range entries {
		switch {
		case deleted.PublicKey == system.PublicKey: // servers would reject the whole request
		case deleted.State == v1beta1.DeletedAccountDisabled:
			collect(l.disable(ctx, signer, deleted.PublicKey))
		default:
			accounts = append(accounts, deleted.PublicKey)
		}
	}

	for batch := range slices.Chunk(accounts, deleteBatch) {
		collect(l.servers.Delete(ctx, signer, batch))
	}
	if err != nil {
		return err
	}
	if len(failed) == 0 || l.leftBehind != nil {
		return l.leftBehind
	}

	return resource.Waiting(v1beta1.ReasonServersBehind,
		"Some servers may still accept deleted accounts (%s). The controller retries.", failed).
		With(wait.Do("Check those servers"))
}

// disable replaces an account's newest JWT on the servers with one that allows no connections.
func (l *serverLink) disable(ctx context.Context, signer keys.Key, account string) (resolver.Failures, error) {
	if !l.trust[signer.Public].Any {
		return nil, errUntrusted
	}

	stored, err := l.servers.Lookup(ctx, account)
	if err != nil {
		return nil, err
	}

	newest := slices.MaxFunc(stored.JWTs, func(x, y string) int { // a successful lookup has at least one reply
		return cmp.Compare(claims.Header(x).IssuedAt, claims.Header(y).IssuedAt)
	})

	wanted := claims.Disabled(account, claims.DecodeAccount(newest, account))
	if revocation.Capacity(wanted, l.servers.MaxPayload()) < len(wanted.Revocations) {
		wanted.Revocations = nil // the status or the seed Secret keeps them
	}

	token, err := claims.Sign(wanted, signer, newest)
	switch {
	case err != nil:
		return nil, err
	case stored.Count(token) >= l.servers.Len(): // every server has disabled the account
		return nil, nil
	case token != newest && wanted.IssuedAt <= claims.Header(newest).IssuedAt:
		return nil, claims.ErrSameSecond
	}
	return l.servers.Push(ctx, token)
}
