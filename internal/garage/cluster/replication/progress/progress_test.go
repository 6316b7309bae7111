package progress

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

type workers = []adminapi.Worker

func busy(length uint64, others ...adminapi.Worker) workers {
	resync := adminapi.Worker{Name: adminapi.ResyncWorker + "1", State: adminapi.WorkerBusy}
	resync.QueueLength = fact.Known(length)
	return append(workers{resync, {Name: "object" + adminapi.SyncWorker, State: adminapi.WorkerIdle}}, others...)
}

func idle(length, failed uint64, others ...adminapi.Worker) workers {
	all := busy(length, others...)
	all[0].State = adminapi.WorkerIdle
	all[0].PersistentErrors = fact.Known(failed)
	return all
}

type run struct {
	Meter
	source adminapi.NodeID
	now    time.Time
	status v1beta2.Progress
}

// after returns the state, the remaining blocks and the time left. A node with 900 errors is failing.
func (r *run) after(elapsed time.Duration, nodes ...workers) string {
	work := Work{Source: r.source}
	for i, node := range nodes {
		failing := node != nil && node[0].PersistentErrors == fact.Known[uint64](900)
		work.Nodes = append(work.Nodes, Node{ID: adminapi.NodeID(fmt.Sprint(i)), Workers: node, Failing: failing})
	}
	r.now = r.now.Add(elapsed)
	r.status = r.Update(work, r.status, r.now)
	text := fmt.Sprint(r.status.State, " ", r.status.RemainingBlocks)
	if end := r.status.EstimatedEnd; end != nil {
		text += " " + end.Sub(r.now).String()
	}
	return text
}

func TestEstimateOfOneNode(t *testing.T) {
	name, _ := adminapi.RepairBlocks.Worker()
	done := adminapi.Worker{Name: name, State: adminapi.WorkerDone}
	running := adminapi.Worker{Name: name}
	buffer := adminapi.Worker{Name: adminapi.ResyncBuffer, QueueLength: fact.Known[uint64](4000)}
	writes := adminapi.Worker{Name: adminapi.ResyncBuffer, QueueLength: fact.Known[uint64](20)}

	for name, c := range map[string]struct {
		minutes []workers
		want    string
	}{
		"one sample":         {minutes: []workers{busy(900)}, want: "Unknown 900"},
		"steady":             {minutes: []workers{busy(900), busy(800)}, want: "Progressing 800 8m0s"},
		"almost done":        {minutes: []workers{busy(900), busy(1)}, want: "Progressing 1 2m0s"},
		"stuck":              {minutes: []workers{busy(900), busy(900)}, want: "NoProgress 900"},
		"growing":            {minutes: []workers{busy(900), busy(950)}, want: "NoProgress 950"},
		"crawling":           {minutes: []workers{busy(1e9 + 1), busy(1e9)}, want: "NoProgress 1000000000"},
		"level under writes": {minutes: []workers{busy(900), busy(930), busy(880), busy(897)}, want: "Unknown 897"},
		"slow but steady": {
			minutes: []workers{busy(905), busy(904), busy(903), busy(902), busy(901), busy(900)},
			want:    "Progressing 900 15h0m0s",
		},
		"failing":   {minutes: []workers{idle(900, 900)}, want: "NoProgress 900"},
		"some fail": {minutes: []workers{idle(3000, 900)}, want: "NoProgress 3000"},
		"under load": {
			minutes: []workers{busy(900), busy(3900, done, writes), busy(3900, done, writes), busy(3800, done, writes)},
			want:    "Progressing 800 8m0s",
		},
		"not due": {minutes: []workers{idle(900, 0), idle(900, 0)}, want: "Delayed 900"},
		"silent":  {minutes: []workers{busy(900), busy(800), nil, nil}, want: "Unknown 800"},
		"copies first": {
			minutes: []workers{
				busy(900), busy(2000, done, buffer), busy(3000, done, buffer), busy(3890, done), busy(3790, done),
			},
			want: "Progressing 800 8m0s",
		},
		"checks follow": {
			minutes: []workers{busy(900), busy(3900, done), busy(3900, done), busy(2000, done)},
			want:    "Unknown 2000",
		},
		"checks first": {
			minutes: []workers{idle(900, 0), busy(1200, done), idle(900, 0, done), busy(800, done)},
			want:    "Progressing 800 8m0s",
		},
		"lost disk": {
			minutes: []workers{idle(200, 0), busy(300, running), busy(900, done), busy(800, done)},
			want:    "Progressing 800 8m0s",
		},
	} {
		r := run{}
		got := ""
		for _, node := range c.minutes {
			got = r.after(time.Minute, node)
		}

		if got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestEstimateOfCluster(t *testing.T) {
	var r run
	expect := func(got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}

	r.after(time.Minute, busy(900), busy(110), idle(0, 0))
	expect(r.after(59*time.Second, busy(810), busy(101), idle(0, 0)), "Unknown 1010")
	expect(r.after(time.Second, busy(800), busy(100), idle(0, 0)), "Progressing 900 10m0s")
	expect(fmt.Sprint(r.status.BlocksPerMinute), "110")

	r.Meter = Meter{}
	expect(r.after(time.Minute, nil), "Unknown 900")
	expect(r.after(time.Minute, busy(1800), busy(1800)), "Unknown 900")
	expect(r.after(time.Minute, busy(1700), busy(1800)), "NoProgress 800")
	expect(fmt.Sprint(r.status.DoneBlocks), "210")
	expect(r.after(time.Second), " 0")

	expect(r.after(time.Minute, idle(0, 0), idle(1, 1), idle(0, 0)), "Delayed 1")
	r.after(time.Second, idle(0, 0), idle(1, 1), idle(0, 0))
	expect(r.after(time.Minute, busy(9000), idle(1, 1), busy(500)), "Unknown 9501")
	expect(r.after(time.Minute, busy(8000), idle(1, 1), busy(510)), "Progressing 8511 8m0s")
	expect(r.after(time.Minute, busy(7000), idle(1e5, 0)), "Progressing 107000 7m0s")

	r = run{source: "1"}
	r.after(time.Minute, busy(400), busy(910))
	expect(r.after(time.Minute, busy(300), busy(900)), "Progressing 300 3m0s")
	r.after(time.Minute, idle(7, 0), busy(800))
	expect(r.after(time.Minute, idle(7, 0), busy(600)), "Progressing 600 3m0s")
}
