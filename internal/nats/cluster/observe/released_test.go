package observe

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// testdata/released.json has the annotations that commit 0e08e278 wrote to a server's PVC. Users have such records, so
// never write that file again.
func TestReleasedRecordsAreReadWhole(t *testing.T) {
	g := gomega.NewWithT(t)
	var objects []metav1.ObjectMeta
	must.Do(json.Unmarshal(must.Get(os.ReadFile("testdata/released.json")), &objects))
	server := Server{PVC: &corev1.PersistentVolumeClaim{ObjectMeta: objects[0]}}

	history := server.History()

	g.Expect(history).To(gomega.Equal(History{Format: 1, Version: "2.15.4", Disk: "3AACVGM2JWZWOXAY"}))
	g.Expect(Servers{server}.CheckRecordFormat().Blocks()).To(gomega.BeFalse())
	g.Expect(server.PVC.Annotations).To(gomega.HaveKey(v1beta1.AnnotationSystemAccount))
}
