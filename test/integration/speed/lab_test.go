//go:build integration

package speed

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/process"
)

const (
	// workers is the number of calls at a time, both of the user and of the bare client.
	workers = 8
	// timeout bounds each step.
	timeout = 10 * time.Minute
)

// programs builds each program once.
type programs struct{ dir string }

func (p *programs) path(t env.Test, name string) string {
	t.Helper()
	binary := filepath.Join(p.dir, name)
	if _, err := os.Stat(binary); err != nil {
		build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", binary, "../../../cmd/"+name)
		output, err := build.CombinedOutput()
		t.Expect(err).To(gomega.Succeed(), "%s", output)
	}
	return binary
}

// A lab is one run of a scenario. The controllers watch only the fixture's namespace.
type lab struct {
	env.Fixture
	*meter
	b        *testing.B
	programs *programs
	// usual has the cost of each step at the usual size, once that has run.
	usual map[string]cost

	// kubeconfig and bareAPI reach the API server through the meter. The bare client works in bareNamespace.
	kubeconfig    string
	bareAPI       client.Client
	bareNamespace string
	// finalized has the kind and name of each object to which the bare client has added a finalizer.
	finalized *sync.Map
	// logs has the output of each Job's Pod, by name.
	logs *sync.Map
}

func newLab(b *testing.B, e *env.Env, built *programs, usual map[string]cost) *lab {
	b.Helper()
	l := &lab{
		Fixture: env.Fixture{Test: env.NewTest(b, timeout), Env: e, Client: e.Client, Namespace: e.Namespace(b)},
		meter:   &meter{}, b: b, programs: built, usual: usual,
		finalized: &sync.Map{}, logs: &sync.Map{},
	}
	l.SetDefaultEventuallyPollingInterval(100 * time.Millisecond)
	l.bareNamespace = l.Env.Namespace(b)

	upstream, _, err := rest.DefaultServerUrlFor(l.Env.Config)
	l.Must(err)
	forward := httputil.NewSingleHostReverseProxy(upstream)
	forward.Transport = l.countKubernetes(must.Return(rest.TransportFor(l.Env.Config))(b))
	forward.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }

	routes := http.NewServeMux()
	routes.Handle("/", forward)
	routes.HandleFunc("GET /api/v1/namespaces/{namespace}/pods/{name}/log", l.serveLog)
	proxy := httptest.NewUnstartedServer(routes)
	proxy.EnableHTTP2 = true
	proxy.StartTLS()
	b.Cleanup(proxy.Close)

	l.bareAPI = must.Return(client.New(&rest.Config{
		Host: proxy.URL, QPS: -1, TLSClientConfig: rest.TLSClientConfig{Insecure: true},
	}, client.Options{Scheme: l.Env.Scheme, Mapper: l.Client.RESTMapper()}))(b)
	l.kubeconfig = l.writeFile("kubeconfig", fmt.Sprintf(`
clusters: [{name: c, cluster: {server: %q, insecure-skip-tls-verify: true}}]
users: [{name: u, user: {token: unused}}]
contexts: [{name: c, context: {cluster: c, user: u, namespace: %s}}]
current-context: c`, proxy.URL, l.Namespace))
	return l
}

// inNewNamespace returns a lab with the same meter, whose namespace is empty.
func (l *lab) inNewNamespace() *lab {
	other := *l
	other.Namespace = l.Env.Namespace(l.TB)
	return &other
}

func (l *lab) writeFile(name, content string) string {
	file := filepath.Join(l.TempDir(), name)
	l.Must(os.WriteFile(file, []byte(content), 0o600))
	return file
}

// startController runs a controller with its default flags, until stop is called or the scenario ends.
func (l *lab) startController(program string, flags ...string) (stop func()) {
	l.Helper()
	flags = append(flags, "--leader-elect=false", "--metrics-bind-address=0", "--health-probe-bind-address=0",
		"--watch-namespaces="+l.Namespace)
	command := exec.Command(l.programs.path(l.Test, program), flags...)
	command.Env = []string{"KUBECONFIG=" + l.kubeconfig, "POD_NAMESPACE=" + l.Namespace}
	command.SysProcAttr = process.DieWithParent()
	var output strings.Builder
	command.Stderr = &output
	l.Must(command.Start())
	l.controllers = append(l.controllers, command.Process.Pid)

	stop = sync.OnceFunc(func() {
		_ = command.Process.Kill()
		_ = command.Wait()
	})
	l.Cleanup(func() {
		stop()
		if l.Failed() {
			text := output.String()
			l.Logf("the log of %s ends with:\n%s", program, text[max(0, len(text)-4000):])
		}
	})
	return stop
}

// runProgram runs one of Holdfast's programs to its end, and charges its CPU time to the current step.
func (l *lab) runProgram(command *exec.Cmd) error {
	command.SysProcAttr = process.DieWithParent()
	err := command.Run()
	if state := command.ProcessState; state != nil {
		l.exitedCPU.Add(int64(state.UserTime() + state.SystemTime()))
	}
	return err
}

// concurrently calls work for each index below count, and ends the scenario after an error.
func (l *lab) concurrently(count int, work func(i int) error) {
	l.Helper()
	l.Must(l.tryConcurrently(count, work))
}

func (l *lab) tryConcurrently(count int, work func(i int) error) error {
	errs := make([]error, count)
	workqueue.ParallelizeUntil(l.Context(), workers, count, func(i int) { errs[i] = work(i) })
	return cmp.Or(errs...)
}

func nameOf(prefix string, i int) string { return fmt.Sprint(prefix, "-", i) }

// vary returns one of the alternatives in turn.
func vary(i int, alternatives ...string) string { return alternatives[i%len(alternatives)] }
