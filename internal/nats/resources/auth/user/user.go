// Package user decides which key a NatsUser gets, and which of its keys are revoked. It does no I/O.
package user

import (
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/record"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
)

// gateAccountOwned waits for the user's account to be reclaimed from another installation.
var gateAccountOwned = wait.Gate{Name: "AccountOwned", Patience: resource.Patience, Reason: v1beta1.ReasonDisplaced}

// maxClockSkew is how far in the future a previous leader may have issued a JWT.
const maxClockSkew = 24 * time.Hour

// State is what is known about one user. Its methods edit the user's status in place.
type State struct {
	User *v1beta1.NatsUser
	Now  time.Time
	// IsTaken reports whether a key belongs to another user, which keeps it from being revoked.
	IsTaken func(key string) bool
	// Discarded is called for each key that is revoked while the user stays.
	Discarded func(key, cause string)
	// Account is the zero value until it is known. Claims are those in its JWT, or nil if it is not signed.
	Account refs.Account
	Claims  *jwt.AccountClaims
	// Issued is the account's record, or the zero value until it is known.
	Issued record.Record
}

// Record stores a key and its JWT in the status. Empty values clear them.
func (s *State) Record(key, token, issuer string) {
	status := &s.User.Status
	status.PublicKey = key
	status.Issuer = issuer
	status.JWT = ""
	status.IssuedJWT = claims.Redact(token)
	status.ExpiresAt = nil
	if isRedacted := status.IssuedJWT != token; isRedacted { // as every JWT that expires is
		if expires := claims.DecodeUser(status.IssuedJWT).Expires; expires != 0 {
			status.ExpiresAt = new(metav1.Unix(expires, 0))
		}
	}

	if s.User.Spec.PublicKey != "" {
		status.JWT = token
		status.IssuedJWT = ""
	}
}

// ClearKey removes the key and its JWT from the status, without revoking them.
func (s *State) ClearKey() { s.Record("", "", "") }

// journal requests the revocation of the JWTs that were issued for a key until at, unless another user has the key.
func (s *State) journal(key string, at time.Time) {
	if key != "" && !s.IsTaken(key) {
		status := &s.User.Status
		status.ReplacedKeys = revocation.Journal(status.ReplacedKeys, revocation.Of(*status, key, at))
	}
}

// Validity returns the expiry of a user's JWT in Unix seconds, or zero, and its lifetime. A JWT that has expired counts
// until there is a new one, even if its key is revoked.
func Validity(user *v1beta1.NatsUser) (expires int64, lifetime time.Duration) {
	if user.Status.ExpiresAt == nil { // saves checking the JWT's signature
		return 0, 0
	}

	issued := claims.DecodeUser(revocation.IssuedJWT(user.Status))
	ttl, _ := time.ParseDuration(user.Spec.JWTTTL)
	if issued.Subject == "" && ttl > 0 {
		return user.Status.ExpiresAt.Unix(), ttl
	}
	return issued.Expires, claims.Lifetime(issued)
}

// discard moves a key from the status to the journal. An expiry that has passed stays, for Validity.
func (s *State) discard(key string, at time.Time, cause string) {
	s.journal(key, at)
	expires := s.User.Status.ExpiresAt
	s.ClearKey()
	if expires != nil && !expires.After(s.Now) {
		s.User.Status.ExpiresAt = expires
	}
	s.Discarded(key, cause)
}

// lastIssue returns a time at or after the issue of every JWT of the user. A tenant can write the Secret, so the time
// in its token counts only if the account signed it.
func (s *State) lastIssue(token string) time.Time {
	last := revocation.Recorded(s.User.Status, s.Now).At.Unix()
	header := claims.Header(token)
	if s.isSigner(header.Issuer) {
		last = max(last, min(header.IssuedAt, s.Now.Add(maxClockSkew).Unix()))
	}
	return time.Unix(last, 0)
}

func (s *State) isSigner(key string) bool {
	inStatus := s.Account.Status != nil && slices.Contains(s.Account.Status.SigningKeys, key)
	inJWT := s.Claims != nil && s.Claims.SigningKeys.Contains(key)
	return inStatus || inJWT
}

// isGenuine reports whether the account signed the JWT in the Secret, for the key in the Secret.
func (s *State) isGenuine(creds keys.Credentials) bool {
	header := claims.Header(creds.Token)
	return s.isSigner(header.Issuer) && header.Subject == creds.Key.Public
}

// mayWork reports whether a JWT is neither expired nor revoked. A tenant can collect any number of the others.
func (s *State) mayWork(token jwt.ClaimsData) bool {
	expired := token.Expires != 0 && token.Expires <= s.Now.Unix()
	revoked := s.Claims != nil && s.Claims.Revocations.IsRevoked(token.Subject, time.Unix(token.IssuedAt, 0))
	return !expired && !revoked
}

// RevokeOutdated journals the recorded key if the spec no longer matches it, even if no replacement can be issued.
func (s *State) RevokeOutdated() {
	if key, cause := revocation.Outdated(s.User.Spec, s.User.Status, s.Now); cause != "" {
		s.discard(key.PublicKey, key.At.Time, cause)
	}
}

// RevokeUnless journals the recorded key unless it is the key in the Secret.
func (s *State) RevokeUnless(key string) {
	if recorded := s.User.Status.PublicKey; recorded != "" && recorded != key {
		s.discard(recorded, s.lastIssue(""), discard.CauseSecret)
	}
}

// RevokeAll journals every key that the user may have a JWT for. That includes a key that is missing from the status
// after a crash or the loss of the status, but only with evidence that the user was entitled to it.
func (s *State) RevokeAll(creds keys.Credentials, granted bool) {
	owned := sets.New(s.User.Status.PublicKey)
	at := s.lastIssue(creds.Token)
	owned.Insert(s.Issued.KeysOf(record.UserOwner(s.User))...)
	if granted || (s.isGenuine(creds) && s.mayWork(claims.Header(creds.Token))) {
		owned.Insert(creds.Key.Public)
	}
	if granted && len(s.User.Status.Conditions) == 0 && nkeys.IsValidPublicUserKey(s.User.Spec.PublicKey) {
		owned.Insert(s.User.Spec.PublicKey)
	}
	for _, key := range sets.List(owned) {
		s.journal(key, at)
	}
}

// ImpliedRevocation returns the revocation that the account derives from the user's deletion, and reports whether
// RevokeAll would journal no other key, provided that the Secret has the recorded credentials. See HasRecorded.
func (s *State) ImpliedRevocation() (v1beta1.RevokedKey, bool) {
	status := s.User.Status
	// The deletion has raised the generation by one.
	isSettled := len(status.ReplacedKeys) == 0 && s.User.Generation <= status.ObservedGeneration+1
	isGenerated := s.User.Spec.PublicKey == "" && status.IssuedJWT != "" && status.PublicKey != ""
	if s.User.DeletionTimestamp == nil || !isSettled || !isGenerated {
		return v1beta1.RevokedKey{}, false
	}

	isOther := func(key string) bool { return key != status.PublicKey }
	hasOtherKeys := slices.ContainsFunc(s.Issued.KeysOf(record.UserOwner(s.User)), isOther)
	hasOtherSecret := status.SecretRef.Name != keys.CredentialsOf(s.User).Name
	if hasOtherKeys || hasOtherSecret || s.IsTaken(status.PublicKey) {
		return v1beta1.RevokedKey{}, false
	}
	return revocation.Recorded(status, s.User.DeletionTimestamp.Time), true
}

// HasRecorded reports whether creds are the key and the JWT in the status.
func (s *State) HasRecorded(creds keys.Credentials) bool {
	return creds.Key.Public == s.User.Status.PublicKey && claims.Redact(creds.Token) == s.User.Status.IssuedJWT
}

// KeepOrRevokeKey reports whether the generated key in the Secret stays in use. A key that was revoked by name never
// stays. It journals a key whose JWT allows more than the spec, which the status does not show after a crash.
func (s *State) KeepOrRevokeKey(creds keys.Credentials) bool {
	key := creds.Key.Public
	status := s.User.Status
	if key == "" {
		return false
	}

	// A restored key may have been revoked by name, before a revocation of all users replaced that entry.
	_, recorded := s.Issued.Keys[key]
	restored := status.PublicKey != key && !recorded && creds.Token != ""
	if restored && s.Claims.Revocations.IsRevoked(key, time.Unix(claims.Header(creds.Token).IssuedAt, 0)) {
		return false
	}

	if s.retiredKeys().Has(key) {
		if !s.isRevoked(key, claims.DecodeUser(status.IssuedJWT).IssuedAt) { // the last JWT is newer
			s.journal(key, s.lastIssue(""))
		}
		return false
	}

	if cause := s.replacementCause(creds); cause != "" {
		s.discard(key, s.lastIssue(creds.Token), cause)
		return false
	}
	return true
}

// replacementCause returns why the JWT in the Secret keeps its key from being used again, or "".
func (s *State) replacementCause(creds keys.Credentials) string {
	expires := claims.Header(creds.Token).Expires
	switch {
	case expires != 0 && expires <= s.Now.Unix(): // a restored key may have had a revocation that was removed since
		return discard.CauseExpired
	case creds.Token != "" && claims.Redact(creds.Token) == s.User.Status.IssuedJWT:
		return ""
	case revocation.Narrowed(s.User.Spec, creds.Key.Public, creds.Token) || !s.isProven(creds):
		return revocation.CauseNarrowed
	}
	return ""
}

// retiredKeys returns the keys that are revoked by name, or about to be.
func (s *State) retiredKeys() sets.Set[string] {
	retired := sets.KeySet(s.Claims.Revocations)
	for _, entry := range slices.Concat(s.Account.Status.Revocations, s.Issued.Revocations) {
		retired.Insert(entry.PublicKey)
	}
	for _, entry := range s.User.Status.ReplacedKeys {
		retired.Insert(entry.PublicKey)
	}
	return retired
}

// maxDerivations exceeds the number of keys that can be revoked or journalled at a time.
const maxDerivations = 4 * revocation.Limit

// NextKey returns the key for a user that has none: the first in a sequence, which depends only on the account's
// signing seed and the user's name, that is not revoked. A user that lost its Secret and status therefore gets its key
// back, even from a backup of the seeds that is older than the user.
//
// A revocation outlives the signing key that its key was derived from, unless a revocation of all users replaces it.
// The time of that revocation starts a new sequence.
//
// A user with a lifetime gets a random key. Its revocations are removed, so the sequence would repeat a leaked key.
func (s *State) NextKey(signers keys.Signers) (keys.Key, error) {
	if s.User.Spec.JWTTTL != "" {
		return keys.Generate(nkeys.PrefixByteUser)
	}

	signer := signers.Choose("", nil)
	retired := s.retiredKeys()
	for i := range maxDerivations {
		key, err := keys.DeriveUser(signer,
			fmt.Sprintf("%s/%s/%s/%d/%d", s.Claims.Subject, s.User.Namespace, s.User.Name, s.Claims.Revocations[jwt.All], i))
		if err != nil {
			return key, err
		}
		if !retired.Has(key.Public) && !s.IsTaken(key.Public) {
			return key, nil
		}
	}
	return keys.Generate(nkeys.PrefixByteUser)
}

// RevokeChanged journals the keys that an earlier incarnation had with other permissions. It leaves a key to
// KeepOrRevokeKey if the account's own JWT in the Secret shows more precisely whether that key can stay.
func (s *State) RevokeChanged(creds keys.Credentials) {
	if s.User.Status.PublicKey != "" {
		return
	}

	for _, key := range s.Issued.KeysOf(record.UserOwner(s.User)) {
		entry := s.Issued.Keys[key]
		unchanged := entry.Access == record.Access(s.User.Spec)
		revoked := s.Claims.Revocations[key] >= entry.At
		if unchanged || revoked {
			continue
		}

		if record.MayKeep(s.User.Spec, key, creds) && s.isGenuine(creds) {
			continue // KeepOrRevokeKey decides
		}
		if !slices.ContainsFunc(s.User.Status.ReplacedKeys, func(r v1beta1.RevokedKey) bool { return r.PublicKey == key }) {
			s.discard(key, s.lastIssue(creds.Token), discard.CauseRecreated)
		}
	}
}

// CheckAccount returns a problem unless the account can have new users.
func (s *State) CheckAccount() error {
	switch {
	case s.Account.IsDisplaced():
		return resource.Blocked(gateAccountOwned.Closedf("%s is displaced, so its users are not signed.", s.Account.ID())).
			With(s.Account.ID().Inspect(v1beta1.ConditionReady))
	case s.Claims == nil:
		return refs.NotSigned(s.Account.ID())
	}
	return nil
}

// IsReturning reports whether an earlier incarnation had a generated key, and may have left its Secret.
func (s *State) IsReturning() bool {
	return s.User.Spec.PublicKey == "" && s.User.Status.SecretRef.Name == "" &&
		len(s.Issued.KeysOf(record.UserOwner(s.User))) > 0
}

// CheckRecorded returns a problem if the account issued key to another user, which may still be restored.
func (s *State) CheckRecorded(key string) error {
	entry, recorded := s.Issued.Keys[key]
	if !recorded || entry.Owner == record.UserOwner(s.User) || s.User.Status.PublicKey == key {
		return nil
	}
	return resource.Waiting(v1beta1.ReasonPublicKeyInUse, "The key %s was issued to another NatsUser.", key).
		With(wait.Do("Use another key, or wait until the account has revoked it"))
}

// CheckRestored returns a problem if a restored Secret is for another account key. Replacing it would hide that the
// account's seeds were not restored.
func (s *State) CheckRestored(creds keys.Credentials) error {
	if status := s.User.Status; status.PublicKey != "" || status.SecretRef.Name != "" {
		return nil
	}

	previous := creds.Account()
	if previous == "" || previous == s.Claims.Subject ||
		previous == consent.Value(s.Account.Object, v1beta1.AnnotationAcceptKeyLoss) {
		return nil
	}

	return resource.Stalled(v1beta1.ReasonSeedLost, "Secret %s has credentials for account %s, but %s has another key.",
		keys.CredentialsOf(s.User).Name, previous, s.Account.ID()).
		With(wait.Do("Restore the account's seeds and create it again"),
			wait.Do("To get new credentials instead, delete the Secret").
				Discarding(loss.Whole("Secret", keys.CredentialsOf(s.User).Name)))
}

// isRevoked reports whether a JWT for key that was issued at the given Unix time is, or is about to be, revoked.
func (s *State) isRevoked(key string, issued int64) bool {
	at := time.Unix(issued, 0)
	return s.Claims.Revocations.IsRevoked(key, at) ||
		slices.ContainsFunc(s.User.Status.ReplacedKeys, func(replaced v1beta1.RevokedKey) bool {
			return replaced.PublicKey == key && !replaced.At.Time.Before(at)
		})
}

// mayLockOut reports whether a JWT is the controller's own, restored while the servers' revocations are unknown.
// The servers may have revoked that JWT, so the controller needs a newer one to connect and read the revocations.
// KeepOrRevokeKey then replaces the key if it is among them.
func (s *State) mayLockOut(issued int64) bool {
	created := s.User.CreationTimestamp.Unix()
	restored := issued < created && created <= s.Now.Unix()
	return s.User.Spec.Preset == v1beta1.PresetAuthController && restored && claims.IsProvisional(s.Account.JWT)
}

// Sign returns a JWT for the key in creds, which is the JWT in creds if that is still correct, and its signer.
func (s *State) Sign(wanted *jwt.UserClaims, creds keys.Credentials, signers keys.Signers) (string, keys.Key, error) {
	if s.isRevoked(wanted.Subject, s.Now.Unix()) {
		return "", keys.Key{}, resource.Waiting(v1beta1.ReasonPending,
			"A JWT issued now would be revoked. Signing resumes after the time in the account's status.revocations.").
			With(wait.Do("Check the clocks")).After(time.Second)
	}

	header := claims.Header(creds.Token)
	if s.isRevoked(wanted.Subject, header.IssuedAt) || s.mayLockOut(header.IssuedAt) {
		creds.Token = ""
	}

	listed, signer, err := s.chooseSigner(signers, header.Issuer)
	if err != nil {
		return "", listed, err
	}

	ttl := claims.Lifetime(wanted)
	if ttl > 0 {
		wanted.Expires = s.Now.Add(ttl).Unix()
	}
	if ttl > 0 && !s.Now.Before(claims.UserRenewalTime(claims.DecodeUser(creds.Token))) {
		creds.Token = ""
	}

	claims.SetNamespace(wanted, s.User.Namespace)
	token, err := claims.Sign(wanted, signer, creds.Token)
	return token, listed, err
}

// AddToArchive adds the journalled keys to the revocations of a deleted account, which may be recreated with its seeds.
func (s *State) AddToArchive(archived []v1beta1.Revocation) []v1beta1.Revocation {
	for _, key := range s.User.Status.ReplacedKeys {
		archived = append(archived, v1beta1.Revocation{RevokedKey: key})
	}
	archived, _ = revocation.Compact(revocation.Merge(revocation.Sources{Recorded: archived}), revocation.Limit, s.Now)
	return archived
}

// Phase returns the next step of the revocation of the journalled keys. Account must be the zero value only if it does
// not exist. pushes is true if the NatsOperator has a name for its system connection, and connected if that exists.
func (s *State) Phase(pushes, connected bool) revocation.Phase {
	// The controller removes a NatsAccount from the servers or reports it, but a system account always stays.
	stays := pushes && s.User.Spec.AccountRef.Kind == v1beta1.KindNatsSystemAccount
	a := s.Account
	pending := s.User.Status.ReplacedKeys
	if a.Object == nil {
		return revocation.Decide(revocation.Account{Gone: true, OnServers: stays}, pending)
	}

	rejected := s.Claims == nil && revocation.IsRejection(a.Condition(v1beta1.ConditionReady).Reason)
	return revocation.Decide(revocation.Account{
		Unsigned:     a.IsDisplaced() || rejected,
		OperatorGone: a.Condition(v1beta1.ConditionReferencesResolved).Reason == v1beta1.ReasonReferenceNotFound,
		Recorded:     revocation.List(a.Status.Revocations),
		Signed:       ptr.Deref(s.Claims, jwt.AccountClaims{}).Revocations,
		Distributed:  a.IsInEffect() && a.Is(v1beta1.ConditionDistributed),
		// The condition may predate the connection. An account that was never distributed can also have it while the
		// controller is connected to another NATS operator's servers.
		NoSystemConnection: a.LacksSystemConnection() && (!connected || !a.WasPushed()),
		OnServers:          a.WasPushed() || (stays && !a.LacksSystemConnection()),
	}, pending)
}
