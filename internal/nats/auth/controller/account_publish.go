package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/blocked"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/resolver"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/revocation"
)

// An observation is the state of one account on the servers.
type observation struct {
	link
	signers keys.Signers
	stored  resolver.Stored
	// others are the servers' JWTs that differ from the current one, oldest first.
	others []*jwt.AccountClaims
}

// publish adds the revocations to wanted, signs it if necessary, and pushes the JWT after storing it.
func (a *accountRun) publish(ctx context.Context, wanted *jwt.AccountClaims) error {
	seen, err := a.observe(ctx)
	if err != nil {
		return err
	}
	recovering := a.current == nil || meta.IsStatusConditionTrue(a.conditions, v1beta1.ConditionRevocationsUnrecovered)
	if recovering {
		if err := a.checkRecovery(wanted, seen); err != nil {
			return err
		}
	}
	a.retainJetStream(ctx, wanted, seen)
	token, err := a.signWithRevocations(ctx, wanted, seen)
	if errors.Is(err, errRetry) && a.signed {
		// After a requeue, a tenant's steady stream of revocations could take every second.
		select {
		case <-time.After(untilNextSecond()):
			token, err = a.signWithRevocations(ctx, wanted, seen)
		case <-ctx.Done():
		}
	}
	if err != nil {
		return err
	}
	lost := discard.SigningKeys(a.next.SigningKeys, wanted.SigningKeys.Keys())
	if recovering && !seen.stored.Complete {
		seen.err = cmp.Or(seen.err, blocked.Errorf(v1beta1.ReasonUnreachable,
			"The JWT is not pushed until every server responds, because a server may have unknown revocations."))
		a.set(v1beta1.ConditionRevocationsUnrecovered, metav1.ConditionTrue, blocked.Reason(seen.err),
			"The account was signed without checking every server for earlier revocations. The controller retries.")
	} else {
		a.remove(v1beta1.ConditionRevocationsUnrecovered)
	}
	// restrict and withdraw rely on the stored condition to tell whether the servers may have the JWT.
	if err := a.store(ctx, token, recovering && seen.stored.Complete); err != nil {
		return err
	}
	a.events.Discard(a.account.object, nil, discard.CauseSigningKeys, lost)
	if recovering && seen.stored.Complete {
		a.events.Discard(a.account.object, nil, discard.CauseTakeover, discard.Claims(seen.dropped(wanted)))
	}
	if err := a.cancelDeletion(ctx); err != nil {
		return err
	}
	a.push(ctx, seen)
	return nil
}

// push distributes the current JWT once per reconcile, and reports the result in the Distributed condition.
func (a *accountRun) push(ctx context.Context, seen observation) {
	if a.distributed == a.token {
		return
	}
	a.distributed = a.token
	if err := a.distribute(ctx, seen); err != nil {
		a.waiting = a.waiting || seen.isConfigured()
		a.setFalse(v1beta1.ConditionDistributed, err)
	}
}

// observe queries the servers once per reconcile.
func (a *accountRun) observe(ctx context.Context) (observation, error) {
	if a.seen == nil {
		signers, err := a.operatorSigners(ctx, &a.operator)
		if err != nil {
			return observation{}, err
		}
		a.seen = new(a.lookup(ctx, signers))
	}
	return *a.seen, nil
}

// dropped returns the claims of the servers' newest JWT that wanted lacks.
func (o observation) dropped(wanted *jwt.AccountClaims) []string {
	if len(o.others) == 0 {
		return nil
	}
	return claims.Dropped(o.others[len(o.others)-1], wanted)
}

func (a *accountRun) lookup(ctx context.Context, signers keys.Signers) observation {
	seen := observation{link: a.openLink(ctx, signers, a.next.Distribution != nil), signers: signers}
	if seen.err != nil {
		return seen
	}
	var err error
	if seen.stored, err = seen.servers.Lookup(ctx, a.next.PublicKey); err != nil {
		seen.err = unreachable(err)
	}
	for _, token := range sets.List(sets.New(seen.stored.JWTs...).Delete(a.token)) {
		if other := claims.DecodeAccount(token, a.next.PublicKey); other != nil {
			seen.others = append(seen.others, other)
		}
	}
	slices.SortStableFunc(seen.others, func(x, y *jwt.AccountClaims) int { return cmp.Compare(x.IssuedAt, y.IssuedAt) })
	return seen
}

// checkRecovery blocks an account whose history is unknown if signing it could discard revocations or other claims.
func (a *accountRun) checkRecovery(wanted *jwt.AccountClaims, seen observation) error {
	lostRecord := a.current == nil && len(a.next.Revocations) == 0 && a.next.Distribution != nil
	if lostRecord && !seen.stored.Complete && seen.isConfigured() {
		return a.block(blocked.Errorf(v1beta1.ReasonRecoveringRevocations,
			"The status lost its JWT and revocations, and not every server responds. "+
				"The account is signed when they do. Check the servers and the system connection."))
	}
	a.next.DroppedClaims = nil
	dropped := seen.dropped(wanted)
	if len(dropped) == 0 || a.account.spec.Takeover.DroppedClaims == v1beta1.DroppedClaimsAccept {
		return nil
	}
	a.next.DroppedClaims = bounded(dropped, 256, 512)
	return a.block(blocked.Errorf(v1beta1.ReasonTakeoverDropsClaims,
		"The servers have %d claims for this account that the spec lacks: %s. "+
			"Add status.droppedClaims to the spec, or set spec.takeover.droppedClaims to Accept.",
		len(dropped), msgfmt.Within(a.next.DroppedClaims, 512)))
}

// block reports that the servers' JWT is left unchanged because of cause, and returns cause.
func (a *accountRun) block(cause error) error {
	a.set(v1beta1.ConditionDistributed, metav1.ConditionUnknown, v1beta1.ReasonUnobserved, "See the Ready condition.")
	if findCondition(a.account.status.Conditions, v1beta1.ConditionReady).Reason != blocked.Reason(cause) {
		a.events.Warning(a.account.object, nil, "JWTHeld", "Push", cause.Error())
	}
	return cause
}

// signWithRevocations returns the JWT for wanted and the revocations from every source, which it also records.
func (a *accountRun) signWithRevocations(
	ctx context.Context, wanted *jwt.AccountClaims, seen observation,
) (string, error) {
	signer, err := a.chooseSigner(seen.signers, seen.link)
	if err != nil {
		return "", err
	}
	sources := a.revocationSources(seen.others, wanted.SigningKeys.Keys())
	if a.current == nil {
		secret, err := a.readArchive(ctx)
		if err != nil {
			return "", err
		}
		sources.Recorded = slices.Concat(sources.Recorded, decodeArchive(secret))
	}
	revocations := revocation.Merge(sources)
	if a.current != nil && a.removesAccess(wanted, seen) {
		revocations = a.makeRoom(ctx, wanted, revocations)
	}
	wanted.Revocations = revocation.List(revocations)
	token, err := a.sign(wanted, signer, seen.others)
	if err == nil {
		a.next.Revocations = revocations
	}
	return token, err
}

// chooseSigner never replaces a valid JWT with one whose signer a server may reject.
func (a *accountRun) chooseSigner(signers keys.Signers, link link) (keys.Key, error) {
	issuer := ptr.Deref(a.current, jwt.AccountClaims{}).Issuer
	signer := signers.Choose(issuer, link.accepted)
	a.waiting = a.waiting || signer.Retiring
	if signer.Public != issuer && !slices.Contains(link.accepted, signer.Public) &&
		slices.Contains(a.operator.Status.SigningKeys, issuer) {
		return signer, a.block(blocked.Errorf(v1beta1.ReasonKeysPending,
			"The seed of signing key %s is gone, and not every server trusts its replacement yet. "+
				"Wait for the servers to restart, or add the key to %s again as retiring.", issuer, idOf(&a.operator)))
	}
	return signer, nil
}

func (a *accountRun) revocationSources(stored []*jwt.AccountClaims, signingKeys []string) revocation.Sources {
	sources := revocation.Sources{
		Recorded: a.next.Revocations, JWTs: slices.Clone(stored), SigningKeys: signingKeys,
		Identity: a.next.PublicKey, Adopted: a.account.owner().IsAdopted(), Requests: a.requests,
	}
	if a.current != nil {
		sources.JWTs = append(sources.JWTs, a.current)
	}
	return sources
}

// sign returns the current JWT if it is up to date, and otherwise one that is strictly newer than every known JWT.
// Servers order JWTs by their second of issue. Signing at most once per second also batches revocations.
func (a *accountRun) sign(wanted *jwt.AccountClaims, signer keys.Key, others []*jwt.AccountClaims) (string, error) {
	ttl, err := time.ParseDuration(cmp.Or(a.account.spec.JWTTTL, "0s"))
	if err != nil {
		return "", blocked.Errorf(v1beta1.ReasonInvalidJWT, "spec.jwtTTL is invalid: %v.", err)
	}
	ttl = ttl.Truncate(time.Second)
	now, current := time.Now(), ptr.Deref(a.current, jwt.AccountClaims{})
	reusable, newest := a.token, current.IssuedAt
	for _, other := range others {
		if other.IssuedAt >= newest {
			reusable, newest = "", other.IssuedAt
		}
	}
	if claims.NeedsRenewal(current.ClaimsData, ttl, now) {
		reusable = ""
	}
	wanted.Expires = 0
	if ttl > 0 {
		wanted.Expires = now.Add(ttl).Unix()
	}
	token, err := claims.Sign(wanted, signer, reusable)
	switch {
	case err != nil || token == reusable || wanted.IssuedAt > newest:
		return token, err
	case wanted.IssuedAt == newest:
		return "", errRetry
	}
	return "", a.block(blocked.Errorf(v1beta1.ReasonPending,
		"The newest JWT of this account was issued in the future, at %s. Signing resumes then. Check the clocks.",
		time.Unix(newest, 0).UTC().Format(time.RFC3339)))
}

// store makes token the account's JWT, and writes it to the API server if it is new or force is true.
func (a *accountRun) store(ctx context.Context, token string, force bool) error {
	changed := token != a.token
	if changed {
		a.token, a.current, a.signed = token, claims.DecodeAccount(token, a.next.PublicKey), true
	}
	if a.current == nil {
		return errors.New("the signed JWT cannot be decoded; it may exceed 1 MiB")
	}
	a.next.JWTHash, a.next.SigningKeys = hashJWT(token), slices.Sorted(maps.Keys(a.current.SigningKeys))
	a.next.JWT, a.next.Imports = token, claims.ImportStatuses(a.current.Imports)
	if a.current.Expires != 0 {
		a.deadline = claims.RenewalTime(a.current.ClaimsData)
	}
	if !changed && force {
		return a.write(ctx)
	} else if !changed {
		return nil
	}
	if a.next.Distribution != nil {
		a.next.Distribution.Current = new(int32(0))
	}
	if !meta.IsStatusConditionFalse(a.conditions, v1beta1.ConditionDistributed) {
		a.set(v1beta1.ConditionDistributed, metav1.ConditionUnknown, v1beta1.ReasonUnobserved, "A new JWT was signed.")
	}
	if err := a.write(ctx); err != nil {
		return err
	}
	log.FromContext(ctx).Info("Signed the account JWT", "issuer", a.current.Issuer, "revocations", len(a.next.Revocations))
	if !a.account.isSystem {
		return nil
	}
	// This write comes second, so that a crash cannot leave a JWT without its RevocationsUnrecovered condition.
	a.operator.Status.SystemAccount.JWT = token
	return a.client.Status().Update(ctx, &a.operator)
}

// distribute pushes the JWT unless every server has it. It returns the reason why Distributed is False, if any.
func (a *accountRun) distribute(ctx context.Context, seen observation) (err error) {
	trust := seen.trust[a.current.Issuer]
	if seen.err != nil || !trust.Any {
		return cmp.Or(seen.err, errUntrusted)
	}
	total, confirmed, failed := seen.servers.Len(), seen.stored.Count(a.token), resolver.Failures{}
	outdated := confirmed < len(seen.stored.JWTs)
	if outdated || confirmed < total {
		if failed, err = seen.servers.Push(ctx, a.token); err != nil {
			return unreachable(err)
		}
	}
	reason := v1beta1.ReasonServersBehind
	for _, server := range trust.Rejecting {
		reason, failed[server] = v1beta1.ReasonUntrustedSigner, "does not trust the signing key"
	}
	message := a.recordDistribution(total, failed, outdated)
	if len(failed) > 0 {
		return blocked.Errorf(reason, "%s Check %s.", message, failed)
	}
	a.set(v1beta1.ConditionDistributed, metav1.ConditionTrue, v1beta1.ReasonAllServersCurrent, message)
	return nil
}

// recordDistribution updates status.distribution and returns a summary. pushed is true if a server needed the JWT.
func (a *accountRun) recordDistribution(total int, failed resolver.Failures, pushed bool) string {
	current := total - len(failed)
	message := fmt.Sprintf("%d of %d servers have the current JWT.", current, total)
	if current == 0 && a.next.Distribution == nil {
		return message
	}
	previous := ptr.Deref(a.next.Distribution, v1beta1.Distribution{})
	a.next.Distribution = &v1beta1.Distribution{
		Servers: new(int32(total)), Current: new(int32(current)), LastPushTime: previous.LastPushTime,
		Behind: bounded(slices.Sorted(maps.Keys(failed)), 64, 256),
	}
	// Retries against a server that keeps rejecting the JWT must not update the status each time.
	if pushed && (len(failed) == 0 || current > int(ptr.Deref(previous.Current, 0))) {
		a.next.Distribution.LastPushTime = new(metav1.Now().Rfc3339Copy())
		a.events.Action(a.account.object, nil, "JWTPushed", "Push", message)
	}
	return message
}
