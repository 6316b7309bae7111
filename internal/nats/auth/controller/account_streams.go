package controller

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/jwt/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/blocked"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/resolver"
)

// checkNoStreams returns a blocked.Error if the account may have streams. signed is its latest JWT, or nil if unknown.
//
// When a server loses an account or the account's JetStream limits, it discards the memory streams. It also fails its
// startup probe after the next restart, because it cannot load the other streams.
func (a *accountRun) checkNoStreams(ctx context.Context, signed *jwt.AccountClaims) error {
	if signed != nil && !signed.Limits.IsJSEnabled() {
		return nil
	}
	streams, err := a.listStreams(ctx, false)
	if len(streams) == 0 {
		return err
	}
	names := sets.New[string]()
	for _, stream := range streams {
		names.Insert(stream.Name)
	}
	return blocked.Errorf(v1beta1.ReasonJetStreamDataRemains,
		"The account has streams (%s). Delete them", msgfmt.Names(sets.List(names)))
}

// listStreams returns the account's stream replicas, and a blocked.Error if there may be more.
func (a *accountRun) listStreams(ctx context.Context, withConsumers bool) (streams []claims.Stream, err error) {
	servers, err := a.roster.Servers(ctx)
	if err == nil {
		streams, err = servers.Streams(ctx, a.next.PublicKey, withConsumers)
	}
	if err == nil && a.mayBeLoading() {
		err = errors.New("a server may still be loading them")
	}
	if err == nil || errors.Is(err, resolver.ErrNotConfigured) && a.next.Distribution == nil {
		return streams, nil
	}
	return streams, blocked.Errorf(v1beta1.ReasonObservationFailed,
		"The account's streams cannot be listed (%v). Check the servers' logs and the Distributed condition", err)
}

// loadTime allows a server that had lost the account to recover its streams after a push.
const loadTime = 30 * time.Second

// mayBeLoading reports whether the streams could not be listed before, and the JWT was pushed only recently.
func (a *accountRun) mayBeLoading() bool {
	pushed, wait := ptr.Deref(a.next.Distribution, v1beta1.Distribution{}).LastPushTime, loadTime
	if signed := claims.Header(a.next.JWT); signed.Expires != 0 { // renewals must not extend the wait forever
		wait = min(wait, time.Duration(signed.Expires-signed.IssuedAt)*time.Second/4)
	}
	return pushed != nil && time.Since(pushed.Time) < wait &&
		findCondition(a.account.status.Conditions, v1beta1.ConditionReady).Reason == v1beta1.ReasonObservationFailed
}

// checkDeletion returns a blocked.Error if the deletion of the account must wait for its streams. An account without
// its NatsOperator, grant or system connection cannot stay in service, so it does not wait.
func (a *accountRun) checkDeletion(ctx context.Context) error {
	self := a.account.object
	_, forced := self.GetAnnotations()[v1beta1.AnnotationForceDelete]
	_, err := a.roster.Servers(ctx)
	if forced || a.next.Distribution == nil || errors.Is(err, resolver.ErrNotConfigured) {
		return nil
	}
	if err := a.resolve(ctx, self, a.account.operatorID(), &a.operator); err != nil {
		return blocked.Ignore(err)
	}
	if !a.cancelsNoDeletion() {
		return nil // an earlier reconcile has decided
	}
	err = a.checkNoStreams(ctx, claims.DecodeAccount(a.next.JWT, a.next.PublicKey))
	if a.confirmedEmpty = err == nil; a.confirmedEmpty {
		return nil
	}
	force := fmt.Sprintf("leave the streams in a disabled account: kubectl annotate natsaccount %s -n %s %s=true",
		self.GetName(), self.GetNamespace(), v1beta1.AnnotationForceDelete)
	// Otherwise, a tenant that issues its own users could keep them by keeping a stream.
	var namespace corev1.Namespace
	if err := a.live.Get(ctx, client.ObjectKey{Name: self.GetNamespace()}, &namespace); err != nil {
		log.FromContext(ctx).Error(err, "Cannot check whether the namespace is being deleted")
	}
	wasDisabled := a.next.JWT != "" && len(a.next.SigningKeys) == 0
	if a.disabled = wasDisabled || isDeleting(&namespace); a.disabled {
		return blocked.Errorf(blocked.Reason(err),
			"The account may have streams, and allows no connections because its namespace is being deleted. "+
				"To continue, %s", force)
	}
	return fmt.Errorf("%w, or %s", err, force)
}

// retainJetStream keeps the previous JetStream limits in wanted if the new ones may reject an existing stream.
func (a *accountRun) retainJetStream(ctx context.Context, wanted *jwt.AccountClaims, seen observation) {
	previous := a.current
	if len(seen.others) > 0 && (previous == nil || a.next.Distribution == nil) {
		previous = seen.others[len(seen.others)-1]
	}
	neverConnected := !seen.isConfigured() && a.next.Distribution == nil
	if previous == nil || neverConnected || !claims.MayRejectStreams(previous, wanted) {
		return
	}
	if err := a.checkLimits(ctx, previous, wanted); err != nil {
		claims.CopyJetStreamLimits(wanted, previous)
		if a.streamsRemain == nil {
			a.streamsRemain = fmt.Errorf("%w, or revert spec.limits.jetstream; the previous limits apply until then", err)
		}
		a.setFalse(v1beta1.ConditionReady, a.streamsRemain)
	}
}

// checkLimits returns a blocked.Error unless wanted allows every stream and consumer. A running server accepts any
// limits, but cannot load what they reject after its next restart.
func (a *accountRun) checkLimits(ctx context.Context, previous, wanted *jwt.AccountClaims) error {
	if !wanted.Limits.IsJSEnabled() {
		return a.checkNoStreams(ctx, previous)
	}
	streams, err := a.listStreams(ctx, true)
	if rejected := claims.RejectedStreams(previous, wanted, streams); len(rejected) > 0 {
		return blocked.Errorf(v1beta1.ReasonJetStreamDataRemains,
			"The new limits reject existing objects (%s). Change or delete them", msgfmt.Reasons(rejected))
	}
	return err
}
