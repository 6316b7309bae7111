package verify

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	k8sevents "k8s.io/client-go/tools/events"
	testclock "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

const mebibyte = 1 << 20

// A fixture has the servers a and b on one Kubernetes node, and c on another.
type fixture struct {
	*gomega.WithT
	t      *testing.T
	snap   observe.Snapshot
	clock  *testclock.FakePassiveClock
	memory *Memory

	// state is that of every scan. searchState, if set, is that of the comparisons instead.
	state       agent.State
	searchState *agent.State

	mu sync.Mutex
	// running has the scan of each server.
	running map[string]scrub.Request
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{WithT: gomega.NewWithT(t), t: t, memory: &Memory{}, running: map[string]scrub.Request{}}
	f.state.Progress = scrub.Progress{Done: 45, Total: 100}
	f.clock = testclock.NewFakePassiveClock(time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC))
	f.snap.Cluster = &v1beta1.NatsCluster{Spec: v1beta1.NatsClusterSpec{JetStream: &v1beta1.JetStream{}}}
	f.snap.Servers = fact.Known(observe.Servers{serverOn("a", "one"), serverOn("b", "one"), serverOn("c", "two")})
	return f
}

func serverOn(name, node string) observe.Server {
	pod := &corev1.Pod{Spec: corev1.PodSpec{NodeName: node}}
	pod.UID = types.UID(name)
	pod.OwnerReferences = []metav1.OwnerReference{{Controller: new(true)}}
	pod.Spec.Containers = []corev1.Container{{Name: agent.Command, Image: "i"}}
	pod.Status.PodIP = name
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{
		{Name: observe.Container, Ready: true, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
	}
	return observe.Server{Name: name, StatefulSet: &appsv1.StatefulSet{}, Pod: pod}
}

// RoundTrip stands in for the sidecars.
func (f *fixture) RoundTrip(request *http.Request) (*http.Response, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	server := request.URL.Hostname()
	switch request.Method {
	case http.MethodDelete:
		delete(f.running, server)
	case http.MethodPut:
		var scan scrub.Request
		if err := json.NewDecoder(request.Body).Decode(&scan); err != nil {
			return nil, err
		}
		f.running[server] = scan
	}

	state := f.state
	if f.searchState != nil && request.URL.Path == string(agent.Comparison) {
		state = *f.searchState
	}

	response := httptest.NewRecorder()
	err := json.NewEncoder(response).Encode(state)
	return response.Result(), err
}

// reconcile runs the step often enough to start any scan, and returns its last result.
func (f *fixture) reconcile() (result Result) {
	status := &f.snap.Cluster.Status
	for range 2 {
		f.clock.SetTime(f.clock.Now().Add(time.Minute))
		env := step.Env{Clock: f.clock, Events: events.Recorder{Events: &k8sevents.FakeRecorder{}}}
		actor := Actor{Env: env, Memory: f.memory, Tracker: &damage.Tracker{}, Transport: f}
		result = actor.Run(f.t.Context(), f.snap, status.DamagedStreams)
		status.Verification = result.Status
		status.Examination = result.Examination
	}
	return result
}

func (f *fixture) scanned() []string { return slices.Sorted(maps.Keys(f.running)) }

func (f *fixture) requestForRemoval(servers ...string) {
	scans := &f.snap.Cluster.Status.RemovalScans
	scans.Servers = nil
	for _, name := range servers {
		scans.Servers = append(scans.Servers, v1beta1.RemovalScan{Name: name, Since: metav1.NewTime(f.clock.Now())})
	}
}

func TestRequestedVerificationsShareOneRatePerNode(t *testing.T) {
	f := newFixture(t)
	f.snap.Cluster.Annotations = map[string]string{common.AnnotationVerify: "1"}

	f.reconcile()

	f.Expect(f.running).To(gomega.HaveKeyWithValue("a", gomega.HaveField("BytesPerSecond", int64(16*mebibyte))))
	f.Expect(f.running).To(gomega.HaveKeyWithValue("b", gomega.HaveField("BytesPerSecond", int64(16*mebibyte))))
	f.Expect(f.running).To(gomega.HaveKeyWithValue("c", gomega.HaveField("BytesPerSecond", int64(32*mebibyte))))

	f.snap.Cluster.Annotations = nil
	f.reconcile()
	f.Expect(f.scanned()).To(gomega.BeEmpty())
}

func TestScheduledVerificationTakesOneServerAndYieldsToARemoval(t *testing.T) {
	f := newFixture(t)
	f.reconcile()
	f.clock.SetTime(f.clock.Now().Add(v1beta1.DefaultVerificationInterval))

	f.reconcile()
	f.Expect(f.scanned()).To(gomega.Equal([]string{"a"}))

	f.requestForRemoval("b", "c")
	f.reconcile()
	f.Expect(f.scanned()).To(gomega.Equal([]string{"b", "c"}))

	f.requestForRemoval()
	f.reconcile()
	f.Expect(f.scanned()).To(gomega.Equal([]string{"a"}))
}

func TestScansOfARemovalSurviveARestartAndARepair(t *testing.T) {
	f := newFixture(t)
	f.requestForRemoval("a", "c")
	f.reconcile()
	before := maps.Clone(f.running)
	f.Expect(before).To(gomega.HaveLen(2))

	f.memory = &Memory{}
	f.reconcile()
	f.Expect(f.running).To(gomega.Equal(before))

	f.snap.Cluster.Status.Repair = &v1beta1.RepairStatus{Server: "b", Groups: make([]v1beta1.RepairedGroup, 1)}
	f.reconcile()
	f.Expect(f.running).To(gomega.Equal(before))
}

func TestLaterRequestDiscardsNoProgress(t *testing.T) {
	f := newFixture(t)
	f.requestForRemoval("a")
	f.reconcile()
	id := f.running["a"].ID

	f.snap.Cluster.Annotations = map[string]string{common.AnnotationVerify: "1"}
	f.reconcile()
	f.Expect(f.running).To(gomega.HaveKeyWithValue("a", gomega.HaveField("ID", id)))

	f.snap.Cluster.Annotations = nil
	f.reconcile()
	f.Expect(f.running).To(gomega.HaveKeyWithValue("a", gomega.HaveField("ID", id)))
}

func TestScanIsRepeatedAfterItsContainerRestarts(t *testing.T) {
	f := newFixture(t)
	f.requestForRemoval("a")
	f.reconcile()
	id := f.running["a"].ID

	f.snap.Known().Get("a").Pod.Status.ContainerStatuses[0].RestartCount++
	f.reconcile()

	f.Expect(f.running).To(gomega.HaveKeyWithValue("a", gomega.Not(gomega.HaveField("ID", id))))
}

func TestResultIsDatedByTheEndOfItsScan(t *testing.T) {
	f := newFixture(t)
	f.requestForRemoval("a")
	f.reconcile()

	f.state = agent.State{Report: &scrub.Report{}, Age: MaxAge}
	record := verification.Of(f.reconcile().Status, "a")
	f.Expect(record.Result).To(gomega.BeEmpty())
	f.Expect(f.scanned()).To(gomega.BeEmpty())

	f.clock.SetTime(f.clock.Now().Add(2 * time.Hour))
	f.state.Age = time.Hour
	record = verification.Of(f.reconcile().Status, "a")
	f.Expect(record.Result).To(gomega.Equal(common.Verified))
	f.Expect(f.clock.Since(record.VerifiedAt.Time)).To(gomega.BeNumerically(">=", time.Hour))
}

func TestExaminationStartsAgainOnlyForItsOwnServers(t *testing.T) {
	f := newFixture(t)
	id := settled.Group{Stream: "orders"}
	f.snap.Settled.Replicas = map[settled.Group]replicas.Group{id: {Size: 2, Replicas: []replicas.Replica{
		{Server: "a", State: replicas.Current}, {Server: "b", State: replicas.Current},
	}}}
	entry := v1beta1.DamagedStream{
		GroupReference: id, Reason: v1beta1.ReasonFilesDamaged, Damaged: []string{"a"}, Intact: []string{"b"},
	}
	f.snap.Cluster.Status.DamagedStreams = []v1beta1.DamagedStream{entry}
	f.Expect(damage.NeedsExamination(f.snap, entry)).To(gomega.BeTrue())

	f.Expect(f.reconcile().ExaminedShare).To(gomega.HavePrefix("40%"))
	before := maps.Clone(f.running)
	f.Expect(before).To(gomega.HaveLen(2))

	f.memory = &Memory{}
	f.snap.Known().Get("c").Pod.UID = "new"
	f.reconcile()
	f.Expect(f.running).To(gomega.Equal(before))

	f.snap.Known().Get("b").Pod.UID = "new"
	f.reconcile()
	f.Expect(f.running["a"].ID).NotTo(gomega.Equal(before["a"].ID))
}
