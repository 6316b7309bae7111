package controller

import (
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/leader"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// A revocation has four prerequisites: the NatsOperator, its NatsSystemAccount, its system connection, and the NatsUser
// with which that connection logs in. A prune deletes them together with the accounts and users, in any order. They
// therefore stay until those are gone. The login is revoked last, and the other three wait for it too.

// isNeeded reports whether a deleted prerequisite must stay for the revocations under a NatsOperator.
func (r *shared) isNeeded(
	ctx context.Context, prerequisite client.Object, operator *v1beta1.NatsOperator,
) (bool, error) {
	dependents, err := r.listDependents(ctx, operator, prerequisite)
	if err != nil {
		return true, err
	}

	deleted := r.clock.Since(prerequisite.GetDeletionTimestamp().Time)
	running := r.clock.Since(leader.Since(ctx, r.started()))
	if !pendingrevocation.Holds(dependents, deleted, running) {
		return false, nil
	}
	return r.canRevoke(ctx, operator)
}

// listDependents returns the NatsOperator's accounts and users that have a finalizer, apart from one object.
func (r *shared) listDependents(
	ctx context.Context, operator *v1beta1.NatsOperator, except client.Object,
) ([]pendingrevocation.Dependent, error) {
	var dependents []pendingrevocation.Dependent
	add := func(object client.Object, finalizer string) {
		if controllerutil.ContainsFinalizer(object, finalizer) && object.GetUID() != except.GetUID() {
			// Every deletion counts as blocked, because a tenant could otherwise keep a prerequisite with new ones.
			dependents = append(dependents, pendingrevocation.Dependent{Deleted: isDeleting(object), Blocked: true})
		}
	}

	accounts, err := refs.ListAccounts(ctx, r.cache, refs.To(refs.Of(operator)))
	if err != nil {
		return nil, err
	}
	for _, view := range accounts {
		add(view.Object, v1beta1.FinalizerDelete)
	}

	for _, id := range append(lists.Map(accounts, refs.Account.ID), refs.SystemAccountOf(operator)) {
		var users v1beta1.NatsUserList
		if err := r.cache.List(ctx, &users, refs.To(id), client.UnsafeDisableDeepCopy); err != nil {
			return nil, err
		}
		for i := range users.Items {
			add(&users.Items[i], v1beta1.FinalizerRevoke)
		}
	}
	return dependents, nil
}

// canRevoke returns false if waiting is pointless, because the servers, the login or the signing keys are gone.
func (r *shared) canRevoke(ctx context.Context, operator *v1beta1.NatsOperator) (bool, error) {
	id := refs.Of(operator)
	_, failure := r.rosters.servers(ctx, id)
	if resource.ReasonOf(failure) == natsv1beta1.ReasonSecretNotFound || !r.hasServers(ctx, id) {
		return false, nil
	}

	signers, err := r.keys.Listed(ctx, operator, operator.Status.SigningKeys)
	return len(signers) > 0, resource.IgnoreProblem(err)
}

// isLogin reports whether the NatsOperator's system connection uses the user's Secret.
func (r *shared) isLogin(ctx context.Context, user *v1beta1.NatsUser, operator *v1beta1.NatsOperator) bool {
	key := r.rosters.connectionOf(operator)
	name := keys.CredentialsOf(user).Name
	if user.Namespace != key.Namespace || name == "" {
		return false
	}

	var connection natsv1beta1.NatsConnection
	err := r.cache.Get(ctx, key, &connection, client.UnsafeDisableDeepCopy)
	return err == nil && connection.Spec.Credentials.SecretKeyRef.Name == name
}

// isNeededLogin reports whether the revocation of a deleted user must wait, because the others need its login.
func (r *shared) isNeededLogin(ctx context.Context, user *v1beta1.NatsUser, account refs.Account) (bool, error) {
	isRevoked := func(key v1beta1.RevokedKey) bool { return key.PublicKey == user.Status.PublicKey }
	if !isDeleting(user) || !account.IsSystem || slices.ContainsFunc(user.Status.ReplacedKeys, isRevoked) {
		return false, nil
	}

	operator, err := peekOperator(ctx, r.cache, account.Operator())
	if err != nil || !r.isLogin(ctx, user, operator) {
		return false, client.IgnoreNotFound(err)
	}
	return r.isNeeded(ctx, user, operator)
}

// isLeaving reports whether one of the NatsOperator's prerequisites is being deleted.
func (r *shared) isLeaving(ctx context.Context, operator *v1beta1.NatsOperator) bool {
	var (
		system     v1beta1.NatsSystemAccount
		connection natsv1beta1.NatsConnection
		users      v1beta1.NatsUserList
	)

	// What cannot be read is not being deleted.
	_ = r.cache.Get(ctx, refs.SystemAccountOf(operator).ObjectKey, &system)
	_ = r.cache.Get(ctx, r.rosters.connectionOf(operator), &connection)
	r.list(ctx, &users, refs.To(refs.SystemAccountOf(operator)))

	isDeletedLogin := func(user v1beta1.NatsUser) bool { return isDeleting(&user) && r.isLogin(ctx, &user, operator) }
	return slices.ContainsFunc([]metav1.Object{operator, &system, &connection}, func(object metav1.Object) bool {
		return object.GetDeletionTimestamp() != nil
	}) || slices.ContainsFunc(users.Items, isDeletedLogin)
}
