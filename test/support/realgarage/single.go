package realgarage

import (
	"testing"
)

// StartSingle starts a one-node cluster with a layout, and stops it when the test ends. settings may be nil.
func StartSingle(tb testing.TB, program Program, settings map[string]any) *Server {
	tb.Helper()
	must := func(err error) {
		if err != nil {
			tb.Fatal("running Garage:", err)
		}
	}
	cluster, err := New(program, tb.TempDir(), Options{
		Nodes: 1, ReplicationFactor: 1, Settings: func(int) map[string]any { return settings },
	})
	must(err)
	tb.Cleanup(func() { must(cluster.Close()) })
	ctx, server := tb.Context(), cluster[0]
	must(server.Start())
	must(server.Await(ctx))
	id, err := server.ID()
	must(err)
	role := map[string]any{"id": id, "zone": "default", "capacity": 1 << 30, "tags": []string{}}
	must(post(ctx, server, "UpdateClusterLayout", map[string]any{"roles": []any{role}}, &struct{}{}))
	must(post(ctx, server, "ApplyClusterLayout", map[string]any{"version": 1}, &struct{}{}))
	return server
}
