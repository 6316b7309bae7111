package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/canceldeletion"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/account"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/resolver"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
)

// finalize hands the deletion to the NatsOperator, which retries it for as long as the last JWT is valid. An account
// that has to wait is disabled, and still needs renewals and revocations.
func (a *accountRun) finalize(ctx context.Context) error {
	a.RequeueAfter(a.RetryPeriod)
	if hasEmptyStatus(a.Object) {
		if err := a.sync(ctx, false /* disable */); err != nil {
			return err
		}
		return resource.Waiting(v1beta1.ReasonPending, "Finding the key to delete.")
	}

	empty, remains := a.checkDeletion(ctx)
	if resource.ReasonOf(remains) != "" {
		return a.awaitStreams(ctx, remains)
	}
	if remains != nil {
		return remains
	}

	removeErr := a.remove(ctx, empty)
	listErr := a.listUsers(ctx)
	if err := cmp.Or(removeErr, listErr); err != nil {
		return err
	}

	err := a.history.saveAccount(ctx, &a.State, a.operator.Status.PublicKey)
	return resource.IgnoreProblem(err)
}

// awaitStreams disables an account while its deletion waits, and returns the reason.
func (a *accountRun) awaitStreams(ctx context.Context, remains error) error {
	id := a.ID()
	namespace := &corev1.Namespace{}
	err := a.Live.Get(ctx, client.ObjectKey{Name: id.Namespace}, namespace)
	if apierrors.IsForbidden(err) {
		if readErr := a.CheckCurrent(ctx); apierrors.IsForbidden(readErr) {
			// The controller's RoleBinding was deleted with the namespace, so it cannot renew the account.
			removeErr := a.remove(ctx, false /* empty */)
			return cmp.Or(removeErr, err)
		}
	}
	if err != nil {
		log.FromContext(ctx).Error(err, "Cannot check whether the namespace is being deleted")
	}

	blocked := resource.WaitOf(remains)
	switch {
	case isDeleting(namespace):
		blocked = blocked.Gate.Closed(
			"The account may have streams, and allows no connections because its namespace is being deleted.")
	case resource.ReasonOf(remains) == v1beta1.ReasonJetStreamDataRemains:
		blocked = blocked.Gate.Closed(blocked.Cause+" It allows no connections.").With(canceldeletion.Remedy,
			wait.Do("To delete the streams, cancel the deletion, delete them, and delete the account again").
				Discarding(loss.Whole("the streams of account", id.Name)))
	default:
		blocked.Remedies = slices.Insert(blocked.Remedies, 0, canceldeletion.Remedy)
	}

	// The servers' revocations must be recovered first, because the disabled JWT replaces theirs.
	disable := isDeleting(namespace) || !a.IsRecovering()
	if err := a.sync(ctx, disable); resource.IgnoreProblem(err) != nil {
		return err
	}

	// This creates the account again if its manifest was applied, and then returns a Skip. It follows sync, so the
	// account's record has every revocation.
	if !isDeleting(namespace) {
		if err := a.CancelDeletion(ctx); err != nil {
			return err
		}
	}
	return resource.Blocked(blocked).
		With(a.acceptAccessLoss().Remedy("To continue, leave the streams in a disabled account"))
}

func (a *accountRun) acceptAccessLoss() consent.Consent {
	return consent.Consent{
		On:    a.Object,
		Key:   v1beta1.AnnotationAcceptStreamAccessLoss,
		Token: a.Object.GetName(),
		Loss:  loss.Loss{loss.Whole("access to the streams of account", a.Object.GetName())},
	}
}

// checkDeletion returns a problem if the deletion must wait for streams, and reports whether it found none. An account
// without its NatsOperator, grant or servers cannot be checked, so it does not wait. Neither does a displaced one,
// or one that must be removed before the controller loses its way to the servers.
func (a *accountRun) checkDeletion(ctx context.Context) (empty bool, err error) {
	if a.acceptAccessLoss().Given() || !a.WasPushed() || !a.hasServers(ctx, a.Operator()) {
		return false, nil
	}
	if err := refs.Resolve(ctx, a.Client, a.Object, a.Operator(), &a.operator); err != nil {
		return false, resource.IgnoreProblem(err)
	}
	if a.isRemovalRecorded() || a.isEnding(ctx, &a.operator) {
		return false, nil
	}
	if displaced := a.refreshHolder(ctx); displaced {
		return false, nil
	}
	return a.CheckDeletion(a.listStreams(ctx), a.Clock.Now())
}

// refreshHolder updates status.ownership from the servers, and reports whether another object has the account.
// The NatsOperator must be loaded.
func (a *accountRun) refreshHolder(ctx context.Context) (displaced bool) {
	err := a.checkHolder(ctx)
	return resource.ReasonOf(err) == v1beta1.ReasonDisplaced || a.IsDisplaced() || a.CheckNamespace() != nil
}

// hasServers reports whether a NatsOperator has a system connection, working or not, and its NatsCluster is not known
// to be gone.
func (r *shared) hasServers(ctx context.Context, operator refs.ID) bool {
	_, err := r.rosters.servers(ctx, operator)
	return !errors.Is(err, resolver.ErrNotConfigured) && !r.isClusterGone(ctx, operator)
}

// isClusterGone reports whether a NatsOperator's system connection fails, and names only NatsClusters that do not
// exist.
func (r *shared) isClusterGone(ctx context.Context, id refs.ID) bool {
	connection, isFailing := r.failingConnection(ctx, id)
	return isFailing && connect.NamesOnlyMissingClusters(ctx, r.cache, r.applier.Reader, connection)
}

// failingConnection returns a NatsOperator's system connection, and reports whether it exists but does not work.
func (r *shared) failingConnection(ctx context.Context, id refs.ID) (connection client.ObjectKey, isFailing bool) {
	if _, err := r.rosters.servers(ctx, id); err == nil || errors.Is(err, resolver.ErrNotConfigured) {
		return connection, false
	}
	operator, err := peekOperator(ctx, r.cache, id)
	return r.rosters.connectionOf(operator), err == nil
}

func (a *accountRun) listStreams(ctx context.Context) account.Lister {
	return func(withConsumers bool) ([]claims.Stream, error) {
		servers, err := a.rosters.servers(ctx, a.Operator())
		if err != nil {
			return nil, err
		}

		streams, err := servers.Streams(ctx, a.Status.PublicKey, withConsumers)
		if err == nil && len(leftBehind(&a.operator, servers)) > 0 {
			err = errors.New("the servers of an earlier system connection cannot be queried")
		}
		return streams, err
	}
}

// withdraw deletes or disables an account that lost its grant. It keeps the key and the revocations. It never waits for
// streams, because a tenant could then keep its access by keeping a stream.
func (a *accountRun) withdraw(ctx context.Context) error {
	if err := refs.ConfirmDenial(ctx, a.Live, a.Object, a.Operator()); err != nil {
		return err
	}
	if err := a.remove(ctx, false /* empty */); err != nil {
		return err
	}
	a.clearJWT()
	return nil
}

// remove asks the NatsOperator to remove the account from every server, and also sends the first request itself,
// because the NatsOperator may be about to disappear. If no server gets the request, remove records the account as
// not revoked.
func (a *accountRun) remove(ctx context.Context, empty bool) error {
	if !a.OwnsServerAccount() {
		return a.reportUnadoptedUsers(ctx)
	}

	id := a.Operator()
	if err := a.Client.Get(ctx, id.ObjectKey, &a.operator); client.IgnoreNotFound(err) != nil {
		return err
	}
	if displaced := a.refreshHolder(ctx); displaced {
		return nil
	}

	if !empty && !a.isRemovalRecorded() {
		empty, _ = a.CheckDeletion(a.listStreams(ctx), a.Clock.Now()) // any other account is disabled
	}

	return a.submitRemoval(ctx, a.Removal(empty, a.Clock.Now()))
}

func (a *accountRun) isRemovalRecorded() bool {
	return indexOfRemoval(&a.operator, a.Status.PublicKey) >= 0
}

// cancelRemoval stops the NatsOperator from removing an account that was recreated or admitted again.
func (a *accountRun) cancelRemoval(ctx context.Context) error {
	i := indexOfRemoval(&a.operator, a.Status.PublicKey)
	if i < 0 {
		return nil
	}
	defer a.deletions.lock(a.Operator().String())()
	if err := a.CheckCurrent(ctx); err != nil { // a stale cache may still show the account whose deletion is recorded
		return err
	}
	a.operator.Status.DeletedAccounts = slices.Delete(a.operator.Status.DeletedAccounts, i, i+1)
	return a.Client.Status().Update(ctx, &a.operator)
}

// reportValid records that the servers may still accept the account, if it was ever pushed to them.
func (a *accountRun) reportValid(ctx context.Context, cause string) error {
	if !a.WasPushed() {
		return nil
	}
	return a.unrevoked.record(ctx, a.ID(), v1beta1.RevokedKey{PublicKey: a.Status.PublicKey}, a.Operator(), cause)
}

// reportUnadoptedUsers reports the users that were signed before the adoption of their account was blocked.
func (a *accountRun) reportUnadoptedUsers(ctx context.Context) error {
	if len(a.Status.DroppedClaims) == 0 || a.JWT == "" {
		return nil
	}

	err := a.listUsers(ctx)
	for i := range a.users.Items {
		if user := &a.users.Items[i]; user.Status.PublicKey != "" {
			key := revocation.Recorded(user.Status, a.Clock.Now())
			recordErr := a.unrevoked.record(ctx, refs.Of(user), key, a.ID(),
				"The account was never adopted, and stays on the servers.")
			err = errors.Join(err, recordErr)
		}
	}
	return err
}
