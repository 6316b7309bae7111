package disksettings

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// testdata/released.json has the annotations that commit 0e08e278 wrote to a PVC, and to the Node of a pool member.
// Users have such records, so never write that file again.
func TestReleasedRecordsAreReadWhole(t *testing.T) {
	g := gomega.NewWithT(t)
	var objects []metav1.ObjectMeta
	must.Do(json.Unmarshal(must.Get(os.ReadFile("testdata/released.json")), &objects))

	var nodes []string
	claims := 0
	for _, object := range objects {
		for key, text := range object.Annotations {
			switch {
			case strings.HasPrefix(key, v1beta2.AnnotationDiskSettings):
				recorded, valid := parse(text)
				g.Expect(valid).To(gomega.BeTrue(), key)
				g.Expect(json.Marshal(recorded)).To(gomega.MatchJSON(text))
				nodes = append(nodes, recorded.Node)
			case hostpath.IsClaim(key):
				g.Expect(hostpath.ParseClaim(text).Encode()).To(gomega.MatchJSON(text))
				claims++
			}
		}
	}

	g.Expect(nodes).To(gomega.ConsistOf("garage-storage-0", "garage-node-local-hdd-node-2"))
	g.Expect(claims).To(gomega.Equal(1))
}
