//go:build linux && e2e

package tasks_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/inventory"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestGuideGivesAnApplicationABucket(t *testing.T) {
	f := start(t, "how-to/garage-clients.md")
	aws := must.Return(f.Box.Program(f.Context(), "awscli", "aws"))(f)
	f.Must(os.Symlink(aws, filepath.Join(f.Dir, "aws")))
	f.createSampleClusters()
	before := f.inventoryOfGarage()

	f.save("photos.yaml", "Create a bucket and a key")
	f.Cleanup(func() { _, _ = f.Try("kubectl delete namespace photos --timeout=3m") }) // while its cluster still runs
	f.follow("Create a bucket and a key")

	f.Expect(f.follow("Upload a file with the AWS CLI")).To(gomega.HaveSuffix("hello\n"))

	denied, err := f.Try("kubectl holdfast run -n photos garagekey/s3 -- aws s3 ls s3://data")
	f.Expect(err).To(gomega.HaveOccurred())
	f.Expect(denied).To(gomega.ContainSubstring("AccessDenied"))
	f.Expect(f.Run(`kubectl get secret -n photos s3 -o jsonpath='{.data.AWS_ENDPOINT_URL}' | base64 -d`)).
		To(gomega.Equal(f.localize("http://garage.default.svc:3900")))

	after := f.inventoryOfGarage()
	f.Expect(after).To(gomega.HaveKey("garage/bucket/photos/hello.txt/object"))
	f.Expect(inventory.Diff(before, after)).NotTo(gomega.MatchRegexp(`(?m)^(missing|changed) `))
}
