//go:build integration

package manager_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/kit/leader"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/link"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// shortLease is the lease duration of a busyReplica.
const shortLease = 8 * time.Second

// A busyReplica has a controller whose reconcile runs until it is cancelled.
type busyReplica struct {
	link   *link.Link
	acting atomic.Bool
	// ended receives the result of Start.
	ended chan error
}

// startBusyReplica calls onAct at the start of each reconcile.
func startBusyReplica(t *testing.T, namespace string, onAct func()) *busyReplica {
	t.Helper()
	r := &busyReplica{link: link.To(t, env.Start(t).Config, 0), ended: make(chan error, 1)}
	o := options(namespace)
	o.WatchNamespaces = []string{namespace}
	o.LeaseDuration = shortLease
	o.RenewDeadline = shortLease / 2
	o.RetryPeriod = shortLease / 16
	m := must.Return(manager.New(r.link.Config, o))(t)

	workers := o.Controller()
	workers.MaxConcurrentReconciles = 1
	workers.SkipNameValidation = new(true)
	act := reconcile.Func(func(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
		onAct()
		r.acting.Store(true)
		defer r.acting.Store(false)
		<-ctx.Done()
		return reconcile.Result{}, ctx.Err()
	})
	must.Succeed(t, fairqueue.ByNamespace(workers).Complete(builder.ControllerManagedBy(m).For(&corev1.ConfigMap{}), act))

	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		r.ended <- m.Start(t.Context())
	}()
	t.Cleanup(func() { <-stopped })

	gomega.NewWithT(t).Eventually(probe, waitTimeout).WithArguments(o, "/readyz").Should(gomega.Equal(200))
	return r
}

// startBusyPair returns a leader that is acting and its standby. The test fails if the standby joins in.
func startBusyPair(t *testing.T) (first, second *busyReplica) {
	t.Helper()
	e := env.Start(t)
	namespace := e.Namespace(t)
	must.Succeed(t, e.Client.Create(t.Context(), configMap(namespace, "work", "mine")))

	first = startBusyReplica(t, namespace, func() {})
	gomega.NewWithT(t).Eventually(first.acting.Load, waitTimeout).Should(gomega.BeTrue())
	second = startBusyReplica(t, namespace, func() {
		if first.acting.Load() {
			t.Error("both replicas act at once")
		}
	})
	return first, second
}

func TestLeaderPausesDuringAnOutageAndResumes(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	for name, begin := range map[string]func(*link.Link){"frozen": (*link.Link).Stall, "absent": (*link.Link).Cut} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := gomega.NewWithT(t)
			first, second := startBusyPair(t)

			begin(first.link)
			begin(second.link)
			g.Eventually(first.acting.Load, waitTimeout).Should(gomega.BeFalse())
			g.Consistently(first.acting.Load, shortLease).Should(gomega.BeFalse())

			// The standby returns first, and finds a Lease that has not been renewed for longer than its duration.
			second.link.Restore()
			g.Consistently(second.acting.Load, shortLease/4).Should(gomega.BeFalse())
			first.link.Restore()

			g.Eventually(first.acting.Load, waitTimeout).Should(gomega.BeTrue())
			g.Expect(second.acting.Load()).To(gomega.BeFalse())
			g.Expect(first.ended).NotTo(gomega.Receive())
			g.Expect(second.ended).NotTo(gomega.Receive())
		})
	}
}

func TestLeaderThatIsCutOffStopsBeforeTheStandbyActs(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := gomega.NewWithT(t)
	first, second := startBusyPair(t)

	first.link.Stall()
	g.Eventually(second.acting.Load, waitTimeout).Should(gomega.BeTrue())
	first.link.Restore()

	g.Eventually(first.ended, waitTimeout).Should(gomega.Receive(gomega.MatchError(leader.ErrReplaced)))
	g.Expect(first.acting.Load()).To(gomega.BeFalse())
	g.Expect(second.acting.Load()).To(gomega.BeTrue())
}
