//go:build linux && e2e

package garage_test

import (
	"net"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// The local cluster gives each container a soft limit of 1,024 open files.
func TestS3PortServesBesideIdleConnections(t *testing.T) {
	const idleConnections = 3000
	tier.FullOnly(t)
	f := garageenv.Wrap(changes.StartConcurrent(t, framework.Garage()))
	cluster := f.Apply("drain-cancel/three.yaml", 3*time.Minute)
	before := f.UIDs()

	for _, pod := range f.Pods() {
		for range idleConnections {
			conn, err := f.Cluster.Dial(f.Context(), "tcp", net.JoinHostPort(pod.Status.PodIP, "3900"))
			f.Must(err)
			t.Cleanup(func() { _ = conn.Close() })
		}
	}

	load := f.StartLoad(cluster)
	f.Must(load.EndAfterMinimumWrites(f.Context()))
	f.ExpectReadThrough(f.ExpectLoadIntact(load), 3)
	for node, uid := range f.UIDs() {
		if uid != before[node] {
			t.Errorf("the Pod of %s was replaced", node)
		}
	}
}
