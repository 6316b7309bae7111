//go:build integration

package backup

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	backupcontroller "github.com/holdfast-dev/holdfast/internal/backup/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/backupenv"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

const wait, resync = 3 * time.Minute, time.Second

// A fixture is one Garage node and one NATS server, their controllers, and the backup controller.
type fixture struct {
	env.Fixture
	// home is short for Namespace, which has the GarageCluster and the NatsConnections.
	home   string
	garage *realgarage.Server
	admin  *adminapi.Client
	nats   *realnats.Server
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
		Fixture: env.NewFixture(t, wait), clock: &skewedClock{}, registry: prometheus.NewRegistry(),
		requests: &env.Requests{},
	}).in(t)
	f.home = f.Namespace
	f.startGarage()
	f.startNATS()
	f.kubelet = startKubelet(t, f.Client)
	user := f.ChartUser("holdfast-backup", "")
	user.Wrap(f.requests.Through)
	env.Run(t, user, f.newProgram(), env.Hooks{Registry: f.registry})
	return f
}

// newProgram returns the controller, with the fixture's clock and the logs of its kubelet.
func (f *fixture) newProgram() *backupcontroller.Program {
	program := backupenv.NewProgram(f.TB, resync)
	program.Backups.Agent.Logs = f.kubelet.logs
	program.Backups.Clock = f.clock
	return program
}

// in returns a fixture that reports to a subtest.
func (f *fixture) in(t *testing.T) *fixture {
	t.Helper()
	sub := *f
	sub.Test = env.NewTest(t, wait)
	sub.SetDefaultEventuallyPollingInterval(100 * time.Millisecond)
	return &sub
}

func (f *fixture) startGarage() {
	f.garage = garageenv.StartServer(f.Test, nil)
	f.admin = must.Return(adminapi.New(f.garage.Admin, realgarage.Token, nil))(f)
	f.vault = must.Return(realgarage.NewBucket(f.Context(), f.garage, "vault"))(f)
	f.CreateSecret("token", map[string]string{"admin-token": realgarage.Token})
	f.create(f.home, "GarageCluster", "demo", "connectTo: {adminApiEndpoint: %q, s3Endpoint: %q, "+
		"adminTokenSecretRef: {name: token}}", f.garage.Admin, f.garage.S3)
	garage := garageenv.NewProgram(f.TB)
	garage.DriftPeriod = resync
	garageenv.Run(&f.Fixture, garage)
}

// startNATS creates the NatsConnections app, whose user is unrestricted, and limited, whose user is not.
func (f *fixture) startNATS() {
	f.nats = natsenv.NewServers(f.Test, 1, func(dir string) map[string]any {
		return map[string]any{"resolver": map[string]any{"type": "full", "dir": dir + "/jwt", "allow_delete": true}}
	})[0]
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

	auth := natsenv.NewAuth(&f.Fixture, natsenv.SystemConnection(&f.Fixture, "auth"))
	auth.ResyncPeriod = resync
	natsenv.Run(&f.Fixture, auth)
	f.await(f.home, "NatsOperatorTrust", "demo", "True")

	natsenv.StartTrusting(&f.Fixture, "demo", f.nats)
	streams := natsenv.NewJetStream(&f.Fixture)
	streams.ResyncPeriod = resync
	natsenv.Run(&f.Fixture, streams)
}

// create takes the spec as YAML in flow style.
func (f *fixture) create(namespace, kind, name, spec string, args ...any) {
	f.Helper()
	f.In(namespace).Create(kind, name, fmt.Sprintf(spec, args...))
}

func (f *fixture) patch(namespace, kind, name, patch string, args ...any) {
	f.Helper()
	f.Patch(f.In(namespace).Object(kind, name), fmt.Sprintf(patch, args...))
}

func (f *fixture) delete(namespace, kind, name string) {
	f.Helper()
	f.In(namespace).Delete(kind, name)
	f.In(namespace).AwaitGone(kind, name)
}

// await waits until the Ready condition has the given status or reason.
func (f *fixture) await(namespace, kind, name, want string) {
	f.Helper()
	f.Eventually(func() string {
		object := f.In(namespace).Object(kind, name)
		f.In(namespace).Get(name, object)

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
	f.In(namespace).CreateSecret("vault", map[string]string{
		"access-key-id": f.vault.AccessKey, "secret-access-key": f.vault.SecretKey,
	})
	return fmt.Sprintf(
		"destination: {s3: {endpoint: %q, region: garage, bucket: vault, credentialsSecretRef: {name: vault}}}",
		f.garage.S3)
}

// bucket returns the bucket with that name, for the vault's key.
func (f *fixture) bucket(name string) realgarage.Bucket {
	must.Return(f.admin.AllowBucketKey(f.Context(), adminapi.PermissionChange{
		BucketID: must.Return(f.admin.GetBucketByAlias(f.Context(), name))(f).ID, KeyID: f.vault.AccessKey,
		Permissions: adminapi.Permissions{Read: true, Write: true},
	}))(f)
	return realgarage.Bucket{Name: name, AccessKey: f.vault.AccessKey, SecretKey: f.vault.SecretKey}
}

// garageCLI runs a command of the garage program against the server.
func (f *fixture) garageCLI(args ...string) {
	f.Helper()
	config := filepath.Join(filepath.Dir(f.garage.Log()), "garage.toml")
	command := exec.CommandContext(f.Context(), f.garage.Program.Path, append([]string{"-c", config}, args...)...)
	output, err := command.CombinedOutput()
	f.Expect(err).To(gomega.Succeed(), "%s", output)
}

func (f *fixture) jetStream() jetstream.JetStream { return f.jetStreamOf("app") }

func (f *fixture) jetStreamOf(user string) jetstream.JetStream {
	var secret corev1.Secret
	f.Get(user+"-creds", &secret)
	conn := must.Return(nats.Connect(f.nats.Client, nats.UserCredentialBytes(secret.Data["user.creds"])))(f)
	f.Cleanup(conn.Close)
	return must.Return(jetstream.New(conn, jetstream.WithDefaultTimeout(wait)))(f)
}
