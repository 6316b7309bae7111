//go:build linux && e2e

package release_test

import (
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/clients"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/inventory"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

const (
	// poolNamespace has Garage in node-local pools.
	poolNamespace = "pool"
	// volatileNamespace has servers on emptyDirs, and a stream with the default number of replicas.
	volatileNamespace = "volatile"
	// storedEntries is the number of messages in each stream, and of objects in each bucket.
	storedEntries = 50
)

// An installation runs the samples of the released commit. The namespace "default" has NATS with JWT accounts, Garage
// on PVCs, and a schedule that backs both up to a second Garage.
type installation struct {
	fixture
	*framework.Terminal
	systems []framework.System
	samples fs.FS
}

func installRelease(base fixture) installation {
	base.Helper()
	f := installation{fixture: base, Terminal: base.OpenTerminal()}
	f.systems = []framework.System{
		framework.NATSWithAllControllers(),
		framework.GarageQuick().WithDefaultImage(f.Box), framework.Backup(),
	}
	f.samples = os.DirFS(filepath.Join(f.InstallFrom(releasedCommit, f.systems...), "config", "samples"))

	for _, name := range []string{poolNamespace, volatileNamespace} {
		f.Must(f.CreateNamespace(f.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}))
	}
	f.prepareDisks()
	f.kubectl("create secret generic backup-password --from-literal=password=only-for-this-test")
	f.applySamples()
	for _, namespace := range []string{f.Namespace, poolNamespace} {
		f.Must(f.Apply(f.Context(), namespace, os.DirFS(f.Box.Root), "test/ledger/ledger-garage.yaml"))
	}
	f.awaitResources()
	return f
}

// prepareDisks puts two Nodes into the sample's pool "ssd", and the third into "hdd".
func (f installation) prepareDisks() {
	f.Helper()
	f.In(poolNamespace).AllowPods(framework.Privileged)
	for node, pool := range map[string]string{"node-0": "ssd", "node-1": "ssd", "node-2": "hdd"} {
		f.kubectl("label --overwrite node " + node + " storage.example.com/pool=" + pool +
			" topology.kubernetes.io/zone=" + node)
		root := must.Return(f.Cluster.VarLib(node))(f)
		for _, disk := range []string{"ssd/garage/metadata", "ssd/garage/data", "nvme/garage", "hdd1/garage", "hdd2/garage"} {
			dir := filepath.Join(root, "mnt", disk)
			f.Must(os.MkdirAll(dir, 0o755))
			f.Must(os.Chown(dir, 1000, 1000))
			f.Must(os.WriteFile(filepath.Join(dir, v1beta2.VolumeMarker), nil, 0o644))
		}
	}
}

// applySamples changes only what connects the samples with each other and with the local cluster.
func (f installation) applySamples() {
	f.Helper()
	apply := func(namespace, sample string, replace ...string) {
		f.Helper()
		f.Must(f.Apply(f.Context(), namespace, f.samples, sample, replace...))
	}

	apply(f.Namespace, "auth-managed.yaml")
	for _, sample := range []string{"jetstream-consumers.yaml", "jetstream-buckets.yaml", "backup-quickstart.yaml"} {
		apply(f.Namespace, sample, "name: demo", "name: orders", "ORDERS", "orders")
	}
	apply(f.Namespace, "garage-quickstart.yaml")
	apply(f.Namespace, "backup-quickstart-destination.yaml")
	// The prebuilt Garage has no lifecycle rules.
	apply(f.Namespace, "garage-bucket.yaml", "  lifecycle:", "#", "    rules:", "#", "      - {id:", "#")

	apply(poolNamespace, "garage-node-local-pools.yaml", "name: local", "name: "+garageenv.Name,
		"hostPath: /mnt/", "hostPath: /var/lib/mnt/", "      network:", "#", "        rpcPublicAddrTemplate:", "#")

	const template = "\n    volumeClaimTemplate:\n      spec:\n        resources:\n          requests:\n" +
		"            storage: 20Gi"
	apply(volatileNamespace, "quickstart.yaml", template, " {ephemeral: true}")
	apply(volatileNamespace, "quickstart-stream.yaml", ".default.", "."+volatileNamespace+".", "  replicas: 3\n", "")
}

func (f installation) awaitResources() {
	f.Helper()
	f.kubectl("wait natsclusters -A --all --for=condition=Settled --timeout=15m")
	f.kubectl("wait natsclusters,natsaccounts,natsusers,natsstreams,natsconsumers,natskeyvalues,natsobjectstores," +
		"garageclusters,garagebuckets,garagekeys -A --all --for=condition=Ready --timeout=15m")
}

// fill stores messages, keys and objects, and moves a durable consumer on.
func (f installation) fill() {
	f.Helper()
	ctx := f.Context()
	orders := f.connect(f.Namespace, f.login("orders-admin-creds"))
	volatile := f.connect(volatileNamespace)
	sessions := must.Return(orders.KeyValue(ctx, "sessions"))(f)
	invoices := must.Return(orders.ObjectStore(ctx, "invoices"))(f)
	api, bucket := f.s3()

	for i := range storedEntries {
		name := fmt.Sprint("entry-", i)
		content := strings.Repeat(name, 1000) // too large for Garage's metadata
		must.Return(orders.Publish(ctx, "orders.created", []byte(name)))(f)
		must.Return(volatile.Publish(ctx, "orders.created", []byte(name)))(f)
		must.Return(sessions.PutString(ctx, name, name))(f)
		must.Return(invoices.PutString(ctx, name, content))(f)
		must.Return(api.PutObject(ctx, &s3.PutObjectInput{
			Bucket: bucket, Key: &name, Body: strings.NewReader(content),
			ContentType: new("text/plain"), Metadata: map[string]string{"entry": name},
		}))(f)
	}

	billing := must.Return(orders.Consumer(ctx, "orders", "billing"))(f)
	for range storedEntries / 2 {
		f.Must(must.Return(billing.Next())(f).DoubleAck(ctx))
	}
}

// loseData empties the stream "orders" and the bucket "data".
func (f installation) loseData() {
	f.Helper()
	ctx := f.Context()
	orders := f.connect(f.Namespace, f.login("orders-admin-creds"))
	f.Must(must.Return(orders.Stream(ctx, "orders"))(f).Purge(ctx))

	api, bucket := f.s3()
	for i := range storedEntries {
		must.Return(api.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: bucket, Key: new(fmt.Sprint("entry-", i))}))(f)
	}
}

// startLoads starts a load generator for the JWT account, and one for each Garage that applications use.
func (f installation) startLoads() []*ledger.Client {
	f.Helper()
	f.Must(f.Client.Create(f.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: volatileNamespace, Name: "ledger"},
		Data:       f.secret(f.Namespace, "orders-admin-creds"),
	}))
	url := "nats://demo." + f.Namespace + ".svc:4222"
	loads := []*ledger.Client{must.Return(f.StartLedger(f.Context(), volatileNamespace, url, "--rate=3"))(f)}

	for _, namespace := range []string{f.Namespace, poolNamespace} {
		garage := garageenv.Wrap(f.In(namespace))
		loads = append(loads, garage.StartLoad(garage.Until(time.Minute, "ready", garageenv.Ready), "--rate=1"))
	}
	return loads
}

func (f installation) secret(namespace, name string) map[string][]byte {
	f.Helper()
	var secret corev1.Secret
	f.Must(f.Client.Get(f.Context(), client.ObjectKey{Namespace: namespace, Name: name}, &secret))
	return secret.Data
}

func (f installation) login(secret string) nats.Option {
	f.Helper()
	return nats.UserCredentialBytes(f.secret(f.Namespace, secret)["user.creds"])
}

// connect returns a client of the NatsCluster "demo" in the namespace.
func (f installation) connect(namespace string, options ...nats.Option) jetstream.JetStream {
	f.Helper()
	dial := func(network, address string) (net.Conn, error) { return f.Cluster.Dial(f.Context(), network, address) }
	options = append(options, nats.SetCustomDialer(clients.Dialer(dial)), nats.SkipHostLookup(), nats.NoReconnect(),
		nats.Timeout(time.Minute))
	conn := must.Return(nats.Connect("demo."+namespace+".svc.cluster.local", options...))(f)
	f.Cleanup(conn.Close)
	return must.Return(jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute)))(f)
}

// s3 returns a client with the quickstart's key, and the name of its bucket.
func (f installation) s3() (api *s3.Client, bucket *string) {
	f.Helper()
	api, bucket, err := (&clients.Clients{Test: f.Test, KeySecret: "app"}).S3(f.Context())
	f.Must(err)
	return api, bucket
}

func (f installation) garage(namespace string) inventory.Garage {
	f.Helper()
	service := "http://" + garageenv.Name + "." + namespace + ".svc.cluster.local"
	return inventory.Garage{
		Admin:  service + ":3903",
		S3:     service + ":3900",
		Token:  string(f.secret(namespace, garageenv.Name+"-admin-token")["admin-token"]),
		Client: &http.Client{Transport: &http.Transport{DialContext: f.Cluster.Dial, IdleConnTimeout: time.Second}},
	}
}
