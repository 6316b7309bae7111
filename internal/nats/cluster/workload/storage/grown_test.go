package storage

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/settled"
)

func claimOf(size string) corev1.PersistentVolumeClaimSpec {
	requests := corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(size)}
	return corev1.PersistentVolumeClaimSpec{Resources: corev1.VolumeResourceRequirements{Requests: requests}}
}

// serverOn returns a server that was created with 20Gi. volume is "REQUEST/CAPACITY", or "" for a missing server.
func serverOn(ordinal int, volume string) observe.Server {
	server := observe.Server{Name: fmt.Sprint("q-", ordinal), Ordinal: ordinal}
	request, capacity, exists := strings.Cut(volume, "/")
	if !exists {
		return server
	}

	server.StatefulSet = &appsv1.StatefulSet{}
	server.StatefulSet.Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{{Spec: claimOf("20Gi")}}
	server.PVC = &corev1.PersistentVolumeClaim{Spec: claimOf(request)}
	server.PVC.Status.Phase = corev1.ClaimBound
	server.PVC.Status.Capacity = claimOf(capacity).Resources.Requests
	return server
}

func TestGrown(t *testing.T) {
	for name, tc := range map[string]struct{ spec, first, second, recorded, want string }{
		"as requested":         {"20Gi", "20Gi/20Gi", "20Gi/20Gi", "", ""},
		"a large shared disk":  {"20Gi", "20Gi/1Ti", "20Gi/1Ti", "", ""},
		"still growing":        {"20Gi", "30Gi/20Gi", "20Gi/20Gi", "", ""},
		"grown":                {"20Gi", "30Gi/30Gi", "20Gi/20Gi", "", "q-0=30Gi "},
		"a new server":         {"20Gi", "30Gi/30Gi", "", "", "q-0=30Gi q-1=30Gi "},
		"lost":                 {"20Gi", "", "20Gi/20Gi", "30Gi", "q-0=30Gi "},
		"PVC recreated small":  {"20Gi", "20Gi/20Gi", "20Gi/20Gi", "30Gi", "q-0=30Gi "},
		"the spec is lowered":  {"15Gi", "30Gi/30Gi", "", "30Gi", ""},
		"the spec overtakes":   {"40Gi", "40Gi/40Gi", "40Gi/20Gi", "30Gi", "q-0=40Gi "},
		"the spec has arrived": {"40Gi", "40Gi/40Gi", "40Gi/40Gi", "40Gi", ""},
	} {
		cluster := &v1beta1.NatsCluster{}
		cluster.Name = "q"
		cluster.Spec.Replicas = 2
		cluster.Spec.JetStream = &v1beta1.JetStream{VolumeClaimTemplate: &v1beta1.VolumeClaimTemplate{Spec: claimOf(tc.spec)}}
		if tc.recorded != "" {
			recorded := []v1beta1.GrownVolume{{Server: "q-0", Size: new(resource.MustParse(tc.recorded))}}
			cluster.Status.JetStream = &v1beta1.JetStreamStatus{GrownVolumes: recorded}
		}

		got := ""
		for _, volume := range Grown(cluster, observe.Servers{serverOn(0, tc.first), serverOn(1, tc.second)}) {
			got += fmt.Sprint(volume.Server, "=", volume.Size, " ")
		}
		if got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestRetainedVolumeKeepsItsSizeUnlessALimitMakesThatUnnecessary(t *testing.T) {
	cluster := &v1beta1.NatsCluster{}
	cluster.Name = "q"
	cluster.Spec.Replicas = 1
	cluster.Spec.JetStream = &v1beta1.JetStream{VolumeClaimTemplate: &v1beta1.VolumeClaimTemplate{Spec: claimOf("20Gi")}}
	restored := serverOn(0, "30Gi/30Gi")
	restored.StatefulSet = nil
	restored.PVC.Status.Conditions = []corev1.PersistentVolumeClaimCondition{
		{Type: corev1.PersistentVolumeClaimFileSystemResizePending, Status: corev1.ConditionTrue},
	}

	for limit, want := range map[string]int{"25Gi": 1, "19Gi": 0} {
		cluster.Spec.JetStream.Limits.MaxFileStore = new(resource.MustParse(limit))
		if got := Grown(cluster, observe.Servers{restored}); len(got) != want {
			t.Errorf("with a limit of %s: got %v", limit, got)
		}
	}
}

func TestLimitFollowsARecreatedVolumeOnlyIfTheDataFits(t *testing.T) {
	const gibi = 1 << 30
	for name, tc := range map[string]struct {
		volume           string
		used, configured int64 // in Gi; a negative usage means that the server is down
		want             int64
	}{
		"the data fits":            {"30Gi/20Gi", 5, 28, 20},
		"it stores more":           {"30Gi/20Gi", 20, 28, 0},
		"down with unknown data":   {"30Gi/20Gi", -1, 28, 0},
		"restarting for the limit": {"30Gi/20Gi", -1, 19, 20},
		"expanded again":           {"30Gi/30Gi", 5, 19, 0},
	} {
		cluster := &v1beta1.NatsCluster{}
		cluster.Name = "q"
		cluster.Spec.Replicas = 1
		cluster.Spec.JetStream = &v1beta1.JetStream{VolumeClaimTemplate: &v1beta1.VolumeClaimTemplate{Spec: claimOf("20Gi")}}
		recorded := []v1beta1.GrownVolume{{Server: "q-0", Size: new(resource.MustParse("30Gi"))}}
		cluster.Status.JetStream = &v1beta1.JetStreamStatus{GrownVolumes: recorded}

		server := serverOn(0, tc.volume)
		config := fmt.Sprintf(`{"jetstream": {"max_file_store": %d}}`, tc.configured*gibi)
		server.ConfigMap = &corev1.ConfigMap{Data: map[string]string{render.ConfigKey: config}}
		snap := observe.Snapshot{Cluster: cluster, Servers: fact.Known(observe.Servers{server})}
		if tc.used >= 0 {
			snap.Settled.Servers = map[string]settled.ServerFacts{"q-0": {File: settled.Store{Used: tc.used * gibi}}}
		}

		if got := Regrowing(snap)["q-0"] / gibi; got != tc.want {
			t.Errorf("%s: got %dGi, want %dGi", name, got, tc.want)
		}
	}
}
