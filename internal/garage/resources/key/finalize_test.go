package key

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestTenantIsNotAdvisedToRetainItsKey(t *testing.T) {
	for namespace, want := range map[string]string{
		"storage": "To skip the cleanup, set",
		"tenant":  "To skip the cleanup, ask a cluster administrator",
	} {
		key := &v1beta1.GarageKey{}
		key.Namespace = namespace
		key.Spec.ClusterRef = v1beta1.ObjectReference{Namespace: "storage", Name: "garage"}

		err := skippable(key, resource.Waiting(v1beta1.ReasonClusterNotReady, "The cluster is down."))

		if got := wait.Describe(resource.WaitOf(err)); !strings.Contains(got, want) {
			t.Errorf("%s: advice = %q, want %q", namespace, got, want)
		}
	}
}
