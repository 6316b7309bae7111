//go:build integration

package garagecluster

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/serving"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

func TestMain(m *testing.M) { env.Parallel(m, 6) }

const (
	// wait is the default timeout, generous enough for a busy host.
	wait = 5 * time.Minute
	// image is the default Garage image.
	image = "dxflrs/garage:v2.5.0"
)

// A fixture is a test's own namespace, with its clients and simulated kubelet.
type fixture struct {
	env.Fixture
	kubelet *kubelet.Kubelet
	// user holds the controller's credentials, and requests records its API calls.
	user     *rest.Config
	requests env.Requests
	// failingTask is the subcommand whose Pods fail.
	failingTask atomic.Value
}

// start returns a fixture with real servers and a controller that watches only its namespace.
func start(tb testing.TB) *fixture {
	tb.Helper()
	l := startServers(tb, kubelet.DefaultGarageFromEnv(tb))
	l.startController(controllerOptions{})
	return l
}

// startServers returns a fixture without a controller.
func startServers(tb testing.TB, servers map[string]string) *fixture {
	tb.Helper()
	l := newFixture(tb)
	l.startKubelet(kubelet.Options{Servers: servers})
	return l
}

// startKubelet runs the Pods of the fixture's namespace.
func (l *fixture) startKubelet(options kubelet.Options) {
	l.Helper()
	options.Namespace = l.Namespace
	options.Job = l.runTask
	l.kubelet = kubelet.Start(l.TB, l.Env.Config, options)
	l.Cleanup(func() {
		if l.Failed() {
			l.logStatuses()
		}
	})
}

func (l *fixture) runTask(args []string, folder func(string) (string, error)) (message string, code int32) {
	if l.failingTask.Load() == args[0] {
		return "permission denied", 1
	}
	return garageenv.RunTask(args, folder)
}

// newFixture returns a fixture with no kubelet and no controller.
func newFixture(tb testing.TB) *fixture {
	tb.Helper()
	l := &fixture{Fixture: env.NewFixture(tb, wait)}

	l.user = l.Env.ControllerUser(tb, env.Release{Chart: "holdfast-garage", Watched: []string{l.Namespace}})
	l.user.Wrap(l.requests.Through)
	return l
}

type controllerOptions struct {
	// api wraps the cached client and the uncached reader.
	api func(client.Client, client.Reader) (client.Client, client.Reader)
	// transport wraps the connections to the API server, and admin carries the requests to the Admin APIs.
	transport func(http.RoundTripper) http.RoundTripper
	admin     http.RoundTripper
	// clock replaces the real clock.
	clock clock.PassiveClock
	// ownerID is the installation.
	ownerID owner.ID
	// stepTime is the lowest time limit of a reconcile's steps.
	stepTime time.Duration
	// defaultImage replaces image.
	defaultImage string
	// recovery is the flag --automatic-recovery.
	recovery bool
	// podDefaults are those of the chart.
	podDefaults podspec.Defaults
	// revoke checks the keys of a node before it joins the S3 Service.
	revoke serving.RevokeFunc
}

// startController runs the controller until stop is called, or the test ends.
func (l *fixture) startController(o controllerOptions) (stop func()) {
	l.Helper()
	config := rest.CopyConfig(l.user)
	if o.transport != nil {
		config.Wrap(o.transport)
	}

	program := garageenv.NewProgram(l.TB, "--default-garage-image="+cmp.Or(o.defaultImage, image),
		"--operator-image=holdfast-dev/garage-operator", fmt.Sprint("--automatic-recovery=", o.recovery))
	program.OwnerID = cmp.Or(o.ownerID, program.OwnerID)

	r := program.Clusters
	r.Transport = o.admin
	r.StepTime = o.stepTime
	r.PodDefaults = o.podDefaults
	r.RevokeAgain = o.revoke
	if o.clock != nil {
		r.Clock = o.clock
	}
	return env.Run(l.TB, config, program, env.Hooks{API: o.api}, l.Namespace)
}

const clusterName = "garage"

// clusterOf creates a GarageCluster with the given image.
func (l *fixture) clusterOf(image string) *v1beta2.GarageCluster {
	l.Helper()
	return l.cluster(func(cluster *v1beta2.GarageCluster) { cluster.Spec.Image = image })
}

// cluster creates a minimal three-node GarageCluster with the given changes.
func (l *fixture) cluster(changes ...func(*v1beta2.GarageCluster)) *v1beta2.GarageCluster {
	l.Helper()
	size := resource.MustParse("1Gi")
	cluster := &v1beta2.GarageCluster{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: clusterName},
		Spec: v1beta2.GarageClusterSpec{Storage: v1beta2.StorageSpec{
			Replicas: new(int32(3)),
			Metadata: &v1beta2.VolumeConfig{VolumeShape: v1beta2.VolumeShape{Size: &size}},
			Data:     &v1beta2.DataVolumeConfig{VolumeShape: v1beta2.VolumeShape{Size: &size}},
		}},
	}

	for _, change := range changes {
		change(cluster)
	}
	l.Expect(l.Client.Create(l.Context(), cluster)).To(gomega.Succeed())
	return cluster
}

// withToken creates a Secret with the tests' admin token and returns a change that makes a cluster use it.
func (l *fixture) withToken() func(*v1beta2.GarageCluster) {
	l.Helper()
	l.Expect(l.Client.Create(l.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: "token"},
		StringData: map[string]string{"admin-token": realgarage.Token},
	})).To(gomega.Succeed())
	return func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Admin = &v1beta2.AdminSpec{AdminTokenSecretRef: &v1beta2.SecretKeyRef{Name: "token"}}
	}
}

// awaitReady waits until the GarageCluster is Ready at its current generation.
func (l *fixture) awaitReady(cluster *v1beta2.GarageCluster) {
	l.Helper()
	l.Eventually(func(g gomega.Gomega) {
		g.Expect(l.Client.Get(l.Context(), client.ObjectKeyFromObject(cluster), cluster)).To(gomega.Succeed())
		found := meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionReady)
		g.Expect(found).NotTo(gomega.BeNil())
		g.Expect(found.Status).To(gomega.Equal(metav1.ConditionTrue), found.Message)
		g.Expect(found.ObservedGeneration).To(gomega.Equal(cluster.Generation))
	}).Should(gomega.Succeed())
}

// nodes returns the GarageNodes by name.
func (l *fixture) nodes() map[string]v1beta1.GarageNode {
	l.Helper()
	var list v1beta1.GarageNodeList
	l.Expect(l.Client.List(l.Context(), &list, client.InNamespace(l.Namespace))).To(gomega.Succeed())
	found := map[string]v1beta1.GarageNode{}
	for _, node := range list.Items {
		found[node.Name] = node
	}
	return found
}

// admin returns an Admin API client for a Pod, bypassing the controller.
func (l *fixture) admin(pod string) *adminapi.Client {
	l.Helper()
	var secret corev1.Secret
	l.Expect(l.Client.Get(l.Context(), client.ObjectKey{
		Namespace: l.Namespace, Name: credentials.AdminName(clusterName),
	}, &secret)).To(gomega.Succeed())
	api, err := adminapi.New("http://"+l.kubelet.Addr(pod)+":3903", string(secret.Data[render.KeyAdminToken]), nil)
	l.Expect(err).NotTo(gomega.HaveOccurred())
	return api
}

func (l *fixture) logStatuses() {
	var clusters v1beta2.GarageClusterList
	var nodes v1beta1.GarageNodeList
	for _, list := range []client.ObjectList{&clusters, &nodes} {
		if err := l.Client.List(context.Background(), list, client.InNamespace(l.Namespace)); err != nil {
			l.Log(err)
		}
	}
	for _, cluster := range clusters.Items {
		l.Logf("%s: %+v", cluster.Name, cluster.Status)
	}
	for _, node := range nodes.Items {
		l.Logf("%s: %+v", node.Name, node.Status)
	}
}
