package resource_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/onsi/gomega"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// reconcileWithinAMinute runs work with the manager's deadline, and a client that respects that deadline.
func (f *fixture) reconcileWithinAMinute(
	work func(context.Context, *resource.Session) error,
) (reconcile.Result, error) {
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	f.run = func(ctx context.Context, s *resource.Session) error {
		s.Client = interceptor.NewClient(f.api.(client.WithWatch), interceptor.Funcs{SubResourceUpdate: updateInTime})
		return work(ctx, s)
	}
	return f.loop.Reconcile(ctx, reconcile.Request{NamespacedName: key})
}

func updateInTime(
	ctx context.Context, c client.Client, _ string, object client.Object, options ...client.SubResourceUpdateOption,
) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return c.Status().Update(ctx, object, options...)
}

func TestReconcileThatRunsOutOfTimeWritesItsStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gomega.NewWithT(t)
		f := newFixture(t)

		_, err := f.reconcileWithinAMinute(func(ctx context.Context, _ *resource.Session) error {
			<-ctx.Done()
			return ctx.Err()
		})

		g.Expect(err).To(gomega.MatchError(context.DeadlineExceeded))
		g.Expect(f.conditions()).To(gomega.Equal("Ready=False/Failed"))
		g.Expect(f.get().Status.Conditions[0].Message).To(gomega.ContainSubstring("ran out of time"))
	})
}

func TestReconcileThatAdvancedBeforeItsDeadlineContinuesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gomega.NewWithT(t)
		f := newFixture(t)

		result, err := f.reconcileWithinAMinute(func(ctx context.Context, s *resource.Session) error {
			s.Advance(resource.Progress{Work: "Copying", Unit: "parts", Done: 3, Total: 9})
			<-ctx.Done()
			return ctx.Err()
		})

		g.Expect(result.RequeueAfter, err).To(gomega.BeNumerically("~", time.Millisecond, time.Second))
		g.Expect(f.conditions()).To(gomega.Equal("Ready=False/InProgress"))
		g.Expect(f.get().Status.Conditions[0].Message).To(gomega.Equal("Copying: 3 of 9 parts are done."))
	})
}

func TestWorkThatAdvancesForHoursNeverNeedsTheUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gomega.NewWithT(t)
		f := newFixture(t)
		progress := resource.Progress{Work: "Copying", Unit: "parts", Total: 40}
		work := func(_ context.Context, s *resource.Session) error {
			for progress.Done < progress.Total {
				if err := s.CheckTurn(); err != nil {
					return err
				}
				<-time.After(6 * time.Second)
				progress.Done++
				s.Advance(progress)
			}
			return nil
		}

		const partsPerTurn = 2
		for done := partsPerTurn; done < progress.Total; done += partsPerTurn {
			f.clock.Step(9 * time.Minute)
			g.Expect(f.reconcileWithinAMinute(work)).Error().To(gomega.Succeed())
			g.Expect(f.conditions()).To(gomega.Equal("Ready=False/InProgress"))
			g.Expect(f.get().Status.Waits).To(gomega.ConsistOf(gomega.HaveField("Done", gomega.BeEquivalentTo(done))))
		}

		g.Expect(f.reconcileWithinAMinute(work)).Error().To(gomega.Succeed())
		g.Expect(f.conditions()).To(gomega.Equal("Ready=True/Synced"))
	})
}

func TestWorkThatRepeatsTheSamePartsNeedsTheUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gomega.NewWithT(t)
		f := newFixture(t)
		work := func(ctx context.Context, s *resource.Session) error {
			s.Advance(resource.Progress{Work: "Copying", Unit: "parts", Done: 3, Total: 9})
			<-ctx.Done()
			return ctx.Err()
		}

		for range 12 {
			g.Expect(f.reconcileWithinAMinute(work)).Error().To(gomega.Succeed())
			f.clock.Step(time.Minute)
		}

		g.Expect(f.conditions()).To(gomega.ContainSubstring("Stalled=True"))
	})
}

func TestTimeoutAfterFinishedWorkIsAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gomega.NewWithT(t)
		f := newFixture(t)

		_, err := f.reconcileWithinAMinute(func(ctx context.Context, s *resource.Session) error {
			s.Advance(resource.Progress{Work: "Copying", Unit: "parts", Done: 9, Total: 9})
			<-ctx.Done()
			return ctx.Err()
		})

		g.Expect(err).To(gomega.MatchError(context.DeadlineExceeded))
		g.Expect(f.conditions()).To(gomega.Equal("Ready=False/Failed"))
	})
}

func TestSlowReadsDoNotUseUpTheTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gomega.NewWithT(t)
		f := newFixture(t)

		_, err := f.reconcileWithinAMinute(func(_ context.Context, s *resource.Session) error {
			<-time.After(15 * time.Second)
			for done := range 5 {
				if err := s.CheckTurn(); err != nil {
					return err
				}
				<-time.After(time.Second)
				s.Advance(resource.Progress{Work: "Copying", Unit: "parts", Done: done + 1, Total: 5})
			}
			return nil
		})

		g.Expect(f.conditions(), err).To(gomega.Equal("Ready=True/Synced"))
	})
}
