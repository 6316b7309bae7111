package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// A removal is one account's request to be deleted or disabled. The reconcile that has the NatsOperator's deletion lock
// carries out all removals that wait for that lock, with one status write and one delete request. Their reconciles are
// blocked meanwhile, and the lock guards the fields.
type removal struct {
	run   *accountRun
	entry v1beta1.DeletedAccount

	isDone bool
	// isOperatorGone or refusal is set if the removal was neither recorded nor sent.
	isOperatorGone bool
	refusal        error
	// unrecorded and unsent are the errors of the status write and of the request to the servers.
	unrecorded, unsent error
}

// A removalGroup has the removals that can be combined. Namespaces stay apart, because each has its own memory budget.
type removalGroup struct {
	operator  refs.ID
	namespace string
}

// A removalQueue has the removals that wait for a deletion lock. The zero value is ready for concurrent use.
type removalQueue struct {
	mu      sync.Mutex
	waiting map[removalGroup][]*removal
}

func (q *removalQueue) add(group removalGroup, request *removal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting == nil {
		q.waiting = map[removalGroup][]*removal{}
	}
	q.waiting[group] = append(q.waiting[group], request)
}

// take empties a group and returns its removals. They include own, even if a failed reconcile has taken it before.
func (q *removalQueue) take(group removalGroup, own *removal) []*removal {
	q.mu.Lock()
	defer q.mu.Unlock()
	batch := q.waiting[group]
	delete(q.waiting, group)
	if !slices.Contains(batch, own) {
		batch = append(batch, own)
	}
	return batch
}

// submitRemoval records the removal, unless an earlier one is recorded, and sends it to the servers.
func (a *accountRun) submitRemoval(ctx context.Context, entry v1beta1.DeletedAccount) error {
	own := &removal{run: a, entry: entry}
	a.awaitRemoval(ctx, own)

	err := own.unsent
	switch {
	case own.isOperatorGone:
		return a.reportValid(ctx, a.Operator().String()+" does not exist.")
	case own.refusal != nil:
		return resource.IgnoreProblem(own.refusal)
	case own.unrecorded != nil || errors.Is(err, claims.ErrSameSecond):
		return cmp.Or(own.unrecorded, err)
	case err != nil && a.mustRetryRemoval(ctx, err):
		return resource.Waiting(v1beta1.ReasonDistributing, "Waiting for every server to confirm the removal. %v", err).
			With(a.Operator().Inspect(v1beta1.ConditionConnected)).After(prerequisitePoll)
	case err == nil || resource.ReasonOf(err) == v1beta1.ReasonServersBehind:
		return nil
	case resource.ReasonOf(err) == v1beta1.ReasonSystemConnectionChanged:
		return a.reportValid(ctx, resource.WaitOf(err).Cause)
	default:
		return a.reportValid(ctx, fmt.Sprintf("No server confirmed the removal, which %s retries. %v", a.Operator(), err))
	}
}

// mustRetryRemoval reports whether a deleted account must stay after its removal has failed. The NatsOperator normally
// repeats the request, but a prerequisite that is being deleted stays only as long as the account does.
func (a *accountRun) mustRetryRemoval(ctx context.Context, failure error) bool {
	reason := resource.ReasonOf(failure)
	needsUser := reason == v1beta1.ReasonDisplaced || reason == v1beta1.ReasonSystemConnectionChanged
	if needsUser || !isDeleting(a.Object) || !a.isLeaving(ctx, &a.operator) {
		return false
	}
	canRevoke, err := a.canRevoke(ctx, &a.operator)
	return canRevoke || err != nil
}

// awaitRemoval returns when this reconcile or another one has carried out own.
func (a *accountRun) awaitRemoval(ctx context.Context, own *removal) {
	group := removalGroup{operator: a.Operator(), namespace: a.Object.GetNamespace()}
	a.removals.add(group, own)
	defer a.deletions.lock(group.operator.String())()
	if own.isDone {
		return
	}

	batch := a.removals.take(group, own)
	a.carryOut(ctx, batch)
	for _, request := range batch {
		request.isDone = ctx.Err() == nil // if this reconcile ran out of time, the others try for themselves
	}
}

// carryOut records the removals and sends them, even if they cannot be recorded. It stores the results in them.
func (a *accountRun) carryOut(ctx context.Context, batch []*removal) {
	operator := &v1beta1.NatsOperator{}
	err := a.Live.Get(ctx, a.Operator().ObjectKey, operator)
	for _, request := range batch {
		request.isOperatorGone = apierrors.IsNotFound(err)
		request.refusal = err
		request.unrecorded = nil
		if err == nil {
			request.run.operator = *operator // nothing edits it after a removal
			request.refusal = request.run.checkKey(ctx, request.entry.PublicKey)
		}
	}

	batch = lists.Filter(batch, func(request *removal) bool { return request.refusal == nil })
	a.recordRemovals(ctx, operator, batch)

	var deletions []*removal
	for _, request := range batch {
		if request.entry.State == v1beta1.DeletedAccountDisabled { // each has its own JWT, and its own result
			request.unsent = a.removeAccounts(ctx, operator, request.entry)
		} else {
			deletions = append(deletions, request)
		}
	}
	if len(deletions) == 0 {
		return
	}

	entries := lists.Map(deletions, func(request *removal) v1beta1.DeletedAccount { return request.entry })
	err = a.removeAccounts(ctx, operator, entries...)
	for _, request := range deletions {
		request.unsent = err
	}
}

// recordRemovals adds the removals to status.deletedAccounts. One that is already there takes the recorded entry.
func (a *accountRun) recordRemovals(ctx context.Context, operator *v1beta1.NatsOperator, batch []*removal) {
	var added []*removal
	status := &operator.Status
	for _, request := range batch {
		if i := indexOfRemoval(operator, request.entry.PublicKey); i >= 0 {
			request.entry = status.DeletedAccounts[i]
			continue
		}
		status.DeletedAccounts = append(status.DeletedAccounts, request.entry)
		added = append(added, request)
	}
	if len(added) == 0 {
		return
	}

	if err := a.Client.Status().Update(ctx, operator); err != nil {
		for _, request := range batch { // a request can repeat the key of another one
			request.unrecorded = fmt.Errorf("recording the deletion in %s: %w", a.Operator(), err)
		}
		return
	}

	for _, request := range added {
		reason := "AccountDeleted"
		format := "Deleting %s (%s) from the servers."
		if request.entry.State == v1beta1.DeletedAccountDisabled {
			reason = "AccountDisabled"
			format = "Disabling %s (%s). Its streams stay on the servers."
		}
		note := fmt.Sprintf(format, request.run.ID(), request.entry.PublicKey)
		a.Events.Action(operator, request.run.Object, reason, "Delete", note)
	}
}

// indexOfRemoval returns the position of an account's key in status.deletedAccounts, or -1.
func indexOfRemoval(operator *v1beta1.NatsOperator, key string) int {
	return slices.IndexFunc(operator.Status.DeletedAccounts, func(entry v1beta1.DeletedAccount) bool {
		return entry.PublicKey == key
	})
}
