//go:build linux && e2e

// Package garagetasks_test follows the guides for Garage's long operations on the server that plain "make up" installs,
// with its real delays. The tests need root and HOLDFAST_FULL=1.
package garagetasks_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/inventory"
	"github.com/holdfast-dev/holdfast/test/support/tier"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// The tests run side by side, because they spend most of their time waiting for Garage's timers.
var shard = &framework.Shard{Name: "e2e-garage-tasks", Nodes: 4, Concurrency: 4}

func TestMain(m *testing.M) { framework.Main(m) }

const (
	adminToken = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	// The archive has enough of each that every node stores some.
	archivedObjects = 60
	archivedItems   = 24

	s3Port    = "3900"
	adminPort = "3903"
	k2vPort   = "3904"
)

// A fixture is a Garage cluster with an archive of objects and K2V items, and a load on another bucket.
type fixture struct {
	*garageenv.Test
	http *http.Client
	load *ledger.Client
	// before is the inventory from before the load started.
	before inventory.Inventory
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	tier.FullOnly(t)
	box, err := toolbox.New(".", io.Discard)
	if err != nil {
		t.Fatal(err)
	}

	f := &fixture{Test: garageenv.Wrap(shard.StartConcurrent(t, framework.GarageQuick().WithDefaultImage(box)))}
	f.http = &http.Client{
		Timeout:   time.Minute,
		Transport: &http.Transport{DialContext: f.Cluster.Dial, IdleConnTimeout: time.Second},
	}
	f.ApplyManifest("archive.yaml", "$TOKEN", adminToken)
	return f
}

// kubectl runs a command in the test's namespace.
func (f *fixture) kubectl(args ...string) {
	f.Helper()
	_, err := f.Kubectl(f.Context(), append([]string{"--namespace", f.Namespace}, args...)...)
	f.Must(err)
}

// createPool prepares the directories of the Nodes, and starts a pool on them.
func (f *fixture) createPool(nodes ...string) *v1beta2.GarageCluster {
	f.Helper()
	f.AllowPods(framework.Privileged)
	for _, node := range nodes {
		f.addToPool(node)
	}
	f.ApplyManifest("pool.yaml", "$NAMESPACE", f.Namespace)
	return f.Until(5*time.Minute, "ready", garageenv.Ready)
}

func (f *fixture) addToPool(node string) {
	f.Helper()
	f.prepareDisk(node, "metadata")
	f.prepareDisk(node, "data")
	f.kubectl("label", "node", node, f.Namespace+"=ssd")
}

func (f *fixture) prepareDisk(node, disk string) {
	f.Helper()
	const garageUser = 1000
	dir := f.hostDir(node, disk)
	f.Must(os.MkdirAll(dir, 0o755))
	f.Must(os.Chown(dir, garageUser, garageUser))
	f.Must(os.WriteFile(filepath.Join(dir, v1beta2.VolumeMarker), nil, 0o644))
}

func (f *fixture) hostDir(node, disk string) string {
	f.Helper()
	dir, err := f.Cluster.VarLib(node)
	f.Must(err)
	return filepath.Join(dir, f.Namespace, disk)
}

// archiveAndStartLoad fills the archive, takes the inventory, and starts clients with the SDK's default retries.
func (f *fixture) archiveAndStartLoad(cluster *v1beta2.GarageCluster) {
	f.Helper()
	f.kubectl("wait", "garagebucket/archive", "garagekey/archive", "--for=condition=Ready", "--timeout=3m")
	for i := range archivedObjects {
		content := make([]byte, i*i*600) // from none to three blocks
		_, _ = rand.Read(content)        // never fails
		f.sendSigned("s3", http.MethodPut, fmt.Sprintf("%s/archive/object-%d", f.memberURL(s3Port), i), content)
	}
	for i := range archivedItems {
		f.sendSigned("k2v", http.MethodPut, f.itemURL(i), []byte(rand.Text()))
	}

	f.before = f.takeInventory()
	if got := f.before.Count("/object"); got != archivedObjects {
		f.Fatalf("the inventory has %d objects, want %d", got, archivedObjects)
	}

	f.load = f.StartLoad(cluster, "--rate=1", "--keys=200", "--sdk-defaults")
	f.UntilWritesProgress(f.load)
}

// expectNothingLost ends the load, and checks its acknowledged writes and the inventory through three members.
func (f *fixture) expectNothingLost() ledger.Report {
	f.Helper()
	f.Must(f.load.EndAfterMinimumWrites(f.Context()))
	report := f.ExpectLoadIntact(f.load)
	f.ExpectReadThrough(report, 3)

	after := f.takeInventory()
	loadKey := f.credentials("ledger").AccessKeyID
	maps.DeleteFunc(after, func(path, _ string) bool {
		return strings.HasPrefix(path, "garage/bucket/ledger/") || strings.HasPrefix(path, "garage/key/"+loadKey+"/")
	})
	if diff := inventory.Diff(f.before, after); diff != "" {
		f.Errorf("the inventory has changed:\n%s", diff)
	}
	return report
}

// takeInventory also includes the K2V items of the archive.
func (f *fixture) takeInventory() inventory.Inventory {
	f.Helper()
	found := inventory.Inventory{}
	f.Must(found.AddGarage(f.Context(), inventory.Garage{
		Admin: f.memberURL(adminPort), S3: f.memberURL(s3Port), Token: adminToken, Client: f.http,
	}))
	for i := range archivedItems {
		found[fmt.Sprint("garage/k2v/", i)] = string(f.sendSigned("k2v", http.MethodGet, f.itemURL(i), nil))
	}
	return found
}

func (f *fixture) itemURL(i int) string {
	return fmt.Sprintf("%s/archive/partition-%d?sort_key=item", f.memberURL(k2vPort), i)
}

// memberURL returns the address of a port of any member that serves S3.
func (f *fixture) memberURL(port string) string {
	f.Helper()
	for _, pod := range f.Pods() {
		if pod.Labels[v1beta2.LabelS3Member] != "" && framework.PodReady(&pod) {
			return podURL(pod, port)
		}
	}
	f.Fatal("no member serves S3")
	return ""
}

func podURL(pod corev1.Pod, port string) string {
	return "http://" + net.JoinHostPort(pod.Status.PodIP, port)
}

// credentials returns those of a GarageKey.
func (f *fixture) credentials(key string) aws.Credentials {
	f.Helper()
	var secret corev1.Secret
	f.Must(f.Client.Get(f.Context(), client.ObjectKey{Namespace: f.Namespace, Name: key}, &secret))
	return aws.Credentials{
		AccessKeyID:     string(secret.Data["access-key-id"]),
		SecretAccessKey: string(secret.Data["secret-access-key"]),
	}
}

// sendSigned sends a request with the archive's key to the service "s3" or "k2v", and returns the body of the reply.
func (f *fixture) sendSigned(service, method, url string, body []byte) []byte {
	f.Helper()
	request, err := http.NewRequestWithContext(f.Context(), method, url, bytes.NewReader(body))
	f.Must(err)

	hash := fmt.Sprintf("%x", sha256.Sum256(body))
	request.Header.Set("X-Amz-Content-Sha256", hash)
	f.Must(v4.NewSigner().SignHTTP(f.Context(), f.credentials("archive"), request, hash, service, "garage", time.Now()))
	return f.send(request)
}

func (f *fixture) send(request *http.Request) []byte {
	f.Helper()
	reply, err := f.http.Do(request)
	f.Must(err)
	defer reply.Body.Close()

	body, err := io.ReadAll(reply.Body)
	f.Must(err)
	if reply.StatusCode >= http.StatusMultipleChoices {
		f.Fatalf("%s %s: %s: %s", request.Method, request.URL, reply.Status, body)
	}
	return body
}

// untilLogging is like Until, and logs each new set of waits, so that the log shows where the time went.
func (f *fixture) untilLogging(within time.Duration, what string, is func(*v1beta2.GarageCluster) (bool, string)) {
	f.Helper()
	logged := ""
	f.Must(framework.Until(f.Context(), within, what, func(ctx context.Context) (bool, string) {
		cluster, err := f.Garage().Get(ctx, f.Namespace)
		if err != nil {
			return false, err.Error()
		}

		var gates []string
		for _, w := range cluster.Status.Waits {
			gates = append(gates, w.Operation+"/"+w.Gate)
		}
		if now := strings.Join(gates, " "); now != logged {
			logged = now
			f.Logf("%s: waits for [%s]", time.Now().Format(time.TimeOnly), now)
		}
		return is(cluster)
	}))
}
