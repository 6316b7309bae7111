//go:build linux && e2e

package backup_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/clients"
	"github.com/holdfast-dev/holdfast/test/support/inventory"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// contracts is the number of objects in the folder, which is more than one page of the plugin's listing.
const contracts = 230

// An application uses the bucket of the Garage quickstart.
type application struct {
	*framework.Test
	api    *s3.Client
	bucket *string
}

func TestGuideBringsBackDeletedObjectsUnderWrites(t *testing.T) {
	tier.FullOnly(t)
	f := shard.Start(t, framework.Backup())
	g := gomega.NewWithT(t)
	guide := framework.ReadPage(t, "how-to/backup-restore.md")
	terminal := f.OpenTerminal()
	app := startApplication(f, terminal)

	deleted := []string{"contracts/acme.pdf", "contracts/Müller, Söhne & Co.pdf", "contracts/scan.tiff"}
	for i := range contracts {
		app.put(fmt.Sprintf("contracts/%03d.pdf", i), random(100))
	}
	app.put(deleted[0], random(100_000))
	app.put(deleted[1], random(10))
	app.put(deleted[2], random(9<<20)) // it is restored in parts
	app.put("drafts/deleted on purpose", random(10))
	stopWriting := app.keepWriting()
	terminal.Run("kubectl holdfast backup nightly --timeout=8m")

	app.put("contracts/000.pdf", []byte("changed after the backup"))
	app.remove("drafts/deleted on purpose")
	before := app.inventory()
	for _, key := range deleted {
		app.remove(key)
	}

	output := terminal.Follow(guide.Section("Get deleted objects back"))

	written := stopWriting()
	after := app.inventory()
	g.Expect(output).To(gomega.MatchRegexp(`Objects restored from run \S+: 3\.`))
	g.Expect(after.Count("/object")).To(gomega.Equal(contracts + len(deleted) + written))
	for _, listed := range []inventory.Inventory{before, after} {
		maps.DeleteFunc(listed, func(path, _ string) bool { return strings.Contains(path, "/contracts/new-") })
	}
	g.Expect(inventory.Diff(before, after)).To(gomega.BeEmpty())

	find := guide.Section("Find an object in the backups").Commands()[0]
	g.Expect(terminal.Run(find)).To(gomega.ContainSubstring("--after contracts/199.pdf"))
	g.Expect(terminal.Run(find + " --after contracts/199.pdf")).To(gomega.ContainSubstring("'" + deleted[1] + "'"))
}

// startApplication creates a Garage with a bucket, a second one as the destination, and the schedule "nightly".
func startApplication(f *framework.Test, terminal *framework.Terminal) *application {
	f.Helper()
	ctx := f.Context()
	f.Must(f.Use(ctx, framework.GarageQuick().WithDefaultImage(f.Box)))
	f.Cleanup(func() { f.Must(f.DeleteClusters(ctx, framework.GarageQuick(), f.Namespace)) })
	for _, sample := range []string{"garage-quickstart.yaml", "backup-quickstart-destination.yaml"} {
		f.Must(f.Apply(ctx, f.Namespace, os.DirFS(f.Box.Root), "config/samples/"+sample))
	}
	f.Must(f.Apply(ctx, f.Namespace, os.DirFS("testdata"), "objects.yaml", ".default.svc", "."+f.Namespace+".svc"))
	terminal.Run("kubectl create secret generic backup-password --from-literal=password=secret")
	terminal.Run("kubectl wait garagecluster/garage garagekey/app garagekey/offsite --for=condition=Ready --timeout=8m")

	api, bucket, err := (&clients.Clients{Test: f, KeySecret: "app"}).S3(ctx)
	f.Must(err)
	return &application{Test: f, api: api, bucket: bucket}
}

func (a *application) tryPut(key string, content []byte) error {
	_, err := a.api.PutObject(a.Context(), &s3.PutObjectInput{
		Bucket: a.bucket, Key: &key, Body: bytes.NewReader(content), ContentType: new("application/pdf"),
		CacheControl: new("max-age=60"), ContentDisposition: new("attachment"),
		Metadata: map[string]string{"size": fmt.Sprint(len(content))},
	})
	return err
}

func (a *application) put(key string, content []byte) {
	a.Helper()
	a.Must(a.tryPut(key, content))
}

func (a *application) remove(key string) {
	a.Helper()
	must.Return(a.api.DeleteObject(a.Context(), &s3.DeleteObjectInput{Bucket: a.bucket, Key: &key}))(a)
}

// keepWriting adds objects to the restored folder, without retries, until stop returns their number.
func (a *application) keepWriting() (stop func() int) {
	ctx, cancel := context.WithCancel(a.Context())
	count := make(chan int, 1)
	go func() {
		written := 0
		for ticks := time.Tick(250 * time.Millisecond); ctx.Err() == nil; <-ticks {
			if err := a.tryPut(fmt.Sprint("contracts/new-", written), random(100)); err != nil {
				a.Errorf("write %d: %v", written, err)
				break
			}
			written++
		}
		count <- written
		close(count)
	}()

	stop = func() int {
		cancel()
		return <-count
	}
	a.Cleanup(func() { stop() })
	return stop
}

func (a *application) inventory() inventory.Inventory {
	a.Helper()
	var token corev1.Secret
	a.Must(a.Client.Get(a.Context(), client.ObjectKey{Namespace: a.Namespace, Name: "garage-admin-token"}, &token))

	host := "http://garage." + a.Namespace + ".svc.cluster.local"
	found := inventory.Inventory{}
	a.Must(found.AddGarage(a.Context(), inventory.Garage{
		Admin: host + ":3903", S3: host + ":3900", Token: string(token.Data["admin-token"]),
		Client: &http.Client{Transport: &http.Transport{DialContext: a.Cluster.Dial, IdleConnTimeout: time.Second}},
	}))
	return found
}
