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
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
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
		"as requested":        {spec: "20Gi", first: "20Gi/20Gi", second: "20Gi/20Gi", want: ""},
		"a large shared disk": {spec: "20Gi", first: "20Gi/1Ti", second: "20Gi/1Ti", want: ""},
		"still growing":       {spec: "20Gi", first: "30Gi/20Gi", second: "20Gi/20Gi", want: ""},
		"grown":               {spec: "20Gi", first: "30Gi/30Gi", second: "20Gi/20Gi", want: "q-0=30Gi "},
		"a new server":        {spec: "20Gi", first: "30Gi/30Gi", want: "q-0=30Gi q-1=30Gi "},
		"lost":                {spec: "20Gi", second: "20Gi/20Gi", recorded: "30Gi", want: "q-0=30Gi "},
		"PVC recreated small": {
			spec:     "20Gi",
			first:    "20Gi/20Gi",
			second:   "20Gi/20Gi",
			recorded: "30Gi",
			want:     "q-0=30Gi ",
		},
		"the spec is lowered": {spec: "15Gi", first: "30Gi/30Gi", recorded: "30Gi", want: ""},
		"the spec overtakes": {
			spec:     "40Gi",
			first:    "40Gi/40Gi",
			second:   "40Gi/20Gi",
			recorded: "30Gi",
			want:     "q-0=40Gi ",
		},
		"the spec has arrived": {spec: "40Gi", first: "40Gi/40Gi", second: "40Gi/40Gi", recorded: "40Gi", want: ""},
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
		"the data fits":            {volume: "30Gi/20Gi", used: 5, configured: 28, want: 20},
		"it stores more":           {volume: "30Gi/20Gi", used: 20, configured: 28, want: 0},
		"down with unknown data":   {volume: "30Gi/20Gi", used: -1, configured: 28, want: 0},
		"restarting for the limit": {volume: "30Gi/20Gi", used: -1, configured: 19, want: 20},
		"expanded again":           {volume: "30Gi/30Gi", used: 5, configured: 19, want: 0},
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
