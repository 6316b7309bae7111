//go:build integration

package natsauth

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	authcontroller "github.com/holdfast-dev/holdfast/internal/nats/resources/auth/controller"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

func TestMain(m *testing.M) { env.Parallel(m, 4) }

const (
	timeout = 90 * time.Second

	operatorKind = v1beta1.KindNatsOperator
	systemKind   = v1beta1.KindNatsSystemAccount
	accountKind  = v1beta1.KindNatsAccount
	userKind     = v1beta1.KindNatsUser
	grantKind    = natsv1beta1.KindNatsReferenceGrant
)

// A deployment is one controller with its servers.
type deployment struct {
	env *env.Env
	// namespaces are the watched namespaces. The first contains the NatsOperator.
	namespaces []string
	// home is the namespace of the controller.
	home     string
	config   *rest.Config
	options  authcontroller.Options
	registry *prometheus.Registry
	requests env.Requests
	logFile  string
	stop     func()
	servers  []*realnats.Server
	// namesConnection keeps the sample's systemConnectionRef. Otherwise, the controller's default applies.
	namesConnection bool
}

// A lab operates on one namespace of a deployment.
type lab struct {
	env.Fixture
	*deployment
}

// newLab prepares the given number of namespaces and servers, and starts nothing. The controller also gets roles.
func newLab(tb testing.TB, namespaces, servers int, roles ...client.Object) *lab {
	tb.Helper()
	d := &deployment{env: env.Start(tb), logFile: filepath.Join(tb.TempDir(), "log")}
	for range namespaces {
		d.namespaces = append(d.namespaces, d.env.Namespace(tb))
	}

	d.home = d.env.Namespace(tb)
	release := env.Release{Chart: "holdfast-nats", Controller: "auth", Namespace: d.home, Watched: d.namespaces}
	d.config = d.env.UserWithRole(tb, append(release.Roles(tb), roles...)...)
	l := d.bind(tb, 0)
	logs, err := os.Create(d.logFile)
	l.Must(err)
	d.options = authcontroller.Options{
		SystemConnection: l.Key("auth-controller"), Log: logr.FromSlogHandler(slog.NewTextHandler(logs, nil)),
		ResyncPeriod: time.Hour, RetryPeriod: time.Second, PollPeriod: 300 * time.Millisecond, ServerGrace: time.Hour,
		Namespace: d.home,
	}

	tb.Cleanup(func() {
		_ = logs.Close()
		l.expectNoLeakedSeed()
	})
	d.servers = l.newServers(servers)
	return l
}

// newServers prepares a cluster, and does not start it.
func (l *lab) newServers(count int) []*realnats.Server {
	l.Helper()
	servers := natsenv.NewServers(l.Test, count, func(dir string) map[string]any {
		// Disable the servers' own sync, so that only the controller can update a server.
		return map[string]any{
			"resolver":      map[string]any{"type": "full", "dir": dir + "/jwt", "allow_delete": true, "interval": "1h"},
			"authorization": map[string]any{"timeout": 60},
		}
	})
	l.Cleanup(func() {
		for _, server := range servers {
			_ = server.Kill()
		}
	})
	return servers
}

// runningLab starts the controller and servers for the sample auth-managed.yaml.
func runningLab(tb testing.TB, namespaces, servers int) *lab {
	tb.Helper()
	l := newLab(tb, namespaces, servers)
	l.start()
	l.bootstrap()
	return l
}

func (d *deployment) bind(tb testing.TB, namespace int) *lab {
	tb.Helper()
	l := &lab{Fixture: env.NewFixtureIn(tb, timeout, d.namespaces[namespace]), deployment: d}
	l.SetDefaultEventuallyPollingInterval(150 * time.Millisecond)
	return l
}

func (l *lab) tenant(namespace int) *lab { return l.bind(l.TB, namespace) }

// start runs the controller under the chart's RBAC rules.
func (l *lab) start(transports ...func(http.RoundTripper) http.RoundTripper) {
	config := rest.CopyConfig(l.config)
	for _, transport := range append(transports, l.requests.Through) {
		config.Wrap(transport)
	}
	l.registry = prometheus.NewRegistry()
	program := natsenv.NewAuth(&l.Fixture)
	program.Auth = l.options
	program.ResyncPeriod = l.options.ResyncPeriod
	program.OwnerID = cmp.Or(l.options.OwnerID, program.OwnerID)
	l.stop = env.Run(l.TB, config, program, env.Hooks{Registry: l.registry, Log: l.options.Log}, l.namespaces...)
}

// applySample creates the objects in reverse order, so that each precedes its dependencies.
func (l *lab) applySample(file string) {
	for _, object := range slices.Backward(env.Samples(l.TB)[file]) {
		object.SetNamespace(l.Namespace)
		if !l.namesConnection {
			unstructured.RemoveNestedField(object.Object, "spec", "systemConnectionRef")
		}
		if object.GetKind() == "NatsConnection" {
			var urls []string
			for _, server := range l.servers {
				urls = append(urls, server.Client)
			}
			l.Must(unstructured.SetNestedStringSlice(object.Object, urls, "spec", "servers"))
		}

		l.Must(l.Client.Create(l.Context(), object))
	}
}

func (l *lab) bootstrap() {
	l.Helper()
	l.applySample("auth-managed.yaml")
	l.awaitReady("NatsOperatorTrust", "demo", v1beta1.ReasonMirrored)

	for _, server := range l.servers {
		l.restart(server)
	}
	l.awaitDistributed("orders")
	l.awaitReady(systemKind, "sys", v1beta1.ReasonDistributed)
}

var seedPattern = regexp.MustCompile(`\bS[OAU][A-Z2-7]{56}\b`)

// expectNoLeakedSeed scans the logs, events and statuses. It runs at the end of every test.
func (l *lab) expectNoLeakedSeed() {
	text, _ := os.ReadFile(l.logFile)
	if l.Failed() {
		l.Logf("end of the controller's log:\n%s", text[max(0, len(text)-8000):])
	}
	if seed := seedPattern.Find(l.output()); seed != nil {
		l.Errorf("the seed %s appears outside a Secret", seed)
	}
}

// output returns the controller's log, its events and its objects.
func (l *lab) output() []byte {
	text, err := os.ReadFile(l.logFile)
	l.Must(err)
	kinds := []string{operatorKind, systemKind, accountKind, userKind, "NatsOperatorTrust", "NatsAccountTrust", "Event"}
	for _, namespace := range l.namespaces {
		for _, kind := range kinds {
			list := &unstructured.UnstructuredList{Object: l.Object(kind, "").Object}
			l.Must(l.Client.List(context.Background(), list, client.InNamespace(namespace)))
			text = fmt.Append(text, list.Items)
		}
	}
	return text
}
