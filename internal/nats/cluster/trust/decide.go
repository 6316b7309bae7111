package trust

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// Plan is the trust configuration to render, or the reason why reconciliation is blocked.
type Plan struct {
	// Trust is nil if Reason is set.
	Trust *render.Trust
	// Reason is a reason of the condition Progressing: TrustNotFound, TrustNotReady, TrustInvalid, NoGrant or
	// UnsupportedSpec.
	Reason string
	// Message describes the problem and how to fix it.
	Message string
}

func hold(reason, format string, args ...any) Plan {
	return Plan{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// Decide validates the referenced NatsOperatorTrust and returns the JWTs to render.
func Decide(w World, now time.Time) Plan {
	name := "NatsOperatorTrust " + w.Name
	refusal, known := w.Refusal.Get()
	if !known {
		return hold(v1beta1.ReasonTrustNotReady, "Cannot check the reference grants for %s: %s. If the controller watches only some namespaces, add that namespace.", name, w.Refusal.Why())
	}
	if refusal != "" {
		return Plan{Reason: v1beta1.ReasonNoGrant, Message: refusal}
	}
	trust, known := w.Trust.Get()
	switch {
	case !known:
		return hold(v1beta1.ReasonTrustNotReady, "%s: %s", name, w.Trust.Why())
	case trust == nil:
		return hold(v1beta1.ReasonTrustNotFound, "%s does not exist: create it, or correct spec.auth.trustRef", name)
	case w.Operator.Token == "" || w.SystemAccount.Token == "":
		return hold(v1beta1.ReasonTrustNotReady, "%s waits for NatsOperator %s to sign both JWTs into its status", name, trust.Spec.OperatorRef.Name)
	}
	if problem := w.invalid(now); problem != "" {
		return hold(v1beta1.ReasonTrustInvalid, "%s: %s", name, problem)
	}
	if others := w.otherSystemAccount(); len(others) > 0 {
		return hold(v1beta1.ReasonUnsupportedSpec, "%s has a different system account than %s, so a rolling restart would partition the cluster. "+
			"Reference a NatsOperatorTrust with system account %s, or create a second NatsCluster and migrate the clients.",
			name, msgfmt.Names(others), w.Running[others[0]])
	}
	return Plan{Trust: &render.Trust{
		OperatorJWT:      w.Operator.Token,
		SystemAccount:    w.SystemAccount.Claims.Subject,
		SystemAccountJWT: w.SystemAccount.Token,
	}}
}

// validate returns why nats-server would reject the JWTs or run without a system account, or "".
func (w World) invalid(now time.Time) string {
	switch {
	case w.Operator.Claims == nil:
		return "its operatorJWT cannot be read: " + w.Operator.Problem
	case w.SystemAccount.Claims == nil:
		return "its systemAccountJWT cannot be read: " + w.SystemAccount.Problem
	}
	operator, account := w.Operator.Claims, w.SystemAccount.Claims
	expired := func(claims jwt.ClaimsData) bool { return claims.Expires != 0 && claims.Expires <= now.Unix() }
	switch {
	case expired(operator.ClaimsData):
		return "its operatorJWT has expired"
	case expired(account.ClaimsData):
		return "its systemAccountJWT has expired"
	case olderThan(w.Version, operator.AssertServerVersion):
		return fmt.Sprintf("its operatorJWT requires nats-server %s or newer, but spec.version is %s", operator.AssertServerVersion, w.Version)
	}
	return unsigned(operator, account)
}

// signatureProblem returns why the operator and account do not form a valid chain of trust, or "".
func unsigned(operator *jwt.OperatorClaims, account *jwt.AccountClaims) string {
	switch {
	case operator.Issuer != operator.Subject && !slices.Contains(operator.SigningKeys, operator.Issuer):
		return "its operatorJWT is not signed by the operator"
	case account.Issuer != operator.Subject && !slices.Contains(operator.SigningKeys, account.Issuer):
		return "its systemAccountJWT is not signed by the operator of its operatorJWT"
	case operator.SystemAccount != "" && operator.SystemAccount != account.Subject:
		return fmt.Sprintf("its operatorJWT names system account %s, but its systemAccountJWT is for %s", operator.SystemAccount, account.Subject)
	case operator.StrictSigningKeyUsage && account.Issuer == operator.Subject:
		return "its operatorJWT requires signing keys, but its systemAccountJWT is signed by the identity key"
	}
	return ""
}

// olderThan reports whether version is below the operator JWT's minimum, or either version is invalid.
func olderThan(version, least string) bool {
	if least == "" {
		return false
	}
	major, minor, patch, err := jwt.ParseServerVersion(version)
	leastMajor, leastMinor, leastPatch, leastErr := jwt.ParseServerVersion(least)
	return err != nil || leastErr != nil ||
		slices.Compare([]int{major, minor, patch}, []int{leastMajor, leastMinor, leastPatch}) < 0
}

// otherSystemAccount returns the servers that are configured with a different system account.
func (w World) otherSystemAccount() []string {
	var others []string
	for _, server := range slices.Sorted(maps.Keys(w.Running)) {
		if w.Running[server] != w.SystemAccount.Claims.Subject {
			others = append(others, server)
		}
	}
	return others
}
