package controller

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
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/record"
)

// No gate needs the user as soon as a restore starts, because Stalled would keep a GitOps tool from finishing it.
var (
	// gateHistory waits for the user to replace or accept credentials that may be valid although they have no record.
	gateHistory = wait.Gate{Name: "AuthHistoryComplete", Patience: resource.Patience, Reason: "HistoryLost"}
	// gateOwners waits for the objects of recorded users or accounts to be restored.
	gateOwners = wait.Gate{Name: "OwnersRestored", Patience: resource.Patience}
	// gateOrphans waits for the objects of users or accounts that lose their access within two minutes.
	gateOrphans = wait.Gate{Name: "NoOrphanedKeys", Reason: "OrphanedKeys"}
)

// orphanNotice is how long before their revocation orphaned keys need the user.
const orphanNotice = 2 * time.Minute

// maxTokenBytes bounds the consent token that is taken from a record.
const maxTokenBytes = 64

var recoveryOperation = wait.Operation{Name: "Recovery"}

// A historyStore opens the records of accounts and NatsOperators. It is safe for concurrent use.
type historyStore struct {
	keys    *keys.Store
	records *record.Store
	rosters *rosters
	grace   time.Duration
}

// newHistoryStore returns a historyStore. grace is how long a recorded key stays valid without its object.
func newHistoryStore(
	secrets *keys.Store, writer client.Client, rosters *rosters, grace time.Duration,
) *historyStore {
	return &historyStore{keys: secrets, records: record.NewStore(secrets, writer), rosters: rosters, grace: grace}
}

// A history is the record of one account or NatsOperator during one reconcile.
// It restores what a status lost, withdraws the keys whose objects did not return, and keeps lost seeds from being
// replaced silently.
type history struct {
	store   *historyStore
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

// open reads the record of an account or NatsOperator.
func (hs *historyStore) open(ctx context.Context, s *resource.Session, object client.Object) *history {
	h := &history{store: hs, session: s, object: object}
	key := keys.OwnerOf(object).Recorded
	h.stored, h.unread = hs.records.Load(ctx, object)
	h.isNew = key == ""
	if !h.stored.Exists() || h.isNew || key == h.stored.PublicKey {
		h.next = h.stored.Record
		h.isReturning = h.stored.Exists() && (h.isNew || h.stored.Holder != h.uid())
	}
	return h
}

func (h *history) uid() string { return string(h.object.GetUID()) }

func (h *history) grace() record.Grace {
	return record.Grace{Now: h.session.Clock.Now(), Created: h.object.GetCreationTimestamp().Time, Period: h.store.grace}
}

func (h *history) replaceKey(key string) consent.Consent {
	return consent.Consent{
		On:    h.object,
		Key:   v1beta1.AnnotationAcceptKeyLoss,
		Token: key,
		Loss:  loss.Loss{loss.Whole("the credentials and records of identity", key)},
	}
}

func (h *history) mayReplace(key string) bool { return h.replaceKey(key).Given() }

func (h *history) acknowledgement() consent.Consent {
	token := msgfmt.Truncate(h.next.Gap.Holder, maxTokenBytes)
	return consent.Consent{On: h.object, Key: v1beta1.AnnotationAcceptHistoryLoss, Token: token}
}

// A witness returns the identities under which other objects or the servers know an owner. identity is empty if the
// owner has none yet. Otherwise, the witness returns it only if the owner had a signing key.
type witness func(ctx context.Context, identity string) ([]string, error)

// ensureKeys reads or generates the owner's keys. For an owner without a status, it generates no seed that replaces a
// lost one, and it reports whether it discarded the record of another identity.
func (h *history) ensureKeys(ctx context.Context, owner keys.Owner, findIdentities witness) (keys.Set, bool, error) {
	owner.ID = h.session.OwnerID
	owner.Seeds = h.stored.Seeds()
	if !h.isNew {
		set, err := h.store.keys.Ensure(ctx, owner)
		h.signers = set.Signers.Public()
		return set, false, err
	}

	if h.unread != nil {
		return keys.Set{}, false, h.unread
	}

	owner.BeforeGenerate = func(ctx context.Context, secret, identity string) error {
		known, err := findIdentities(ctx, identity)
		return cmp.Or(h.checkLost(secret, identity, known), err)
	}

	set, err := h.store.keys.Ensure(ctx, owner)
	h.signers = set.Signers.Public()
	if err != nil {
		return set, false, err
	}

	reset := false
	if old := h.next.PublicKey; old != "" && old != set.Identity.Public {
		if len(h.next.Keys)+len(h.next.Revocations) > 0 && !h.mayReplace(old) {
			return keys.Set{}, false, resource.Stalled(v1beta1.ReasonInvalidKeys,
				"An earlier object of this name had the identity %s.", old).
				With(wait.Do("Restore that key"), h.replaceKey(old).Remedy("Otherwise, use the new one"))
		}
		h.next = record.Record{}
		h.review = record.Review{}
		h.isReturning = false
		reset = true
	}

	if h.next.PublicKey == "" && (set.IsInherited() || owner.IsAdopted()) {
		h.next.Gap = record.Gap{Holder: h.uid(), SigningKeys: set.Signers.Public()}
		if set.IsInherited() {
			h.next.Gap.Reason = v1beta1.ReasonRecordsMissing
		}
	}
	return set, reset, nil
}

// checkLost returns a problem if the seed that is about to be generated existed before.
func (h *history) checkLost(secret, identity string, known []string) error {
	if h.stored.Exists() && (identity == "" || len(h.stored.SigningKeys) > 0) {
		known = append([]string{h.stored.PublicKey}, known...)
	}

	switch {
	case identity != "" && slices.Contains(known, identity):
		return resource.Stalled(v1beta1.ReasonSeedLost,
			"Secret %s is missing, but %s already had a signing key.", secret, identity).With(keys.LostSignerRemedies...)
	case identity == "" && len(known) > 0 && !slices.ContainsFunc(known, h.mayReplace):
		return resource.Stalled(v1beta1.ReasonSeedLost,
			"Secret %s is missing, but an earlier object of this name had the identity %s.", secret, known[0]).
			With(wait.Do("Restore it from a backup"),
				h.replaceKey(known[0]).Remedy("Otherwise, start again without its credentials and streams"))
	}
	return nil
}

// save writes the record and reports its conditions. subject is "users" or "accounts".
func (h *history) save(ctx context.Context, key string, signingKeys []string, subject string) error {
	if key == "" || h.unread != nil {
		return h.unread
	}

	next := &h.next
	if h.isReturning && h.stored.IsCopy {
		next.Gap = next.Restored(h.uid())
	}

	next.PublicKey = key
	next.Holder = h.uid()
	if len(signingKeys) > 0 {
		next.SigningKeys = signingKeys
	}

	next.Gap = next.Gap.AfterRotation(h.signers, signingKeys)
	if !next.Gap.Exists() || h.acknowledgement().Given() {
		next.Gap = record.Gap{}
	}

	h.reportGap(subject)
	h.reportOrphans(subject)
	return h.store.records.Save(ctx, h.stored, *next)
}

// reportGap sets or removes the HistoryLost condition.
func (h *history) reportGap(subject string) {
	var gap wait.Wait
	name := keys.OwnerOf(h.object).Generated().Records
	reason := h.next.Gap.Reason
	ways := []wait.Remedy{wait.EditSpec("Rotate the signing key"), h.acknowledgement().Remedy("Otherwise, accept that")}

	switch {
	case reason == v1beta1.ReasonRecordsMissing:
		gap = gateHistory.Closedf("The keys were used before, but Secret %s was not restored, so %s that no longer exist "+
			"may be valid.", name, subject).With(ways...)
	case reason == v1beta1.ReasonRecordsRestored:
		gap = gateHistory.Closedf("The records are from a backup of Secret %s or from their copy in a seed Secret, so %s "+
			"that were created or revoked later may be valid.", name, subject).With(ways...)
	case h.review.Omitted > 0:
		reason = v1beta1.ReasonRecordsFull
		gap = gateHistory.Closedf("Secret %s lists only %d %s. The others stay valid if their objects are lost.",
			name, record.MaxKeys, subject).With(wait.Do("Delete the " + subject + " that you do not need"))
	default:
		h.session.RemoveConditions(v1beta1.ConditionHistoryLost)
		return
	}

	h.session.SetCondition(v1beta1.ConditionHistoryLost, true, reason, wait.Describe(gap))
	h.session.AddWaits(recoveryOperation.Waits(gap)...)
}

// reportOrphans sets or removes the OrphanedKeys condition.
func (h *history) reportOrphans(subject string) {
	waiting := h.review.Waiting
	deadline := h.review.Deadline
	if len(waiting) == 0 {
		h.session.RemoveConditions(v1beta1.ConditionOrphanedKeys)
		return
	}

	gate := gateOrphans
	left := deadline.Sub(h.session.Clock.Now())
	if left > orphanNotice {
		gate = gateOwners
		left = left - orphanNotice
	}

	h.session.RequeueAfter(left)
	orphans := gate.Closedf("%d %s have no object, or one that is not signed: %s. They lose their access from "+
		"%s on.", len(waiting), subject, msgfmt.Names(waiting), deadline.UTC().Format(time.RFC3339)).
		With(wait.Do("To keep them, restore their objects or check their Ready condition"))
	h.session.SetCondition(v1beta1.ConditionOrphanedKeys, true, v1beta1.ReasonAwaitingOwners, wait.Describe(orphans))
	h.session.AddWaits(recoveryOperation.Waits(orphans)...)
}
