//go:build integration

package backup

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// serveK2V restarts Garage with its K2V API, and returns the address of that.
func (f *fixture) serveK2V() string {
	address := ports.Address(f.TB)
	f.Must(f.garage.Stop())
	f.garage.Config["k2v_api"] = map[string]any{"api_bind_addr": address}
	f.Must(f.garage.Start())
	f.Must(f.garage.Await(f.Context()))
	return address
}

func (f *fixture) putK2VItem(address string, bucket realgarage.Bucket) {
	const value = "value"
	url := "http://" + address + "/" + bucket.Name + "/partition?sort_key=a"
	request := must.Return(http.NewRequestWithContext(f.Context(), http.MethodPut, url, strings.NewReader(value)))(f)
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte(value)))
	request.Header.Set("X-Amz-Content-Sha256", hash)
	login := aws.Credentials{AccessKeyID: bucket.AccessKey, SecretAccessKey: bucket.SecretKey}
	f.Must(v4.NewSigner().SignHTTP(f.Context(), login, request, hash, "k2v", realgarage.Region, time.Now()))

	response, err := http.DefaultClient.Do(request)
	f.Must(err)
	defer response.Body.Close()
	f.Expect(response).To(gomega.HaveHTTPStatus(http.StatusNoContent))
}

func TestBackupWithoutK2VItemsIsPartialUntilAccepted(t *testing.T) {
	tier.Exhaustive(t)
	prebuilt := os.Getenv("HOLDFAST_GARAGE_PREBUILT") // the builds from source lack K2V
	tier.Needs(t, prebuilt != "", "Garage 2.2 in HOLDFAST_GARAGE_PREBUILT, which needs a conda client")
	t.Setenv(realgarage.ProgramsVariable, "2.2.0="+prebuilt)
	t.Setenv(realgarage.ShortDelayVariable, "")
	f := startWithBuckets(t, "mail")
	address := f.serveK2V()
	f.patch(f.home, schedule, "nightly", `{"spec":{"retention":{"keepLast":1}}}`)
	f.runController(f.controllerUser(), nil)

	unused := f.backUp("unused", v1alpha1.ReasonCompleted)
	f.Expect(meta.FindStatusCondition(unused.Conditions, v1alpha1.ConditionK2VLeftOut)).To(gomega.BeNil())

	f.putK2VItem(address, f.bucket("mail"))
	partial := f.backUp("partial", v1alpha1.ReasonDataLeftOut)
	f.Expect(partial.Phase).To(gomega.Equal(v1alpha1.PhasePartial))
	f.Expect(partial.Failure.Message).To(gomega.MatchRegexp("K2V items were left out.*excludeK2V"))
	f.Expect(partial.Runs).To(gomega.ConsistOf(gomega.HaveField("Name", partial.Run)), "it replaces the earlier copy")

	f.create(f.home, restore, "objects", "scheduleName: nightly")
	f.await(f.home, restore, "objects", v1alpha1.ReasonCompleted)
	f.Expect(f.restore(f.home, "objects").Run).To(gomega.Equal(partial.Run))

	f.patch(f.home, schedule, "nightly",
		`{"spec":{"sources":{"garage":[{"clusterRef":{"name":"demo"},"excludeK2V":true}]}}}`)
	accepted := f.backUp("accepted", v1alpha1.ReasonCompleted)
	f.Expect(meta.FindStatusCondition(accepted.Conditions, v1alpha1.ConditionReady).Message).
		To(gomega.ContainSubstring("K2V items of demo were left out"))
}
