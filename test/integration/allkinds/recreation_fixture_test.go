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

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/backupenv"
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

// run runs a program as a user who is the same after a restart.
func (f *fixture) run(chart, controller string, program manager.Program) {
	name := chart + "/" + controller
	if f.users[name] == nil {
		f.users[name] = f.Env.ControllerUser(
			f.root,
			env.Release{Chart: chart, Controller: controller, Namespace: f.Namespace},
		)
	}
	f.stops = append(f.stops, env.Run(f.root, f.users[name], program, env.Hooks{}, f.Namespace))
}

func (f *fixture) stopControllers() {
	for _, stop := range f.stops {
		stop()
	}
	f.stops = nil
}

func (f *fixture) startControllers() {
	garage := garageenv.NewProgram(f.root, "--default-garage-image=garage:v2.5.0")
	garage.Clusters.Clock = fastclock.Clock{}
	f.run("holdfast-garage", "", garage)

	// The controllers outlive the subtest that restarts them.
	home := f.In(f.Namespace)
	home.Test = env.NewTest(f.root, wait)
	period := "--resync-period=" + resync.String()
	clusters := natsenv.NewCluster(home, period)
	f.run("holdfast-nats", "cluster", clusters)
	f.stops = append(f.stops, clusters.Close)
	f.run("holdfast-nats", "auth", natsenv.NewAuth(home, period, natsenv.SystemConnection(home, "auth")))
	f.run("holdfast-nats", "jetstream", natsenv.NewJetStream(home, period))
	f.run("holdfast-backup", "", backupenv.NewProgram(f.root, resync))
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
