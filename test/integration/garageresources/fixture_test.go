//go:build integration

package garageresources

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/pendingrevocation"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

func TestMain(m *testing.M) { env.Parallel(m, 6) }

const (
	bucketKind  = v1beta1.KindGarageBucket
	keyKind     = v1beta1.KindGarageKey
	grantKind   = v1beta1.KindGarageReferenceGrant
	clusterKind = v1beta2.KindGarageCluster
)

// A fixture is a test's view of one namespace.
type fixture struct {
	env.Fixture
	// watched has the operator's namespaces. The first contains the GarageCluster.
	watched []string
	// namespaced is nil unless the operator knows that it has only Roles.
	namespaced []string
	user       *rest.Config
	server     *realgarage.Server
	admin      *adminapi.Client
	web        string
	// log receives the operator's events and actions. It is optional.
	log   logr.Logger
	clock *shiftedClock
	// driftPeriod defaults to an hour.
	driftPeriod time.Duration
	// reconcileTimeout defaults to that of the operator.
	reconcileTimeout time.Duration
}

// A shiftedClock is the real time, plus an offset by which a test skips a grace period.
type shiftedClock struct{ offset atomic.Int64 }

func (c *shiftedClock) Now() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

func (c *shiftedClock) Since(t time.Time) time.Duration { return c.Now().Sub(t) }

// newFixture creates the namespaces and a user with the chart's RBAC permissions.
//
// Garage 2.2 reports markers only in its list of buckets, and its Admin API has no CORS or lifecycle rules. A test that
// depends on those calls realgarage.NeedsTestBuild.
func newFixture(t *testing.T, tenants int, moreClusterWide ...rbacv1.PolicyRule) *fixture {
	t.Helper()
	f := &fixture{Fixture: env.NewFixture(t, 2*time.Minute), clock: &shiftedClock{}}
	f.SetDefaultEventuallyPollingInterval(100 * time.Millisecond)

	f.watched = []string{f.Namespace}
	for range tenants {
		f.watched = append(f.watched, f.Env.Namespace(t))
	}
	roles := env.Release{Chart: "holdfast-garage", Watched: f.watched}.Roles(t)
	if moreClusterWide != nil {
		roles = append(roles, &rbacv1.ClusterRole{Rules: moreClusterWide})
	}
	f.user = f.Env.UserWithRole(t, roles...)
	f.CreateSecret("token", map[string]string{"admin-token": realgarage.Token + "\n"})
	return f
}

// startHandle returns a fixture with a running operator and a management handle for a Garage server.
func startHandle(t *testing.T, tenants int) *fixture {
	t.Helper()
	f := newFixture(t, tenants)
	f.startOperator(nil, nil)
	f.startServer()
	return f
}

func (f *fixture) tenant(i int) *fixture {
	other := *f
	other.Namespace = f.watched[i]
	return &other
}

// startOperator runs all controllers. The optional arguments intercept requests to Kubernetes and to Garage.
func (f *fixture) startOperator(api func(http.RoundTripper) http.RoundTripper, garage http.RoundTripper) (stop func()) {
	config := rest.CopyConfig(f.user)
	config.Wrap(api)

	program := garageenv.NewProgram(f.TB, "--resync-period=1s")
	program.DriftPeriod = cmp.Or(f.driftPeriod, program.DriftPeriod)
	program.IsNamespaced = f.namespaced != nil
	program.Clusters.Clock = f.clock
	program.Clusters.Transport = garage
	return env.Run(f.TB, config, program, env.Hooks{Log: f.log, ReconcileTimeout: f.reconcileTimeout}, f.watched...)
}

// startServer starts a Garage that the operator does not run, and waits for its management handle.
func (f *fixture) startServer() {
	f.Helper()
	f.web = ports.Address(f.TB)
	f.useServer(garageenv.StartServer(f.Test, map[string]any{
		"s3_web": map[string]any{"bind_addr": f.web, "root_domain": ".web.example"},
	}))
	f.applyHandle()
}

func (f *fixture) applyHandle() {
	f.Helper()
	f.apply(clusterKind, "garage", `connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: token}},
		webApi: {rootDomain: .web.example}`, f.server.Admin)
	f.await(clusterKind, "garage", v1beta2.ReasonClusterReady)
}

const clusterSpec = `storage: {replicas: %d, metadata: {size: 1Gi}, data: {size: 1Gi}}, replication: {factor: %d},
		admin: {adminTokenSecretRef: {name: token}}`

// startCluster creates a GarageCluster with Pods, and uses its last node as the test's server.
func (f *fixture) startCluster(nodes int) *kubelet.Kubelet {
	f.Helper()
	k := kubelet.Start(f.TB, f.Env.Config, kubelet.Options{
		Namespace: f.Namespace, Servers: kubelet.DefaultGarageFromEnv(f.TB), Job: garageenv.RunTask,
	})

	f.apply(clusterKind, "garage", clusterSpec, nodes, min(nodes, 3))
	f.await(clusterKind, "garage", v1beta2.ReasonClusterReady)

	host := k.Addr(fmt.Sprintf("garage-storage-%d-0", nodes-1))
	f.web = host + ":3902"
	f.useServer(&realgarage.Server{Admin: "http://" + host + ":3903", S3: "http://" + host + ":3900"})
	return k
}

func (f *fixture) useServer(server *realgarage.Server) {
	admin, err := adminapi.New(server.Admin, realgarage.Token, nil)
	f.Must(err)
	f.server = server
	f.admin = admin
}

// apply creates an object or replaces its spec, which is YAML in flow style. It adds the clusterRef.
func (f *fixture) apply(kind, name, format string, args ...any) {
	f.Helper()
	spec := fmt.Sprintf(format, args...)
	if kind != clusterKind && kind != grantKind && !strings.Contains(spec, "clusterRef") {
		spec = fmt.Sprintf("clusterRef: {name: garage, namespace: %s}, %s", f.watched[0], spec)
	}
	object := f.Build(kind, name, strings.Join(strings.Fields(spec), " "))
	f.Must(f.Client.Apply(f.Context(), client.ApplyConfigurationFromUnstructured(object), client.FieldOwner("user")))
}

// ready applies a bucket or key and waits until it is Ready.
func (f *fixture) ready(kind, name, format string, args ...any) {
	f.Helper()
	f.apply(kind, name, format, args...)
	f.await(kind, name, v1beta1.ReasonSynced)
}

// await waits for a reason of the Ready condition and returns its message.
func (f *fixture) await(kind, name, reason string) string {
	f.Helper()
	return f.Await(kind, name, v1beta1.ConditionReady, reason)
}

func (f *fixture) bucket(name string) v1beta1.GarageBucketStatus {
	return env.Get(f, name, &v1beta1.GarageBucket{}).Status
}

func (f *fixture) key(name string) v1beta1.GarageKeyStatus {
	return env.Get(f, name, &v1beta1.GarageKey{}).Status
}

func (f *fixture) deleteAndWait(kind, name string) {
	f.Helper()
	f.Delete(kind, name)
	f.AwaitGone(kind, name)
}

func (f *fixture) annotate(kind, name, key, value string) {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, key, value)
	f.Must(f.Client.Patch(f.Context(), f.Object(kind, name), client.RawPatch(types.MergePatchType, patch)))
}

// cancelDeletion does to a waiting object what kubectl apply does, and waits for its successor.
func (f *fixture) cancelDeletion(kind, name string) {
	f.Helper()
	f.annotate(kind, name, corev1.LastAppliedConfigAnnotation, "{}")
	f.Eventually(func() (*metav1.Time, error) {
		object := f.Object(kind, name)
		err := f.Client.Get(f.Context(), client.ObjectKeyFromObject(object), object)
		return object.GetDeletionTimestamp(), err
	}).Should(gomega.BeNil())
}

func (f *fixture) requestDriftCheck(kind, name string) { f.annotate(kind, name, "check", rand.Text()) }

// secret returns a Secret's data, which is empty if it does not exist.
func (f *fixture) secret(name string) map[string]string {
	var secret corev1.Secret
	err := f.Client.Get(f.Context(), f.Key(name), &secret)
	f.Must(client.IgnoreNotFound(err))
	data := map[string]string{}
	for key, value := range secret.Data {
		data[key] = string(value)
	}
	return data
}

// observed returns Garage's view of a bucket.
func (f *fixture) observed(alias string) adminapi.Bucket {
	f.Helper()
	bucket, err := f.admin.GetBucketByAlias(f.Context(), alias)
	f.Must(err)
	return bucket
}

// An s3Client uses one bucket with the credentials that a Secret had when the client was created.
type s3Client struct {
	realgarage.Bucket
	f *fixture
}

func (f *fixture) s3(secret, bucket string) s3Client {
	f.Helper()
	data := f.secret(secret)
	f.Expect(data).To(gomega.HaveKey("access-key-id"))
	return s3Client{
		realgarage.Bucket{Name: bucket, AccessKey: data["access-key-id"], SecretKey: data["secret-access-key"]}, f,
	}
}

func (c s3Client) put(key, body string) error {
	return c.Put(c.f.Context(), c.f.server, key, []byte(body))
}

func (c s3Client) write() error { return c.put("object", "content") }

func (c s3Client) list() error {
	_, err := c.List(c.f.Context(), c.f.server)
	return err
}

func failWith(text string) gomega.OmegaMatcher {
	return gomega.MatchError(gomega.ContainSubstring(text))
}

func beForbidden() gomega.OmegaMatcher { return failWith("403 Forbidden") }

type roundTripper func(*http.Request) (*http.Response, error)

func (r roundTripper) RoundTrip(request *http.Request) (*http.Response, error) { return r(request) }

const (
	readWrite = `bucketPermissions: [{bucketRef: {name: photos}, read: true, write: true}], `
	readOnly  = `bucketPermissions: [{bucketRef: {name: photos}, read: true}], `
	inlineKey = `importKey: {accessKeyId: %q, secretAccessKey: %q}, `
)

// unrevoked returns the IDs of the namespace's credentials that the operator reported as still valid.
func (f *fixture) unrevoked() (ids []string) {
	var list corev1.ConfigMapList
	f.Must(f.Client.List(f.Context(), &list, client.MatchingLabels{pendingrevocation.Label: f.Namespace}))
	for _, record := range list.Items {
		ids = append(ids, record.Data["id"])
	}
	return ids
}

// awaitEvent waits for an event in the namespace whose message contains the text.
func (f *fixture) awaitEvent(reason, text string) {
	f.Helper()
	f.Eventually(func() ([]corev1.Event, error) {
		var list corev1.EventList
		err := f.Client.List(f.Context(), &list, client.InNamespace(f.Namespace), client.MatchingFields{"reason": reason})
		return list.Items, err
	}).Should(gomega.ContainElement(gomega.HaveField("Message", gomega.ContainSubstring(text))))
}
