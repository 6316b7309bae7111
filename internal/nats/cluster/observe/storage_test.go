package observe

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func TestResolveStorage(t *testing.T) {
	const ephemeral = ""
	pvc := func(size string, phase corev1.PersistentVolumeClaimPhase) *corev1.PersistentVolumeClaim {
		claim := &corev1.PersistentVolumeClaim{Status: corev1.PersistentVolumeClaimStatus{Phase: phase}}
		claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(size)}
		return claim
	}
	onPVC := func(size string, phase corev1.PersistentVolumeClaimPhase) Server {
		server := Server{StatefulSet: &appsv1.StatefulSet{}, PVC: pvc(size, phase)}
		server.StatefulSet.Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{*server.PVC}
		return server
	}

	pod := corev1.PodSpec{Volumes: []corev1.Volume{
		{Name: "data", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
	}}
	onEmptyDir := Server{StatefulSet: &appsv1.StatefulSet{}}
	onEmptyDir.StatefulSet.Spec.Template.Spec = pod
	withoutJetStream := onEmptyDir
	withoutJetStream.ConfigMap = &corev1.ConfigMap{Data: map[string]string{render.ConfigKey: "{}"}}
	owned := &corev1.Pod{Spec: pod}
	owned.OwnerReferences = []metav1.OwnerReference{{Controller: new(true)}}

	for name, c := range map[string]struct {
		spec     string
		wasReady bool
		servers  Servers
		want     string
	}{
		"new":                    {spec: "jetstream: {}", want: "10Gi"},
		"limit that fits":        {spec: "jetstream: {limits: {maxFileStore: 9Gi}}", want: "10Gi"},
		"limit of the size":      {spec: "jetstream: {limits: {maxFileStore: 10Gi}}", want: "11Gi"},
		"large limit":            {spec: "jetstream: {limits: {maxFileStore: 50Gi}}", want: "53Gi"},
		"declared ephemeral":     {spec: "jetstream: {ephemeral: true}", want: ephemeral},
		"on emptyDirs":           {spec: "jetstream: {}", servers: Servers{onEmptyDir}, want: ephemeral},
		"asked to move":          {spec: "jetstream: {ephemeral: false}", servers: Servers{onEmptyDir}, want: "10Gi"},
		"JetStream is added":     {spec: "jetstream: {}", servers: Servers{withoutJetStream}, want: "10Gi"},
		"orphaned Pod":           {spec: "jetstream: {}", servers: Servers{{Pod: &corev1.Pod{Spec: pod}}}, want: ephemeral},
		"Pod of a deleted one":   {spec: "jetstream: {}", servers: Servers{{Pod: owned}}, want: "10Gi"},
		"unlabelled StatefulSet": {spec: "jetstream: {}", wasReady: true, servers: Servers{{Pod: owned}}, want: ephemeral},
		"emptyDir in the Pod template": {
			spec: "jetstream: {}, podTemplate: {spec: {volumes: [{name: data, emptyDir: {sizeLimit: 1Gi}}]}}",
			want: ephemeral,
		},
		"template removed": {
			spec: "jetstream: {}", wasReady: true, servers: Servers{onPVC("100Gi", corev1.ClaimBound)}, want: "100Gi",
		},
		"template removed while the PVC is exchanged": {
			spec: "jetstream: {}", wasReady: true, servers: Servers{onPVC("1Gi", corev1.ClaimPending)}, want: "1Gi",
		},
		"template that never worked": {
			spec: "jetstream: {}", servers: Servers{onPVC("1Pi", corev1.ClaimPending)}, want: "10Gi",
		},
		"move that never began": {
			spec: "jetstream: {}", wasReady: true, servers: Servers{onEmptyDir, onPVC("10Gi", corev1.ClaimPending)},
			want: ephemeral,
		},
		"move that is halfway": {
			spec: "jetstream: {}", wasReady: true, servers: Servers{onEmptyDir, onPVC("5Gi", corev1.ClaimBound)}, want: "5Gi",
		},
		"retained PVCs": {
			spec:    "jetstream: {}",
			servers: Servers{{PVC: pvc("1Gi", corev1.ClaimBound)}, {OtherPVC: pvc("100Gi", corev1.ClaimBound)}},
			want:    "100Gi",
		},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := &v1beta1.NatsCluster{}
			if err := yaml.UnmarshalStrict([]byte("{"+c.spec+"}"), &cluster.Spec); err != nil {
				t.Fatal(err)
			}
			cluster.Status.NeverReady = new(!c.wasReady)

			resolved := ResolveStorage(cluster, fact.Known(c.servers))

			got := ephemeral
			if template := resolved.VolumeClaimTemplate; template != nil {
				got = template.Spec.Resources.Requests.Storage().String()
			}
			if got != c.want {
				t.Errorf("PVC size = %q, want %q", got, c.want)
			}
		})
	}
}
