package controller

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/canceldeletion"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/leader"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// A revocation has four prerequisites: the NatsOperator, its NatsSystemAccount, its system connection, and the NatsUser
// with which that connection logs in. A prune deletes them together with the accounts and users, in any order and at
// any pace. They therefore stay until those are gone. The login is revoked last, and the other three wait for it too.

// gateDependents waits for the deletion of the accounts and users that could not be revoked without a deleted
// NatsOperator, NatsSystemAccount, system connection or user of that connection.
var gateDependents = wait.Gate{Name: "AccountsAndUsersRevoked", Patience: wait.Brief, Reason: v1beta1.ReasonRevoking}

// isNeeded reports whether a deleted prerequisite must stay for the revocations under a NatsOperator.
func (r *shared) isNeeded(
	ctx context.Context, prerequisite client.Object, operator *v1beta1.NatsOperator,
) (bool, error) {
	dependents, err := r.listDependents(ctx, operator, prerequisite)
	if err != nil {
		return true, err
	}
	if len(dependents) == 0 || abandonDependents(operator, r.listLeaving(ctx, operator)).Given() {
		return false, nil
	}

	isNew := len(operator.Status.Conditions) == 0 && !isDeleting(operator)
	if isNew { // its keys and servers are not known yet
		return true, nil
	}

	isBrief, err := r.waitsBriefly(ctx, prerequisite, operator)
	if err != nil {
		return true, err
	}
	deleted := r.clock.Since(prerequisite.GetDeletionTimestamp().Time)
	running := r.clock.Since(leader.Since(ctx, r.started()))
	if isBrief && !pendingrevocation.Holds(dependents, deleted, running) {
		return false, nil
	}
	return r.canRevoke(ctx, operator)
}

// waitsBriefly reports whether a deleted prerequisite waits only for the revocations that have begun, and for a limited
// time. That is so if it will be created again, if no server has ever answered, or if its namespace is being deleted,
// which also deletes the Secrets that a revocation needs.
func (r *shared) waitsBriefly(
	ctx context.Context, prerequisite client.Object, operator *v1beta1.NatsOperator,
) (bool, error) {
	isApplied := canceldeletion.Canceller{Annotation: v1beta1.AnnotationDeletionPending}.IsRequested(prerequisite)
	if isApplied || len(operator.Status.SystemConnections) == 0 {
		return true, nil
	}

	var namespace corev1.Namespace
	err := r.applier.Reader.Get(ctx, client.ObjectKey{Name: prerequisite.GetNamespace()}, &namespace)
	if apierrors.IsForbidden(err) { // the controller's Role ends with a watched namespace
		return true, nil
	}
	return isDeleting(&namespace), err
}

// abandonDependents returns the consent to delete the prerequisites in leaving before the accounts and users. Its token
// identifies those objects, so that an annotation that stays on the NatsOperator does not cover their successors.
func abandonDependents(operator *v1beta1.NatsOperator, leaving []client.Object) consent.Consent {
	tokens := lists.Map(leaving, func(object client.Object) string {
		return refs.Of(object).Kind + "/" + digest.Of(object.GetUID())[:tokenDigestLength]
	})
	return consent.Consent{
		On:    operator,
		Key:   v1beta1.AnnotationAcceptRevocationLoss,
		Token: strings.Join(tokens, ","),
		List:  true,
		Loss:  loss.Loss{loss.Whole("later revocations of the accounts and users of NatsOperator", operator.Name)},
	}
}

// awaitDependents returns the wait of the deleted prerequisites in leaving.
func awaitDependents(operator *v1beta1.NatsOperator, leaving []client.Object) wait.Wait {
	names := lists.Map(leaving, func(object client.Object) string { return refs.Of(object).String() })
	return gateDependents.Closedf(
		"The deletion of %s waits until the accounts and users of %s are deleted and revoked.",
		msgfmt.Names(names), refs.Of(operator)).With(
		canceldeletion.Remedy,
		wait.Do("To finish it, delete those NatsAccounts and NatsUsers, and keep the servers running until they are gone"),
		abandonDependents(operator, leaving).Remedy("To finish it and leave their credentials valid, run"))
}

// reportLeaving publishes the wait of the NatsOperator's deleted prerequisites.
func (o *operatorRun) reportLeaving(ctx context.Context) {
	if leaving := o.listLeaving(ctx, o.operator); len(leaving) > 0 {
		o.AddWaits(wait.Operation{Name: "Deletion"}.Waits(awaitDependents(o.operator, leaving))...)
		o.RequeueAfter(o.RetryPeriod)
	}
}

// listDependents returns the NatsOperator's accounts and users that have a finalizer, apart from one object.
// Those whose access has already ended, as after the loss of a grant, count only while they are being deleted.
func (r *shared) listDependents(
	ctx context.Context, operator *v1beta1.NatsOperator, except client.Object,
) ([]pendingrevocation.Dependent, error) {
	var dependents []pendingrevocation.Dependent
	add := func(object client.Object, finalizer string, hasAccess bool) {
		isGuarded := controllerutil.ContainsFinalizer(object, finalizer) && object.GetUID() != except.GetUID()
		if isGuarded && (hasAccess || isDeleting(object)) {
			// Every deletion counts as blocked, because a tenant could otherwise keep a prerequisite with new ones.
			dependents = append(dependents, pendingrevocation.Dependent{Deleted: isDeleting(object), Blocked: true})
		}
	}

	accounts, err := refs.ListAccounts(ctx, r.cache, refs.To(refs.Of(operator)))
	if err != nil {
		return nil, err
	}
	for _, view := range accounts {
		add(view.Object, v1beta1.FinalizerDelete, view.JWT != "")
	}

	for _, id := range append(lists.Map(accounts, refs.Account.ID), refs.SystemAccountOf(operator)) {
		var users v1beta1.NatsUserList
		if err := r.cache.List(ctx, &users, refs.To(id), client.UnsafeDisableDeepCopy); err != nil {
			return nil, err
		}
		for i := range users.Items {
			user := &users.Items[i]
			add(user, v1beta1.FinalizerRevoke, user.Status.PublicKey != "" || len(user.Status.ReplacedKeys) > 0)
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
	return len(r.listLeaving(ctx, operator)) > 0
}

// isEnding reports whether the NatsOperator is being deleted, or whether another prerequisite will soon be gone. A
// prerequisite whose deletion waits for its accounts and users does not count, because that wait can last for days.
func (r *shared) isEnding(ctx context.Context, operator *v1beta1.NatsOperator) bool {
	return isDeleting(operator) || slices.ContainsFunc(r.listLeaving(ctx, operator), func(leaving client.Object) bool {
		isBrief, _ := r.waitsBriefly(ctx, leaving, operator) // false after a failed read
		return isBrief
	})
}

// listLeaving returns the NatsOperator's prerequisites that are being deleted.
func (r *shared) listLeaving(ctx context.Context, operator *v1beta1.NatsOperator) []client.Object {
	var (
		system     v1beta1.NatsSystemAccount
		connection natsv1beta1.NatsConnection
		users      v1beta1.NatsUserList
	)

	// If a read fails, the object stays empty, and so counts as not being deleted.
	_ = r.cache.Get(ctx, refs.SystemAccountOf(operator).ObjectKey, &system)
	_ = r.cache.Get(ctx, r.rosters.connectionOf(operator), &connection)
	r.list(ctx, &users, refs.To(refs.SystemAccountOf(operator)))

	leaving := lists.Filter([]client.Object{operator, &system, &connection}, isDeleting)
	for i := range users.Items {
		if user := &users.Items[i]; isDeleting(user) && r.isLogin(ctx, user, operator) {
			leaving = append(leaving, user)
		}
	}
	return leaving
}

// operatorsNeeding maps a deleted NatsConnection or NatsUser to the NatsOperators whose prerequisite it may be.
func (r *shared) operatorsNeeding(ctx context.Context, object client.Object) (requests []reconcile.Request) {
	if !isDeleting(object) {
		return nil
	}

	var operators v1beta1.NatsOperatorList
	r.list(ctx, &operators, client.UnsafeDisableDeepCopy)
	for i := range operators.Items {
		operator := &operators.Items[i]
		needs := r.rosters.connectionOf(operator) == client.ObjectKeyFromObject(object)
		if user, isUser := object.(*v1beta1.NatsUser); isUser {
			needs = r.isLogin(ctx, user, operator)
		}
		if needs {
			requests = append(requests, requestFor(ctx, refs.Of(operator))...)
		}
	}
	return requests
}
