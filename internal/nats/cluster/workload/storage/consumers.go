package storage

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/quota"
)

// ConsumerPressure returns the StoragePressure condition if a stream is at or near the servers' default limit of
// consumers, and otherwise nil. It covers streams without a resource, but not the accounts of spec.auth, whose own
// limits the servers do not report. previous may be nil.
func ConsumerPressure(
	cluster *v1beta1.NatsCluster, verdict settled.Verdict, previous *metav1.Condition,
) *metav1.Condition {
	if cluster.Spec.Auth != nil {
		return nil
	}

	limit := 0
	counts := map[settled.Group]int{}
	for _, server := range verdict.Servers {
		limit = max(limit, server.Consumers.DefaultLimit)
		for stream, led := range server.Consumers.Led {
			counts[stream] += led
		}
	}

	var near []string
	isWarning := previous != nil && previous.Reason == v1beta1.ReasonConsumerLimitNear
	for stream, count := range counts {
		usage := quota.DefaultConsumers(int64(count), int64(limit))
		if usage.IsNear(isWarning) && !limitsConsumers(cluster, stream.Account) {
			near = append(near, usage.Describe("Stream "+stream.Account+"/"+stream.Stream))
		}
	}
	if isWarning && len(verdict.Silent) > 0 { // the counts are incomplete
		return previous.DeepCopy()
	}
	if len(near) == 0 {
		return nil
	}

	slices.Sort(near)
	return &metav1.Condition{
		Type: v1beta1.ConditionStoragePressure, Status: metav1.ConditionTrue, Reason: v1beta1.ReasonConsumerLimitNear,
		Message: msgfmt.Reasons(near) + ". Delete consumers, or set a higher maxConsumers on the stream or its account.",
	}
}

// limitsConsumers reports whether a static account has a limit, which replaces the servers' default.
func limitsConsumers(cluster *v1beta1.NatsCluster, account string) bool {
	auth := cluster.Spec.StaticAuth
	return auth != nil && slices.ContainsFunc(auth.Accounts, func(a v1beta1.StaticAccount) bool {
		return string(a.Name) == account && a.JetStream != nil && a.JetStream.MaxConsumers > 0
	})
}
