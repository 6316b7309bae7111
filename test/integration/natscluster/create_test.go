//go:build integration

package natscluster

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
)

// withJetStream returns the quickstart NatsCluster.
func withJetStream(name string, replicas int32) *v1beta1.NatsCluster {
	cluster := plain(name, replicas)
	cluster.Spec.JetStream = &v1beta1.JetStream{VolumeClaimTemplate: &v1beta1.VolumeClaimTemplate{
		Spec: corev1.PersistentVolumeClaimSpec{Resources: corev1.VolumeResourceRequirements{
			Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("20Gi")},
		}},
	}}
	return cluster
}

// plain returns a NatsCluster without JetStream.
func plain(name string, replicas int32) *v1beta1.NatsCluster {
	return &v1beta1.NatsCluster{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: v1beta1.NatsClusterSpec{
			Version: version, Replicas: replicas,
			Resources: corev1.ResourceRequirements{
				Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("4Gi")},
			},
		},
	}
}

// TestCreate runs the quickstart with a cluster-wide controller, then checks that a replacement controller writes
// nothing.
func TestCreate(t *testing.T) {
	l := newLab(t)
	l.startKubelet()
	stop := l.startController(controllerOptions{everywhere: true})
	l.Add(withJetStream("demo", 3))
	cluster := l.untilSteady("demo")

	var entries []v1beta1.ServerStatus
	for i := range 3 {
		volume := string(env.Get(l, fmt.Sprintf("data-demo-%d-0", i), &corev1.PersistentVolumeClaim{}).UID)
		entries = append(entries, v1beta1.ServerStatus{
			Name: fmt.Sprintf("demo-%d", i), Version: version, Ready: new(true), ConfigRevision: cluster.Status.Config.Revision,
			VolumeUID: volume, Disk: v1beta1.DiskStatus{VolumeUID: volume},
			Storage: v1beta1.StorageUsage{LimitBytes: 19 << 30},
		})
	}

	want := v1beta1.NatsClusterStatus{
		ObservedGeneration: 1, Version: version, Replicas: ptr.To[int32](3), ReadyReplicas: ptr.To[int32](3),
		Servers: entries,
		Endpoints: v1beta1.Endpoints{
			Client:  fmt.Sprintf("nats://demo.%s.svc:4222", l.Namespace),
			Monitor: fmt.Sprintf("http://demo-headless.%s.svc:8222", l.Namespace),
		},
		Config: v1beta1.ConfigStatus{Revision: cluster.Status.Config.Revision, AppliedBy: v1beta1.ApplyRestart},
		JetStream: &v1beta1.JetStreamStatus{
			MetaLeader: cluster.Status.JetStream.MetaLeader,
			Limits: v1beta1.JetStreamEffectiveLimits{
				MaxMemoryStore: new(resource.MustParse("3Gi")), MaxFileStore: new(resource.MustParse("19Gi")),
			},
		},
	}

	want.Verification = common.VerificationStatus{
		Result:  common.Unverified, // the first verification is due after a week
		Members: []common.MemberVerification{{Name: "demo-0"}, {Name: "demo-1"}, {Name: "demo-2"}},
	}
	if diff := cmp.Diff(want, cluster.Status, cmpopts.IgnoreFields(common.MemberVerification{}, "CreatedAt"),
		cmpopts.IgnoreFields(v1beta1.NatsClusterStatus{}, "Conditions")); diff != "" {
		t.Error(diff)
	}
	if len(cluster.Status.Config.Revision) != 10 {
		t.Errorf("len(cluster.Status.Config.Revision) = %v, want 10: %q",
			len(cluster.Status.Config.Revision), cluster.Status.Config.Revision)
	}
	if cluster.Status.JetStream.MetaLeader == "" {
		t.Error("cluster.Status.JetStream.MetaLeader is empty, want a value")
	}

	rest := time.After(15 * time.Second)
	writes := l.watchWrites(everything()...)
	stop()
	asked := &counting{next: &http.Transport{}}
	l.startController(controllerOptions{
		everywhere: true, monitor: &monitorapi.Client{HTTP: &http.Client{Transport: asked}},
	})

	l.Eventually(asked.requests.Load).Should(gomega.BeNumerically(">=", 6), "the second controller did not reconcile")
	<-rest
	if found := writes(); len(found) > 0 {
		t.Errorf("written in steady state: %v", found)
	}
}

// counting counts requests.
type counting struct {
	next     http.RoundTripper
	requests atomic.Int64
}

func (c *counting) RoundTrip(request *http.Request) (*http.Response, error) {
	defer c.requests.Add(1)
	return c.next.RoundTrip(request)
}
