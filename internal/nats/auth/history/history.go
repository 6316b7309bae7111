// Package history connects the reconcilers of accounts and NatsOperators with their records. It restores what a status
// lost, withdraws the keys whose objects did not return, and keeps lost seeds from being replaced silently.
package history

import (
	"cmp"
	"context"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/record"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/resolver"
)

// No gate needs the user as soon as a restore starts, because Stalled would keep a GitOps tool from finishing it.
var (
	// gateHistory waits for the user to replace or accept credentials that may be valid although they have no record.
	gateHistory = wait.Gate{Name: "AuthHistoryComplete", Patience: resource.Patience, Reason: "HistoryLost"}
	// gateOwners waits for the objects of recorded users or accounts to be restored.
	gateOwners = wait.Gate{Name: "OwnersRestored", Patience: resource.Patience}
	// gateOrphans waits for the objects of users or accounts that lose their access within two minutes.
	gateOrphans = wait.Gate{Name: "OrphanedKeys"}
)

// orphanNotice is how long before their revocation orphaned keys need the user.
const orphanNotice = 2 * time.Minute

// maxTokenBytes bounds the consent token that is taken from a record.
const maxTokenBytes = 64

var recovery = wait.Operation{Name: "Recovery"}

// A Keeper opens the records of accounts and NatsOperators. It is safe for concurrent use.
type Keeper struct {
	keys   *keys.Store
	store  *record.Store
	roster *resolver.Roster
	grace  time.Duration
}

// NewKeeper returns a Keeper. grace is how long a recorded key stays valid without its object.
func NewKeeper(secrets *keys.Store, writer client.Client, roster *resolver.Roster, grace time.Duration) *Keeper {
	return &Keeper{keys: secrets, store: record.NewStore(secrets, writer), roster: roster, grace: grace}
}

// A Book is the record of one account or NatsOperator during one reconcile.
// It restores what a status lost, withdraws the keys whose objects did not return, and keeps lost seeds from being
// replaced silently.
type Book struct {
	keeper  *Keeper
	session *resource.Session
	object  client.Object

	stored record.Stored
	// unread is the error of reading the record. Revocations must go ahead without it.
	unread error
	next   record.Record
	review record.Review
	// signers are the signing keys of the spec, if this reconcile has read them.
	signers []string
	// isNew is true if the status had no key. isReturning is true if the record is older than the status.
	isNew, isReturning bool
}

// Open reads the record of an account or NatsOperator.
func (k *Keeper) Open(ctx context.Context, s *resource.Session, object client.Object) *Book {
	b := &Book{keeper: k, session: s, object: object}
	key := keys.OwnerOf(object).Recorded
	b.stored, b.unread = k.store.Load(ctx, object)
	b.isNew = key == ""
	if !b.stored.Exists() || b.isNew || key == b.stored.PublicKey {
		b.next = b.stored.Record
		b.isReturning = b.stored.Exists() && (b.isNew || b.stored.Holder != b.uid())
	}
	return b
}

func (b *Book) uid() string { return string(b.object.GetUID()) }

func (b *Book) grace() record.Grace {
	return record.Grace{Now: b.session.Clock.Now(), Created: b.object.GetCreationTimestamp().Time, Period: b.keeper.grace}
}

func (b *Book) replaceKey(key string) consent.Consent {
	return consent.Consent{
		On:    b.object,
		Key:   v1beta1.AnnotationAcceptKeyLoss,
		Token: key,
		Loss:  loss.Loss{loss.Whole("the credentials and records of identity", key)},
	}
}

func (b *Book) mayReplace(key string) bool { return b.replaceKey(key).Given() }

func (b *Book) acknowledgement() consent.Consent {
	token := msgfmt.Truncate(b.next.Gap.Holder, maxTokenBytes)
	return consent.Consent{On: b.object, Key: v1beta1.AnnotationAcceptHistoryLoss, Token: token}
}

// A witness returns the identities under which other objects or the servers know an owner. identity is empty if the
// owner has none yet. Otherwise, the witness returns it only if the owner had a signing key.
type witness func(ctx context.Context, identity string) ([]string, error)

// ensureKeys reads or generates the owner's keys. For an owner without a status, it generates no seed that replaces a
// lost one, and it reports whether it discarded the record of another identity.
func (b *Book) ensureKeys(ctx context.Context, owner keys.Owner, others witness) (keys.Set, bool, error) {
	owner.ID = b.session.OwnerID
	if !b.isNew {
		set, err := b.keeper.keys.Ensure(ctx, owner)
		b.signers = set.Signers.Public()
		return set, false, err
	}

	if b.unread != nil {
		return keys.Set{}, false, b.unread
	}

	owner.BeforeGenerate = func(ctx context.Context, secret, identity string) error {
		known, err := others(ctx, identity)
		return cmp.Or(b.checkLost(secret, identity, known), err)
	}

	set, err := b.keeper.keys.Ensure(ctx, owner)
	b.signers = set.Signers.Public()
	if err != nil {
		return set, false, err
	}

	reset := false
	if old := b.next.PublicKey; old != "" && old != set.Identity.Public {
		if len(b.next.Keys)+len(b.next.Revocations) > 0 && !b.mayReplace(old) {
			return keys.Set{}, false, resource.Stalled(v1beta1.ReasonInvalidKeys,
				"An earlier object of this name had the identity %s.", old).
				With(wait.Do("Restore that key"), b.replaceKey(old).Remedy("Otherwise, use the new one"))
		}
		b.next = record.Record{}
		b.review = record.Review{}
		b.isReturning = false
		reset = true
	}

	if b.next.PublicKey == "" && (set.IsInherited() || owner.IsAdopted()) {
		b.next.Gap = record.Gap{Holder: b.uid(), SigningKeys: set.Signers.Public()}
		if set.IsInherited() {
			b.next.Gap.Reason = v1beta1.ReasonRecordsMissing
		}
	}
	return set, reset, nil
}

// checkLost returns a problem if the seed that is about to be generated existed before.
func (b *Book) checkLost(secret, identity string, known []string) error {
	if b.stored.Exists() && (identity == "" || len(b.stored.SigningKeys) > 0) {
		known = append([]string{b.stored.PublicKey}, known...)
	}

	switch {
	case identity != "" && slices.Contains(known, identity):
		return resource.Stalled(v1beta1.ReasonSeedLost,
			"Secret %s is missing, but %s already had a signing key.", secret, identity).With(keys.LostSignerRemedies...)
	case identity == "" && len(known) > 0 && !slices.ContainsFunc(known, b.mayReplace):
		return resource.Stalled(v1beta1.ReasonSeedLost,
			"Secret %s is missing, but an earlier object of this name had the identity %s.", secret, known[0]).
			With(wait.Do("Restore it from a backup"),
				b.replaceKey(known[0]).Remedy("Otherwise, start again without its credentials and streams"))
	}
	return nil
}

// save writes the record and reports its conditions. subject is "users" or "accounts".
func (b *Book) save(ctx context.Context, key string, signingKeys []string, subject string) error {
	if key == "" || b.unread != nil {
		return b.unread
	}

	next := &b.next
	if b.isReturning && b.stored.IsCopy {
		next.Gap = next.Restored(b.uid())
	}

	next.PublicKey = key
	next.Holder = b.uid()
	if len(signingKeys) > 0 {
		next.SigningKeys = signingKeys
	}

	next.Gap = next.Gap.AfterRotation(b.signers, signingKeys)
	if !next.Gap.Exists() || b.acknowledgement().Given() {
		next.Gap = record.Gap{}
	}

	b.reportGap(subject)
	b.reportOrphans(subject)
	return b.keeper.store.Save(ctx, b.stored, *next)
}

// reportGap sets or removes the HistoryLost condition.
func (b *Book) reportGap(subject string) {
	var gap wait.Wait
	name := keys.OwnerOf(b.object).Generated().Records
	reason := b.next.Gap.Reason
	ways := []wait.Remedy{wait.EditSpec("Rotate the signing key"), b.acknowledgement().Remedy("Otherwise, accept that")}

	switch {
	case reason == v1beta1.ReasonRecordsMissing:
		gap = gateHistory.Closedf("The keys were used before, but Secret %s was not restored, so %s that no longer exist "+
			"may be valid.", name, subject).With(ways...)
	case reason == v1beta1.ReasonRecordsRestored:
		gap = gateHistory.Closedf("The records are from a backup of Secret %s or from their copy in a seed Secret, so %s "+
			"that were created or revoked later may be valid.", name, subject).With(ways...)
	case b.review.Omitted > 0:
		reason = v1beta1.ReasonRecordsFull
		gap = gateHistory.Closedf("Secret %s lists only %d %s. The others stay valid if their objects are lost.",
			name, record.MaxKeys, subject).With(wait.Do("Delete the " + subject + " that you do not need"))
	default:
		b.session.RemoveConditions(v1beta1.ConditionHistoryLost)
		return
	}

	b.session.SetCondition(v1beta1.ConditionHistoryLost, true, reason, wait.Describe(gap))
	b.session.AddWaits(recovery.Waits(gap)...)
}

// reportOrphans sets or removes the OrphanedKeys condition.
func (b *Book) reportOrphans(subject string) {
	waiting := b.review.Waiting
	deadline := b.review.Deadline
	if len(waiting) == 0 {
		b.session.RemoveConditions(v1beta1.ConditionOrphanedKeys)
		return
	}

	gate := gateOrphans
	left := deadline.Sub(b.session.Clock.Now())
	if left > orphanNotice {
		gate = gateOwners
		left = left - orphanNotice
	}

	b.session.RequeueAfter(left)
	orphans := gate.Closedf("%d %s have no object, or one that is not signed: %s. They lose their access from "+
		"%s on.", len(waiting), subject, msgfmt.Names(waiting), deadline.UTC().Format(time.RFC3339)).
		With(wait.Do("To keep them, restore their objects or check their Ready condition"))
	b.session.SetCondition(v1beta1.ConditionOrphanedKeys, true, v1beta1.ReasonAwaitingOwners, wait.Describe(orphans))
	b.session.AddWaits(recovery.Waits(orphans)...)
}
