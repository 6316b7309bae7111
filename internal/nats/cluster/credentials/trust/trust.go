// Package trust resolves spec.auth.trustRef to the NATS operator and system account that the servers trust.
//
// The reference must be permitted, and both JWTs must be present and acceptable to nats-server. Otherwise the cluster
// keeps its last configuration, even if a NatsReferenceGrant was revoked. The JWTs are public, so removing them would
// protect nothing and would stop servers from restarting.
//
// The system account of existing servers cannot change. It carries meta group and controller traffic, so the first
// restarted server would be isolated and block the rollout.
//
// The package writes nothing. A stale cache can at worst produce a revision that goes through the rollout gates.
package trust

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/grants"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// Input is the observed state that Decide uses.
type Input struct {
	// Name is the NatsOperatorTrust's namespace/name.
	Name string
	// Refusal explains why the reference is not permitted. It is known and empty if it is permitted.
	Refusal fact.Fact[string]
	// Trust is the referenced object. It is known and nil if the object does not exist.
	Trust fact.Fact[*natsv1beta1.NatsOperatorTrust]
	// Operator and SystemAccount are the decoded JWTs from Trust.
	Operator      Claims[jwt.OperatorClaims]
	SystemAccount Claims[jwt.AccountClaims]
	// Version is the nats-server version of the spec.
	Version string
	// Running maps each server to the system account in its ConfigMap.
	Running map[string]string
	// RunningOperators lists the operator JWTs in the servers' ConfigMaps, by ordinal.
	RunningOperators []string
}

// Claims is the result of decoding a JWT and verifying its signature.
type Claims[T any] struct {
	// Token is the JWT, empty when there is none.
	Token string
	// Claims is nil if decoding failed. Problem then holds the error.
	Claims  *T
	Problem string
}

// Run resolves spec.auth.trustRef, if any, and blocks the reconcile if it cannot be used.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot) (*render.Trust, outcome.Outcome) {
	if snap.Cluster.Spec.Auth == nil {
		return nil, outcome.Continue()
	}

	// Servers that were never ready are recreated with another system account, and their PVCs are checked then.
	neverReady := snap.NeverReady()
	servers := slices.DeleteFunc(snap.Known().Existing(), func(s observe.Server) bool {
		return neverReady || s.Edited(env.Applier)
	})
	in := Read(ctx, env.Client, snap.Cluster, fact.Known(servers))
	plan := Decide(in, env.Clock.Now())
	return plan.Trust, step.Block(plan.Wait)
}

// Read builds the Input for a NatsCluster. spec.auth must be set.
func Read(
	ctx context.Context, reader client.Reader, cluster *v1beta1.NatsCluster, servers fact.Fact[observe.Servers],
) Input {
	key := cluster.Spec.Auth.TrustRef.KeyFrom(cluster.Namespace)
	in := Input{Name: key.String(), Version: cluster.Spec.Version}
	in.Running, in.RunningOperators = running(servers)
	from := grants.Referrer{Group: v1beta1.GroupVersion.Group, Kind: v1beta1.KindNatsCluster, Namespace: cluster.Namespace}
	to := grants.Referent{
		Group:     natsv1beta1.GroupVersion.Group,
		Kind:      natsv1beta1.KindNatsOperatorTrust,
		Namespace: key.Namespace,
		Name:      key.Name,
	}

	admitted, err := grants.Admitted(ctx, reader, from, to)
	switch {
	case err != nil:
		in.Refusal = fact.Unknown[string](err.Error())
		return in // do not read the object without a grant
	case !admitted:
		in.Refusal = fact.Known(grants.Refusal(from, to))
		return in
	}

	in.Refusal = fact.Known("")
	in.Trust = fact.Object[natsv1beta1.NatsOperatorTrust](ctx, reader, key)
	if trust, _ := in.Trust.Get(); trust != nil {
		in.decode(trust)
	}
	return in
}

// decode reads the JWTs from the spec, or from the status if the trust references a NatsOperator.
func (in *Input) decode(trust *natsv1beta1.NatsOperatorTrust) {
	in.Operator.Token = trust.Spec.OperatorJWT
	in.SystemAccount.Token = trust.Spec.SystemAccountJWT
	if trust.Spec.OperatorRef.Name != "" {
		in.Operator.Token = trust.Status.OperatorJWT
		in.SystemAccount.Token = trust.Status.SystemAccountJWT
	}
	in.Operator.read(jwt.DecodeOperatorClaims)
	in.SystemAccount.read(jwt.DecodeAccountClaims)
}

func (c *Claims[T]) read(decode func(string) (*T, error)) {
	if c.Token == "" {
		return
	}
	claims, err := decode(c.Token)
	if err != nil {
		c.Problem = err.Error()
		return
	}
	c.Claims = claims
}

// running returns the system account and the operator JWT in each server's ConfigMap.
func running(servers fact.Fact[observe.Servers]) (found map[string]string, operators []string) {
	found = map[string]string{}
	known, _ := servers.Get()
	for _, server := range known.Existing() {
		if server.ConfigMap == nil {
			continue
		}

		var config struct {
			SystemAccount string `json:"system_account"`
			Operator      string `json:"operator"`
		}

		err := json.Unmarshal(natsconf.JSON(server.ConfigMap.Data[render.ConfigKey]), &config)
		if err == nil && config.SystemAccount != "" {
			found[server.Name] = config.SystemAccount
			operators = append(operators, config.Operator)
		}
	}
	return found, operators
}

// operatorJWT returns the JWT to render. It keeps one that a server has if the new one was only signed again, as
// happens when the NatsOperator loses its status, because a change restarts the servers.
func (in Input) operatorJWT() string {
	if slices.Contains(in.RunningOperators, in.Operator.Token) {
		return in.Operator.Token
	}

	for _, token := range in.RunningOperators {
		if claims, err := jwt.DecodeOperatorClaims(token); err == nil {
			claims.ID = in.Operator.Claims.ID
			claims.IssuedAt = in.Operator.Claims.IssuedAt
			if reflect.DeepEqual(claims, in.Operator.Claims) {
				return token
			}
		}
	}
	return in.Operator.Token
}

// Plan is the trust configuration to render, or the reason why reconciliation is blocked.
type Plan struct {
	// Trust is nil if Wait blocks.
	Trust *render.Trust
	Wait  wait.Wait
}

func block(w wait.Wait, advice string) Plan { return Plan{Wait: w.With(wait.Do(advice))} }

// Decide validates the referenced NatsOperatorTrust and returns the JWTs to render.
func Decide(in Input, now time.Time) Plan {
	name := "NatsOperatorTrust " + in.Name
	refusal, known := in.Refusal.Get()
	if !known {
		return block(step.GateResolved.Closedf("Cannot check the reference grants for %s: %s", name, in.Refusal.Why()),
			"If the controller watches only some namespaces, add that namespace")
	}
	if refusal != "" {
		return Plan{Wait: step.Denied(refusal)}
	}

	trust, known := in.Trust.Get()
	switch {
	case !known:
		return block(step.GateResolved.Closedf("%s: %s", name, in.Trust.Why()), "Check the controller's RBAC permissions")
	case trust == nil:
		return block(step.GateFound.Closed(name+" does not exist"), "Create it, or correct spec.auth.trustRef")
	case in.Operator.Token == "" || in.SystemAccount.Token == "":
		return block(step.GateResolved.Closedf("%s waits for NatsOperator %s to sign both JWTs into its status",
			name, trust.Spec.OperatorRef.Name), "Check the status of both, and that the auth controller runs")
	}

	if problem := in.validate(now); problem != "" {
		return block(step.GateUsable.Closedf("%s: %s", name, problem), "Correct its JWTs, or spec.auth.trustRef")
	}
	if others := in.otherSystemAccount(); len(others) > 0 {
		w := step.GateSupported.Closedf("%s has a different system account than %s, so a rolling restart would "+
			"partition the cluster", name, msgfmt.Names(others))
		return block(w, "Reference a NatsOperatorTrust with system account "+in.Running[others[0]]+
			", or create a second NatsCluster and migrate the clients")
	}

	return Plan{Trust: &render.Trust{
		OperatorJWT:      in.operatorJWT(),
		SystemAccount:    in.SystemAccount.Claims.Subject,
		SystemAccountJWT: in.SystemAccount.Token,
	}}
}

// Problem returns why a NatsCluster of that version could not use the trust's JWTs, or "".
func Problem(trust *natsv1beta1.NatsOperatorTrust, version string, now time.Time) string {
	in := Input{Version: version}
	in.decode(trust)
	return in.validate(now)
}

// validate returns why nats-server would reject the JWTs or run without a system account, or "".
func (in Input) validate(now time.Time) string {
	switch {
	case in.Operator.Claims == nil:
		return "its operatorJWT cannot be read: " + in.Operator.Problem
	case in.SystemAccount.Claims == nil:
		return "its systemAccountJWT cannot be read: " + in.SystemAccount.Problem
	}

	operator := in.Operator.Claims
	account := in.SystemAccount.Claims
	expired := func(claims jwt.ClaimsData) bool { return claims.Expires != 0 && claims.Expires <= now.Unix() }
	switch {
	case expired(operator.ClaimsData):
		return "its operatorJWT has expired"
	case expired(account.ClaimsData):
		return "its systemAccountJWT has expired"
	case olderThan(in.Version, operator.AssertServerVersion):
		return fmt.Sprintf("its operatorJWT requires nats-server %s or newer, but spec.version is %s",
			operator.AssertServerVersion, in.Version)
	}
	if problem := ClaimsProblem(account); problem != "" {
		return "its systemAccountJWT " + problem
	}
	return signatureProblem(operator, account)
}

// ClaimsProblem returns why nats-server 2.15.4 would not start with the account preloaded, or "". Like the server, it
// ignores the expiry.
func ClaimsProblem(account *jwt.AccountClaims) string {
	var results jwt.ValidationResults
	account.Validate(&results)
	if errs := results.Errors(); len(errs) > 0 {
		return "is invalid: " + errs[0].Error()
	}
	return ""
}

// signatureProblem returns why the operator and account do not form a valid chain of trust, or "".
func signatureProblem(operator *jwt.OperatorClaims, account *jwt.AccountClaims) string {
	switch {
	case operator.Issuer != operator.Subject && !slices.Contains(operator.SigningKeys, operator.Issuer):
		return "its operatorJWT is not signed by the operator"
	case account.Issuer != operator.Subject && !slices.Contains(operator.SigningKeys, account.Issuer):
		return "its systemAccountJWT is not signed by the operator of its operatorJWT"
	case operator.SystemAccount != "" && operator.SystemAccount != account.Subject:
		return fmt.Sprintf("its operatorJWT names system account %s, but its systemAccountJWT is for %s",
			operator.SystemAccount, account.Subject)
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
	version, _, _ = strings.Cut(version, "-") // nats-server ignores a suffix too
	major, minor, patch, err := jwt.ParseServerVersion(version)
	leastMajor, leastMinor, leastPatch, leastErr := jwt.ParseServerVersion(least)
	return err != nil || leastErr != nil ||
		slices.Compare([]int{major, minor, patch}, []int{leastMajor, leastMinor, leastPatch}) < 0
}

// otherSystemAccount returns the servers that are configured with a different system account.
func (in Input) otherSystemAccount() []string {
	return lists.Filter(slices.Sorted(maps.Keys(in.Running)), func(server string) bool {
		return in.Running[server] != in.SystemAccount.Claims.Subject
	})
}
