package realgarage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/poll"
)

// StartSingle starts a one-node cluster with a layout, and stops it when the test ends. settings may be nil.
func StartSingle(tb testing.TB, program Program, settings map[string]any) *Server {
	tb.Helper()
	return StartCluster(tb, program, 1, settings)[0]
}

// StartCluster is like StartSingle for a cluster with a replica on each of its nodes.
func StartCluster(tb testing.TB, program Program, nodes int, settings map[string]any) Cluster {
	tb.Helper()
	cluster, err := New(program, tb.TempDir(), Options{
		Nodes: nodes, ReplicationFactor: nodes, Settings: func(int) map[string]any { return settings },
	})
	must.Succeed(tb, err)
	tb.Cleanup(func() { must.Succeed(tb, cluster.Close()) })

	ctx := tb.Context()
	var roles []any
	for _, server := range cluster {
		must.Succeed(tb, server.Start())
		must.Succeed(tb, server.Await(ctx))
		id := must.Return(server.ID())(tb)
		roles = append(roles, map[string]any{"id": id, "zone": "default", "capacity": 1 << 30, "tags": []string{}})
	}

	must.Succeed(tb, post(ctx, cluster[0], "UpdateClusterLayout", map[string]any{"roles": roles}, &struct{}{}))
	must.Succeed(tb, post(ctx, cluster[0], "ApplyClusterLayout", map[string]any{"version": 1}, &struct{}{}))
	for _, server := range cluster {
		must.Succeed(tb, server.awaitPeers(ctx))
	}
	return cluster
}

// awaitPeers returns when the server has a layout, and is connected to all of its nodes.
func (s *Server) awaitPeers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*startTimeout) // a peer that was not listening yet is retried after 30 s
	defer cancel()

	return poll.Until(ctx, pollInterval, func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.Admin+"/health", nil)
		if err != nil {
			return err
		}
		text, err := send(request)
		if !bytes.Contains(text, []byte("fully operational")) {
			return errors.Join(fmt.Errorf("%s reports: %s", s.Name, text), err)
		}
		return nil
	})
}
