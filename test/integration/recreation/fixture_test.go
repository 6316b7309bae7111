//go:build integration

package recreation

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	backupcontroller "github.com/holdfast-dev/holdfast/internal/backup/controller"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	garageoperator "github.com/holdfast-dev/holdfast/internal/garage/operator"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	authcontroller "github.com/holdfast-dev/holdfast/internal/nats/auth/controller"
	natscontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	jetstreamcontroller "github.com/holdfast-dev/holdfast/internal/nats/jetstream/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/sysapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/fastclock"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
)

const wait, resync = 3 * time.Minute, 5 * time.Second

// A fixture is a namespace with every row, the four controllers, and the servers that they create.
type fixture struct {
	*testing.T
	*gomega.WithT
	root        *testing.T
	env         *env.Env
	namespace   string
	apiVersions map[string]string
	kubelet     *kubelet.Kubelet
	// natsURL stands in for the NatsCluster's Service.
	natsURL string
	users   map[string]*rest.Config
	stops   []func()
	// issued has the contents of every version of each credentials Secret, by name.
	issued map[string]map[string]map[string][]byte
}

// apiVersions returns the stored API version of every CRD, by kind.
func apiVersions(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, file := range env.CRDs(t) {
		crd, _ := env.CRD(t, file)
		kind, _, _ := unstructured.NestedString(crd.Object, "spec", "names", "kind")
		spec := crd.Object["spec"].(map[string]any)
		for _, version := range spec["versions"].([]any) {
			if version := version.(map[string]any); version["storage"] == true {
				all[kind] = fmt.Sprint(spec["group"], "/", version["name"])
			}
		}
	}
	return all
}

func start(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{
		T: t, WithT: env.NewGomega(t, wait), root: t, env: env.Start(t), apiVersions: apiVersions(t),
		users: map[string]*rest.Config{}, issued: map[string]map[string]map[string][]byte{},
	}
	f.namespace = f.env.Namespace(t)
	servers := kubelet.ServersFromEnv(t)
	maps.Copy(servers, kubelet.ShortDelayGarageFromEnv(t))
	f.kubelet = kubelet.Start(t, f.env.Config, kubelet.Options{Namespace: f.namespace, Servers: servers})
	f.forwardNATS()
	f.startControllers()
	f.converge(nil)
	f.writeData()
	f.verify()
	return f
}

// reportTo directs failures to a subtest until the result is called.
func (f *fixture) reportTo(t *testing.T) (undo func()) {
	t.Helper()
	f.T, f.WithT = t, env.NewGomega(t, wait)
	return func() { f.T, f.WithT = f.root, env.NewGomega(f.root, wait) }
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// forwardNATS gives the server one address, although each of its Pods has another.
func (f *fixture) forwardNATS() {
	listener, err := (&net.ListenConfig{}).Listen(f.Context(), "tcp", "127.0.0.1:0")
	f.must(err)
	f.Cleanup(func() { _ = listener.Close() })
	f.natsURL = "nats://" + listener.Addr().String()
	forward := func(from net.Conn) {
		defer from.Close()
		pod := f.kubelet.Addr("demo-0-0")
		if pod == "" {
			return
		}
		if to, err := (&net.Dialer{}).DialContext(f.root.Context(), "tcp", pod+":4222"); err == nil {
			go func() { _, _ = io.Copy(to, from); _ = to.Close() }()
			_, _ = io.Copy(from, to)
		}
	}
	go func() {
		for from, err := listener.Accept(); err == nil; from, err = listener.Accept() {
			go forward(from)
		}
	}()
}

// run starts a controller under the given rules of its chart.
func (f *fixture) run(
	chart string, rules []string, options manager.Options, setup func(ctrlmanager.Manager, controller.Options) error,
) {
	if f.users[options.FieldOwner] == nil {
		// The charts grant this rule in the operator's namespace, for the records of unrevoked credentials.
		role := &rbacv1.ClusterRole{Rules: []rbacv1.PolicyRule{
			{APIGroups: []string{""}, Resources: []string{"configmaps"}, Verbs: []string{"create", "list", "delete"}},
		}}
		for _, name := range rules {
			namespaced, clusterWide := env.ControllerRules(f.root, chart, name)
			role.Rules = slices.Concat(role.Rules, namespaced, clusterWide)
		}
		f.users[options.FieldOwner] = f.env.UserWithRole(f.root, role)
	}
	options.WatchNamespaces = []string{f.namespace}
	f.stops = append(f.stops, env.Run(f.root, f.users[options.FieldOwner], options, setup))
}

func (f *fixture) stopControllers() {
	for _, stop := range f.stops {
		stop()
	}
	f.stops = nil
}

func (f *fixture) startControllers() {
	ctx := f.root.Context()
	options := manager.Options{FieldOwner: garagecontroller.Owner, Cached: garageoperator.Cached()}
	f.run("holdfast-garage", []string{""}, options, func(mgr ctrlmanager.Manager, o controller.Options) error {
		clusters := &garagecontroller.Reconciler{
			Client: mgr.GetClient(), Live: mgr.GetAPIReader(), Clock: fastclock.Clock{},
			Events:  events.Recorder{Events: mgr.GetEventRecorder(garagecontroller.Owner)},
			Metrics: metrics.New(prometheus.NewRegistry(), "garage_operator"), DefaultImage: "garage:v2.5.0", ScanImage: "a",
		}
		return errors.Join(clusters.Setup(mgr, o), garageoperator.SetupResources(ctx, mgr, o, clusters, time.Hour))
	})
	pool := &sysapi.Pool{Clock: clock.RealClock{}, Dial: sysapi.Dial}
	f.root.Cleanup(pool.Close)
	options = manager.Options{FieldOwner: natscontroller.Owner, Cached: natscontroller.Cached()}
	f.run("holdfast-nats", []string{"cluster"}, options, func(mgr ctrlmanager.Manager, o controller.Options) error {
		return (&natscontroller.Reconciler{
			Client: mgr.GetClient(), Live: mgr.GetAPIReader(), Clock: clock.RealClock{}, Namespace: f.namespace,
			Monitor: monitorapi.Client{}, System: observe.Pooled(pool), ResyncPeriod: resync,
			Events:  events.Recorder{Events: mgr.GetEventRecorder(natscontroller.Owner)},
			Metrics: metrics.New(prometheus.NewRegistry(), "nats_operator"),
		}).Setup(mgr, o)
	})
	f.stops = append(f.stops, pool.Close)
	options = manager.Options{
		FieldOwner: authcontroller.Owner, Cached: authcontroller.Cached(),
		AccessProbe: authv1beta1.GroupVersion.WithResource("natsusers").GroupResource(),
	}
	f.run("holdfast-nats", []string{"auth"}, options, func(mgr ctrlmanager.Manager, o controller.Options) error {
		return authcontroller.Setup(ctx, mgr, o, authcontroller.Options{
			SystemConnection: client.ObjectKey{Namespace: f.namespace, Name: "auth"}, Registry: prometheus.NewRegistry(),
			ResyncPeriod: resync, RetryPeriod: time.Second, PollPeriod: time.Second,
		})
	})
	registry := prometheus.NewRegistry()
	jetstream := &jetstreamcontroller.Controller{
		Registry: registry, Metrics: metrics.New(registry, "nats_operator"), LeaseNamespace: f.namespace,
		ResyncPeriod: resync, Transport: jsapi.Over,
	}
	f.run("holdfast-nats", []string{"jetstream", "move-leases"}, jetstreamcontroller.ManagerOptions(),
		func(mgr ctrlmanager.Manager, o controller.Options) error { return jetstream.Setup(ctx, mgr, o) })
	backups := &backupcontroller.Controller{
		ResyncPeriod: resync, Registry: prometheus.NewRegistry(), Clock: clock.RealClock{},
	}
	backups.Agent.Image = "agent"
	f.run("holdfast-backup", []string{"controller"}, backupcontroller.ManagerOptions(), backups.Setup)
}

// manifest returns an object as kubectl applies it.
func (f *fixture) manifest(kind, name, spec string) *unstructured.Unstructured {
	spec = strings.ReplaceAll(spec, "SERVER", fmt.Sprintf("%q", f.natsURL))
	object := env.Decode(f.T, fmt.Appendf(nil,
		"{apiVersion: %s, kind: %s, metadata: {namespace: %s, name: %s}, spec: {%s}}",
		f.apiVersions[kind], kind, f.namespace, name, spec))[0]
	text, err := object.MarshalJSON()
	f.must(err)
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
	err := f.env.Client.Get(f.Context(), client.ObjectKeyFromObject(like), object)
	if f.must(client.IgnoreNotFound(err)); err != nil {
		return nil
	}
	return object
}
