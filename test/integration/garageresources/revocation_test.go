//go:build integration

package garageresources

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	toEverything = ", to: " + v1beta1.ImplicitGrantTargets
	allTenants   = "from: [{kind: GarageBucket, namespaceSelector: {}}, {kind: GarageKey, namespaceSelector: {}}]"
	sharePhotos  = "from: [{kind: GarageKey, namespace: %s}], to: [{kind: GarageBucket, name: photos}]"
)

// startTenants returns two tenants of f's cluster. The first shares its bucket photos with the second.
func (f *fixture) startTenants() (alice, eve *fixture) {
	alice = f.tenant(1)
	eve = f.tenant(2)
	f.apply(grantKind, "tenants", allTenants+", to: [{kind: GarageCluster}]")
	alice.apply(grantKind, "share", sharePhotos, eve.Namespace)
	alice.ready(bucketKind, "photos", "")
	return alice, eve
}

func mergePatch(body string) client.Patch { return client.RawPatch(types.MergePatchType, []byte(body)) }

// inflate gives a bucket a CORS rule that makes every reply about it too large, as its owner can through S3.
func (f *fixture) inflate(id string) {
	body, err := json.Marshal(map[string]any{"corsRules": []any{map[string]any{
		"AllowedOrigin": []string{strings.Repeat("x", 11<<20)}, "AllowedMethod": []string{"GET"},
	}}})
	f.Must(err)
	request, err := http.NewRequestWithContext(f.Context(), http.MethodPost, f.server.Admin+"/v2/UpdateBucket?id="+id,
		strings.NewReader(string(body)))
	f.Must(err)
	request.Header.Set("Authorization", "Bearer "+realgarage.Token)

	response, err := http.DefaultClient.Do(request)
	f.Must(err)
	defer response.Body.Close()
	f.Expect(response.StatusCode).To(gomega.Equal(http.StatusOK))
}

func TestTenantCannotBlockRevocation(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	t.Parallel()

	var unreadable atomic.Bool // as with a key that has created some 60,000 buckets
	f := newFixture(t, 2)
	f.startOperator(nil, roundTripper(func(request *http.Request) (*http.Response, error) {
		if unreadable.Load() && endpointOf(request) == "GetKeyInfo" {
			return nil, http.ErrHandlerTimeout
		}
		return http.DefaultTransport.RoundTrip(request)
	}))

	f.startServer()
	alice, eve := f.startTenants()
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: eve.Namespace}}
	f.Patch(namespace, `{"metadata":{"labels":{"friend":"yes"}}}`)
	alice.apply(grantKind, "friends", `from: [{kind: GarageKey, namespaceSelector: {matchLabels: {friend: "yes"}}}],
		to: [{kind: GarageBucket, name: videos}]`)
	alice.ready(bucketKind, "videos", "")
	alice.ready(bucketKind, "music", "keyPermissions: [{keyRef: {name: guest, namespace: %s}, read: true}]", eve.Namespace)
	eve.apply(grantKind, "keys", "from: [{kind: GarageBucket, namespace: %s}], to: [{kind: GarageKey}]", alice.Namespace)
	eve.ready(bucketKind, "big", "keyPermissions: [{keyRef: {name: app, namespace: %s}, read: true}]", alice.Namespace)
	alice.apply(grantKind, "keys", "from: [{kind: GarageBucket, namespace: %s}], to: [{kind: GarageKey}]", eve.Namespace)
	alice.ready(keyKind, "app", "")
	const spec = `permissions: {createBucket: true}, bucketPermissions: [%s {globalAlias: videos, read: true},
		{bucketRef: {name: photos, namespace: %s}, read: true}], `
	eve.ready(keyKind, "guest", spec, "", alice.Namespace)

	for _, bucket := range []string{"photos", "videos", "music"} {
		f.Eventually(eve.s3("guest", bucket).list).Should(gomega.Succeed())
	}
	f.Eventually(alice.s3("app", "big").list).Should(gomega.Succeed())

	f.inflate(eve.bucket("big").BucketID)
	eve.Patch(eve.Object("Secret", "guest"), `{"immutable":true,"metadata":{"ownerReferences":null}}`)
	eve.apply(keyKind, "guest", spec+"secretTemplate: {regionKey: host}",
		"{globalAlias: big, read: true},", alice.Namespace)
	f.Expect(eve.await(keyKind, "guest", v1beta1.ReasonReconcileFailed)).To(gomega.ContainSubstring("larger than"))

	alice.Delete(grantKind, "share")
	f.Eventually(eve.s3("guest", "photos").list).Should(beForbidden())

	alice.Delete(grantKind, "keys")
	f.Eventually(func() []v1beta1.BucketAccess { return alice.key("app").ManagedGrants }).Should(gomega.BeEmpty())

	unreadable.Store(true)
	alice.ready(bucketKind, "music", "")
	f.Eventually(eve.s3("guest", "music").list).Should(beForbidden())

	f.Must(eve.s3("guest", "videos").list()) // a failed read revokes nothing that is still permitted
	f.Must(eve.s3("guest", "first").put("", ""))
	f.Patch(namespace, `{"metadata":{"labels":{"friend":null}}}`)
	f.Delete(grantKind, "tenants")
	f.Eventually(eve.s3("guest", "videos").list).Should(beForbidden())
	f.Eventually(func() bool { return eve.key("guest").ManagedCreateBucket }).Should(gomega.BeFalse())
	f.Expect(eve.s3("guest", "second").put("", "")).To(beForbidden())
	f.Eventually(eve.s3("guest", "first").list).Should(beForbidden())
}

// The owner extends an expired key in a reconcile that fails afterwards, and then makes every reconcile fail early.
func TestStaleStatusCannotPreventExpiry(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const expired = `expiresAt: "2020-01-01T00:00:00Z", `
	f := startHandle(t, 0)
	f.ready(bucketKind, "photos", "")

	f.apply(keyKind, "app", readOnly+expired)
	f.await(keyKind, "app", v1beta1.ReasonKeyExpired)

	app := f.s3("app", "photos")
	f.Patch(f.Object("Secret", "app"), `{"immutable":true}`)
	f.apply(keyKind, "app", readOnly+"neverExpires: true, secretTemplate: {regionKey: other}")
	f.await(keyKind, "app", v1beta1.ReasonReconcileFailed)

	f.Must(app.list())

	f.apply(keyKind, "app", readOnly+expired+"secretTemplate: {regionKey: host}")
	f.await(keyKind, "app", v1beta1.ReasonInvalidSpec)
	f.Expect(app.list()).To(beForbidden())
}

// There are more keys than workers, so some wait for their deletion.
func TestRetainedKeysAreNotReportedAsUnrevoked(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const keys = 24
	f := newFixture(t, 0)
	stop := f.startOperator(nil, nil)
	f.startServer()
	for i := range keys {
		f.ready(keyKind, fmt.Sprint("app", i), "deletionPolicy: Retain")
	}
	f.deleteAndWait(clusterKind, "garage")
	stop()
	f.Must(f.Client.DeleteAllOf(t.Context(), &v1beta1.GarageKey{}, client.InNamespace(f.Namespace)))

	f.startOperator(nil, nil)
	for i := range keys {
		f.AwaitGone(keyKind, fmt.Sprint("app", i))
	}
	f.Expect(f.unrevoked()).To(gomega.BeEmpty())
}

// The tenant deletes its own GarageBuckets, so that the operator has slow revocations of unmanaged buckets to do.
func TestOwnRevocationsComeLast(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const buckets = 64 // four turns of eight concurrent requests
	var slow sync.Map
	var slowDenials atomic.Int32
	f := newFixture(t, 2)

	transport := roundTripper(func(request *http.Request) (*http.Response, error) {
		if endpointOf(request) == "DenyBucketKey" {
			body, _ := request.GetBody()
			var change adminapi.PermissionChange
			_ = json.NewDecoder(body).Decode(&change)
			if _, isSlow := slow.Load(change.BucketID); isSlow {
				slowDenials.Add(1)
				<-time.After(2 * time.Second)
			}
		}
		return http.DefaultTransport.RoundTrip(request)
	})

	f.startOperator(nil, transport)
	f.startServer()
	alice, eve := f.startTenants()
	for i := range buckets {
		eve.apply(bucketKind, fmt.Sprint("own", i), "")
	}
	for i := range buckets {
		eve.await(bucketKind, fmt.Sprint("own", i), v1beta1.ReasonSynced)
		slow.Store(eve.bucket(fmt.Sprint("own", i)).BucketID, true)
	}
	eve.ready(keyKind, "guest", "allBuckets: {read: true}, bucketPermissions: [{globalAlias: photos, read: true}]")

	f.Must(f.Client.DeleteAllOf(t.Context(), &v1beta1.GarageBucket{}, client.InNamespace(eve.Namespace)))
	f.Eventually(slowDenials.Load).Should(gomega.BeNumerically(">", 0))

	alice.deleteAndWait(bucketKind, "photos")
	f.Eventually(eve.s3("guest", "photos").list).Should(beForbidden())
	f.Expect(slowDenials.Load()).To(gomega.BeNumerically("<", buckets))
	f.Expect(len(eve.key("guest").SharedBucketIDs)).To(gomega.BeNumerically("<=", 1), "only photos was ever shared")
	f.Eventually(func() []v1beta1.BucketAccess { return eve.key("guest").ManagedGrants }).Should(gomega.BeEmpty())
}

// Replies about the key grow too large, or copying its buckets fails. Its holder can cause both.
func TestLeakedKeyCannotOutliveItsRotation(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	var huge, failing atomic.Value
	f := newFixture(t, 0)
	f.startOperator(nil, roundTripper(func(request *http.Request) (*http.Response, error) {
		if failing.Load() == endpointOf(request) {
			return nil, http.ErrHandlerTimeout
		}
		response, err := http.DefaultTransport.RoundTrip(request)
		if err == nil && huge.Load() == request.URL.Query().Get("id") {
			_ = response.Body.Close()
			response.Body = io.NopCloser(strings.NewReader(strings.Repeat(" ", 11<<20)))
		}
		return response, err
	}))

	f.startServer()
	f.ready(keyKind, "app", "permissions: {createBucket: true}")
	leaked := f.s3("app", "mine")
	f.Must(leaked.put("", ""))
	failing.Store("AddBucketAlias")

	f.apply(keyKind, "app", "rotation: {revision: a, overlap: 0s}")
	f.await(keyKind, "app", v1beta1.ReasonReconcileFailed)
	f.Expect(leaked.list()).To(beForbidden())

	failing.Store("")
	f.await(keyKind, "app", v1beta1.ReasonSynced)

	current := f.s3("app", "mine")
	f.Must(current.list())
	huge.Store(current.AccessKey)
	f.deleteAndWait(keyKind, "app")
	f.Expect(current.list()).To(beForbidden())
	f.awaitEvent("KeyNotDeleted", current.AccessKey)
}

// Requests about the tenant's keys hang, both behind its own handle and in the shared cluster.
func TestBusyWorkersDelayNoRevocation(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	const workers = 8
	var hanging atomic.Int32
	f := newFixture(t, 2)
	f.startOperator(nil, roundTripper(func(request *http.Request) (*http.Response, error) {
		if request.URL.Query().Get("globalAlias") != "slow" {
			return http.DefaultTransport.RoundTrip(request)
		}
		hanging.Add(1)
		defer hanging.Add(-1)
		<-t.Context().Done()
		return nil, t.Context().Err()
	}))

	f.startServer()
	alice, eve := f.startTenants()
	eve.ready(keyKind, "guest", "bucketPermissions: [{globalAlias: photos, read: true}]")
	eve.CreateSecret("token", f.secret("token"))
	eve.apply(clusterKind, "own", "connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: token}}", f.server.Admin)

	occupy := func(name, cluster string, total int) {
		for i := range workers + 2 {
			eve.apply(keyKind, fmt.Sprint(name, i), "%sbucketPermissions: [{globalAlias: slow, read: true}]", cluster)
		}
		f.Eventually(hanging.Load).Should(gomega.BeEquivalentTo(total))
	}

	occupy("own", "clusterRef: {name: own}, ", workers)
	alice.ready(keyKind, "app", readWrite)
	app := alice.s3("app", "photos")

	occupy("shared", "", 2*workers)
	alice.Delete(grantKind, "share")
	f.Eventually(eve.s3("guest", "photos").list).Should(beForbidden())
	alice.deleteAndWait(keyKind, "app")
	f.Expect(app.list()).To(beForbidden())
	f.Expect(hanging.Load()).To(gomega.BeEquivalentTo(2 * workers))
}

// The test's API server has no namespace controller, so the test deletes the objects in the worst order.
func TestNamespaceDeletionRevokesKeys(t *testing.T) {
	t.Parallel()
	const tokenKind = v1beta1.KindGarageAdminToken
	f := newFixture(t, 0)
	stop := f.startOperator(nil, nil)
	f.startServer()
	f.apply(clusterKind, "alias", "connectTo: {clusterRef: {name: garage}}")
	f.apply(clusterKind, "other", "connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: admin}}", f.server.Admin)

	f.apply(tokenKind, "admin", "clusterRef: {name: other}")
	f.Eventually(f.await).WithArguments(tokenKind, "admin", v1beta1.ReasonClusterNotReady).
		Should(gomega.ContainSubstring("do not accept the token"))

	f.ready(keyKind, "app", "")
	f.ready(keyKind, "indirect", "clusterRef: {name: alias}")
	f.Eventually(f.secret).WithArguments(connect.TokenCopy("garage")).Should(gomega.HaveLen(1))
	for _, name := range []string{"alias", "other"} {
		f.Eventually(func() []string { return env.Get(f, name, &v1beta2.GarageCluster{}).Finalizers }).
			ShouldNot(gomega.BeEmpty())
	}

	token := env.Get(f, "admin", &v1beta1.GarageAdminToken{}).Status.TokenID

	stop()
	f.DeleteNamespace()
	f.Must(f.Client.DeleteAllOf(t.Context(), &corev1.Secret{}, client.InNamespace(f.Namespace)))
	f.Must(f.Client.DeleteAllOf(t.Context(), &v1beta2.GarageCluster{}, client.InNamespace(f.Namespace)))

	f.startOperator(nil, nil)
	f.await(keyKind, "app", v1beta1.ReasonClusterNotReady)
	f.Consistently(f.Exists).WithArguments(clusterKind, "garage").Within(7 * time.Second).Should(gomega.BeTrue())

	f.Delete(tokenKind, "admin")
	f.deleteAndWait(keyKind, "app")
	f.deleteAndWait(keyKind, "indirect")
	f.Expect(f.admin.ListKeys(t.Context())).To(gomega.BeEmpty())

	for _, name := range []string{"alias", "garage", "other"} {
		f.AwaitGone(clusterKind, name)
		f.Expect(f.Exists("Secret", connect.TokenCopy(name))).To(gomega.BeFalse())
	}
	f.Expect(f.unrevoked()).To(gomega.ConsistOf(token))
}

func TestSuspendedClusterRevokesKeys(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := newFixture(t, 0)
	f.startOperator(nil, nil)
	f.startCluster(1)
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readWrite)
	app := f.s3("app", "photos")
	f.Must(app.write())

	f.Patch(f.Object(clusterKind, "garage"), `{"spec":{"maintenance":{"suspended":true}}}`)
	f.Await(clusterKind, "garage", v1beta2.ConditionSuspended, v1beta2.ReasonMaintenanceSuspended)
	f.deleteAndWait(keyKind, "app")
	f.Expect(app.write()).To(beForbidden())
}
