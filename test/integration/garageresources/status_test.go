//go:build integration

package garageresources

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestSecretHasTheServersRegion(t *testing.T) {
	t.Parallel()
	const condition = v1beta1.ConditionEndpointVerified
	f := newFixture(t, 0)
	s3 := ports.Address(t)
	f.startOperator(nil, nil)
	program, err := realgarage.Default()
	f.Must(err)
	f.useServer(realgarage.StartSingle(t, program, map[string]any{
		"s3_api": map[string]any{"api_bind_addr": s3, "s3_region": "us-east-1"},
	}))
	f.applyHandle()

	f.ready(keyKind, "app", "")
	f.Expect(f.secret("app")).To(gomega.HaveKeyWithValue("region", "us-east-1"))
	f.Await(keyKind, "app", condition, v1beta1.ReasonEndpointUnverified)

	f.apply(clusterKind, "garage", `s3Api: {region: wrong}, webApi: {enabled: false},
		connectTo: {adminApiEndpoint: %q, adminTokenSecretRef: {name: token}, s3Endpoint: "http://%s"}`, f.server.Admin, s3)
	f.Expect(f.Await(keyKind, "app", condition, v1beta1.ReasonEndpointAnswers)).
		To(gomega.ContainSubstring(`instead of the GarageCluster's "wrong"`))
	f.Expect(f.secret("app")).To(gomega.HaveKeyWithValue("region", "us-east-1"))
	f.apply(bucketKind, "site", "website: {enabled: true}")
	f.await(bucketKind, "site", v1beta1.ReasonWebsiteNotServed)
}

func TestOneCommitExchangesNames(t *testing.T) {
	t.Parallel()
	f := startHandle(t, 0)
	other := map[string]string{"blue": "green", "green": "blue"}
	for name := range other {
		f.ready(bucketKind, name, "")
		f.ready(keyKind, name, "")
	}
	f.ready(keyKind, "by-name", "bucketPermissions: [{globalAlias: blue, read: true}]")
	for name := range other {
		f.apply(bucketKind, name, "globalAlias: %s", other[name])
		f.apply(keyKind, name, "secretTemplate: {name: %s}", other[name])
	}

	for name := range other {
		f.await(bucketKind, name, v1beta1.ReasonSynced)
		f.await(keyKind, name, v1beta1.ReasonSynced)
		f.Expect(f.observed(other[name]).ID).To(gomega.Equal(f.bucket(name).BucketID))
		f.Expect(f.secret(other[name])).To(gomega.HaveKeyWithValue("access-key-id", f.key(name).AccessKeyID))
	}

	f.Eventually(f.s3("by-name", "blue").list).Should(gomega.Succeed())
	f.Expect(f.s3("by-name", "green").list()).To(beForbidden())

	// A bucket keeps its name while the new one is taken for good.
	f.apply(bucketKind, "blue", "")
	f.await(bucketKind, "blue", v1beta1.ReasonBucketConflict)
	f.Expect(f.observed("green").ID).To(gomega.Equal(f.bucket("blue").BucketID))
}

func TestRecreatedBucketsExchangeNames(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := startHandle(t, 0)
	other := map[string]string{"blue": "green", "green": "blue"}
	ids := map[string]string{}
	for name := range other {
		f.ready(bucketKind, name, "")
		ids[name] = f.bucket(name).BucketID
		f.deleteAndWait(bucketKind, name)
	}
	for name := range other {
		f.apply(bucketKind, name, "globalAlias: %s", other[name])
	}
	for name := range other {
		f.await(bucketKind, name, v1beta1.ReasonSynced)
		f.Expect(f.observed(other[name]).ID).To(gomega.Equal(ids[name]))
	}
}

func TestTenantCannotTakeANameDuringAnExchange(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	var isFailing atomic.Bool
	f := newFixture(t, 1)
	var ids sync.Map
	var aliases sync.Mutex // otherwise the name could become free between the lookup and the request

	f.startOperator(nil, roundTripper(func(request *http.Request) (*http.Response, error) {
		if strings.HasSuffix(endpointOf(request), "BucketAlias") {
			aliases.Lock()
			defer aliases.Unlock()
		}

		if endpointOf(request) == "AddBucketAlias" && isFailing.Load() {
			var alias struct{ BucketID, GlobalAlias string }
			body, _ := io.ReadAll(request.Body)
			request.Body = io.NopCloser(bytes.NewReader(body))
			_ = json.Unmarshal(body, &alias)
			_, isOwners := ids.Load(alias.BucketID)
			if _, err := f.admin.GetBucketByAlias(t.Context(), "blue"); isOwners && alias.GlobalAlias == "blue" && err != nil {
				return nil, http.ErrServerClosed // the name stays free
			}
		}
		return http.DefaultTransport.RoundTrip(request)
	}))

	f.startServer()
	eve := f.tenant(1)
	other := map[string]string{"blue": "green", "green": "blue"}
	f.apply(grantKind, "tenants", allTenants+toEverything)
	eve.ready(bucketKind, "existing", "")
	for name := range other {
		f.ready(bucketKind, name, "")
		ids.Store(f.bucket(name).BucketID, true)
	}

	for name := range other { // these never get a bucket, so their forged status stays
		eve.apply(bucketKind, "a-"+name, "globalAlias: existing")
		eve.await(bucketKind, "a-"+name, v1beta1.ReasonBucketConflict)
		f.Must(f.Client.Status().Patch(t.Context(), eve.Object(bucketKind, "a-"+name),
			client.RawPatch(types.MergePatchType, []byte(`{"status":{"globalAlias":"`+name+`"}}`))))
	}

	isFailing.Store(true)
	for name := range other {
		f.apply(bucketKind, name, "globalAlias: %s", other[name])
	}

	lookUp := func() error {
		_, err := f.admin.GetBucketByAlias(t.Context(), "blue")
		return err
	}
	f.Eventually(lookUp).Should(gomega.MatchError(adminapi.ErrNoSuchBucket))

	for _, name := range []string{"existing", "new"} {
		eve.apply(bucketKind, name, "globalAlias: blue")
		eve.await(bucketKind, name, v1beta1.ReasonBucketConflict)
	}
	f.Expect(lookUp()).To(gomega.MatchError(adminapi.ErrNoSuchBucket), "the name was free throughout")

	isFailing.Store(false)
	for name := range other {
		f.await(bucketKind, name, v1beta1.ReasonSynced)
		f.Expect(f.observed(other[name]).ID).To(gomega.Equal(f.bucket(name).BucketID))
	}
}

func TestFieldsWithoutEffectAreAcceptedWithWarning(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 0)
	var warnings bytes.Buffer
	config := rest.CopyConfig(f.Env.Config)
	config.WarningHandler = rest.NewWarningWriter(&warnings, rest.WarningWriterOptions{})
	config.WarningHandlerWithContext = nil

	user, err := client.New(config, client.Options{FieldValidation: "Strict"})
	f.Must(err)
	create := func(kind, spec string) (string, error) {
		warnings.Reset()
		object := f.Object(kind, "example")
		object.Object["spec"] = env.Decode(t, []byte("spec: {"+spec+"}"))[0].Object["spec"]
		err := user.Create(t.Context(), object, client.DryRunAll)
		return warnings.String(), err
	}

	const cluster = "clusterRef: {name: garage}, "
	f.Eventually(create).
		WithArguments(grantKind, "from: [{kind: GarageKey, namespace: apps}, {kind: GarageAdminToken, namespace: apps}]"+
			toEverything).
		Should(gomega.ContainSubstring("GarageAdminToken have no effect"))
	f.Expect(create(keyKind, cluster+"secretTemplate: {bucketNameKey: b}")).
		To(gomega.ContainSubstring("bucketNameKey has no"))
	f.Expect(create(bucketKind, cluster+"website: {indexDocument: a}")).
		To(gomega.ContainSubstring("website.enabled is not"))

	for kind, spec := range map[string]string{
		keyKind:    cluster + "secretTemplate: {includeBucketName: true, bucketNameKey: b, hostKey: h}",
		bucketKind: cluster + "website: {enabled: true, indexDocument: a}", grantKind: allTenants + toEverything,
		v1beta1.KindGarageAdminToken: cluster,
	} {
		f.Expect(create(kind, spec)).To(gomega.BeEmpty(), kind)
	}
}

// With watchNamespaces, deleting a namespace removes the operator's Role before the resources.
func TestDeletingWatchedNamespaceRevokesKeys(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const tokenKind = v1beta1.KindGarageAdminToken
	var remaining []rbacv1.PolicyRule
	rules, err := os.ReadFile("../../../charts/holdfast-garage/files/finalizers/garage-operator.yaml")
	if err := errors.Join(err, yaml.UnmarshalStrict(rules, &remaining)); err != nil {
		t.Fatal(err)
	}
	f := newFixture(t, 1, append(remaining,
		rbacv1.PolicyRule{APIGroups: []string{""}, Resources: []string{"namespaces"}, Verbs: []string{"get"}})...)
	f.namespaced = f.watched
	f.startOperator(nil, nil)
	f.startServer()
	f.apply(grantKind, "tenants", allTenants+toEverything)

	f.apply(tokenKind, "unused", "")
	f.await(tokenKind, "unused", v1beta1.ReasonTokenNotUsed)

	tenant := f.tenant(1)
	for _, in := range []*fixture{tenant, f} {
		in.ready(bucketKind, in.Namespace, "deletionPolicy: Delete")
		in.ready(keyKind, "app", "")
	}

	f.Eventually(f.secret).WithArguments(connect.TokenCopy("garage")).Should(gomega.HaveLen(1))
	operator, err := client.New(f.user, client.Options{})
	f.Must(err)

	for _, in := range []*fixture{tenant, f} {
		f.Must(f.Client.Delete(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: in.Namespace}}))
		f.Must(f.Client.DeleteAllOf(t.Context(), &rbacv1.RoleBinding{}, client.InNamespace(in.Namespace)))
		f.Eventually(operator.Get).
			WithArguments(t.Context(), client.ObjectKey{Namespace: in.Namespace, Name: "app"}, &corev1.Secret{}).
			Should(failWith("forbidden"))

		f.Must(f.Client.DeleteAllOf(t.Context(), &corev1.Secret{}, client.InNamespace(in.Namespace)))
		in.deleteAndWait(bucketKind, in.Namespace)
		f.Must(f.Client.DeleteAllOf(t.Context(), &v1beta2.GarageCluster{}, client.InNamespace(in.Namespace)))
		in.deleteAndWait(keyKind, "app")
	}

	f.deleteAndWait(tokenKind, "unused")
	f.AwaitGone(clusterKind, "garage")
	f.Expect(f.Exists("Secret", connect.TokenCopy("garage"))).To(gomega.BeFalse())
	f.Expect(f.admin.ListKeys(t.Context())).To(gomega.BeEmpty())
	f.Expect(f.admin.ListBucketIDs(t.Context())).To(gomega.BeEmpty())
}

func TestRestoredAdminTokenIsKept(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const kind = v1beta1.KindGarageAdminToken
	f := newFixture(t, 0)
	stop := f.startOperator(nil, nil)
	f.apply(clusterKind, "garage", "storage: {replicas: 0}, admin: {adminTokenSecretRef: {name: admin}}")

	f.apply(kind, "admin", "")
	f.await(kind, "admin", v1beta1.ReasonSynced)

	before := f.secret("admin")
	stop()
	f.restore(f.lose("Secret", "admin"))
	f.restore(f.lose(kind, "admin"))
	f.Delete(kind, "admin") // before it has a status

	f.startOperator(nil, nil)
	f.await(kind, "admin", v1beta1.ReasonTokenInUse)

	f.Patch(f.Object(kind, "admin"), `{"metadata":{"finalizers":null}}`)
	f.apply(kind, "admin", "")
	f.await(kind, "admin", v1beta1.ReasonSynced)
	f.Expect(f.secret("admin")).To(gomega.Equal(before))
}
