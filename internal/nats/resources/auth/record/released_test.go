package record

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

// testdata/released.json has the records that commit 14195a074 wrote to the Secrets of an operator and its accounts.
// Users have such records, so never write that file again.
func TestReleasedRecordsAreReadWhole(t *testing.T) {
	stored := must.Get(os.ReadFile("testdata/released.json"))
	var records []Record

	must.Do(json.Unmarshal(stored, &records))

	gomega.NewWithT(t).Expect(json.Marshal(records)).To(gomega.MatchJSON(stored))
}
