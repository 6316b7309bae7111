// Package metrics exports conditions and waits as Prometheus gauges. Every series has the labels kind,
// namespace and name. All other labels have low cardinality.
package metrics

import (
	"cmp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/common"
)

// A Recorder exports the latest state of each object. There is one series per condition type, so a previous reason
// never leaves a stale series.
type Recorder struct {
	condition, pending, wait, remaining, end *prometheus.Desc
	verificationResult, verifiedAt, recovery *prometheus.Desc
	overdue, lost                            *prometheus.Desc

	mu      sync.Mutex
	objects map[object]*state
}

type object struct {
	kind string
	types.NamespacedName
}

type conditionLabels struct{ conditionType, status, reason string }

type waitLabels struct{ operation, gate, needsUser string }

type recoveryLabels struct{ member, action string }

type state struct {
	waits map[waitLabels]bool
	// conditions has one entry per type, because a duplicate series would fail the scrape.
	conditions    []conditionLabels
	rollout       bool
	pending       int
	remaining     int64
	end           *metav1.Time
	verifications []common.MemberVerification
	overdueAt     time.Time
	recoveries    map[recoveryLabels]int64
	lost          map[string]string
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
		remaining: describe("progress_remaining_blocks", "Number of blocks that an operation has yet to copy or check."),
		end:       describe("progress_estimated_end_timestamp_seconds", "When those blocks are done at the measured rate."),
		verificationResult: describe("verification_result",
			"Result of each member's last verification. The value is always 1.", "member", "result"),
		verifiedAt: describe("verification_timestamp_seconds", "When each member's last verification ended.", "member"),
		overdue:    describe("verification_overdue_timestamp_seconds", "When the scheduled verification is overdue."),
		recovery: describe("automatic_recovery_timestamp_seconds",
			"When the operator last requested an action for a member on its own.", "member", "action"),
		lost: describe("lost_data",
			"What existed only on a member's lost disk, until that is accepted. The value is always 1.", "member", "data"),
		objects: map[object]*state{},
	}

	registry.MustRegister(r)
	return r
}

// Conditions replaces the conditions of an object.
func (r *Recorder) Conditions(kind string, key types.NamespacedName, conditions []metav1.Condition) {
	labels := make([]conditionLabels, 0, len(conditions))
	for _, c := range conditions {
		labels = slices.DeleteFunc(labels, func(earlier conditionLabels) bool { return earlier.conditionType == c.Type })
		labels = append(labels, conditionLabels{conditionType: c.Type, status: string(c.Status), reason: c.Reason})
	}
	r.change(kind, key, func(s *state) { s.conditions = labels })
}

// Waits replaces the waits of an object.
func (r *Recorder) Waits(kind string, key types.NamespacedName, waits common.Waits) {
	labels := make(map[waitLabels]bool, len(waits))
	for _, w := range waits {
		labels[waitLabels{operation: w.Operation, gate: w.Gate, needsUser: strconv.FormatBool(w.NeedsUser)}] = true
	}
	r.change(kind, key, func(s *state) { s.waits = labels })
}

// Rollout sets the number of servers pending in a rollout.
func (r *Recorder) Rollout(kind string, key types.NamespacedName, pending int) {
	r.change(kind, key, func(s *state) {
		s.rollout = true
		s.pending = pending
	})
}

// Progress sets the remaining blocks and their estimated end. Zero and nil remove the series.
func (r *Recorder) Progress(kind string, key types.NamespacedName, remaining int64, end *metav1.Time) {
	r.change(kind, key, func(s *state) {
		s.remaining = remaining
		s.end = end.DeepCopy()
	})
}

// Verification replaces the verification results of an object's members. A member without one is Pending.
func (r *Recorder) Verification(kind string, key types.NamespacedName, status common.VerificationStatus) {
	r.change(kind, key, func(s *state) { s.verifications = status.DeepCopy().Members })
}

// VerificationOverdue sets the time from which an object's verification is overdue. Zero removes the series.
func (r *Recorder) VerificationOverdue(kind string, key types.NamespacedName, at time.Time) {
	r.change(kind, key, func(s *state) { s.overdueAt = at })
}

// Recovery replaces the automatic actions of an object. Each member has one series for each kind of action.
func (r *Recorder) Recovery(kind string, key types.NamespacedName, status common.AutomaticRecoveryStatus) {
	latest := map[recoveryLabels]int64{}
	for _, action := range status.Actions {
		if action.RequestedAt != nil {
			latest[recoveryLabels{member: action.Member, action: string(action.Action)}] = action.RequestedAt.Unix()
		}
	}
	r.change(kind, key, func(s *state) { s.recoveries = latest })
}

// Lost replaces the description of what each member of an object has lost with its disk.
func (r *Recorder) Lost(kind string, key types.NamespacedName, byMember map[string]string) {
	r.change(kind, key, func(s *state) { s.lost = byMember })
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
		r.objects[id] = &state{}
	}
	apply(r.objects[id])
}

// Describe implements prometheus.Collector.
func (r *Recorder) Describe(descriptions chan<- *prometheus.Desc) {
	descriptions <- r.condition
	descriptions <- r.pending
	descriptions <- r.wait
	descriptions <- r.remaining
	descriptions <- r.end
	descriptions <- r.verificationResult
	descriptions <- r.verifiedAt
	descriptions <- r.overdue
	descriptions <- r.recovery
	descriptions <- r.lost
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
		if s.remaining > 0 {
			gauge(r.remaining, float64(s.remaining))
		}
		if s.end != nil {
			gauge(r.end, float64(s.end.Unix()))
		}

		for _, member := range s.verifications {
			gauge(r.verificationResult, 1, member.Name, cmp.Or(string(member.Result), "Pending"))
			if member.VerifiedAt != nil {
				gauge(r.verifiedAt, float64(member.VerifiedAt.Unix()), member.Name)
			}
		}
		if !s.overdueAt.IsZero() {
			gauge(r.overdue, float64(s.overdueAt.Unix()))
		}

		for labels, at := range s.recoveries {
			gauge(r.recovery, float64(at), labels.member, labels.action)
		}

		for member, data := range s.lost {
			gauge(r.lost, 1, member, data)
		}

		if s.rollout {
			gauge(r.pending, float64(s.pending))
		}
	}
}
