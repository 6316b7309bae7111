package garagelab

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

// LateRows bounds how long a source keeps rows: Garage looks every ten minutes for those that come to it late. What a drain, or the way
// back from one, copies in a story takes less.
const LateRows = 13 * time.Minute

// Drain is what was seen of a drain from outside.
type Drain struct {
	// Phases are in the order in which they began.
	Phases []Phase
	// Said is the journal as it was last, with which the proof was complete or called off.
	Said v1beta2.StorageDrain
}

// A Phase is the time in which the status names one step.
type Phase struct {
	Step       string
	Begin, End time.Time
	// Acknowledged is how many writes were acknowledged in it.
	Acknowledged uint64

	before uint64
}

// Steps are the names of the phases.
func (d Drain) Steps() []string {
	var steps []string
	for _, phase := range d.Phases {
		steps = append(steps, phase.Step)
	}
	return steps
}

// Copied is when the last of the other nodes had its first repair behind it.
func (d Drain) Copied() time.Time {
	var last time.Time
	for _, repair := range d.Said.Copies {
		if repair.DoneAt != nil && repair.DoneAt.After(last) {
			last = repair.DoneAt.Time
		}
	}
	return last
}

// WatchDrain watches until the returned function is called. No drain may be under way when it begins.
func (s *Story) WatchDrain(book *ledger.Client) func() Drain {
	s.Helper()
	ctx, stop := context.WithCancel(s.Context())
	clusters, err := s.Client.Watch(ctx, &v1beta2.GarageClusterList{}, client.InNamespace(s.Namespace))
	s.Must(err)
	var (
		seen Drain
		done sync.WaitGroup
	)
	done.Go(func() {
		for event := range clusters.ResultChan() {
			if cluster, is := event.Object.(*v1beta2.GarageCluster); is {
				seen.see(cluster.Status.StorageDrain, time.Now(), func() uint64 {
					report, err := book.Report(s.Context())
					if err != nil {
						s.Errorf("what was acknowledged in step %s is not known: %v", cluster.Status.StorageDrain.Step, err)
					}
					return report.Acknowledged
				})
			}
		}
	})
	return func() Drain {
		stop()
		done.Wait()
		return seen
	}
}

// see takes up what the status says now. Once the proof is complete no phase begins: what is not seen any more of a node that goes is
// none.
func (d *Drain) see(said v1beta2.StorageDrain, now time.Time, acknowledged func() uint64) {
	last := len(d.Phases) - 1
	if said.Step != "" {
		d.Said = said
	}
	open := last >= 0 && d.Phases[last].End.IsZero()
	if said.CompletedAt != nil || open && d.Phases[last].Step == said.Step || !open && said.Step == "" {
		return
	}
	count := acknowledged()
	if open {
		d.Phases[last].End, d.Phases[last].Acknowledged = now, count-d.Phases[last].before
	}
	if said.Step != "" {
		d.Phases = append(d.Phases, Phase{Step: said.Step, Begin: now, before: count})
	}
}

// Draining is an expectation of UntilGarage: a node is being taken away, and that is at the step.
func Draining(node, step string) func(*v1beta2.GarageCluster) (bool, string) {
	return func(cluster *v1beta2.GarageCluster) (bool, string) {
		said := cluster.Status.StorageDrain
		return said.GarageNodeName == node && said.Step == step, Summary(cluster)
	}
}

// Says is an expectation of UntilGarage: a condition has the reason, of the present spec.
func Says(kind, reason string) func(*v1beta2.GarageCluster) (bool, string) {
	return func(cluster *v1beta2.GarageCluster) (bool, string) {
		c := meta.FindStatusCondition(cluster.Status.Conditions, kind)
		return c != nil && c.ObservedGeneration == cluster.Generation && c.Reason == reason, Summary(cluster)
	}
}
