package controller

import (
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/account"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/quota"
)

// connectionsPage is how many connections each server lists, to tell leaf nodes from clients near the limit.
const connectionsPage = 1024

func quotaResource(id refs.ID) quota.Resource {
	return quota.Resource{Kind: id.Kind, Namespace: id.Namespace, Name: id.Name}
}

// reportQuota sets QuotaAvailable. It queries the servers about once per resync, however often the account's users
// change, and keeps the condition if they do not answer.
func (a *accountRun) reportQuota(ctx context.Context) {
	isDistributed := a.Condition(v1beta1.ConditionDistributed).Status == metav1.ConditionTrue
	if a.IsSystem || a.Current == nil || !isDistributed {
		return
	}

	version := [2]any{a.Object.GetUID(), a.Object.GetGeneration()}
	if _, isRecent := a.quotaChecks.Get(version); isRecent {
		return
	}
	a.quotaChecks.Set(version, true, a.ResyncPeriod/2)

	usages, err := a.readUsages(ctx)
	if err != nil {
		log.FromContext(ctx).V(1).Info("Cannot read the account's usage", "error", err.Error())
		return
	}

	a.quotas.Set(quotaResource(a.ID()), usages)
	if !slices.ContainsFunc(usages, quota.Usage.IsWatched) {
		a.RemoveConditions(v1beta1.ConditionQuotaAvailable)
		return
	}
	a.SetConditions(quota.Condition("account", usages, a.warnsOfQuota()))
}

func (a *accountRun) warnsOfQuota() bool {
	return a.Condition(v1beta1.ConditionQuotaAvailable).Status == metav1.ConditionFalse
}

// readUsages sends no request for an account without limits.
func (a *accountRun) readUsages(ctx context.Context) (usages []quota.Usage, err error) {
	servers, err := a.rosters.servers(ctx, a.Operator())
	if err != nil {
		return nil, err
	}

	if tiers := claims.QuotaTiers(a.Current); len(tiers) > 0 {
		replicas, err := servers.Streams(ctx, a.Status.PublicKey, account.WithoutConsumers)
		// The streams of a silent server are missing, so a partial reading can raise a warning, but not end one.
		if err != nil && (len(replicas) == 0 || a.warnsOfQuota()) {
			return nil, err
		}

		streams := quota.Distinct(lists.Map(replicas, claims.Stream.Quota))
		usages = lists.FlatMap(tiers, func(tier quota.Tier) []quota.Usage { return tier.Usages(streams) })
	}

	limit := a.Current.Limits.Conn
	if limit <= 0 {
		return usages, nil
	}

	open, err := servers.CountClients(ctx, a.Status.PublicKey, 1)
	if err == nil && quota.Connections(open, limit).IsNear(a.warnsOfQuota()) {
		open, err = servers.CountClients(ctx, a.Status.PublicKey, connectionsPage)
	}
	return append(usages, quota.Connections(open, limit)), err
}
