//go:build integration

package rookosd

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"github.com/prometheus/client_golang/prometheus"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/transport"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/controller"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/jobs"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/cephfake"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/rookfixture"
)

func TestMain(m *testing.M) { env.Main(m) }

const (
	// encryptedOSD has a DB volume. The other two OSDs are raw.
	encryptedOSD = 2
	maxSteps     = 200
)

var (
	setupOnce sync.Once
	shipped   *rest.Config
)

// A fixture is a CephCluster with three OSDs on one node. Tests alternate between one reconcile and one step of the
// fakes, on a fake clock, so nothing depends on timing.
type fixture struct {
	env.Fixture
	// name is the name of both the namespace and the node.
	name       string
	cluster    *unstructured.Unstructured
	clock      *clocktesting.FakeClock
	registry   *prometheus.Registry
	reconciler *controller.Reconciler
	requests   env.Requests
	// events has entries of the form "Kind Reason note".
	events []string
	// afterReconcile, if set, runs after each reconcile. Reconcile errors are then tolerated.
	afterReconcile func()

	mu        sync.Mutex // guards the fakes while a manager runs
	ceph      cephfake.Cluster
	inventory disks.Inventory
	commands  []string
	prepared  []agent.PrepareRequest
	// stallDrain keeps PGs on an out OSD, and stallPods keeps the Pods of a stopped Deployment.
	stallDrain, stallPods bool
	// diskHangs makes the agent's commands time out. dead has the UUIDs of the OSDs that cannot start.
	diskHangs bool
	dead      []string
	// keyKept is true while Ceph has a copy of a dm-crypt key.
	keyKept bool
	// nodeOff makes every command on the node fail.
	nodeOff bool
	// labels has the OSD UUIDs on any used disk, and wiped has the serial number of each wipe.
	labels, wiped []string
}

func install(t *testing.T, e *env.Env) {
	t.Helper()
	g := env.NewGomega(t, 2*time.Minute)

	g.Expect(e.Client.Create(t.Context(), rookfixture.CRD())).To(gomega.Succeed())
	shipped = e.ControllerUser(t, env.Release{Chart: "holdfast-rook"})
	c, err := client.New(shipped, client.Options{})
	g.Expect(err).NotTo(gomega.HaveOccurred())

	g.Eventually(func() error { return c.List(t.Context(), &corev1.NodeList{}) }).Should(gomega.Succeed())
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	t.Parallel()

	e := env.Start(t)
	setupOnce.Do(func() { install(t, e) })
	f := &fixture{
		Fixture: env.NewFixture(t, 2*time.Minute),
		clock:   clocktesting.NewFakeClock(time.Now()), ceph: cephfake.Cluster{FSID: "fsid"},
	}
	f.name = f.Namespace
	f.Patch(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: f.name}}, `{"metadata":{"labels":null}}`)
	f.Must(f.Client.Create(t.Context(), &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: f.name, Labels: map[string]string{corev1.LabelHostname: "host-" + f.name}},
	}))
	f.cluster = env.Decode(t, []byte("apiVersion: ceph.rook.io/v1\nkind: CephCluster\nmetadata: {name: ceph}\n"+
		"spec: {storage: {useAllNodes: true, deviceFilter: ^sd}}"))[0]

	f.cluster.SetNamespace(f.name)
	f.Eventually(func() error { return f.Client.Create(t.Context(), f.cluster) }).Should(gomega.Succeed())

	for id := range f.ceph.OSDs {
		f.addOSD(id)
	}
	f.restart(f.requests.Through)
	return f
}

func (f *fixture) addOSD(id int) {
	uuid := fmt.Sprint("old-uuid-", id)
	disk := blankDisk(fmt.Sprint("sd", id), id)
	disk.Blank = false
	disk.OSDs = []string{uuid}
	f.inventory.Disks = append(f.inventory.Disks, disk)
	f.ceph.OSDs[id] = cephfake.OSD{Slot: ceph.Slot{Exists: true, Up: true, In: true, UUID: uuid}, PGs: 7}

	mode := "raw"
	if id == encryptedOSD {
		mode = "lvm"
		f.ceph.OSDs[id].Metadata = map[string]any{"bluefs_dedicated_db": "1"}
		f.inventory.Volumes = []disks.Volume{
			{Name: "data/osd-block-" + uuid, UUID: "data", Role: disks.RoleData, OSDUUID: uuid, Encrypted: true},
			{Name: "meta/db", UUID: "db", Role: disks.RoleDB, FSID: "fsid", OSD: "2", OSDUUID: uuid, Encrypted: true},
		}
	}

	f.createDeployment(id, disk.Path(), mode)
}

func (f *fixture) createDeployment(id int, path, mode string) {
	osd := rookfixture.OSD{
		ID: id, Namespace: f.name, Node: "host-" + f.name, Image: "ceph", UUID: f.ceph.OSDs[id].UUID,
		BlockPath: path, Mode: mode,
	}
	f.Must(f.Client.Create(f.Context(), osd.Deployment(f.cluster)))
}

// newProgram returns the controller, which runs its commands in the fakes.
func (f *fixture) newProgram() *controller.Program {
	program := must.Return(controller.NewProgram([]string{"--agent-image=agent"}))(f)
	program.OSDs.Exec = f.exec
	program.OSDs.Clock = f.clock
	return program
}

// runProgram lets watches drive the controller, until stop is called or the test ends.
func (f *fixture) runProgram() (stop func()) {
	program := f.newProgram()
	program.ResyncPeriod = 200 * time.Millisecond
	return env.Run(f.TB, shipped, program, env.Hooks{}, f.name)
}

// restart replaces the controller that step calls with one that has no memory and no cache.
func (f *fixture) restart(wrap transport.WrapperFunc) {
	config := rest.CopyConfig(shipped)
	config.Wrap(wrap)
	program := f.newProgram()
	c, err := client.New(config, client.Options{Scheme: program.Scheme, Mapper: f.Client.RESTMapper()})
	f.Must(err)

	f.registry = prometheus.NewRegistry()
	f.reconciler = program.OSDs
	f.reconciler.Client = c
	f.reconciler.Live = c
	f.reconciler.Events = events.Recorder{Events: f}
	f.reconciler.Metrics = metrics.New(f.registry, "rook")
	f.reconciler.PollPeriod = program.ResyncPeriod
}

// Eventf implements events.EventRecorder.
func (f *fixture) Eventf(regarding, _ runtime.Object, _, reason, _, note string, args ...any) {
	kind, err := f.Client.GroupVersionKindFor(regarding)
	f.Must(err)
	f.events = append(f.events, kind.Kind+" "+reason+" "+fmt.Sprintf(note, args...))
}

// step runs the fakes and one reconcile, and returns the requested delay after advancing the clock by it.
func (f *fixture) step() time.Duration {
	f.stepFakes()
	request := reconcile.Request{NamespacedName: client.ObjectKey{Namespace: f.name}}

	result, err := f.reconciler.Reconcile(f.Context(), request)
	if f.afterReconcile == nil {
		f.Must(err)
	} else {
		f.afterReconcile()
		if err != nil {
			result.RequeueAfter = time.Second
		}
	}

	f.clock.Step(result.RequeueAfter)
	return result.RequeueAfter
}

func (f *fixture) until(what string, reached func() bool) {
	f.Helper()
	for range maxSteps {
		if reached() {
			return
		}
		f.step()
	}

	f.Fatalf("never reached: %s\n%s", what, strings.Join(f.events, "\n"))
}

// untilEvent steps until both the Deployment and the CephCluster get a new event, and returns its note.
func (f *fixture) untilEvent(id int, reason string) (note string) {
	f.Helper()
	from := len(f.events)
	prefix := fmt.Sprintf("OSDReplace%s osd.%d: ", reason, id)
	f.until(prefix, func() bool {
		return slices.ContainsFunc(f.events[from:], func(event string) (found bool) {
			note, found = strings.CutPrefix(event, "Deployment "+prefix)
			return found
		})
	})

	f.Expect(f.events).To(gomega.ContainElement("CephCluster " + prefix + note))
	return note
}

// expectNoChange checks that further reconciles write nothing and emit no event.
func (f *fixture) expectNoChange() {
	f.Helper()
	f.step()
	f.requests.Take()
	emitted := len(f.events)
	osds := f.ceph.OSDs

	for range 3 {
		f.step()
	}
	for request := range f.requests.Take() {
		f.Expect(request.Writes()).To(gomega.BeFalse(), "%v", request)
	}
	f.Expect(f.events[emitted:]).To(gomega.BeEmpty())
	f.Expect(f.ceph.OSDs).To(gomega.Equal(osds))
}

// expectIdle checks that the controller stops polling and leaves nothing behind.
func (f *fixture) expectIdle() {
	f.Helper()
	f.until("idle", func() bool { return f.step() == 0 })
	f.Expect(f.leftovers()).To(gomega.BeZero())
	f.commands = nil
	f.expectNoChange()
	f.Expect(f.commands).To(gomega.BeEmpty())
}

func (f *fixture) leftovers() int {
	var configMaps corev1.ConfigMapList
	f.Must(f.Client.List(f.Context(), &configMaps, client.InNamespace(f.name)))
	count := len(configMaps.Items) + len(f.jobs())
	if f.isFenced() {
		count++
	}
	return count
}

func (f *fixture) expectRunning(id int, uuid string) {
	f.Helper()
	d := f.deployment(id)
	f.Expect(d.Annotations).To(gomega.BeEmpty())
	f.Expect(d.Labels).NotTo(gomega.HaveKey(rookapi.LabelDoNotReconcile))
	f.Expect(f.ceph.OSDs[id].Slot).To(gomega.Equal(ceph.Slot{Exists: true, Up: true, In: true, UUID: uuid}))
}

func (f *fixture) jobs() []batchv1.Job {
	var list batchv1.JobList
	f.Must(f.Client.List(f.Context(), &list, client.InNamespace(f.name), client.HasLabels{jobs.LabelComponent}))
	return list.Items
}

func (f *fixture) node() *corev1.Node {
	node := &corev1.Node{}
	f.Must(f.Client.Get(f.Context(), client.ObjectKey{Name: f.name}, node))
	return node
}

func (f *fixture) isFenced() bool {
	fence := corev1.Taint{Key: "osd.rook.io/replace-wait", Value: f.name, Effect: corev1.TaintEffectPreferNoSchedule}
	return slices.Contains(f.node().Spec.Taints, fence)
}

// deployment returns nil if the Deployment does not exist.
func (f *fixture) deployment(id int) *appsv1.Deployment {
	d := &appsv1.Deployment{ObjectMeta: f.named(rookapi.DeploymentName(id))}
	if err := f.Client.Get(f.Context(), client.ObjectKeyFromObject(d), d); err != nil {
		f.Must(client.IgnoreNotFound(err))
		return nil
	}
	return d
}

func (f *fixture) osd(id int) rookapi.OSD { return rookapi.Describe(f.deployment(id)) }

func (f *fixture) named(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: f.name, Name: name}
}

func (f *fixture) annotate(id int, key, jsonValue string) {
	f.Patch(f.deployment(id), fmt.Sprintf(`{"metadata":{"annotations":{%q:%s}}}`, key, jsonValue))
}

func (f *fixture) request(id int) {
	f.annotate(id, "osd.rook.io/replace", fmt.Sprintf(`"yes-really-replace-osd-%d"`, id))
}

func (f *fixture) cancel(id int) { f.annotate(id, "osd.rook.io/replace", "null") }
