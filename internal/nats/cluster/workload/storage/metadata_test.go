package storage

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func TestStandardLabelsOutlastThoseOfTheSpec(t *testing.T) {
	created := metav1.ObjectMeta{Labels: render.PVCLabels(map[string]string{"team": "orders"})}

	labels, _ := nextMetadata(created, created, v1beta1.EmbeddedObjectMetadata{})

	if diff := cmp.Diff(render.PVCLabels(nil), labels); diff != "" {
		t.Errorf("labels (-want +got):\n%s", diff)
	}
}
