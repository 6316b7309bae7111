package observe

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
)

func TestSlowCountIsAnEstimateAndNeverOverlaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			counter  Counter
			process  Process
			requests atomic.Uint64
		)
		countFor := func(duration time.Duration) error {
			_, err := counter.Count(t.Context(), process, func(ctx context.Context) (Statistics, error) {
				return Statistics{Value: adminapi.NodeStatistics{
					Tables: fact.Known(map[string]adminapi.TableStatistics{"object": {Items: requests.Add(1)}}),
					Blocks: fact.Known(adminapi.BlockStatistics{}),
				}}, sleep.For(ctx, duration)
			})
			return err
		}

		g := gomega.NewWithT(t)
		g.Expect(countFor(time.Second)).To(gomega.Succeed())
		for range 3 { // it starts, runs and rests
			g.Expect(countFor(50 * time.Minute)).To(gomega.MatchError(ErrSlowCount))
			g.Expect(requests.Load()).To(gomega.BeEquivalentTo(2))
			<-time.After(40 * time.Minute)
		}

		g.Expect(counter.Size()).To(gomega.Equal(fact.Known(Size{Rows: 2})))
		g.Expect(countFor(time.Second)).To(gomega.Succeed())

		g.Expect(countFor(time.Hour)).To(gomega.MatchError(ErrSlowCount))
		process.Restarts++
		g.Expect(countFor(time.Second)).To(gomega.Succeed())
	})
}

func TestNodeWithEmptyTablesMayCountItsBlocksSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		request := func(ctx context.Context) (Statistics, error) {
			return Statistics{Value: adminapi.NodeStatistics{
				Tables: fact.Known(map[string]adminapi.TableStatistics{"object": {}}),
				Blocks: fact.Known(adminapi.BlockStatistics{RCEntries: 1e8}),
			}}, sleep.For(ctx, 5*time.Minute)
		}

		var counter Counter
		g := gomega.NewWithT(t)
		g.Expect(counter.Count(t.Context(), Process{}, request)).Error().To(gomega.MatchError(ErrSlowCount))
		<-time.After(5 * time.Minute)
		g.Expect(counter.Count(t.Context(), Process{}, request)).NotTo(gomega.BeZero())
	})
}
