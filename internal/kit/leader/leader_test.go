package leader

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/onsi/gomega"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

const validity = 10 * time.Second

// fakeLease is a Lease whose requests take latency, and then return err.
type fakeLease struct {
	resourcelock.Interface
	holder  string
	latency time.Duration
	err     error
}

func (*fakeLease) Identity() string { return "this" }

func (f *fakeLease) Get(context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	return &resourcelock.LeaderElectionRecord{HolderIdentity: f.holder}, []byte(f.holder), f.err
}

func (f *fakeLease) Update(context.Context, resourcelock.LeaderElectionRecord) error {
	<-time.After(f.latency)
	return f.err
}

func newLock(lease *fakeLease) *lock {
	return &lock{Interface: lease, tenure: NewTenure(), validity: validity, onReplaced: func() {}}
}

func renew(t *testing.T, l *lock) {
	t.Helper()
	if err := l.Update(t.Context(), resourcelock.LeaderElectionRecord{}); err != nil {
		t.Fatal(err)
	}
}

func TestTermCountsFromTheRequestAndNotFromItsReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gomega.NewWithT(t)
		l := newLock(&fakeLease{latency: 4 * time.Second})
		sent := time.Now()
		renew(t, l)

		completed := Act(l.tenure.Context(), func(ctx context.Context) { <-ctx.Done() })

		g.Expect(completed).To(gomega.BeFalse())
		g.Expect(time.Since(sent)).To(gomega.Equal(validity))
	})
}

func TestPausedReconcileIsQueuedAgainAfterTheNextRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gomega.NewWithT(t)
		l := newLock(&fakeLease{})
		calls := 0
		r := only[reconcile.Request](reconcile.Func(func(context.Context, reconcile.Request) (reconcile.Result, error) {
			calls++
			return reconcile.Result{}, nil
		}))
		renew(t, l)
		<-time.After(validity)
		paused := time.Now()
		time.AfterFunc(time.Minute, func() { l.tenure.extend(time.Now().Add(validity)) })

		g.Expect(r.Reconcile(l.tenure.Context(), reconcile.Request{})).NotTo(gomega.BeZero())
		g.Expect(time.Since(paused)).To(gomega.Equal(time.Minute))
		g.Expect(calls).To(gomega.BeZero())

		g.Expect(r.Reconcile(l.tenure.Context(), reconcile.Request{})).To(gomega.BeZero())
		g.Expect(calls).To(gomega.Equal(1))
	})
}

func TestAnotherHolderEndsTheTermAtOnce(t *testing.T) {
	g := gomega.NewWithT(t)
	l := newLock(&fakeLease{holder: "another"})
	renew(t, l)
	term, _ := l.tenure.current()

	_, _, err := l.Get(t.Context())

	g.Expect(err).To(gomega.MatchError(ErrReplaced))
	g.Expect(term.Done()).To(gomega.BeClosed())
}

func TestReplacedLeaderDoesNotRenewOverItsSuccessor(t *testing.T) {
	g := gomega.NewWithT(t)
	l := newLock(&fakeLease{holder: "another"})
	renew(t, l)
	_, _, _ = l.Get(t.Context())

	g.Expect(l.Update(t.Context(), resourcelock.LeaderElectionRecord{})).To(gomega.MatchError(ErrReplaced))
	term, _ := l.tenure.current()
	g.Expect(term).To(gomega.BeNil())
}

func TestWaitingStartsAgainAfterAPauseButNotAfterARenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gomega.NewWithT(t)
		l := newLock(&fakeLease{})
		start := time.Now()
		waited := func() (elapsed time.Duration) {
			renew(t, l)
			Act(l.tenure.Context(), func(ctx context.Context) { elapsed = time.Since(Since(ctx, start)) })
			return elapsed
		}
		g.Expect(waited()).To(gomega.BeZero())

		<-time.After(validity / 2)
		g.Expect(waited()).To(gomega.Equal(validity / 2))

		<-time.After(time.Hour)
		g.Expect(waited()).To(gomega.BeZero())
		g.Expect(Since(t.Context(), start)).To(gomega.Equal(start), "without leader election")
	})
}

func TestStandbySeesARenewalAfterAnOutage(t *testing.T) {
	g := gomega.NewWithT(t)
	lease := &fakeLease{holder: "another"}
	l := newLock(lease)
	read := func() string {
		_, raw, _ := l.Get(t.Context())
		return string(raw)
	}
	before := read()
	g.Expect(read()).To(gomega.Equal(before), "a dead leader's Lease must expire")

	lease.err = errors.New("timeout")
	read()
	lease.err = nil

	g.Expect(read()).NotTo(gomega.Equal(before))
}
