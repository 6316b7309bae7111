//go:build integration

package allkinds

import (
	"fmt"
	"io"
	"maps"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	backupcontroller "github.com/holdfast-dev/holdfast/internal/backup/controller"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	natscontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	authcontroller "github.com/holdfast-dev/holdfast/internal/nats/resources/auth/controller"
	jetstreamcontroller "github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/controller"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/sim/fastclock"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

const wait, resync = 3 * time.Minute, 5 * time.Second

// A fixture is a namespace with every row, the four controllers, and the servers that they create.
type fixture struct {
	env.Fixture
	root    *testing.T
	kubelet *kubelet.Kubelet
	// natsURL stands in for the NatsCluster's Service.
	natsURL string
	users   map[string]*rest.Config
	stops   []func()
	// issued has the contents of every version of each credentials Secret, by name.
	issued map[string]map[string]map[string][]byte
}

func start(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{
		Fixture: env.NewFixture(t, wait), root: t,
		users: map[string]*rest.Config{}, issued: map[string]map[string]map[string][]byte{},
	}
	servers := kubelet.ServersFromEnv(t)
	realgarage.NeedsTestBuild(t) // the fast clock matches its delays

	maps.Copy(servers, kubelet.DefaultGarageFromEnv(t))
	f.kubelet = kubelet.Start(t, f.Env.Config, kubelet.Options{
		Namespace: f.Namespace, Servers: servers, Job: garageenv.RunTask,
	})
	f.forwardNATS()
	f.startControllers()
	f.converge(nil)

	f.writeData()
	f.expectIntact()
	return f
}

// reportTo directs failures to a subtest until the result is called.
func (f *fixture) reportTo(t *testing.T) (undo func()) {
	t.Helper()
	f.Test = env.NewTest(t, wait)
	return func() { f.Test = env.NewTest(f.root, wait) }
}

// forwardNATS gives the server one address, although each of its Pods has another.
func (f *fixture) forwardNATS() {
	listener, err := (&net.ListenConfig{}).Listen(f.Context(), "tcp", "127.0.0.1:0")
	f.Must(err)
	f.Cleanup(func() { _ = listener.Close() })
	f.natsURL = "nats://" + listener.Addr().String()

	forward := func(from net.Conn) {
		defer from.Close()
		pod := f.kubelet.Addr("demo-0-0")
		if pod == "" {
			return
		}

		if to, err := (&net.Dialer{}).DialContext(f.root.Context(), "tcp", pod+":4222"); err == nil {
			go func() {
				_, _ = io.Copy(to, from)
				_ = to.Close()
			}()
			_, _ = io.Copy(from, to)
		}
	}

	go func() {
		for from, err := listener.Accept(); err == nil; from, err = listener.Accept() {
			go forward(from)
		}
	}()
}

// user returns a user with the given rules of a chart, who is the same after a restart.
func (f *fixture) user(chart string, rules ...string) *rest.Config {
	name := chart + "/" + rules[0]
	if f.users[name] == nil {
		role := env.ChartRole(f.root, chart, rules...)
		// The charts grant this rule in the operator's namespace, for the records of unrevoked credentials.
		role.Rules = append(role.Rules, rbacv1.PolicyRule{
			APIGroups: []string{""}, Resources: []string{"configmaps"}, Verbs: []string{"create", "list", "delete"},
		})
		f.users[name] = f.Env.UserWithRole(f.root, role)
	}
	return f.users[name]
}

func (f *fixture) run(
	user *rest.Config, options manager.Options, setup func(ctrlmanager.Manager, controller.Options) error,
) {
	options.WatchNamespaces = []string{f.Namespace}
	f.stops = append(f.stops, env.Run(f.root, user, options, setup))
}

func (f *fixture) stopControllers() {
	for _, stop := range f.stops {
		stop()
	}
	f.stops = nil
}

func (f *fixture) startControllers() {
	f.stops = append(f.stops, garageenv.Run(f.root, f.user("holdfast-garage", ""), garageenv.Operator{
		Clusters:    &garagecontroller.Reconciler{Clock: fastclock.Clock{}, DefaultImage: "garage:v2.5.0", ScanImage: "a"},
		DriftPeriod: time.Hour,
	}, f.Namespace))
	pool := &sysapi.Pool{Clock: clock.RealClock{}, Dial: sysapi.Dial}
	f.root.Cleanup(pool.Close)

	options := manager.Options{FieldOwner: natscontroller.Owner, Cached: natscontroller.Cached()}
	f.run(f.user("holdfast-nats", "cluster"), options, func(mgr ctrlmanager.Manager, o controller.Options) error {
		return (&natscontroller.Reconciler{
			Client: mgr.GetClient(), Live: mgr.GetAPIReader(), Clock: clock.RealClock{}, Namespace: f.Namespace,
			Monitor: monitorapi.Client{}, System: observe.Pooled(pool), ResyncPeriod: resync,
			Events:  events.Recorder{Events: mgr.GetEventRecorder(natscontroller.Owner)},
			Metrics: metrics.New(prometheus.NewRegistry(), "nats_operator"),
		}).Setup(mgr, o)
	})

	f.stops = append(f.stops, pool.Close,
		natsenv.RunAuth(f.root, f.user("holdfast-nats", "auth"), authcontroller.Options{
			SystemConnection: f.Key("auth"), ResyncPeriod: resync, RetryPeriod: time.Second, PollPeriod: time.Second,
		}, f.Namespace),
		natsenv.RunJetStream(f.root, f.user("holdfast-nats", "jetstream", "move-leases"),
			&jetstreamcontroller.Controller{LeaseNamespace: f.Namespace, ResyncPeriod: resync}, f.Namespace))

	backups := &backupcontroller.Controller{
		ResyncPeriod: resync, Registry: prometheus.NewRegistry(), Clock: clock.RealClock{},
	}
	backups.Agent.Image = "agent"
	f.run(f.user("holdfast-backup", "controller"), backupcontroller.ManagerOptions(), backups.Setup)
}

// manifest returns an object as kubectl applies it.
func (f *fixture) manifest(kind, name, spec string) *unstructured.Unstructured {
	spec = strings.ReplaceAll(spec, "SERVER", fmt.Sprintf("%q", f.natsURL))
	object := f.Build(kind, name, spec)
	text, err := object.MarshalJSON()
	f.Must(err)
	object.SetAnnotations(map[string]string{corev1.LastAppliedConfigAnnotation: string(text)})
	return object
}

func (f *fixture) manifests(kinds []string) (objects []*unstructured.Unstructured) {
	for _, kind := range kinds {
		for name, spec := range rows[kind].specs {
			objects = append(objects, f.manifest(kind, name, spec))
		}
	}
	return objects
}

// live returns the stored version of an object, or nil.
func (f *fixture) live(like *unstructured.Unstructured) *unstructured.Unstructured {
	object := &unstructured.Unstructured{}
	object.SetGroupVersionKind(like.GroupVersionKind())
	err := f.Client.Get(f.Context(), client.ObjectKeyFromObject(like), object)
	f.Must(client.IgnoreNotFound(err))
	if err != nil {
		return nil
	}
	return object
}
