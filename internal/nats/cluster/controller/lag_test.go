package controller

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/pdb"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// A lag is a time in which a server is behind in the meta group.
type lag struct {
	server   string
	from, to time.Duration
}

// laggingMonitor reports a meta group that demo-0 leads. The times of the lags count from start.
type laggingMonitor struct {
	slowMonitor
	start time.Time
	lags  []lag
}

func (m laggingMonitor) Jsz(_ context.Context, at string, _, _ int) (monitorapi.Jsz, error) {
	group := &monitorapi.Meta{Leader: "demo-0"}
	elapsed := time.Since(m.start)
	for _, server := range []string{"demo-1", "demo-2"} {
		peer := monitorapi.Peer{Name: server, Current: true, Active: time.Millisecond}
		for _, l := range m.lags {
			if l.server == server && l.from <= elapsed && elapsed < l.to {
				peer.Current = false
				peer.Lag = 1000
			}
		}
		group.Replicas = append(group.Replicas, peer)
	}
	return monitorapi.Jsz{ServerID: at, Meta: group}, nil
}

// A reaction is what the controller did about lag. A time of zero means never.
type reaction struct {
	unsettledAt, closedAt time.Duration
	longestReconcile      time.Duration
}

// reactTo reconciles a Settled cluster for a minute, whenever the controller asks for that.
func reactTo(t *testing.T, lags ...lag) (got reaction) {
	t.Helper()
	r, cluster := newReconciler(t)
	var pods corev1.PodList
	must.Succeed(t, r.Client.List(t.Context(), &pods))
	for _, pod := range pods.Items {
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		must.Succeed(t, r.Client.Status().Update(t.Context(), &pod))
	}

	// A suspended cluster has no operation that would shorten the polling interval.
	cluster.Spec.Maintenance.Suspended = new(true)
	cluster.Generation = 1
	must.Succeed(t, r.Client.Update(t.Context(), cluster))
	cluster.Status.ObservedGeneration = 1
	r.Monitor = laggingMonitor{}
	must.Return(r.Reconcile(t.Context(), cluster))(t)

	var budget policyv1.PodDisruptionBudget
	must.Succeed(t, r.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster), &budget))
	budget.UID = "budget" // the fake client sets none
	must.Succeed(t, r.Client.Update(t.Context(), &budget))

	start := time.Now()
	r.Monitor = laggingMonitor{start: start, lags: lags}
	for time.Since(start) < time.Minute {
		began := time.Now()
		result := must.Return(r.Reconcile(t.Context(), cluster))(t)
		got.longestReconcile = max(got.longestReconcile, time.Since(began))

		must.Succeed(t, r.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster), &budget))
		if got.closedAt == 0 && budget.Spec.MaxUnavailable.IntValue() == 0 {
			got.closedAt = time.Since(start)
		}
		if got.unsettledAt == 0 && !meta.IsStatusConditionTrue(cluster.Status.Conditions, v1beta1.ConditionSettled) {
			got.unsettledAt = time.Since(start)
		}
		<-time.After(max(result.RequeueAfter, time.Millisecond))
	}
	return got
}

func TestLagIsToleratedWithoutDelayingAReconcile(t *testing.T) {
	const (
		second = time.Second
		// check is more than one check of the servers takes.
		check = 2 * second
		// slack allows for the first check, the pause and the check that follow the end of a tolerance.
		slack = step.WhenBusy + 2*check
	)
	isAbout := func(got, want time.Duration) bool {
		return got == want || (want > 0 && want < got && got <= want+slack)
	}

	for name, tc := range map[string]struct {
		lags                  []lag
		unsettledAt, closedAt time.Duration
	}{
		"brief lag": {lags: []lag{{"demo-1", 0, 8 * second}}},
		"lasting lag": {
			lags:        []lag{{"demo-1", 0, time.Hour}},
			unsettledAt: pdb.LagTolerance, closedAt: pdb.LagTolerance,
		},
		"brief lag of one server after another": {
			lags:        []lag{{"demo-1", 0, 8 * second}, {"demo-2", 6 * second, 15 * second}},
			unsettledAt: pdb.LagTolerance,
		},
		"lasting lag of the second server": {
			lags:        []lag{{"demo-1", 0, 8 * second}, {"demo-2", 6 * second, time.Hour}},
			unsettledAt: pdb.LagTolerance, closedAt: 6*second + pdb.LagTolerance,
		},
	} {
		var got reaction
		synctest.Test(t, func(t *testing.T) { got = reactTo(t, tc.lags...) })

		if got.longestReconcile > check { // a revocation waits for the running reconcile
			t.Errorf("%s: a reconcile took %s, want at most %s", name, got.longestReconcile, check)
		}
		if !isAbout(got.unsettledAt, tc.unsettledAt) {
			t.Errorf("%s: not Settled after %s, want %s", name, got.unsettledAt, tc.unsettledAt)
		}
		if !isAbout(got.closedAt, tc.closedAt) {
			t.Errorf("%s: the budget closed after %s, want %s", name, got.closedAt, tc.closedAt)
		}
	}
}
