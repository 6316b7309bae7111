//go:build integration

package backup

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	backupcontroller "github.com/holdfast-dev/holdfast/internal/backup/controller"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	garageoperator "github.com/holdfast-dev/holdfast/internal/garage/operator"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/claims"
	authcontroller "github.com/holdfast-dev/holdfast/internal/nats/auth/controller"
	jetstreamcontroller "github.com/holdfast-dev/holdfast/internal/nats/jetstream/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

const wait, resync = 3 * time.Minute, time.Second

// A fixture is one Garage node and one NATS server, their controllers, and the backup controller.
type fixture struct {
	*testing.T
	*gomega.WithT
	env *env.Env
	// home is the namespace of the GarageCluster and the NatsConnections.
	home        string
	apiVersions map[string]string
	garage      *realgarage.Server
	admin       *adminapi.Client
	nats        *realnats.Server
	// vault is the destination, in the cluster that is backed up.
	vault realgarage.Bucket

	kubelet  *kubelet
	clock    *skewedClock
	registry *prometheus.Registry
	requests *env.Requests
}

// A skewedClock runs ahead of the real one.
type skewedClock struct{ skew atomic.Int64 }

func (c *skewedClock) Now() time.Time                  { return time.Now().Add(time.Duration(c.skew.Load())) }
func (c *skewedClock) Since(t time.Time) time.Duration { return c.Now().Sub(t) }

func start(t *testing.T) *fixture {
	t.Helper()
	f := (&fixture{
		env: env.Start(t), apiVersions: map[string]string{}, clock: &skewedClock{}, registry: prometheus.NewRegistry(),
		requests: &env.Requests{},
	}).in(t)
	for _, file := range env.CRDs(t) {
		crd, _ := env.CRD(t, file)
		kind, _, _ := unstructured.NestedString(crd.Object, "spec", "names", "kind")
		spec := crd.Object["spec"].(map[string]any)
		f.apiVersions[kind] = fmt.Sprint(spec["group"], "/", spec["versions"].([]any)[0].(map[string]any)["name"])
	}
	f.home = f.env.Namespace(t)
	f.startGarage()
	f.startNATS()
	f.kubelet = startKubelet(t, f.env.Client)
	user := f.user("holdfast-backup", "controller")
	user.Wrap(f.requests.Through)
	env.Run(t, user, backupcontroller.ManagerOptions(), (&backupcontroller.Controller{
		Agent: jobs.Agent{Image: "agent", Logs: f.kubelet.logs}, ResyncPeriod: resync, Registry: f.registry, Clock: f.clock,
	}).Setup)
	return f
}

// in returns a fixture that reports to a subtest.
func (f *fixture) in(t *testing.T) *fixture {
	t.Helper()
	sub := *f
	sub.T, sub.WithT = t, env.NewGomega(t, wait)
	sub.SetDefaultEventuallyPollingInterval(100 * time.Millisecond)
	return &sub
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func value[T any](result T, err error) func(*fixture) T {
	return func(f *fixture) T {
		f.Helper()
		f.must(err)
		return result
	}
}

func (f *fixture) user(chart string, rules ...string) *rest.Config {
	role := &rbacv1.ClusterRole{}
	for _, name := range rules {
		namespaced, clusterWide := env.ControllerRules(f.T, chart, name)
		role.Rules = slices.Concat(role.Rules, namespaced, clusterWide)
	}
	return rest.CopyConfig(f.env.UserWithRole(f.T, role))
}

func (f *fixture) startGarage() {
	f.garage = realgarage.StartSingle(f.T, value(realgarage.ShortDelay())(f), nil)
	f.admin = value(adminapi.New(f.garage.Admin, realgarage.Token, nil))(f)
	f.vault = value(realgarage.NewBucket(f.Context(), f.garage, "vault"))(f)
	f.createSecret(f.home, "token", map[string]string{"admin-token": realgarage.Token})
	f.create(f.home, "GarageCluster", "demo", "connectTo: {adminApiEndpoint: %q, s3Endpoint: %q, "+
		"adminTokenSecretRef: {name: token}}", f.garage.Admin, f.garage.S3)
	options := manager.Options{FieldOwner: garagecontroller.Owner, Cached: garageoperator.Cached()}
	env.Run(f.T, f.user("holdfast-garage", ""), options, func(mgr ctrlmanager.Manager, o controller.Options) error {
		clusters := &garagecontroller.Reconciler{
			Client: mgr.GetClient(), Live: mgr.GetAPIReader(), Clock: clock.RealClock{},
			Events:  events.Recorder{Events: mgr.GetEventRecorder(garagecontroller.Owner)},
			Metrics: metrics.New(prometheus.NewRegistry(), "garage_operator"),
		}
		return errors.Join(clusters.Setup(mgr, o), garageoperator.SetupResources(f.Context(), mgr, o, clusters, resync))
	})
}

// startNATS creates the NatsConnections app, whose user is unrestricted, and limited, whose user is not.
func (f *fixture) startNATS() {
	f.nats = value(realnats.Make(value(realnats.Program())(f), f.TempDir(), 1, func(dir string) map[string]any {
		return map[string]any{"resolver": map[string]any{"type": "full", "dir": dir + "/jwt", "allow_delete": true}}
	}))(f)[0]
	const operator, account = "operatorRef: {name: demo}", "accountRef: {kind: NatsAccount, name: orders}"
	f.create(f.home, "NatsOperator", "demo", "systemAccountRef: {name: demo}")
	f.create(f.home, "NatsSystemAccount", "demo", operator)
	f.create(f.home, "NatsOperatorTrust", "demo", operator)
	f.create(f.home, "NatsAccount", "orders", operator+", limits: {jetstream: {diskStorage: 10Mi}}")
	for name, spec := range map[string]string{
		"app": account, "limited": account + ", permissions: {publish: {deny: [secret]}}",
		"auth": "accountRef: {kind: NatsSystemAccount, name: demo}, preset: auth-controller",
	} {
		f.create(f.home, "NatsUser", name, "%s", spec)
		f.create(f.home, "NatsConnection", name, "servers: [%q], credentials: {secretKeyRef: {name: %s-creds}}",
			f.nats.Client, name)
	}
	options := manager.Options{FieldOwner: authcontroller.Owner, Cached: authcontroller.Cached()}
	env.Run(f.T, f.user("holdfast-nats", "auth"), options, func(mgr ctrlmanager.Manager, o controller.Options) error {
		return authcontroller.Setup(f.Context(), mgr, o, authcontroller.Options{
			SystemConnection: client.ObjectKey{Namespace: f.home, Name: "auth"}, Registry: prometheus.NewRegistry(),
			ResyncPeriod: resync, RetryPeriod: resync, PollPeriod: resync,
		})
	})
	f.await(f.home, "NatsOperatorTrust", "demo", "True")
	var trust natsv1beta1.NatsOperatorTrust
	f.get(f.home, "demo", &trust)
	system, config := claims.Header(trust.Status.SystemAccountJWT).Subject, f.nats.Config
	config["operator"], config["system_account"] = trust.Status.OperatorJWT, system
	config["resolver_preload"] = map[string]string{system: trust.Status.SystemAccountJWT}
	f.must(errors.Join(f.nats.Write(config), f.nats.Start()))
	f.Cleanup(func() { f.must(f.nats.Kill()) })
	registry := prometheus.NewRegistry()
	streams := &jetstreamcontroller.Controller{
		Registry: registry, Metrics: metrics.New(registry, "nats_operator"), LeaseNamespace: f.home,
		ResyncPeriod: resync, Transport: jsapi.Over,
	}
	env.Run(f.T, f.user("holdfast-nats", "jetstream", "move-leases"), jetstreamcontroller.ManagerOptions(),
		func(mgr ctrlmanager.Manager, o controller.Options) error { return streams.Setup(f.Context(), mgr, o) })
}

func (f *fixture) createSecret(namespace, name string, data map[string]string) {
	f.must(f.env.Client.Create(f.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, StringData: data,
	}))
}

func (f *fixture) object(namespace, kind, name string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": f.apiVersions[kind], "kind": kind, "metadata": map[string]any{"namespace": namespace, "name": name},
	}}
}

// create takes the spec as YAML in flow style.
func (f *fixture) create(namespace, kind, name, spec string, args ...any) {
	f.Helper()
	object := f.object(namespace, kind, name)
	object.Object["spec"] = env.Decode(f.T, []byte("spec: {"+fmt.Sprintf(spec, args...)+"}"))[0].Object["spec"]
	f.must(f.env.Client.Create(f.Context(), object, client.FieldValidation(metav1.FieldValidationStrict)))
}

func (f *fixture) get(namespace, name string, into client.Object) {
	f.Helper()
	f.must(f.env.Client.Get(f.Context(), client.ObjectKey{Namespace: namespace, Name: name}, into))
}

func (f *fixture) patch(namespace, kind, name, patch string, args ...any) {
	f.Helper()
	f.must(f.env.Client.Patch(f.Context(), f.object(namespace, kind, name),
		client.RawPatch(types.MergePatchType, fmt.Appendf(nil, patch, args...))))
}

func (f *fixture) delete(namespace, kind, name string) {
	f.Helper()
	object := f.object(namespace, kind, name)
	f.must(f.env.Client.Delete(f.Context(), object))
	f.Eventually(func() error { return f.env.Client.Get(f.Context(), client.ObjectKeyFromObject(object), object) }).
		Should(gomega.MatchError(gomega.ContainSubstring("not found")))
}

// await waits until the Ready condition has the given status or reason.
func (f *fixture) await(namespace, kind, name, want string) {
	f.Helper()
	f.Eventually(func() string {
		object := f.object(namespace, kind, name)
		f.get(namespace, name, object)
		conditions, _, _ := unstructured.NestedSlice(object.Object, "status", "conditions")
		for _, condition := range conditions {
			if c := condition.(map[string]any); c["type"] == "Ready" {
				phase, _, _ := unstructured.NestedString(object.Object, "status", "phase")
				if strings.HasPrefix(kind, "Holdfast") && phase == string(v1alpha1.PhaseFailed) && c["reason"] != want {
					f.Fatalf("%s %s failed: %v: %v", kind, name, c["reason"], c["message"])
				}
				return fmt.Sprintf("<%s> <%s> %s", c["status"], c["reason"], c["message"])
			}
		}
		return ""
	}).Should(gomega.ContainSubstring("<"+want+">"), "%s %s", kind, name)
}

// destination gives a namespace access to the vault, and returns the YAML of that destination.
func (f *fixture) destination(namespace string) string {
	f.createSecret(namespace, "vault", map[string]string{
		"access-key-id": f.vault.AccessKey, "secret-access-key": f.vault.SecretKey,
	})
	return fmt.Sprintf("destination: {s3: {endpoint: %q, region: garage, bucket: vault, credentialsSecretName: vault}}",
		f.garage.S3)
}

// bucket returns the bucket with that name, for the vault's key.
func (f *fixture) bucket(name string) realgarage.Bucket {
	value(f.admin.AllowBucketKey(f.Context(), adminapi.PermissionChange{
		BucketID: value(f.admin.GetBucketByAlias(f.Context(), name))(f).ID, KeyID: f.vault.AccessKey,
		Permissions: adminapi.Permissions{Read: true, Write: true},
	}))(f)
	return realgarage.Bucket{Name: name, AccessKey: f.vault.AccessKey, SecretKey: f.vault.SecretKey}
}

func (f *fixture) jetStream() jetstream.JetStream {
	var secret corev1.Secret
	f.get(f.home, "app-creds", &secret)
	conn := value(nats.Connect(f.nats.Client, nats.UserCredentialBytes(secret.Data["user.creds"])))(f)
	f.Cleanup(conn.Close)
	return value(jetstream.New(conn, jetstream.WithDefaultTimeout(wait)))(f)
}
