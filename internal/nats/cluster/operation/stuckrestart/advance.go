package stuckrestart

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// maxAdvances fill at most half of a ConfigMap.
const maxAdvances = 1000

// decideAdvances returns the requests for the server's init container. Each stays until its stream has a leader or the
// server has started. A peer that is advanced first replays its log, and its counters then no longer prove the Limit.
func decideAdvances(snap observe.Snapshot, server observe.Server) []storecheck.Advance {
	deadlocked := snap.Settled.Deadlocked(server.Name)
	isHealthy := len(deadlocked) == 0 && serves(server)
	if isHealthy || snap.UntestedFormat(server.Name) != "" {
		return nil
	}

	requests := slices.DeleteFunc(server.Advances(), func(a storecheck.Advance) bool {
		return snap.Settled.Replicas[settled.Group{Account: a.Account, Stream: a.Stream}].Leader != ""
	})
	for _, id := range deadlocked {
		g := snap.Settled.Replicas[id]
		a := storecheck.Advance{
			Account:   id.Account,
			Stream:    id.Stream,
			RaftGroup: g.RaftGroup,
			Last:      g.On(server.Name).Last.Max,
			Limit:     g.AbsentUpTo(server.Name),
			Started:   snap.Settled.Servers[server.Name].Start,
		}

		i := slices.IndexFunc(requests, func(old storecheck.Advance) bool { return old.RaftGroup == a.RaftGroup })
		switch {
		case a.Limit <= a.Last:
		case i < 0:
			requests = append(requests, a)
		case requests[i].Last != a.Last || requests[i].Limit < a.Limit || !requests[i].Started.Equal(a.Started):
			requests[i] = a
		}
	}
	return requests[:min(len(requests), maxAdvances)]
}

// writeAdvances does not depend on Decide, so that a restart by hand works too.
func (a Actor) writeAdvances(ctx context.Context, snap observe.Snapshot) error {
	for _, server := range snap.Known().Existing() {
		if server.ConfigMap == nil || server.Ephemeral() || !server.StoreReport().IsAccepted {
			continue
		}

		var text []byte
		if requests := decideAdvances(snap, server); len(requests) > 0 {
			text, _ = json.Marshal(requests) // they have only strings, numbers and a time
		}
		if slices.Equal(server.ConfigMap.BinaryData[storecheck.AdvanceKey], text) {
			continue
		}

		err := apply.Edit(ctx, a.Client, server.ConfigMap, func(config *corev1.ConfigMap) {
			render.SetStoreCheckFile(config, storecheck.AdvanceKey, text)
		}, client.FieldOwner(a.Applier.Owner+"-recovery"))
		if err != nil {
			return fmt.Errorf("recording the deadlocked streams of %s: %w", server.Name, err)
		}
	}
	return nil
}
