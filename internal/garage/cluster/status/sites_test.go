package status

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/retiresite"
)

func TestDeletedSiteExplainsHowToKeepItsVolumes(t *testing.T) {
	r := healthyReport()
	r.Cluster.DeletionTimestamp = new(metav1.Unix(1, 0))
	if got := r.withRetirement(metav1.Condition{}).Message; !strings.Contains(got, "PersistentVolumes to Retain") {
		t.Errorf(`got %q, want it to contain "PersistentVolumes to Retain"`, got)
	}
}

func TestEdgeGatewaysAreNotAdvisedToAddNodes(t *testing.T) {
	r := Report{Cluster: &v1beta2.GarageCluster{Spec: v1beta2.GarageClusterSpec{
		Gateway: &v1beta2.GatewaySpec{}, ConnectTo: &v1beta2.ConnectToSpec{},
	}}}
	if got := r.rootCause(v1beta2.GarageClusterStatus{}); got != r.topology().Message {
		t.Errorf("r.rootCause() = %q, want %q", got, r.topology().Message)
	}
}

func TestMisspelledRetirementIsReported(t *testing.T) {
	for value, want := range map[string]int{"true": 0, "false": 0, "True": 1} {
		r := Report{Retirement: &retiresite.Plan{}}
		r.Cluster = &v1beta2.GarageCluster{}
		r.Cluster.Annotations = map[string]string{v1beta2.AnnotationDrain: value}
		if waits := r.retirementWaits(); len(waits) != want {
			t.Errorf("%s: got %v", value, waits)
		}
	}
}
