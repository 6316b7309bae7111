package managed

import (
	"context"
	"slices"
	"sync"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// maxLanes is the number of full lanes that a controller's workers can serve at once.
const maxLanes = 48

// lanes limits concurrent reconciles per group of objects, so that one slow server cannot occupy every worker. An
// object that waits for its turn occupies no worker. It is enqueued again when its turn comes.
type lanes struct {
	// width is the number of concurrent reconciles in one lane.
	width int

	mu    sync.Mutex
	queue workqueue.TypedInterface[reconcile.Request]
	// byName has the requests of each lane in order of arrival. The first width of them may run.
	byName map[string][]reconcile.Request
}

// Start implements source.Source.
func (l *lanes) Start(_ context.Context, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue, l.byName = queue, map[string][]reconcile.Request{}
	return nil
}

// String names the source in the log.
func (l *lanes) String() string { return "lanes" }

// enter adds the request to a lane, unless it is already there, and reports whether it may run.
func (l *lanes) enter(name string, request reconcile.Request) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.byName[name], request) {
		l.byName[name] = append(l.byName[name], request)
	}
	return slices.Index(l.byName[name], request) < l.width
}

// leave removes the request from every lane except those in which it keeps waiting.
func (l *lanes) leave(request reconcile.Request, waiting []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, lane := range l.byName {
		i := slices.Index(lane, request)
		if i < 0 || slices.Contains(waiting, name) {
			continue
		}
		lane = slices.Delete(lane, i, i+1)
		if l.byName[name] = lane; len(lane) == 0 {
			delete(l.byName, name)
		} else if i < l.width && len(lane) >= l.width {
			l.queue.Add(lane[l.width-1])
		}
	}
}
