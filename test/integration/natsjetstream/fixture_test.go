//go:build integration

package natsjetstream

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"github.com/prometheus/client_golang/prometheus"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/controller"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

func TestMain(m *testing.M) { env.Parallel(m, 8) }

const (
	wait   = 2 * time.Minute
	resync = time.Second
	synced = "Synced=True/MatchesSpec"
)

type object = *unstructured.Unstructured

// An interceptor replaces the controller's NATS requests. send performs the request.
type interceptor func(ctx context.Context, subject string, send func() ([]byte, error)) ([]byte, error)

// A fixture is a namespace with its own controller, which runs under the shipped role, and its own servers.
type fixture struct {
	env.Fixture

	watched  []string
	ownerID  owner.ID
	user     *rest.Config
	program  string        // replaces the newest nats-server
	period   time.Duration // replaces resync
	servers  []*realnats.Server
	js       jetstream.JetStream
	requests env.Requests
	registry *prometheus.Registry

	mu          sync.Mutex
	subjects    []string
	interceptor interceptor
}

// newFixture creates the given number of watched namespaces and starts nothing.
func newFixture(tb testing.TB, namespaces int) *fixture {
	tb.Helper()
	if t, ok := tb.(*testing.T); ok {
		t.Parallel()
	}
	f := &fixture{Fixture: env.NewFixture(tb, wait)}
	f.SetDefaultEventuallyPollingInterval(100 * time.Millisecond)
	f.watched = []string{f.Namespace}
	for range namespaces - 1 {
		f.watched = append(f.watched, f.Env.Namespace(tb))
	}
	f.user = f.Env.ControllerUser(tb, env.Release{
		Chart: "holdfast-nats", Controller: "jetstream", Namespace: f.Namespace, Watched: f.watched,
	})
	f.user.Wrap(f.requests.Through)
	return f
}

// start returns a running fixture with one server and the NatsConnection "demo".
func start(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t, 1)
	f.serve(1, nil)
	f.connect()
	f.run(f.user, f.intercept)
	return f
}

func (f *fixture) ok(_ any, err error) {
	f.Helper()
	f.Must(err)
}

// serve starts servers, each tagged with its name and with "any", and connects f.js.
func (f *fixture) serve(size int, settings map[string]any, options ...nats.Option) {
	f.Helper()
	program, err := realnats.Program()
	f.Must(err)
	f.servers, err = realnats.Make(cmp.Or(f.program, program), f.TempDir(), size, func(dir string) map[string]any {
		if store, isSet := settings["jetstream"].(map[string]any); isSet && store["store_dir"] == nil {
			store = maps.Clone(store)
			store["store_dir"] = filepath.Join(dir, "jetstream")
			own := map[string]any{"server_tags": []string{"any", filepath.Base(dir)}}
			maps.Copy(own, settings)
			own["jetstream"] = store
			return own
		}

		if settings != nil {
			return settings
		}
		return map[string]any{"server_tags": []string{"any", filepath.Base(dir)}}
	})
	f.Must(err)

	var monitors []string
	for _, server := range f.servers {
		if f.program != "" {
			delete(server.Config, "server_metadata") // it needs 2.12
			f.Must(server.Write(server.Config))
		}
		f.Must(server.Start())
		f.Cleanup(func() { f.stopServer(server) })
		monitors = append(monitors, server.URL)
	}

	f.Eventually(func() bool { return realnats.Meshed(f.Context(), monitors...) }).Should(gomega.BeTrue())
	for _, monitor := range monitors { // a server that still catches up with the meta group drops its replies
		f.Eventually(monitorapi.Client{}.Healthz).WithArguments(f.Context(), monitor).Should(gomega.BeZero())
	}
	f.js = f.dial(options...)
}

// stopServer kills a server. After a failure, it shows the end of the server's log.
func (f *fixture) stopServer(server *realnats.Server) {
	f.Must(server.Kill())
	if f.Failed() {
		log, err := os.ReadFile(server.Log())
		f.Must(err)
		f.Logf("the log of %s ends with:\n%s", server.Name, log[max(0, len(log)-2000):])
	}
}

func (f *fixture) dial(options ...nats.Option) jetstream.JetStream {
	f.Helper()
	var conn *nats.Conn
	f.Eventually(func() (err error) {
		conn, err = nats.Connect(fmt.Sprint(f.servers[0].Config["listen"]), options...)
		return err
	}).Should(gomega.Succeed())
	f.Cleanup(conn.Close)

	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(30*time.Second))
	f.Must(err)
	return js
}

func (f *fixture) connect() object {
	f.Helper()
	return f.create("Connection", "demo", fmt.Sprintf("servers: [%q]", f.servers[0].Client))
}

// run starts a controller.
func (f *fixture) run(user *rest.Config, intercept interceptor) (stop func()) {
	f.Helper()
	f.registry = prometheus.NewRegistry()

	program := must.Return(controller.NewProgram([]string{
		"--move-lease-namespace=" + f.watched[0], "--max-concurrent-reconciles=2",
	}))(f)
	program.OwnerID = cmp.Or(f.ownerID, program.OwnerID)
	program.ResyncPeriod = cmp.Or(f.period, resync)
	program.JetStream.Transport = func(conn *nats.Conn) jswire.Transport {
		return func(ctx context.Context, subject string, body []byte) ([]byte, error) {
			return intercept(ctx, subject, func() ([]byte, error) { return jswire.Over(conn)(ctx, subject, body) })
		}
	}
	return env.Run(f.TB, user, program, env.Hooks{Registry: f.registry}, f.watched...)
}

// intercept records a request and passes it to the interceptor that inject has set.
func (f *fixture) intercept(ctx context.Context, subject string, send func() ([]byte, error)) ([]byte, error) {
	f.mu.Lock()
	f.subjects = append(f.subjects, subject)
	next := f.interceptor
	f.mu.Unlock()
	if next != nil {
		return next(ctx, subject, send)
	}
	return send()
}

func (f *fixture) inject(i interceptor) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.interceptor = i
}

// sent counts the controller's NATS requests whose subject contains part.
func (f *fixture) sent(part string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Count(strings.Join(f.subjects, " "), part)
}

// awaitResyncs waits for n more stream lists. At least one stream must be Ready.
func (f *fixture) awaitResyncs(n int) {
	f.Helper()
	f.Eventually(f.sent).WithArguments("STREAM.LIST").Should(gomega.BeNumerically(">=", f.sent("STREAM.LIST")+n))
}

// create creates a Nats<kind> from a YAML flow mapping. A JetStream resource without references uses "demo".
func (f *fixture) create(kind, name, spec string) object {
	f.Helper()
	group := "nats.mikluko.io"
	if kind != "Connection" && kind != "ReferenceGrant" {
		group = v1beta1.GroupVersion.Group
		if !strings.Contains(spec, "Ref:") {
			spec = "connectionRef: {name: demo}, " + spec
		}
	}
	return f.apply(fmt.Sprintf("apiVersion: %s/v1beta1\nkind: Nats%s\nmetadata: {name: %s}\nspec: {%s}",
		group, kind, name, spec))[0]
}

func (f *fixture) createSynced(kind, name, spec string) object {
	f.Helper()
	o := f.create(kind, name, spec)
	f.await(o, synced)
	return o
}

func (f *fixture) apply(manifests string) []object {
	f.Helper()
	objects := env.Decode(f.TB, []byte(manifests))
	for _, o := range objects {
		o.SetNamespace(f.Namespace)
		f.Must(f.Client.Create(f.Context(), o, client.FieldValidation(metav1.FieldValidationStrict)))
	}
	return objects
}

// sample creates the objects of a file in config/samples. replace has pairs of old and new text.
func (f *fixture) sample(file string, replace ...string) []object {
	f.Helper()
	content, err := os.ReadFile("../../../config/samples/" + file)
	f.Must(err)
	return f.apply(strings.NewReplacer(replace...).Replace(string(content)))
}

func (f *fixture) patch(o object, text string) {
	f.Helper()
	patch, err := yaml.YAMLToJSON([]byte(text))
	f.Must(err)
	f.Patch(o, string(patch))
}

// edit patches the spec and waits for the conditions.
func (f *fixture) edit(o object, spec string, conditions ...string) v1beta1.ResourceStatus {
	f.Helper()
	f.patch(o, "spec: {"+spec+"}")
	return f.await(o, conditions...)
}

// status refreshes o and returns its status.
func (f *fixture) status(o object) v1beta1.ResourceStatus {
	f.Helper()
	f.Must(f.Client.Get(f.Context(), client.ObjectKeyFromObject(o), o))
	return f.lastStatus(o)
}

func (f *fixture) lastStatus(o object) (status v1beta1.ResourceStatus) {
	f.Helper()
	fields, _ := o.Object["status"].(map[string]any)
	f.Must(runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &status))
	return status
}

// conditions formats the conditions of the current generation as "Type=Status/Reason message".
func (f *fixture) conditions(o object) string {
	var text strings.Builder
	for _, c := range f.status(o).Conditions {
		if c.ObservedGeneration == o.GetGeneration() {
			fmt.Fprintf(&text, "%s=%s/%s %s\n", c.Type, c.Status, c.Reason, c.Message)
		}
	}
	return text.String()
}

// await waits until the conditions contain every part.
func (f *fixture) await(o object, parts ...string) v1beta1.ResourceStatus {
	f.Helper()
	var all []gomega.OmegaMatcher
	for _, part := range parts {
		all = append(all, gomega.ContainSubstring(part))
	}
	f.Eventually(f.conditions).WithArguments(o).Should(gomega.And(all...), o.GetName())
	return f.lastStatus(o)
}

func (f *fixture) isGone(o object) bool {
	return apierrors.IsNotFound(f.Client.Get(f.Context(), client.ObjectKeyFromObject(o), o.DeepCopy()))
}

func (f *fixture) remove(o object) {
	f.Helper()
	f.Must(client.IgnoreNotFound(f.Client.Delete(f.Context(), o)))
	f.Eventually(f.isGone).WithArguments(o).Should(gomega.BeTrue(), o.GetName())
}

func (f *fixture) events() (found []string) {
	var list eventsv1.EventList
	f.Must(f.Client.List(f.Context(), &list, client.InNamespace(f.Namespace)))
	for _, event := range list.Items {
		found = append(found, event.Regarding.Name+" "+event.Reason)
	}
	return found
}

// stream returns the state on the server, or nil if the stream does not exist.
func (f *fixture) stream(name string) *jetstream.StreamInfo {
	f.Helper()
	stream, err := f.js.Stream(f.Context(), name)
	if err != nil {
		f.Expect(err).To(gomega.MatchError(jetstream.ErrStreamNotFound))
		return nil
	}
	return stream.CachedInfo()
}

// consumer returns the state of a push or pull consumer, or nil if it does not exist.
func (f *fixture) consumer(stream, name string) (found *jetstream.ConsumerInfo) {
	f.Helper()
	parent, err := f.js.Stream(f.Context(), stream)
	f.Must(err)
	list := parent.ListConsumers(f.Context())
	for info := range list.Info() {
		if info.Name == name {
			found = info
		}
	}
	f.Must(list.Err())
	return found
}

// foreignStream creates a stream with one message, as an application would.
func (f *fixture) foreignStream(name string) *jetstream.StreamInfo {
	f.Helper()
	f.ok(f.js.CreateStream(f.Context(), jetstream.StreamConfig{
		Name: name, MaxMsgs: 77, MaxAge: time.Hour, Metadata: map[string]string{"team": "a"},
	}))
	f.ok(f.js.Publish(f.Context(), name, []byte("data")))
	return f.stream(name)
}

// expectUntouched checks that a stream has its earlier configuration and messages, apart from the ownership marker.
func (f *fixture) expectUntouched(before *jetstream.StreamInfo, holder types.UID) {
	f.Helper()
	now := f.stream(before.Config.Name)
	f.Expect(now).NotTo(gomega.BeNil())
	f.Expect(now.Config.Metadata[v1beta1.MetadataOwner]).To(gomega.BeEquivalentTo(holder))

	for _, info := range []*jetstream.StreamInfo{before, now} {
		maps.DeleteFunc(info.Config.Metadata, func(key, _ string) bool {
			return strings.HasPrefix(key, v1beta1.GroupVersion.Group)
		})
	}

	f.Expect(now.Config).To(gomega.BeComparableTo(before.Config))
	f.Expect(now.State.Msgs).To(gomega.Equal(before.State.Msgs))
}
