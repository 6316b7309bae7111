//go:build linux && e2e

package nats_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestQuickstartBecomesReady creates three servers from one manifest. It checks the endpoints, the derived JetStream
// limits (75% of memory, 95% of disk), each server's revision and all containers. A stream with three replicas works,
// and the controller then writes nothing.
func TestQuickstartBecomesReady(t *testing.T) {
	tier.FullOnly(t)
	f := changes.StartConcurrent(t, framework.NATS())
	cluster := f.Create("cluster.yaml")

	expectStatus(f, cluster.Status)
	expectPods(f)
	f.ExpectLoadIntact(f.StartLoad(cluster))
	f.ExpectSteadyState()
}

func expectStatus(f *framework.Test, status v1beta1.NatsClusterStatus) {
	f.Helper()
	if status.Version != "2.15.4" {
		f.Errorf(`status.Version = %q, want "2.15.4"`, status.Version)
	}
	if *status.Replicas != 3 {
		f.Errorf("status.Replicas = %v, want 3", *status.Replicas)
	}
	if *status.ReadyReplicas != 3 {
		f.Errorf("status.ReadyReplicas = %v, want 3", *status.ReadyReplicas)
	}

	if got, want := status.Endpoints.Client, fmt.Sprintf("nats://demo.%s.svc:4222", f.Namespace); got != want {
		f.Errorf("client endpoint %s, want %s", got, want)
	}
	if got := status.JetStream.Limits; got.MaxMemoryStore.String() != "3Gi" || got.MaxFileStore.String() != "19Gi" {
		f.Errorf("limits %s and %s, want 3Gi and 19Gi", got.MaxMemoryStore, got.MaxFileStore)
	}

	for _, server := range status.Servers {
		if server.ConfigRevision != status.Config.Revision || !*server.Ready {
			f.Errorf("%s reports revision %s, ready %v; want %s", server.Name, server.ConfigRevision, *server.Ready,
				status.Config.Revision)
		}
	}
}

func expectPods(f *framework.Test) {
	f.Helper()
	pods, err := f.Pods(f.Context(), f.Namespace, "demo")
	f.Must(err)
	if names := slices.Sorted(maps.Keys(pods)); !slices.Equal(names, []string{"demo-0-0", "demo-1-0", "demo-2-0"}) {
		f.Errorf("pods %v", names)
	}

	for _, pod := range pods {
		if ready := slices.DeleteFunc(pod.Status.ContainerStatuses,
			func(c corev1.ContainerStatus) bool { return !c.Ready }); len(ready) != 3 {
			f.Errorf("%s has %d ready containers, want 3", pod.Name, len(ready))
		}
	}
}
