package account

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// A Lister returns the account's stream replicas, and an error if there may be more.
type Lister func(withConsumers bool) ([]claims.Stream, error)

// The arguments of a Lister.
const (
	WithConsumers    = true
	WithoutConsumers = false
)

// loadTime allows a server that had lost the account to recover its streams after a push.
const loadTime = 30 * time.Second

// loadTimesPerLifetime shortens loadTime for a short-lived JWT, so that its renewals do not extend the wait forever.
const loadTimesPerLifetime = 4

// checkComplete returns a problem unless a list of streams that ended with err is complete. It may not be if the
// streams could not be listed before, and the JWT was pushed only recently.
func (s *State) checkComplete(err error, now time.Time) error {
	pushed := ptr.Deref(s.Status.Distribution, v1beta1.Distribution{}).LastPushTime
	delay := loadTime
	if signed := s.Current; signed != nil && signed.Expires != 0 {
		ttl := time.Duration(signed.Expires-signed.IssuedAt) * time.Second
		delay = min(delay, ttl/loadTimesPerLifetime)
	}

	pushedRecently := pushed != nil && now.Sub(pushed.Time) < delay
	failedBefore := s.Condition(v1beta1.ConditionReady).Reason == v1beta1.ReasonObservationFailed
	if err == nil && pushedRecently && failedBefore {
		err = errors.New("a server may still be loading them")
	}
	if err == nil {
		return nil
	}

	return resource.Waiting(v1beta1.ReasonObservationFailed, "The account's streams cannot be listed (%v).", err).
		With(wait.Do("Check the servers' logs and the Distributed condition"))
}

// CheckEmpty returns a problem if the account may have streams. signed is its latest JWT, or nil if that is unknown.
//
// When a server loses an account or the account's JetStream limits, it discards the memory streams. It also fails its
// startup probe after the next restart, because it cannot load the other streams.
func (s *State) CheckEmpty(signed *jwt.AccountClaims, list Lister, now time.Time) error {
	if signed != nil && !signed.Limits.IsJSEnabled() {
		return nil
	}

	streams, err := list(WithoutConsumers)
	names := sets.New[string]()
	for _, stream := range streams {
		names.Insert(stream.Name)
	}
	if names.Len() == 0 {
		return s.checkComplete(err, now)
	}

	return resource.Waiting(v1beta1.ReasonJetStreamDataRemains,
		"The account has streams (%s).", msgfmt.Names(sets.List(names))).
		With(wait.Do("Delete the streams").Discarding(loss.Whole("the streams of account", s.Object.GetName())))
}

// RetainJetStream keeps the previous JetStream limits in wanted, and returns a problem, if the new ones may reject a
// stream or consumer. A running server accepts any limits, but cannot load what they reject after its next restart.
func (s *State) RetainJetStream(wanted *jwt.AccountClaims, list Lister, now time.Time) (err error) {
	previous := s.Current
	if len(s.Others) > 0 && (previous == nil || !s.WasPushed()) {
		previous = s.Others[len(s.Others)-1]
	}
	if previous == nil || !claims.MayRejectStreams(previous, wanted) {
		return nil
	}

	if !wanted.Limits.IsJSEnabled() {
		err = s.CheckEmpty(previous, list, now)
	} else {
		streams, incomplete := list(WithConsumers)
		err = s.checkComplete(incomplete, now)
		if rejected := claims.RejectedStreams(previous, wanted, streams); len(rejected) > 0 {
			err = resource.Waiting(v1beta1.ReasonJetStreamDataRemains,
				"The new limits reject existing objects (%s).", msgfmt.Reasons(rejected)).
				With(wait.Do("Change or delete those objects").Discarding(loss.Whole("messages of account", s.Object.GetName())))
		}
	}

	if err == nil {
		return nil
	}

	claims.CopyJetStreamLimits(wanted, previous)
	blocked := resource.WaitOf(err)
	blocked.Cause += " The previous JetStream limits apply."
	blocked.Remedies = slices.Insert(blocked.Remedies, 0, wait.EditSpec("To keep them, revert spec.limits.jetstream"))
	return resource.Blocked(blocked)
}

// OwnsServerAccount reports whether the account on the servers may have come from this object. An adoption that never
// completed must leave the existing account alone.
func (s *State) OwnsServerAccount() bool {
	adopting := keys.OwnerOf(s.Object).IsAdopted() && s.Is(v1beta1.ConditionRevocationsUnrecovered)
	mayBePushed := s.WasPushed() || (s.JWT != "" && !adopting)
	return s.Status.PublicKey != "" && mayBePushed
}

// CheckDeletion returns a problem if the account may have data, and reports whether it is known to have no stream.
//
// The servers create their MQTT streams at the first MQTT login, and never delete them. Empty MQTT streams hold no
// session or retained message, so they do not block the deletion. The servers still need the account to load them.
func (s *State) CheckDeletion(list Lister, now time.Time) (empty bool, err error) {
	signed := s.Current
	if s.IsRecovering() { // the JWT proves nothing until it was compared with the servers'
		signed = nil
	}

	hasStreams := false
	withData := func(withConsumers bool) ([]claims.Stream, error) {
		streams, err := list(withConsumers)
		hasStreams = len(streams) > 0
		return lists.Filter(streams, func(replica claims.Stream) bool {
			return !strings.HasPrefix(replica.Name, "$MQTT_") || replica.State.Messages > 0
		}), err
	}
	err = s.CheckEmpty(signed, withData, now)
	return err == nil && !hasStreams, err
}

// maxPerNamespace is the number of accounts, living or deleted, that a NatsOperator accepts from another namespace.
const maxPerNamespace = 1024

// CheckQuota returns a problem if a new account could help its tenant to fill the NatsOperator's list of deleted
// accounts, which would block the deletions of other tenants.
func (s *State) CheckQuota(key string, siblings []refs.Account, removals []v1beta1.DeletedAccount) error {
	namespace := s.Object.GetNamespace()
	used := sets.New[string]()
	for _, sibling := range siblings {
		if sibling.Object.GetNamespace() == namespace {
			used.Insert(sibling.Status.PublicKey)
		}
	}

	for _, removal := range removals {
		if removal.Namespace == namespace {
			used.Insert(removal.PublicKey)
		}
	}
	if namespace == s.Operator().Namespace || used.Has(key) {
		return nil
	}

	used.Delete("") // accounts without a key
	if used.Len() < maxPerNamespace {
		return nil
	}

	return resource.Waiting(v1beta1.ReasonTooManyAccounts,
		"This namespace has %d accounts, including those in status.deletedAccounts of %s.", maxPerNamespace, s.Operator()).
		With(wait.Do("Wait until those entries expire, or use another namespace"))
}

// Removal returns the entry that makes the NatsOperator delete an account that is known to be empty, and disable any
// other.
func (s *State) Removal(empty bool, now time.Time) v1beta1.DeletedAccount {
	entry := v1beta1.DeletedAccount{PublicKey: s.Status.PublicKey}
	if namespace := s.Object.GetNamespace(); namespace != s.Operator().Namespace {
		entry.Namespace = namespace
	}
	if !empty {
		entry.State = v1beta1.DeletedAccountDisabled
	} else if last := s.lastExpiry(now.Unix()); s.Current != nil && last < never {
		entry.Expires = new(metav1.Unix(last, 0))
	}
	return entry
}

// never is the expiry of a JWT that has none: the start of the year 9999, in Unix seconds.
const never = 253370764800

// lastExpiry returns when every JWT that a server may have has expired. That includes one that was issued just now
// with the current lifetime, and pushed without being stored.
func (s *State) lastExpiry(now int64) (last int64) {
	if earlier := s.Status.EarlierJWTExpiry; earlier != nil {
		last = earlier.Unix()
	}
	if s.Current != nil {
		age := max(0, now-s.Current.IssuedAt)
		last = max(last, cmp.Or(s.Current.Expires, never)+age)
	}
	for _, other := range s.Others {
		last = max(last, cmp.Or(other.Expires, never))
	}
	return min(last, never)
}

// KeepExpiry records the expiry of the JWTs that next replaces, if they outlive it. A tenant could otherwise shorten
// spec.jwtTTL to make the deletion of its account expire. removals are the NatsOperator's deleted accounts.
func (s *State) KeepExpiry(next *jwt.AccountClaims, removals ...v1beta1.DeletedAccount) {
	last := s.lastExpiry(next.IssuedAt)
	for _, entry := range removals {
		if entry.PublicKey == s.Status.PublicKey {
			last = max(last, ptr.Deref(entry.Expires, metav1.Unix(never, 0)).Unix())
		}
	}
	// A lifetime can be off by a second.
	s.Status.EarlierJWTExpiry = nil
	if next.Expires != 0 && last > next.Expires+1 {
		s.Status.EarlierJWTExpiry = new(metav1.Unix(last, 0))
	}
}
