package controller

import (
	"context"
	"slices"

	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/disruption"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

// syncBudget makes the PodDisruptionBudget follow the servers' health. It runs before the steps that can block, because
// evictions do not wait for a valid spec. ensureWorkloads creates the budget.
func (rc *reconciliation) syncBudget(ctx context.Context) outcome.Outcome {
	key, live := client.ObjectKeyFromObject(rc.cluster), &policyv1.PodDisruptionBudget{}
	servers, known := rc.report.Servers.Get()
	if err := rc.Client.Get(ctx, key, live); client.IgnoreNotFound(err) != nil {
		return outcome.Failed(err)
	}
	// Without Raft groups there is no quorum to protect, and the rendered budget applies.
	rc.budgetManaged = metav1.IsControlledBy(live, rc.cluster) && rc.cluster.Spec.JetStream != nil &&
		!rc.report.NeverReady()
	if !known || !rc.budgetManaged {
		return outcome.Continue()
	}
	stored, _ := rc.debouncers.LoadOrStore(key, &disruption.Debouncer{})
	debouncer, _ := stored.(*disruption.Debouncer)
	members := debouncer.Observe(rc.budgetMembers(servers), rc.Clock.Now())
	budget, reason, note := render.DisruptionBudget(rc.cluster), "EvictionsAllowed", "One server at a time can be evicted"
	if disruption.Restrict(budget, v1beta1.LabelServer, members) {
		reason, note = "EvictionsRestricted", "Healthy servers cannot be evicted until every server is ready and current"
	}
	switch _, err := rc.applier().Apply(ctx, rc.cluster, budget); {
	case apierrors.IsConflict(err): // Kubernetes updates the budget's status whenever a Pod changes
		rc.budgetStale = true
	case err != nil:
		return rc.failed(err)
	case live.Spec.MaxUnavailable.String() != budget.Spec.MaxUnavailable.String():
		rc.Events.Action(rc.cluster, budget, reason, "Apply", note)
	}
	return outcome.Continue()
}

// budgetMembers returns the health of every planned or running server.
func (rc *reconciliation) budgetMembers(servers observe.Servers) []disruption.Member {
	names := render.ServerNames(rc.cluster)
	for _, server := range servers.Running() {
		if !slices.Contains(names, server.Name) {
			names = append(names, server.Name)
		}
	}
	members := make([]disruption.Member, 0, len(names))
	for _, name := range names {
		state := memberState(servers.Get(name), rc.report.Settled)
		if active := removal.Active(rc.cluster.Status.Removals); active != nil && active.Name == name {
			state = max(state, disruption.Impaired) // its groups are changing members
		}
		members = append(members, disruption.Member{Name: name, State: state})
	}
	return members
}

func memberState(server observe.Server, verdict settled.Verdict) disruption.State {
	_, answers := verdict.Servers[server.Name]
	unready := server.NotServing() != ""
	switch {
	case unready && !answers:
		return disruption.Down
	case unready, !answers, // an unready server that responds can still be part of a quorum
		slices.Contains(slices.Concat(verdict.Down, verdict.WriteFailed, verdict.OutsideMeta), server.Name):
		return disruption.Impaired
	}
	state := disruption.Healthy
	for _, group := range verdict.Groups {
		if !slices.Contains(group.Servers, server.Name) {
			continue
		}
		if group.Reason == v1beta1.ReasonMembersOffline {
			return disruption.Impaired
		}
		state = disruption.Lagging
	}
	return state
}

func isBudget(object client.Object) bool {
	_, is := object.(*policyv1.PodDisruptionBudget)
	return is
}
