//go:build integration

package garagepools

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	clientevents "k8s.io/client-go/tools/events"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/garagefake"
)

func TestMain(m *testing.M) { env.Main(m) }

const (
	clusterName = "garage"
	poolName    = "a"
	hostCount   = 5
	maxRounds   = 500
)

// A fixture has its own namespace and Nodes. Each Node has the disks of one fake Garage node.
type fixture struct {
	env.Fixture
	hosts   []string
	clock   *clocktesting.FakeClock
	garage  *garagefake.Cluster
	version string
	cluster *v1beta2.GarageCluster

	user      *rest.Config
	requests  env.Requests
	operator  *controller.Reconciler
	lastError error
	// crashes, if set, crashes the operator, and victim intercepts the calls of its current instance.
	crashes *crashinject.Injector
	victim  *crashinject.Victim

	// unschedulable names a Node on which no Pod starts.
	unschedulable string
	// terminating counts the rounds since each Pod was deleted.
	terminating map[string]int
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	return newFixtureOf(t, "2.4.1")
}

// newFixtureOf imitates the given version of Garage.
func newFixtureOf(t *testing.T, version string) *fixture {
	t.Helper()
	t.Parallel()

	f := &fixture{
		Fixture: env.NewFixtureIn(t, time.Minute, env.Start(t).PrivilegedNamespace(t)),
		clock:   clocktesting.NewFakeClock(time.Now()), terminating: map[string]int{}, version: version,
	}
	var err error
	f.garage, err = garagefake.New(garagefake.Options{Version: version, Nodes: hostCount, Clock: f.clock})
	f.Must(err)

	for i := range hostCount {
		f.garage.Stop(i)
		f.hosts = append(f.hosts, fmt.Sprintf("%s-%d", f.Namespace, i))
		f.AddNode(&corev1.Node{ObjectMeta: metav1.ObjectMeta{
			Name: f.hosts[i], Labels: map[string]string{"rack": fmt.Sprint("r", i)}, Annotations: map[string]string{"a": "b"},
		}})
	}

	f.CreateSecret("token", map[string]string{render.KeyAdminToken: garagefake.Token})
	f.user = f.Env.ControllerUser(t, env.Release{Chart: "holdfast-garage", Values: "nodeLocalPools.enabled=true"})
	f.user.Wrap(f.requests.Through)
	f.restartOperator()
	f.Eventually(func() error { return f.operator.Live.List(t.Context(), &corev1.NodeList{}) }).Should(gomega.Succeed())
	return f
}

// restartOperator replaces the reconciler, which loses its in-memory state.
func (f *fixture) restartOperator() {
	config := rest.CopyConfig(f.user)
	admin := http.RoundTripper(f.garage)
	if f.crashes != nil {
		f.victim = f.crashes.Victim()
		config.Wrap(f.victim.Through)
		admin = f.victim.WrapServerTransport(admin, func(r *http.Request) string { return r.URL.Path })
	}

	program := garageenv.NewProgram(f.TB,
		"--node-local-pools", "--default-garage-image=dxflrs/garage:v"+f.version, "--operator-image=operator")
	c, err := client.New(config, client.Options{
		Scheme: program.Scheme, Mapper: f.Client.RESTMapper(), FieldOwner: program.FieldOwner,
	})
	f.Must(err)

	// The tests call Reconcile themselves, so no manager runs.
	f.operator = program.Clusters
	f.operator.Client = c
	f.operator.Live = c
	f.operator.Transport = admin
	f.operator.Clock = f.clock
	f.operator.Pools = discovery.NewDiscoveryClientForConfigOrDie(config)
	f.operator.Events = events.Recorder{Events: &clientevents.FakeRecorder{}}
	f.operator.Metrics = metrics.New(prometheus.NewRegistry(), "garage_operator")
}

// pool returns a pool that selects the Nodes passed to selectHosts with the same name.
func (f *fixture) pool(name string) v1beta2.NodeLocalPoolSpec {
	return v1beta2.NodeLocalPoolSpec{
		Name: name, Capacity: new(resource.MustParse("1Gi")),
		Selector: &metav1.LabelSelector{MatchLabels: map[string]string{f.Namespace + "-" + name: "true"}},
		Metadata: v1beta2.HostPathVolume{HostPath: "/mnt/" + name + "/metadata"},
		Data:     v1beta2.HostPathVolume{HostPath: "/mnt/" + name + "/data"},
	}
}

const (
	intoPool  = true
	outOfPool = false
)

func (f *fixture) selectHosts(pool string, selected bool, hosts ...int) {
	for _, i := range hosts {
		edit(f, f.host(i), func(n *corev1.Node) { n.Labels[f.Namespace+"-"+pool] = fmt.Sprint(selected) })
	}
}

func edit[T client.Object](f *fixture, object T, change func(T)) {
	f.Helper()
	_, err := apply.Patch(f.Context(), f.Client, object, change)
	f.Must(err)
}

func (f *fixture) editPools(pools ...v1beta2.NodeLocalPoolSpec) {
	f.Helper()
	edit(f, f.cluster, func(c *v1beta2.GarageCluster) { c.Spec.Storage.NodeLocalPools = pools })
}

// create creates a pool-only GarageCluster.
func (f *fixture) create(pools ...v1beta2.NodeLocalPoolSpec) {
	f.cluster = &v1beta2.GarageCluster{
		ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: clusterName},
		Spec: v1beta2.GarageClusterSpec{
			Storage:  v1beta2.StorageSpec{Replicas: new(int32(0)), NodeLocalPools: pools},
			ZoneFrom: v1beta2.ZoneSource{NodeLabel: "rack"},
			Admin:    &v1beta2.AdminSpec{AdminTokenSecretRef: &v1beta2.SecretKeyRef{Name: "token"}},
		},
	}
	f.Must(f.Client.Create(f.Context(), f.cluster))
}

// bootstrap creates a ready cluster on the first three Nodes, and stores some objects.
func (f *fixture) bootstrap() {
	f.Helper()
	f.selectHosts(poolName, intoPool, 0, 1, 2)
	f.create(f.pool(poolName))
	f.untilReady()
	f.Must(f.garage.Store(4))
}

// round runs Kubernetes, Garage and the operator once each.
func (f *fixture) round() {
	f.Helper()
	f.runKubernetes()
	f.clock.Step(4 * time.Second)
	if f.cluster.Status.StorageDrain.GarageNodeName != "" {
		f.clock.Step(2 * time.Minute)
	}
	key := f.Key(clusterName)
	_, f.lastError = f.operator.ByName().Reconcile(f.Context(), reconcile.Request{NamespacedName: key})
	if f.victim != nil && f.victim.IsDead() {
		f.restartOperator()
	}
	f.cluster = &v1beta2.GarageCluster{}

	f.Must(client.IgnoreNotFound(f.Client.Get(f.Context(), key, f.cluster)))
	f.expectExclusiveMounts()
}

func (f *fixture) rounds(n int) {
	f.Helper()
	for range n {
		f.round()
	}
}

func (f *fixture) until(what string, done func() bool) {
	f.Helper()
	for range maxRounds {
		f.round()
		if done() {
			return
		}
	}

	for _, c := range f.cluster.Status.Conditions {
		f.Logf("%s=%s %s: %s", c.Type, c.Status, c.Reason, c.Message)
	}
	f.Fatalf("gave up waiting for %s; last error: %v", what, f.lastError)
}

// untilReady waits for two consecutive complete reconciles that report Ready.
func (f *fixture) untilReady() {
	f.Helper()
	streak := 0
	f.until("Ready", func() bool {
		streak++
		if f.lastError != nil || !steadystate.GarageReached(f.cluster) {
			streak = 0
		}
		return streak == 2
	})
}

// untilReason waits until NodeLocalPoolsReady has the reason and a message that contains text.
func (f *fixture) untilReason(reason, text string) {
	f.Helper()
	f.until(reason+": "+text, func() bool {
		c := meta.FindStatusCondition(f.cluster.Status.Conditions, v1beta2.ConditionNodeLocalPoolsReady)
		return c != nil && c.Reason == reason && strings.Contains(c.Message, text)
	})
	f.Expect(meta.IsStatusConditionFalse(f.cluster.Status.Conditions, v1beta2.ConditionReady)).To(gomega.BeTrue())
}

func (f *fixture) deleteCluster() {
	f.Helper()
	f.Must(f.Client.Delete(f.Context(), f.cluster))
	f.until("deletion", func() bool { return f.cluster.UID == "" })
}

func (f *fixture) host(i int) *corev1.Node {
	var node corev1.Node
	f.Must(f.Client.Get(f.Context(), client.ObjectKey{Name: f.hosts[i]}, &node))
	return &node
}

// marks lists the kinds of label and annotation that the operator has set on a Node.
func (f *fixture) marks(i int) string {
	var marks []string
	node := f.host(i)
	for key := range node.Labels {
		if strings.HasPrefix(key, v1beta2.NodeKeyPrefix) {
			marks = append(marks, "active")
		}
	}

	for key := range node.Annotations {
		if hostpath.IsClaim(key) {
			marks = append(marks, "claim")
		} else if strings.HasPrefix(key, v1beta2.NodeKeyPrefix) {
			marks = append(marks, "id")
		}
	}

	f.Expect(node.Annotations).To(gomega.HaveKey("a"), "an unrelated annotation was removed")
	slices.Sort(marks)
	return strings.Join(marks, " ")
}

// members returns the GarageNodes by the index of their Node.
func (f *fixture) members() map[int]v1beta1.GarageNode {
	var list v1beta1.GarageNodeList
	f.Must(f.Client.List(f.Context(), &list, client.InNamespace(f.Namespace)))
	found := map[int]v1beta1.GarageNode{}
	for _, node := range list.Items {
		found[slices.Index(f.hosts, node.Spec.KubernetesNodeName)] = node
	}
	return found
}

// expectMembers checks that exactly these Nodes are members, and that no other Node is marked.
func (f *fixture) expectMembers(hosts ...int) {
	f.Helper()
	members := f.members()
	f.Expect(members).To(gomega.HaveLen(len(hosts)))

	for i := range hostCount {
		want := ""
		if slices.Contains(hosts, i) {
			want = "active claim id"
			f.Expect(members[i].Status.NodeID).To(gomega.Equal(f.garage.ID(i)))
			f.Expect(members[i].Status.InLayout).To(gomega.HaveValue(gomega.BeTrue()))
		}
		f.Expect(f.marks(i)).To(gomega.Equal(want), "Node %d", i)
	}
}
