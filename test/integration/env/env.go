// Package env runs one kube-apiserver and etcd per test process, with the charts' CRDs and admission policies.
// KUBEBUILDER_ASSETS names the directory with the binaries.
//
// There is no scheduler, kubelet, controller manager or garbage collector. The default admission plugins are enabled,
// including ServiceAccount and PodSecurity.
package env

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/onsi/gomega"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backup "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
)

const assetsVariable = "KUBEBUILDER_ASSETS"

// PollInterval is long because many tests poll in parallel on few cores.
const PollInterval = 500 * time.Millisecond

// NewGomega returns assertions that poll at PollInterval and whose Eventually times out after wait.
func NewGomega(tb testing.TB, wait time.Duration) *gomega.WithT {
	tb.Helper()
	g := gomega.NewWithT(tb)
	g.SetDefaultEventuallyTimeout(wait)
	g.SetDefaultEventuallyPollingInterval(PollInterval)
	g.SetDefaultConsistentlyPollingInterval(PollInterval)
	return g
}

// Env is the process's API server.
type Env struct {
	// Config authenticates as cluster administrator, with a high client-side rate limit.
	Config *rest.Config
	// Client is an uncached client for Config.
	Client client.WithWatch
	// Scheme has the built-in kinds and Holdfast's kinds.
	Scheme *runtime.Scheme
	// APIVersions has the stored API version of each of Holdfast's kinds.
	APIVersions map[string]string

	plane *envtest.Environment
	// users serializes AddUser, because the CA of envtest is not safe for concurrent use.
	users sync.Mutex
}

var (
	once         sync.Once
	shared       *Env
	errShared    error
	stoppable    bool // set by Main, which stops the API server
	omitCRDs     bool // set by MainWithoutCRDs
	omitPolicies bool // set by MainWithoutPolicies
	wrapperDir   string
)

// Parallel is like Main, but runs the given number of tests at once. Use it for tests that mostly wait.
func Parallel(m *testing.M, tests int) {
	flag.Parse()
	if err := flag.Set("test.parallel", strconv.Itoa(tests)); err != nil {
		panic(err)
	}
	Main(m)
}

// MainWithoutCRDs is like Main for tests that use only built-in kinds. The API server starts in half the time.
func MainWithoutCRDs(m *testing.M) {
	omitCRDs = true
	MainWithoutPolicies(m)
}

// MainWithoutPolicies is like Main for tests that install the admission policies themselves.
func MainWithoutPolicies(m *testing.M) {
	omitPolicies = true
	Main(m)
}

// Main runs the tests and then stops the API server. A package that uses Start must call it from TestMain.
func Main(m *testing.M) {
	stoppable = true
	log.SetLogger(logr.Discard())
	code := m.Run()
	var err error
	if shared != nil {
		err = shared.plane.Stop()
	}
	if err := errors.Join(err, os.RemoveAll(wrapperDir)); err != nil {
		fmt.Fprintln(os.Stderr, "stopping the API server:", err)
		code = 1
	}
	os.Exit(code)
}

// Start returns the shared API server, starting it on the first call.
func Start(tb testing.TB) *Env {
	tb.Helper()
	if !stoppable {
		tb.Fatal("TestMain must call env.Main, which stops the API server")
	}
	once.Do(startShared)
	if errShared != nil {
		tb.Fatal(errShared)
	}
	return shared
}

func startShared() {
	wrapperDir, errShared = os.MkdirTemp("", "holdfast-assets-")
	if errShared == nil {
		shared, errShared = start(wrapperDir, !omitPolicies)
	}
}

// StartAnother starts a second API server, which stands for another Kubernetes cluster, until the test ends.
func StartAnother(tb testing.TB) *Env {
	tb.Helper()
	return startAnother(tb, !omitPolicies)
}

// StartAnotherWithoutPolicies is like StartAnother for a test that installs the admission policies itself.
func StartAnotherWithoutPolicies(tb testing.TB) *Env {
	tb.Helper()
	return startAnother(tb, false /* hasPolicies */)
}

func startAnother(tb testing.TB, hasPolicies bool) *Env {
	tb.Helper()
	e, err := start(tb.TempDir(), hasPolicies)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := e.plane.Stop(); err != nil {
			tb.Error(err)
		}
	})
	return e
}

func start(wrappers string, hasPolicies bool) (*Env, error) {
	assets := os.Getenv(assetsVariable)
	if assets == "" {
		return nil, errors.New(assetsVariable + " must name a directory with kube-apiserver and etcd. Run the tests " +
			"with make test, or link the binaries from: go -C tools/toolbox run ./cmd/toolbox kubernetes etcd")
	}

	root, err := repository()
	if err != nil {
		return nil, err
	}
	e := &Env{Scheme: NewScheme(), plane: &envtest.Environment{
		CRDDirectoryPaths:     []string{filepath.Join(root, "config", "crd")},
		ErrorIfCRDPathMissing: true,
		// Tests of other packages may be competing for the CPU.
		ControlPlaneStartTimeout: 2 * time.Minute,
		ControlPlaneStopTimeout:  2 * time.Minute,
	}}

	if omitCRDs || os.Getenv(CompatVariable) != "" {
		e.plane.CRDDirectoryPaths = nil
	}
	e.plane.ControlPlane.Etcd = &envtest.Etcd{}

	api := e.plane.ControlPlane.GetAPIServer()
	for name, path := range map[string]*string{"kube-apiserver": &api.Path, "etcd": &e.plane.ControlPlane.Etcd.Path} {
		*path, err = writeWrapper(wrappers, assets, name)
		if err != nil {
			return nil, err
		}
	}

	// envtest turns the ServiceAccount plugin off; a real cluster has it on.
	api.Configure().Disable("disable-admission-plugins")

	// OpenShift enables this plugin.
	api.Configure().Set("enable-admission-plugins", "OwnerReferencesPermissionEnforcement")

	// The default range allows only 254 Services.
	api.Configure().Set("service-cluster-ip-range", "10.0.0.0/16")

	// WatchList needs progress notifications, which the prebuilt etcd lacks. With it enabled, a watch without a
	// resourceVersion fails with "Too large resource version".
	if version, _ := exec.Command(api.Path, "--version").Output(); bytes.Contains(version, []byte("v1.34.")) {
		api.Configure().Set("feature-gates", "WatchList=false,MutatingAdmissionPolicy=true")
		api.Configure().Set("runtime-config", "admissionregistration.k8s.io/v1beta1=true")
	}
	e.Config, err = e.plane.Start()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("starting the API server: %w", err), e.plane.Stop())
	}
	e.APIVersions = storedVersions(e.plane.CRDs)
	e.Client, err = client.NewWithWatch(e.Config, client.Options{Scheme: e.Scheme})
	if err != nil || !hasPolicies || os.Getenv(CompatVariable) != "" {
		return e, err
	}
	return e, e.installPolicies(context.Background(), root)
}

func storedVersions(crds []*apiextensionsv1.CustomResourceDefinition) map[string]string {
	all := map[string]string{}
	for _, crd := range crds {
		for _, version := range crd.Spec.Versions {
			if version.Storage {
				all[crd.Spec.Names.Kind] = crd.Spec.Group + "/" + version.Name
			}
		}
	}
	return all
}

// NewScheme returns a scheme with the built-in kinds and Holdfast's kinds, for a test's own clients.
func NewScheme() *runtime.Scheme {
	return manager.NewScheme(clientgoscheme.AddToScheme, natscluster.AddToScheme, natsv1beta1.AddToScheme,
		natsjetstream.AddToScheme, natsauth.AddToScheme, v1beta2.AddToScheme, garagev1beta1.AddToScheme,
		backup.AddToScheme)
}

// writeWrapper writes a script that runs the binary and, if setpriv is available, kills it when this process exits. A
// test that times out runs no cleanup.
func writeWrapper(dir, assets, name string) (string, error) {
	program, err := filepath.Abs(filepath.Join(assets, name))
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(program); err != nil {
		return "", fmt.Errorf("%s names a folder without %s: %w", assetsVariable, name, err)
	}
	run := "exec"
	if setpriv, err := exec.LookPath("setpriv"); err == nil {
		run += " " + setpriv + " --pdeathsig KILL"
	}
	wrapper := filepath.Join(dir, name)
	return wrapper, os.WriteFile(wrapper, []byte("#!/bin/sh\n"+run+" '"+program+"' \"$@\"\n"), 0o755)
}

// repository returns the root directory of the repository.
func repository() (string, error) {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "config", "crd")); err == nil {
			return dir, nil
		}
	}
	return "", errors.Join(errors.New("no parent directory contains config/crd"), err)
}
