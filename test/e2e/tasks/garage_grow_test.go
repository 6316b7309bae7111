//go:build linux && e2e

package tasks_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/clients"
	"github.com/holdfast-dev/holdfast/test/support/inventory"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

const (
	garageGrowthPage = "how-to/garage-replication-factor.md"
	garageObjects    = 100
)

func TestGuideGrowsGarageToThreeNodes(t *testing.T) {
	f := start(t, garageGrowthPage)
	f.createSampleClusters()
	f.fillGarageBucket()
	before := f.inventoryOfGarage()

	f.save("garage.yaml", "Grow to three nodes")
	f.follow("Grow to three nodes")

	f.expectGarageHasGrown(before, "garage-storage-0")
}

// TestGuideConvertsAndGrowsAnExistingGarage starts from a plain Deployment with SQLite.
func TestGuideConvertsAndGrowsAnExistingGarage(t *testing.T) {
	f := start(t, garageGrowthPage)
	image := images.QuickGarage(f.Box)
	f.replace(images.GarageServer("2.5.0"), image, "garagecluster NAME", "garagecluster garage")
	f.deployPlainGarage(image)
	f.fillGarageBucket()
	f.Run("kubectl delete deployment/garage service/garage --cascade=foreground")
	sample := string(must.Return(os.ReadFile(filepath.Join(f.Box.Root, "config/samples/garage-existing-volumes.yaml")))(f))
	f.WriteFile("garage.yaml", strings.Replace(sample, "engine: lmdb", "engine: sqlite", 1))
	f.Run("kubectl apply -f garage.yaml && kubectl wait garagecluster/garage --for=condition=Ready --timeout=10m")
	before := f.inventoryOfGarage()

	f.save("convert.yaml", "Change from SQLite to LMDB")
	f.WriteFile("garage.yaml", sample)
	f.follow("Change from SQLite to LMDB")

	f.Expect(f.Run(`kubectl exec garage-a-0 -- /garage json-api GetNodeInfo '{"node":"self","body":null}'`)).
		To(gomega.ContainSubstring("LMDB"))
	f.Expect(inventory.Diff(before, f.inventoryOfGarage())).To(gomega.BeEmpty())

	f.save("garage.yaml", "Grow after bringing an existing volume")
	f.follow("Grow to three nodes")

	f.expectGarageHasGrown(before, "garage-a")
}

// deployPlainGarage starts Garage with SQLite and no operator. It has the bucket "data", and a key in the Secret "app".
func (f *fixture) deployPlainGarage(image string) {
	f.Helper()
	f.Must(f.Apply(f.Context(), f.Namespace, os.DirFS(f.Box.Root), "test/e2e/garage/testdata/plain-deployment.yaml",
		images.GarageServer("2.2.0"), image, `"lmdb"`, `"sqlite"`, `"home"`, `"garage"`))
	f.Run(`kubectl rollout status deploy/garage --timeout=5m
		garage() { kubectl exec deploy/garage -- /garage "$@"; }
		garage layout assign -z dc1 -c 10G "$(garage node id -q | cut -d@ -f1)"
		garage layout apply --version 1
		garage bucket create data`)

	var key struct{ AccessKeyID, SecretAccessKey string }
	created := f.Run(`kubectl exec deploy/garage -- /garage json-api CreateKey '{"name":"app"}' 2>/dev/null`)
	f.Must(json.Unmarshal([]byte(created), &key))
	f.Run("kubectl exec deploy/garage -- /garage bucket allow data --read --write --key " + key.AccessKeyID)
	f.Run("kubectl create secret generic app --from-literal=bucket=data --from-literal=region=garage" +
		" --from-literal=access-key-id=" + key.AccessKeyID + " --from-literal=secret-access-key=" + key.SecretAccessKey)
}

// fillGarageBucket uploads objects of up to three blocks with the key in the Secret "app".
func (f *fixture) fillGarageBucket() {
	f.Helper()
	for i := range garageObjects {
		f.uploadToGarage(fmt.Sprint("object-", i), i*i*250)
	}
}

func (f *fixture) uploadToGarage(name string, size int) {
	f.Helper()
	api, bucket, err := (&clients.Clients{Test: f.Test, KeySecret: "app"}).S3(f.Context())
	f.Must(err)

	content := bytes.NewReader(randomBytes(size))
	_, err = api.PutObject(f.Context(), &s3.PutObjectInput{Bucket: bucket, Key: &name, Body: content})
	f.Must(err)
}

// expectGarageHasGrown stops the original node, and checks that the two new ones serve everything and accept a write.
func (f *fixture) expectGarageHasGrown(before inventory.Inventory, original string) {
	f.Helper()
	f.Expect(before.Count("/object")).To(gomega.Equal(garageObjects))
	f.Expect(f.follow("Check the result")).To(gomega.Equal("3 Completed"))

	const suspend = `kubectl patch garagenode %s --type=merge -p '{"spec":{"maintenance":{"suspended":%t}}}'`
	f.Run(fmt.Sprintf(suspend, original, true))
	defer f.Run(fmt.Sprintf(suspend, original, false))
	f.Run(fmt.Sprintf(`kubectl wait garagenode/%[1]s --for=condition=Suspended --timeout=2m
		kubectl scale statefulset/%[1]s --replicas=0
		kubectl wait pod/%[1]s-0 --for=delete --timeout=3m`, original))

	f.Expect(inventory.Diff(before, f.inventoryOfGarage())).To(gomega.BeEmpty())
	f.uploadToGarage("afterwards", 1<<20)
}
