package pods

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

func TestRefusalIsBlamedOnlyOnTheContainerThatCausesIt(t *testing.T) {
	sidecar := corev1.Container{Name: "scrub-store", Image: "example.com/controller:1"}
	sidecar.Resources.Limits = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("250m")}
	sidecar.Resources.Requests = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("32Mi")}

	const quota = "exceeded quota: team, "
	for failure, want := range map[string]bool{
		quota + "requested: pods=1, used: pods=2, limited: pods=2":                                    false,
		quota + "requested: limits.cpu=1250m, used: limits.cpu=2, limited: limits.cpu=3":              true,
		quota + "requested: limits.cpu=1250m, used: limits.cpu=2500m, limited: limits.cpu=3":          false,
		quota + "requested: memory=288Mi, used: memory=512Mi, limited: memory=768Mi":                  true,
		quota + "requested: memory=288Mi,pods=1, used: memory=0,pods=2, limited: memory=256Mi,pods=2": false,
		"maximum cpu usage per Container is 200m, but limit is 250m":                                  true,
		"maximum cpu usage per Container is 500m, but limit is 1":                                     false,
		"minimum memory usage per Container is 64Mi, but request is 32Mi":                             true,
		"failed quota: team: must specify requests.cpu for: scrub-store":                              true,
		"denied the request: example.com/controller:1 is not signed":                                  true,
		"denied the request: rule failed at path /spec/containers/2/image/":                           true,
		"denied the request: the label team is required":                                              false,
	} {
		if got := IsRefusedFor(failure, sidecar); got != want {
			t.Errorf("%s: IsRefusedFor = %t, want %t", failure, got, want)
		}
	}
}
