// Package account decides what an account's JWT contains, and whether the account can be deleted. It does no I/O.
package account

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
)

// State is what is known about one account. Its methods edit the account's status in place.
type State struct {
	refs.Account
	// Current contains the claims in JWT, or is nil if the account is not signed.
	Current *jwt.AccountClaims
	// Requests are the user keys that need a revocation.
	Requests []revocation.Request
	// Others are the servers' JWTs that differ from the current one, oldest first.
	Others []*jwt.AccountClaims
	// OnServers is Others, and the JWT that was current when the servers were queried if one of them had it.
	OnServers []*jwt.AccountClaims
	// Archived are the revocations in the account's record.
	Archived []v1beta1.Revocation
	// HadUnencryptedCallout is true if the account's record has an auth callout with these users and no xkey.
	HadUnencryptedCallout bool
	// callout is the result of ResolveCallout.
	callout jwt.ExternalAuthorization
	// OwnerID is the installation.
	OwnerID owner.ID
	// Site decides whether the account may be taken from another Kubernetes cluster.
	Site owner.Site
	// IsBlind is true if the servers could not be read, and may have revocations that no other source has.
	IsBlind bool
	// IsRefusedAsDeleted is true if a server has refused JWT, because it was not issued after a deletion of the account.
	IsRefusedAsDeleted bool
	// MaxSize is the size of the largest JWT that can be stored and pushed, in bytes.
	MaxSize int
	// observed is true if the servers replied.
	observed bool
}

// The bounds of the status fields and messages that repeat text from the servers.
const (
	maxDroppedClaims   = 256
	maxClaimBytes      = 512
	maxQuotedBytes     = 512
	maxServersBehind   = 64
	maxServerNameBytes = 256
	maxHolderBytes     = 64
)

// SetJWT makes token the account's JWT. An empty token removes everything that describes one, except the revocations.
func (s *State) SetJWT(token string) {
	if token != s.JWT || s.Current == nil {
		s.JWT = token
		s.IsRefusedAsDeleted = false
		s.Current = claims.DecodeOwn(token, s.Status.PublicKey)
	}

	signed := ptr.Deref(s.Current, jwt.AccountClaims{})
	s.Status.JWTHash = digest.Of(token)
	s.Status.SigningKeys = claims.SigningKeys(&signed)
	if token == "" {
		s.Status.JWTHash = ""
		s.Status.Distribution = nil
	}

	if o, ok := s.Object.(*v1beta1.NatsAccount); ok {
		o.Status.JWT = token
		o.Status.Imports = claims.ImportStatuses(signed.Imports)
	}
}

// Observe stores the servers' JWTs that differ from the current one, and whether a server has the current one.
func (s *State) Observe(others []*jwt.AccountClaims, hasCurrent bool) {
	s.Others = others
	s.OnServers = others
	s.observed = true
	if hasCurrent && s.Current != nil {
		s.OnServers = append(slices.Clone(others), s.Current)
	}
}

// IsRecovering reports whether the servers may have a JWT of the account that the controller has not seen.
func (s *State) IsRecovering() bool {
	return s.Current == nil || s.Is(v1beta1.ConditionRevocationsUnrecovered)
}

// Revocations merges the revocations from every source, for a JWT with the given signing keys, if they are known.
func (s *State) Revocations(signingKeys []string) []v1beta1.Revocation {
	sources := revocation.Sources{
		Recorded:    slices.Concat(s.Status.Revocations, s.Archived),
		JWTs:        slices.Clone(s.Others),
		Requests:    s.Requests,
		Identity:    s.Status.PublicKey,
		Adopted:     keys.OwnerOf(s.Object).IsAdopted(),
		SigningKeys: signingKeys,
	}
	if s.Current != nil {
		sources.JWTs = append(sources.JWTs, s.Current)
	}
	return revocation.Merge(sources)
}

// Unexpired is like Revocations, without those whose JWTs have all expired. It drops none while a server has another
// account JWT. A JWT does not record when a revocation ends, so the next merge would add it again as permanent.
func (s *State) Unexpired(signingKeys []string, now time.Time) []v1beta1.Revocation {
	if len(s.Others) > 0 {
		return s.Revocations(signingKeys)
	}
	return revocation.Unexpired(s.Revocations(signingKeys), s.Requests, now)
}

// Build returns the claims of the spec, unless they are invalid or leave no room for the revocations.
func (s *State) Build(set keys.Set, imports jwt.Imports) (*jwt.AccountClaims, error) {
	wanted, err := claims.Account(s.Object.GetName(), s.Spec, set, imports)
	if err != nil {
		return nil, err
	}

	if s.IsSystem {
		wanted.Exports = claims.MonitoringExports(s.MonitoringExports(), s.Current)
	}

	wanted.Authorization = s.callout
	if s.callout.IsEnabled() {
		err = claims.Validate(wanted)
	}

	s.marker().Set(wanted)
	if !s.hasRoom(wanted, set.Signers.Public()) {
		err = resource.Stalled(v1beta1.ReasonInvalidJWT, "The JWT would exceed %d bytes.", s.MaxSize).
			With(wait.EditSpec("Remove exports or imports, rotate the signing key to clear the revocations, or raise the " +
				"servers' maxPayload"))
	}
	return wanted, err
}

// Retained returns the last valid claims for an invalid spec, without the access that the spec has removed.
func (s *State) Retained(imports jwt.Imports, signers keys.Signers) *jwt.AccountClaims {
	valid := claims.WithoutRemovedRoles(claims.Retain(s.Current, imports, signers), s.Spec.Roles)
	var results jwt.ValidationResults
	s.callout.Validate(&results)
	hasCallout := s.callout.IsEnabled() && results.IsEmpty()
	if hasCallout && valid.HasExternalAuthorization() {
		valid.Authorization = s.callout
	}

	retained := s.restrict(valid, false /* denyRoles */)
	if hasCallout { // a new callout ends the unchecked logins
		retained.Authorization = s.callout
	}
	if !s.hasRoom(retained, claims.SigningKeys(retained)) {
		return s.restrict(valid, true /* denyRoles */)
	}
	return retained
}

// restrict is claims.Restrict, but keeps the monitoring exports that a system account has and does not turn off.
func (s *State) restrict(valid *jwt.AccountClaims, denyRoles bool) *jwt.AccountClaims {
	restricted := claims.Restrict(valid, s.Spec, denyRoles)
	if enabled := s.MonitoringExports(); s.IsSystem && (enabled == nil || *enabled) {
		restricted.Exports = claims.MonitoringExports(nil /* enabled */, valid)
	}
	return restricted
}

// hasRoom reports whether a JWT with the claims and signing keys can also hold the revocations.
func (s *State) hasRoom(account *jwt.AccountClaims, signingKeys []string) bool {
	return revocation.Capacity(account, s.MaxSize) >= max(len(s.Revocations(signingKeys)), 1)
}

// Recover returns the claims that wanted discards from an account whose history is unknown. It returns a problem if
// the user has not accepted that, or if revocations could be lost because a server is silent. It adds the monitoring
// exports that a system account keeps to wanted.
func (s *State) Recover(wanted *jwt.AccountClaims, silent bool) (dropped []string, err error) {
	statusLostJWT := s.Current == nil && len(s.Status.Revocations) == 0 && s.Status.Distribution != nil
	if silent && statusLostJWT {
		return nil, resource.Waiting(v1beta1.ReasonRecoveringRevocations,
			"The status lost its JWT and revocations, and not every server responds. The account is signed when they do.").
			With(wait.Do("Check the servers and the system connection"))
	}

	s.Status.DroppedClaims = nil
	if len(s.Others) > 0 {
		newest := s.Others[len(s.Others)-1]
		if s.IsSystem {
			wanted.Exports = claims.MonitoringExports(s.MonitoringExports(), newest, s.Current)
		}
		dropped = claims.Dropped(newest, wanted)
	}
	if len(dropped) == 0 || s.Spec.Takeover.DroppedClaims == v1beta1.DroppedClaimsAccept {
		return dropped, nil
	}

	s.Status.DroppedClaims = bounded(dropped, maxDroppedClaims, maxClaimBytes)
	keep := wait.EditSpec("Add status.droppedClaims to the spec")
	if s.IsSystem {
		keep = wait.EditSpec("Add the signing keys to spec.keys.signing. A system account has no field for other claims, " +
			"except spec.monitoringExports")
	}
	return nil, resource.Stalled(v1beta1.ReasonTakeoverDropsClaims,
		"The servers have %d claims for this account that the spec lacks: %s.",
		len(dropped), msgfmt.Within(s.Status.DroppedClaims, maxQuotedBytes)).
		With(keep,
			wait.EditSpec("To drop them, set spec.takeover.droppedClaims to Accept").
				Discarding(loss.Whole("the claims in", "status.droppedClaims")))
}

// RemovesAccess reports whether a revocation is pending, or wanted lacks a role or an import that a server may have.
func (s *State) RemovesAccess(wanted *jwt.AccountClaims) bool {
	if s.Current == nil {
		return false
	}
	hasMore := func(other *jwt.AccountClaims) bool {
		return claims.NarrowsImports(other.Imports, wanted.Imports) || len(LostRoles(other, wanted)) > 0
	}
	isUnsigned := func(entry v1beta1.Revocation) bool {
		return !s.Current.Revocations.IsRevoked(entry.PublicKey, entry.At.Time)
	}
	revocationPending := len(s.Requests) > 0 || slices.ContainsFunc(s.Archived, isUnsigned)
	return revocationPending || hasMore(s.Current) || slices.ContainsFunc(s.Others, hasMore)
}

// LostRoles returns the roles that before has and after lacks. before may be nil.
func LostRoles(before, after *jwt.AccountClaims) []v1beta1.RoleName {
	had := sets.KeySet(claims.RolesOf(before))
	has := sets.KeySet(claims.RolesOf(after))
	return sets.List(had.Difference(has))
}

// Complete puts the owner's marker and the revocations into wanted, and returns the revocations. If the JWT removes
// access and would be too large, it also shrinks wanted and returns what that discards.
func (s *State) Complete(wanted *jwt.AccountClaims, now time.Time) (revocations []v1beta1.Revocation, lost loss.Loss) {
	s.marker().Set(wanted)
	revocations = s.Unexpired(claims.SigningKeys(wanted), now)
	if disabled := len(wanted.SigningKeys) == 0; disabled || s.RemovesAccess(wanted) {
		if revocation.Capacity(wanted, s.MaxSize) < 1 {
			wanted.Imports = nil
			wanted.Exports = nil
			wanted.Mappings = nil
			wanted.Authorization.AllowedAccounts = nil
			lost = append(lost, loss.Whole("the mappings, imports and exports of account", s.Status.PublicKey))
		}

		if revocation.Capacity(wanted, s.MaxSize) < 1 {
			*wanted = *claims.WithoutRemovedRoles(wanted, nil) // the caller reports lost roles
		}
		var all bool
		revocations, all = revocation.Compact(revocations, revocation.Capacity(wanted, s.MaxSize), now)
		if all {
			lost = append(lost, loss.Unknown("account", s.Status.PublicKey, "user JWT"))
		}
	}

	wanted.Revocations = revocation.List(revocations)
	return revocations, lost
}

// ChooseSigner returns the key that signs the account. It never replaces a valid JWT with one whose signer a server
// may reject. accepted lists the keys that every server trusts, and listed those in the NATS operator's JWT.
func (s *State) ChooseSigner(signers keys.Signers, accepted, listed []string) (keys.Key, error) {
	issuer := ptr.Deref(s.Current, jwt.AccountClaims{}).Issuer
	signer := signers.Choose(issuer, accepted)
	if signer.Public != issuer && !slices.Contains(accepted, signer.Public) && slices.Contains(listed, issuer) {
		return signer, resource.Waiting(v1beta1.ReasonKeysPending,
			"The seed of signing key %s is gone, and not every server trusts its replacement yet.", issuer).
			With(wait.Do(fmt.Sprintf("Wait for the servers to restart, or add the key to %s again as retiring", s.Operator())))
	}
	return signer, nil
}

// Sign returns the current JWT if it is up to date, and otherwise one that is strictly newer than every known JWT.
// Servers order JWTs by their second of issue. Signing at most once per second also batches revocations.
// Unless mayExtend is true, a new JWT has at most the lifetime of the current one. See also IsBlind and
// claims.Provisional.
func (s *State) Sign(wanted *jwt.AccountClaims, signer keys.Key, mayExtend bool, now time.Time) (string, error) {
	reusable := s.JWT
	wasProvisional := claims.IsProvisional(s.JWT)
	// A provisional JWT is backdated, so it would not replace an ordinary one that this object has already issued.
	provisional := s.IsBlind && (wasProvisional || claims.MarkerOf(s.Current).Holder != s.uid())
	if wasProvisional && !provisional {
		reusable = ""
	}
	token, err := s.signNewest(wanted, signer, reusable, mayExtend, now)
	if err != nil {
		return token, err
	}
	if !provisional || token == s.JWT {
		return token, nil
	}
	return claims.Provisional(*wanted, token, signer)
}

// signNewest returns reusable if it is still correct and no server has a JWT that is at least as new. Otherwise, it
// signs wanted, and fails unless the result is newer than every known JWT.
func (s *State) signNewest(
	wanted *jwt.AccountClaims, signer keys.Key, reusable string, mayExtend bool, now time.Time,
) (string, error) {
	current := ptr.Deref(s.Current, jwt.AccountClaims{})
	ttl, err := lifetime(s.Spec.JWTTTL, current.ClaimsData, mayExtend)
	if err != nil {
		return "", err
	}

	newest := current.IssuedAt
	for _, other := range s.Others {
		if other.IssuedAt >= newest {
			reusable = ""
			newest = other.IssuedAt
		}
	}

	if claims.NeedsRenewal(current.ClaimsData, ttl, now) || s.wasDeleted() || s.IsRefusedAsDeleted {
		reusable = ""
	}

	wanted.Expires = 0
	if ttl > 0 {
		wanted.Expires = now.Add(ttl).Unix()
	}

	token, err := claims.Sign(wanted, signer, reusable)
	switch {
	case len(token) > revocation.MaxJWT:
		return "", errors.New("the signed JWT is too large to store")
	case err != nil:
		return token, err
	case token == reusable || wanted.IssuedAt > newest:
		return token, nil
	case wanted.IssuedAt == newest:
		return "", claims.ErrSameSecond
	}

	return "", resource.Waiting(v1beta1.ReasonPending,
		"The newest JWT of this account was issued in the future, at %s. Signing resumes then.",
		time.Unix(newest, 0).UTC().Format(time.RFC3339)).With(wait.Do("Check the clocks"))
}

// wasDeleted reports whether the servers had the current JWT and no longer have any, for example after a deletion that
// could not be recorded. A running server ignores the JWT that a deleted account had, so the account needs a new one.
func (s *State) wasDeleted() bool {
	confirmed := ptr.Deref(s.Status.Distribution, v1beta1.Distribution{}).Current
	return s.observed && len(s.OnServers) == 0 && ptr.Deref(confirmed, 0) > 0
}

// lifetime returns the lifetime of the JWT that replaces current. Zero means that it never expires.
func lifetime(spec *intstr.IntOrString, current jwt.ClaimsData, mayExtend bool) (time.Duration, error) {
	ttl, err := time.ParseDuration(cmp.Or(spec, new(intstr.FromInt32(0))).String())
	if err != nil {
		return 0, resource.Stalled(v1beta1.ReasonInvalidJWT, "spec.jwtTTL is invalid: %v.", err).
			With(wait.EditSpec("Correct the spec"))
	}
	ttl = ttl.Truncate(time.Second)
	previous := time.Duration(current.Expires-current.IssuedAt) * time.Second
	if !mayExtend && current.Expires != 0 && (ttl == 0 || ttl > previous+time.Second) {
		return previous, nil
	}
	return ttl, nil
}
