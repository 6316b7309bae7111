package controller

import (
	"context"
	"errors"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/blocked"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/resolver"
)

// A link is the system connection from the perspective of one NATS operator.
type link struct {
	servers *resolver.Servers
	// err is a blocked.Error, with a reason of the Distributed condition, if the servers cannot be used.
	err error
	// trust has an entry for each signing key.
	trust map[string]resolver.Trust
	// accepted lists the signing keys that every server trusts. Without a system connection, it lists all of them.
	accepted []string
}

// openLink checks that the servers trust one of the NATS operator's signing keys. Servers store any JWT that is pushed,
// so without this check a tenant's own NatsOperator could overwrite other accounts.
//
// wasConnected is true if the NATS operator is known to own the servers. Rejected keys are then a fault to report, and
// otherwise mean that its servers are elsewhere.
func (r *reconciler) openLink(ctx context.Context, signers keys.Signers, wasConnected bool) link {
	servers, err := r.roster.Servers(ctx)
	if errors.Is(err, resolver.ErrNotConfigured) {
		return unconfiguredLink(signers, err.Error())
	} else if err != nil {
		return link{err: unreachable(err)}
	}
	result := link{servers: servers, trust: map[string]resolver.Trust{}}
	trusted, rejected := false, false
	for _, key := range signers {
		trust, err := servers.Trust(ctx, key)
		if err != nil {
			return link{err: unreachable(err)}
		}
		result.trust[key.Public] = trust
		trusted, rejected = trusted || trust.Any, rejected || len(trust.Rejecting) > 0
		if trust.All {
			result.accepted = append(result.accepted, key.Public)
		}
	}
	switch {
	case trusted:
		return result
	case rejected && !wasConnected:
		return unconfiguredLink(signers, "no system connection to servers that trust this NatsOperator's signing keys")
	}
	return link{err: errUntrusted}
}

func unconfiguredLink(signers keys.Signers, cause string) link {
	return link{accepted: signers.Public(), err: blocked.Errorf(v1beta1.ReasonNoSystemConnection,
		"Account JWTs and revocations do not reach the servers. There is %s.", cause)}
}

func (l link) isConfigured() bool { return blocked.Reason(l.err) != v1beta1.ReasonNoSystemConnection }

var errUntrusted = blocked.Errorf(v1beta1.ReasonUntrustedSigner,
	"No server confirms that it trusts the NatsOperator's signing key. "+
		"The servers need the current NATS operator JWT and a resolver with allow_delete.")

func unreachable(err error) error {
	return blocked.Errorf(v1beta1.ReasonUnreachable, "The system connection failed: %v", err)
}
