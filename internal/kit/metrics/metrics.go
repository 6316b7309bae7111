// Package metrics exports conditions and blocking gates as Prometheus gauges. Every series has the labels kind,
// namespace and name. All other labels have low cardinality.
package metrics

import (
	"slices"
	"strconv"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/common"
)

// A Recorder exports the latest state of each object. There is one series per condition type, so a previous reason
// never leaves a stale series.
type Recorder struct {
	condition, pending, wait *prometheus.Desc
	gate                     map[Step]*prometheus.Desc

	mu      sync.Mutex
	objects map[object]*state
}

// A Step is an operation that gates can block.
type Step string

// Each Step has its own gate metric.
const (
	Rollout Step = "rollout"
	Drain   Step = "drain"
	Layout  Step = "layout"
)

type object struct {
	kind string
	types.NamespacedName
}

type conditionLabels struct{ conditionType, status, reason string }

type waitLabels struct{ operation, gate, needsUser string }

type state struct {
	waits map[waitLabels]bool
	// conditions has one entry per type, because a duplicate series would fail the scrape.
	conditions []conditionLabels
	rollout    bool
	pending    int
	// waitingFor has the sorted names of the blocking gates.
	waitingFor map[Step][]string
}

// New registers and returns a Recorder whose metric names start with prefix. It panics if they are already registered.
func New(registry prometheus.Registerer, prefix string) *Recorder {
	describe := func(name, help string, more ...string) *prometheus.Desc {
		return prometheus.NewDesc(prefix+"_"+name, help, append([]string{"kind", "namespace", "name"}, more...), nil)
	}
	r := &Recorder{
		condition: describe("condition",
			"Current status and reason of each condition type. The value is always 1.", "type", "status", "reason"),
		pending: describe("rollout_pending_servers", "Number of servers that still need a restart or replacement."),
		wait: describe("wait",
			"Entries of status.waits. The value is always 1.", "operation", "gate", "needs_user"),
		gate:    map[Step]*prometheus.Desc{},
		objects: map[object]*state{},
	}
	for step, what := range map[Step]string{Rollout: "a rollout", Drain: "a drain", Layout: "a layout change"} {
		r.gate[step] = describe(string(step)+"_gate", "1 for each gate that blocks "+what+".", "waiting_for")
	}
	registry.MustRegister(r)
	return r
}

// Conditions replaces the conditions of an object.
func (r *Recorder) Conditions(kind string, key types.NamespacedName, conditions []metav1.Condition) {
	labels := make([]conditionLabels, 0, len(conditions))
	for _, c := range conditions {
		labels = slices.DeleteFunc(labels, func(earlier conditionLabels) bool { return earlier.conditionType == c.Type })
		labels = append(labels, conditionLabels{c.Type, string(c.Status), c.Reason})
	}
	r.change(kind, key, func(s *state) { s.conditions = labels })
}

// Waits replaces the waits of an object.
func (r *Recorder) Waits(kind string, key types.NamespacedName, waits common.Waits) {
	labels := make(map[waitLabels]bool, len(waits))
	for _, w := range waits {
		labels[waitLabels{w.Operation, w.Gate, strconv.FormatBool(w.NeedsUser)}] = true
	}
	r.change(kind, key, func(s *state) { s.waits = labels })
}

// Rollout sets the number of servers pending in a rollout and its blocking gates. Like Gates, it reports whether the
// gates changed.
func (r *Recorder) Rollout(kind string, key types.NamespacedName, pending int, waitingFor ...string) (changed bool) {
	r.change(kind, key, func(s *state) { s.rollout, s.pending = true, pending })
	return r.Gates(kind, key, Rollout, waitingFor...)
}

// Gates sets the names of the gates that block step, ignoring empty names. It reports whether the set differs from the
// previous call, so that the caller can emit one event per change.
func (r *Recorder) Gates(kind string, key types.NamespacedName, step Step, waitingFor ...string) (changed bool) {
	names := slices.Compact(slices.Sorted(slices.Values(waitingFor))) // a duplicate series would fail the scrape
	names = slices.DeleteFunc(names, func(name string) bool { return name == "" })
	r.change(kind, key, func(s *state) {
		changed = !slices.Equal(s.waitingFor[step], names)
		s.waitingFor[step] = names
	})
	return changed
}

// Forget removes all state and series of a deleted object.
func (r *Recorder) Forget(kind string, key types.NamespacedName) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.objects, object{kind, key})
}

func (r *Recorder) change(kind string, key types.NamespacedName, apply func(*state)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	id := object{kind, key}
	if r.objects[id] == nil {
		r.objects[id] = &state{waitingFor: map[Step][]string{}}
	}
	apply(r.objects[id])
}

// Describe implements prometheus.Collector.
func (r *Recorder) Describe(descriptions chan<- *prometheus.Desc) {
	descriptions <- r.condition
	descriptions <- r.pending
	descriptions <- r.wait
	for _, gate := range r.gate {
		descriptions <- gate
	}
}

// Collect implements prometheus.Collector.
func (r *Recorder) Collect(found chan<- prometheus.Metric) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for o, s := range r.objects {
		gauge := func(description *prometheus.Desc, value float64, labels ...string) {
			labels = append([]string{o.kind, o.Namespace, o.Name}, labels...)
			found <- prometheus.MustNewConstMetric(description, prometheus.GaugeValue, value, labels...)
		}
		for _, condition := range s.conditions {
			gauge(r.condition, 1, condition.conditionType, condition.status, condition.reason)
		}
		for w := range s.waits {
			gauge(r.wait, 1, w.operation, w.gate, w.needsUser)
		}
		if s.rollout {
			gauge(r.pending, float64(s.pending))
		}
		for step, names := range s.waitingFor {
			for _, name := range names {
				gauge(r.gate[step], 1, name)
			}
		}
	}
}
