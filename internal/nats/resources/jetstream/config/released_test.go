package config

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

// testdata/released.json has the markers that commit 14195a074 wrote to streams, buckets and consumers. Users have such
// markers, so never write that file again.
func TestReleasedMarkersAreReadWhole(t *testing.T) {
	var released []Config
	must.Do(json.Unmarshal(must.Get(os.ReadFile("testdata/released.json")), &released))

	for _, stored := range released {
		rewritten := stored.Unmarked().OwnedBy(stored.Owner())

		if diff := cmp.Diff(stored.metadataWithout(serverPrefix), rewritten.metadataWithout()); diff != "" {
			t.Errorf("%s: the marker has changed:\n%s", stored.Text("name"), diff)
		}
	}
}
