//go:build linux && e2e

package backup_test

import (
	"context"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/inventory"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

const drillCluster = "e2e-drill"

// A drill has what outlives a Kubernetes cluster, and the current one.
type drill struct {
	*testing.T
	gomega.Gomega
	env     *framework.Env
	offsite *realgarage.Server
	// link is nil, or carries the downloads from offsite.
	link *slowLink
	// endpoint is the address of offsite in the cluster, and garage reaches the cluster's Garage from the test.
	endpoint string
	garage   *realgarage.Server
	// git is the directory with the manifests.
	git      string
	terminal *framework.Terminal
}

func value[T any](result T, err error) func(*drill) T {
	return func(d *drill) T {
		d.Helper()
		d.Expect(err).NotTo(gomega.HaveOccurred())
		return result
	}
}

// TestRecoveryFromTotalLoss follows the disaster recovery guide twice from the same backup, each time in a new
// Kubernetes cluster, and compares everything that the applications had.
func TestRecoveryFromTotalLoss(t *testing.T) {
	tier.FullOnly(t)
	guide := framework.ReadPage(t, "how-to/disaster-recovery.md")
	d := &drill{T: t, Gomega: gomega.NewWithT(t), git: t.TempDir()}
	steps := guide.Section("Recover everything from Git and backups").Commands()
	d.Expect(steps).To(gomega.HaveLen(3)) // startCluster takes the place of the first, which TestInstall covers
	recoverAll := "timeout 20m " + strings.Replace(steps[2], "clusters/production", d.git, 1)

	d.startOffsite()
	d.startCluster()
	vault := d.commit()
	createSecrets := "kubectl create namespace storage\n" + strings.NewReplacer("-n default", "-n storage",
		"KEY_ID", vault.AccessKey, "SECRET_KEY", vault.SecretKey, "PASSWORD", "drill").Replace(steps[1])
	d.terminal.Run(createSecrets)
	d.kubectl("apply -k " + d.git)
	d.kubectl("apply -f testdata/contractor.yaml")
	d.awaitResources()

	users := map[string][]byte{"orders": d.user("app"), "billing": d.user("billing")}
	formerUser := d.user("contractor")
	formerKey := d.key("contractor", "data")
	value(d.connect(formerUser))(d)
	value(formerKey.List(t.Context(), d.garage))(d)
	d.fill(users)
	d.backUp("messaging")
	d.backUp("messaging") // which begins each stream's second chain
	d.advance(users)
	d.backUp("messaging") // the recovery joins these increments to the full copies
	d.backUp("storage")

	before := d.inventory(users)
	maps.DeleteFunc(before, func(path, _ string) bool { return strings.Contains(path, formerKey.AccessKey) })
	for suffix, count := range map[string]int{
		"/messages": 10, "/position": 22, "/secret": 2, "/object": manyObjects + fewObjects,
	} {
		d.Expect(before.Count(suffix)).To(gomega.Equal(count), suffix)
	}
	previous := string(value(owner.ReadCluster(t.Context(), d.env.Client))(d))

	for _, killsServer := range []bool{false, true} {
		d.Logf("Recovering. A server is killed meanwhile: %t", killsServer)
		d.Expect(framework.Down(drillCluster)).To(gomega.Succeed())
		d.link = &slowLink{drill: d, user: users["orders"], killsServer: killsServer}
		d.startCluster()

		d.terminal.Run(createSecrets)
		d.terminal.Input = previous
		output := d.terminal.Run(recoverAll)

		d.Expect(inventory.Diff(before, d.inventory(users))).To(gomega.BeEmpty())
		d.link.expectHardRestore()
		d.Expect(output).To(gomega.MatchRegexp(
			`(?s)Left out.*contractor.*Type %s to continue.*Restoring the identities.*Applying the servers`, previous))
		d.Expect(d.connect(formerUser)).Error().To(gomega.MatchError(nats.ErrAuthorization))
		d.Expect(formerKey.List(t.Context(), d.garage)).Error().To(gomega.MatchError(gomega.ContainSubstring("403")))
		d.awaitResources()
		d.terminal.Follow(guide.Section("Check the result"))
		d.work(users["orders"])
	}
	d.backUp("storage")
}

func (d *drill) startOffsite() {
	// The server dies with the thread that starts it, and entering the cluster's network ends other threads.
	runtime.LockOSThread()
	box := value(toolbox.New(".", os.Stdout))(d)
	tool := toolbox.GarageShortDelay
	if box.Prebuilt() {
		tool = toolbox.GarageServer(toolbox.PrebuiltGarage)
	}
	program := value(box.Program(d.Context(), tool, "garage"))(d)
	d.offsite = realgarage.StartSingle(d.T, realgarage.Program{Path: program}, nil)

	d.Cleanup(func() {
		if d.Failed() && d.env != nil {
			ctx := context.WithoutCancel(d.Context())
			d.Log(d.env.Kubectl(ctx, "get", "-A", "holdfast,pods"))
			d.Log(d.env.Kubectl(ctx, "logs", "-n", "messaging", "-l", "job-name", "--tail=100"))
		}
		d.Expect(framework.Down(drillCluster)).To(gomega.Succeed())
	})
}

func (d *drill) awaitResources() {
	d.kubectl(
		"wait -A --all natsstreams,natsconsumers,natskeyvalues,natsobjectstores,natsusers,garagebuckets,garagekeys " +
			"--for=condition=Ready --timeout=8m",
	)
}

func (d *drill) startCluster() {
	ctx := d.Context()
	d.env = value(framework.Up(ctx, cluster.Config{Name: drillCluster, Nodes: 1, Progress: os.Stdout}))(d)

	for _, system := range []framework.System{
		framework.NATS().With("jetstream").
			With("auth", "auth.systemConnection=messaging/auth-controller", "auth.orphanGrace=1m"),
		framework.GarageQuick(), framework.Backup(),
	} {
		d.Expect(d.env.Use(ctx, system)).To(gomega.Succeed())
	}

	d.terminal = d.env.NewTerminal(ctx, d.T, "default")
	var toOffsite http.RoundTripper = &http.Transport{}
	if d.link != nil {
		toOffsite = d.link
	}
	d.endpoint = d.forward(value(d.env.Cluster.ListenForPods(ctx, "3900"))(d),
		strings.TrimPrefix(d.offsite.S3, "http://"), toOffsite)
	d.garage = &realgarage.Server{S3: d.forward(value(net.Listen("tcp", "127.0.0.1:0"))(d),
		"garage.storage.svc.cluster.local:3900", &http.Transport{DialContext: d.env.Cluster.Dial})}
}

// forward serves a proxy that keeps the signed Host header, and returns its URL.
func (d *drill) forward(from net.Listener, to string, transport http.RoundTripper) string {
	proxy := &httputil.ReverseProxy{
		Transport: transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = to
		},
	}

	server := &httptest.Server{Listener: from, Config: &http.Server{Handler: proxy, ReadHeaderTimeout: time.Minute}}
	server.Start()
	d.Cleanup(server.Close)
	return server.URL
}

// commit creates the destination, and writes the manifests. They have the Secrets of "messaging", but not of "storage".
func (d *drill) commit() realgarage.Bucket {
	vault := value(realgarage.NewBucket(d.Context(), d.offsite, "backups"))(d)
	placeholders := strings.NewReplacer("ENDPOINT", d.endpoint, "KEY_ID", vault.AccessKey, "SECRET_KEY", vault.SecretKey)
	for _, name := range []string{"kustomization.yaml", "backups.yaml", "servers.yaml", "streams.yaml"} {
		manifest := placeholders.Replace(string(value(os.ReadFile(filepath.Join("testdata", name)))(d)))
		d.Expect(os.WriteFile(filepath.Join(d.git, name), []byte(manifest), 0o600)).To(gomega.Succeed())
	}
	return vault
}

func (d *drill) kubectl(line string) { value(d.env.Kubectl(d.Context(), strings.Fields(line)...))(d) }

func (d *drill) backUp(namespace string) {
	d.terminal.Run("timeout 20m kubectl holdfast backup nightly -n " + namespace)
}

func (d *drill) secret(namespace, name, field string) []byte {
	var secret corev1.Secret
	err := d.env.Client.Get(d.Context(), client.ObjectKey{Namespace: namespace, Name: name}, &secret)
	return value(secret.Data[field], err)(d)
}

func (d *drill) user(name string) []byte { return d.secret("messaging", name+"-creds", "user.creds") }

func (d *drill) key(name, bucket string) realgarage.Bucket {
	return realgarage.Bucket{
		Name: bucket, AccessKey: string(d.secret("storage", name, "access-key-id")),
		SecretKey: string(d.secret("storage", name, "secret-access-key")),
	}
}

func (d *drill) connect(user []byte) (jetstream.JetStream, error) {
	conn, err := nats.Connect("nats://demo.messaging.svc.cluster.local:4222", nats.UserCredentialBytes(user),
		nats.SetCustomDialer(d), nats.SkipHostLookup(), nats.NoReconnect(), nats.Timeout(time.Minute))
	if err != nil {
		return nil, err
	}
	d.Cleanup(conn.Close)
	return jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
}

// Dial implements nats.CustomDialer.
func (d *drill) Dial(network, address string) (net.Conn, error) {
	return d.env.Cluster.Dial(d.Context(), network, address)
}
