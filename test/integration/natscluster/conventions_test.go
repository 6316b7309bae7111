//go:build integration

package natscluster

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/recordformat"
)

// versions holds every version that the lab's NatsClusters have had, in order.
type versions struct {
	mu   sync.Mutex
	seen []*v1beta1.NatsCluster
}

// of returns the recorded versions of one NatsCluster.
func (v *versions) of(name string) []*v1beta1.NatsCluster {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(v.seen), func(c *v1beta1.NatsCluster) bool { return c.Name != name })
}

// record watches the NatsClusters and, when the test ends, checks every recorded status against the API conventions.
func (l *lab) record() *versions {
	l.Helper()
	v := &versions{}
	ctx, cancel := context.WithCancel(context.Background())

	stream, err := l.Client.Watch(ctx, &v1beta1.NatsClusterList{}, client.InNamespace(l.Namespace))
	if err != nil {
		l.Fatal(err)
	}
	ended := make(chan struct{})

	go func() {
		defer close(ended)
		for event := range stream.ResultChan() {
			if cluster, ok := event.Object.(*v1beta1.NatsCluster); ok && event.Type != watch.Deleted {
				v.mu.Lock()
				v.seen = append(v.seen, cluster)
				v.mu.Unlock()
			}
		}
	}()
	l.Cleanup(func() {
		cancel()
		<-ended
		for _, cluster := range v.seen {
			if cluster.Status.ObservedGeneration != 0 {
				l.conforms(cluster)
			}
		}

		if panics := l.panics(); panics > 0 {
			l.Errorf("the controller panicked %v times", panics)
		}
	})
	return v
}

// statuses maps each condition type and reason to the required status.
var statuses = map[string]map[string]metav1.ConditionStatus{
	v1beta1.ConditionReady: {
		v1beta1.ReasonZoneUnknown:     metav1.ConditionFalse,
		v1beta1.ReasonAllServersReady: metav1.ConditionTrue, v1beta1.ReasonQuorumAvailable: metav1.ConditionTrue,
		v1beta1.ReasonQuorumUnavailable: metav1.ConditionFalse, v1beta1.ReasonReconcileFailed: metav1.ConditionFalse,
		v1beta1.ReasonObservationFailed: metav1.ConditionUnknown, v1beta1.ReasonGatewayWithoutTLS: metav1.ConditionFalse,
	},
	v1beta1.ConditionSettled: {
		v1beta1.ReasonWriteFailed:       metav1.ConditionFalse,
		v1beta1.ReasonObservationFailed: metav1.ConditionUnknown, v1beta1.ReasonServersSilent: metav1.ConditionFalse,
		v1beta1.ReasonGroupsLeaderless: metav1.ConditionFalse, v1beta1.ReasonMembersOffline: metav1.ConditionFalse,
		v1beta1.ReasonGroupsCatchingUp: metav1.ConditionFalse, v1beta1.ReasonAllGroupsCurrent: metav1.ConditionTrue,
	},
	v1beta1.ConditionProgressing: {
		v1beta1.ReasonZoneUnknown:     metav1.ConditionFalse,
		v1beta1.ReasonReconcileFailed: metav1.ConditionFalse, v1beta1.ReasonInvalidSpec: metav1.ConditionFalse,
		v1beta1.ReasonScaleDownBlocked: metav1.ConditionFalse, v1beta1.ReasonReplacementBlocked: metav1.ConditionFalse,
		v1beta1.ReasonUpToDate: metav1.ConditionFalse, v1beta1.ReasonCreating: metav1.ConditionTrue,
		v1beta1.ReasonClaimTerminating: metav1.ConditionTrue, v1beta1.ReasonRollingRestart: metav1.ConditionTrue,
		v1beta1.ReasonScalingDown: metav1.ConditionTrue, v1beta1.ReasonCertificateNotReady: metav1.ConditionTrue,
		v1beta1.ReasonObservationFailed:     metav1.ConditionUnknown,
		v1beta1.ReasonReferenceNotPermitted: metav1.ConditionFalse, v1beta1.ReasonReferenceNotFound: metav1.ConditionFalse,
		v1beta1.ReasonReferenceNotReady: metav1.ConditionFalse, v1beta1.ReasonInvalidReference: metav1.ConditionFalse,
		v1beta1.ReasonReloadPending: metav1.ConditionTrue, v1beta1.ReasonRolloutPaused: metav1.ConditionTrue,
		v1beta1.ReasonLimitBelowUsage: metav1.ConditionFalse, v1beta1.ReasonExpansionBlocked: metav1.ConditionFalse,
		v1beta1.ReasonExpandingVolumes: metav1.ConditionTrue, v1beta1.ReasonReplacingServer: metav1.ConditionTrue,

		v1beta1.ReasonMaintenanceSuspended:       metav1.ConditionFalse,
		v1beta1.ReasonGatewayWithoutTLS:          metav1.ConditionFalse,
		recordformat.Gate.Reason:                 metav1.ConditionFalse,
		v1beta1.ReasonWaitingForMembers:          metav1.ConditionTrue,
		v1beta1.ReasonEncryptionKeyChanged:       metav1.ConditionFalse,
		v1beta1.ReasonWaitingForPVCs:             metav1.ConditionFalse,
		v1beta1.ReasonOwnMetaGroup:               metav1.ConditionFalse,
		v1beta1.ReasonAccountInUse:               metav1.ConditionFalse,
		v1beta1.ReasonAccountsNotLoaded:          metav1.ConditionFalse,
		v1beta1.ReasonSecretNotReady:             metav1.ConditionFalse,
		v1beta1.ReasonGatewayCertificateNotReady: metav1.ConditionTrue,
	},
}

// featureStatuses is like statuses, for the conditions of optional features.
var featureStatuses = map[string]map[string]metav1.ConditionStatus{
	v1beta1.ConditionGatewaysConnected: {
		v1beta1.ReasonAllMembersReachable: metav1.ConditionTrue,
		v1beta1.ReasonMembersUnreachable:  metav1.ConditionFalse,
		v1beta1.ReasonObservationFailed:   metav1.ConditionUnknown,
	},
	v1beta1.ConditionLeafnodesConnected: {
		v1beta1.ReasonAllRemotesConnected:   metav1.ConditionTrue,
		v1beta1.ReasonRemotesDisconnected:   metav1.ConditionFalse,
		v1beta1.ReasonReferenceNotPermitted: metav1.ConditionFalse,
		v1beta1.ReasonObservationFailed:     metav1.ConditionUnknown,
	},
	v1beta1.ConditionZoneRedundant: {
		v1beta1.ReasonSpreadOverZones: metav1.ConditionTrue,
		v1beta1.ReasonQuorumNeedsZone: metav1.ConditionFalse,
		v1beta1.ReasonZoneUnknown:     metav1.ConditionUnknown,
	},
	v1beta1.ConditionCARotation: {
		v1beta1.ReasonTrustingNewCA:        metav1.ConditionTrue,
		v1beta1.ReasonRetiringOldCA:        metav1.ConditionTrue,
		v1beta1.ReasonAwaitingConfirmation: metav1.ConditionTrue,
	},
	v1beta1.ConditionReplicasAgree: {
		v1beta1.ReasonCountsMatch:      metav1.ConditionTrue,
		v1beta1.ReasonNotCompared:      metav1.ConditionUnknown,
		v1beta1.ReasonDamageSuspected:  metav1.ConditionUnknown,
		v1beta1.ReasonMessagesMissing:  metav1.ConditionFalse,
		v1beta1.ReasonFilesDamaged:     metav1.ConditionFalse,
		v1beta1.ReasonMessagesLost:     metav1.ConditionFalse,
		v1beta1.ReasonReplicasDiffer:   metav1.ConditionFalse,
		v1beta1.ReasonReplicasDiverged: metav1.ConditionFalse,
		v1beta1.ReasonRaftStateCorrupt: metav1.ConditionFalse,
		v1beta1.ReasonConsumerAhead:    metav1.ConditionFalse,
	},
	v1beta1.ConditionEphemeralStorage: {v1beta1.ReasonEmptyDirsKept: metav1.ConditionTrue},
	v1beta1.ConditionSettingsIgnored:  {v1beta1.ReasonNoEffect: metav1.ConditionTrue},
	v1beta1.ConditionSuspended:        {v1beta1.ReasonMaintenanceSuspended: metav1.ConditionTrue},
	v1beta1.ConditionAccessRestricted: {
		v1beta1.ReasonOtherNetworkPolicy: metav1.ConditionTrue,
		v1beta1.ReasonNoLogins:           metav1.ConditionTrue,
	},
	v1beta1.ConditionMonitoringReady: {
		v1beta1.ReasonExporterTooSmall:      metav1.ConditionFalse,
		v1beta1.ReasonPodMonitorApplied:     metav1.ConditionTrue,
		v1beta1.ReasonPodMonitorUnavailable: metav1.ConditionFalse,
	},
}

// conforms checks one status against the API conventions.
func (l *lab) conforms(cluster *v1beta1.NatsCluster) {
	status := cluster.Status
	if status.ObservedGeneration > cluster.Generation {
		l.Errorf("%s: observedGeneration %d of generation %d", cluster.Name, status.ObservedGeneration, cluster.Generation)
	}

	present := maps.Clone(featureStatuses)
	maps.DeleteFunc(present, func(kind string, _ map[string]metav1.ConditionStatus) bool {
		return condition(cluster, kind).Type == ""
	})
	maps.Copy(present, statuses)

	for kind, reasons := range present {
		c := condition(cluster, kind)
		limit := 1024
		if strings.Contains(c.Message, "kubectl ") {
			limit = 4096
		}

		if c.ObservedGeneration != status.ObservedGeneration {
			l.Errorf("status.ObservedGeneration = %v, want %v; cluster.Name = %s",
				status.ObservedGeneration, c.ObservedGeneration, cluster.Name)
		}
		if c.LastTransitionTime.IsZero() {
			l.Errorf("c.LastTransitionTime.IsZero() = true, want false; cluster.Name = %s; c = %+v", cluster.Name, c)
		}
		if reasons[c.Reason] == "" {
			l.Errorf("reasons[c.Reason] is empty, want a value; cluster.Name = %s", cluster.Name)
		}
		if reasons[c.Reason] != c.Status {
			l.Errorf("reasons[c.Reason] = %q, want %q; cluster.Name = %s", reasons[c.Reason], c.Status, cluster.Name)
		}
		if c.Message == "" {
			l.Errorf("c.Message is empty, want a value; cluster.Name = %s", cluster.Name)
		}
		if got := utf8.RuneCountInString(c.Message); got > limit {
			l.Errorf("utf8.RuneCountInString(c.Message) = %v, want at most %v; cluster.Name = %s", got, limit, cluster.Name)
		}
	}

	l.conformsOptional(cluster, len(present))
}

// conformsOptional checks the conditions that are present only while they apply. wanted counts the others.
func (l *lab) conformsOptional(cluster *v1beta1.NatsCluster, wanted int) {
	status := cluster.Status
	stalled := condition(cluster, v1beta1.ConditionStalled).Status == metav1.ConditionTrue
	changing := condition(cluster, v1beta1.ConditionProgressing).Reason != v1beta1.ReasonUpToDate
	unexplained := changing && len(status.Waits) == 0
	if unexplained || stalled != slices.ContainsFunc(status.Waits, func(w common.Wait) bool { return w.NeedsUser }) {
		l.Errorf("%s: waits %+v with %s", cluster.Name, status.Waits, conditionsOf(cluster))
	}

	if stalled || changing {
		wanted++ // Reconciling or Stalled
	}
	if condition(cluster, v1beta1.ConditionReplicasColocated).Message != "" {
		wanted++
	}
	if condition(cluster, v1beta1.ConditionStoragePressure).Message != "" {
		wanted++
	}

	if deleting := condition(cluster, v1beta1.ConditionDeleting); deleting.Reason != "" {
		wanted++
		l.conformsDeleting(cluster, deleting)
	}
	if len(status.Conditions) != wanted {
		l.Errorf("%s: %d conditions: %s", cluster.Name, len(status.Conditions), conditionsOf(cluster))
	}
}

// conformsDeleting checks the Deleting condition.
func (l *lab) conformsDeleting(cluster *v1beta1.NatsCluster, deleting metav1.Condition) {
	reasons := []string{v1beta1.ReasonJetStreamDataRemains, v1beta1.ReasonNeededForQuorum, v1beta1.ReasonObservationFailed}
	if deleting.Status != metav1.ConditionTrue {
		l.Errorf("%s at generation %d: deleting.Status = %q, want %q",
			cluster.Name, cluster.Status.ObservedGeneration, deleting.Status, metav1.ConditionTrue)
	}
	if cluster.DeletionTimestamp == nil {
		l.Errorf("%s at generation %d: cluster.DeletionTimestamp = nil, want a value",
			cluster.Name, cluster.Status.ObservedGeneration)
	}
	if deleting.Message == "" {
		l.Errorf("%s at generation %d: deleting.Message is empty, want a value",
			cluster.Name, cluster.Status.ObservedGeneration)
	}
	if !slices.Contains(reasons, deleting.Reason) {
		l.Errorf("%s at generation %d: reasons = %q, want it to contain %q",
			cluster.Name, cluster.Status.ObservedGeneration, reasons, deleting.Reason)
	}
}

// panics returns the number of reconcile panics that controller-runtime has recovered in this process.
func (l *lab) panics() float64 {
	families, err := ctrlmetrics.Registry.Gather()
	if err != nil {
		l.Fatal(err)
	}
	total := 0.0

	for _, family := range families {
		if family.GetName() == "controller_runtime_reconcile_panics_total" {
			for _, metric := range family.GetMetric() {
				total += metric.GetCounter().GetValue()
			}
		}
	}
	return total
}

// rolloutAwaits reports whether the server keeps the Settled gate of a rolling restart closed.
func rolloutAwaits(cluster *v1beta1.NatsCluster, server string) bool {
	return slices.ContainsFunc(cluster.Status.Waits, func(w common.Wait) bool {
		return w.Operation == "RollingRestart" && w.Gate == "Settled" && slices.Contains(w.Members, server)
	})
}
