package natsmodel

import (
	"context"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"pgregory.net/rapid"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/test/sim/fault"
	"github.com/holdfast-dev/holdfast/test/sim/seeded"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestSearchFindsInjectedBugs validates the checker: the random search must find each bug injected into the
// controller's clients.
func TestSearchFindsInjectedBugs(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for name, bug := range map[string]struct {
		scenario scenario
		wrap     func(Clients) Clients
		kind     string // expected kind of finding
		wantText string
	}{
		"nothing is fenced": {scenario: duelling, wrap: unfenced, kind: unsafe, wantText: " down"},
		"the gate answers from a cache": {
			scenario: rollouts,
			wrap:     remembered(seeded.GateFromCache),
			kind:     unsafe,
			wantText: " down",
		},
		"an unresponsive server counts as healthy": {
			scenario: rollouts,
			wrap:     remembered(seeded.UnknownIsOpen),
			kind:     unsafe,
			wantText: " down",
		},
		"every reload counts as refused": {
			scenario: reloads,
			wrap:     withRefusedReloads,
			kind:     unsafe,
			wantText: "gives up",
		},
		"a written configuration counts as loaded": {
			scenario: reloads,
			wrap:     withAssumedConfig,
			kind:     notConverged,
			wantText: "configCurrent=false",
		},
		"an unresponsive server counts as empty": {
			scenario: silences,
			wrap:     withAssumedEmpty,
			kind:     unsafe,
			wantText: "removes the finalizer",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario := bug.scenario
			scenario.wrap = bug.wrap

			histories := rapid.Custom(func(rt *rapid.T) *fault.Finding {
				return fault.InBubble(t, func(ctx context.Context) { scenario.runHistory(ctx, rt, counts{}) })
			})
			const budget = 200

			for seed := range budget {
				if found := histories.Example(seed); found != nil && found.Kind == bug.kind &&
					strings.Contains(found.Err.Error(), bug.wantText) {
					first, _, _ := strings.Cut(found.Err.Error(), "\n")
					t.Logf("%s: found after %d histories: %s %s", name, seed+1, found.Kind, first)
					return
				}
			}

			t.Errorf("not found in %d histories", budget)
		})
	}
}

// duelling focuses on two leaders that stall at their writes.
var duelling = scenario{
	duels:     true,
	failures:  pick(Failures, "kill the process"),
	edits:     pick(Edits, "edit: memory", "edit: another version"),
	tampering: pick(Tampering, "tamper with the ConfigMap's labels"),
}

// silences makes the servers of a terminating cluster unresponsive while streams are deleted.
var silences = scenario{
	system: true, deletion: true,
	failures: pick(slices.Concat(Failures, Deletions), "freeze the process", "delete all streams", "lose the node",
		"kill the process"),
	edits:     pick(Deletions, "delete all streams", "delete a stream"),
	tampering: pick(Tampering, "tamper with the ConfigMap's labels"),
}

// A leader stalls at a StatefulSet write until its successor has taken another server down. The late write must fail.
// Without preconditions, the checker must report it.
func TestUnfenced(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for name, wrap := range map[string]func(Clients) Clients{"as it is": nil, "nothing is fenced": unfenced} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := fault.InBubble(t, func(ctx context.Context) { lateWrite(ctx, wrap) })
			if isFound := found != nil; isFound != (wrap != nil) {
				t.Errorf("found = %+v, want a finding: %t", found, wrap != nil)
			}
			if found != nil && found.Kind != unsafe {
				t.Errorf("found = %+v, want the kind %v", found, unsafe)
			}
		})
	}
}

func lateWrite(ctx context.Context, wrap func(Clients) Clients) {
	history, err := NewHistory(natsCluster(3, jetStreamOn), true, wrap)
	if err != nil {
		panic(err)
	}
	defer history.Stop()
	h := &driver{History: history, counts: counts{}}
	deposed := h.Start(ctx)
	h.converge(60)
	memory := named(Edits, "edit: memory")
	h.Model.Disturb(memory, "", 1)

	server := ""
	for range 300 {
		next := h.Scheduler.Next(deposed)
		if next != nil && next.Verb == "apply" && next.Kind == "StatefulSet" && !next.DryRun {
			server = next.Name
			break
		}
		h.Resume(deposed, fault.Fate{Kind: fault.GoOn})
	}

	leader := h.Start(ctx)
	h.Model.Disturb(memory, "", 2)

	for range 60 {
		if r := h.Model.Cluster().Status.Rollout; r != nil && r.Current != server && h.Checker.down[r.Current] {
			break
		}
		h.runReconcile(leader, 150)
		for i := range 4 {
			h.Step(i)
		}
		h.check()
	}

	h.Resume(deposed, fault.Fate{Kind: fault.GoOn})
	h.check()
}

func unfenced(c Clients) Clients {
	c.Client, c.Live = seeded.Unfenced[*v1beta1.NatsCluster](c.Client, c.Live)
	return c
}

// remembered puts a per-instance response cache in front of the servers.
func remembered(memory func() *seeded.Memory) func(Clients) Clients {
	return func(c Clients) Clients {
		m := memory()
		c.Monitor = m.Of(c.Monitor)
		c.System = overMemory{m.Of(c.System), c.System}
		return c
	}
}

type overMemory struct {
	settled.MonitorAPI
	system observe.System
}

func (o overMemory) Reload(ctx context.Context, id string) error { return o.system.Reload(ctx, id) }
func (o overMemory) LastDenial() string                          { return o.system.LastDenial() }
func (o overMemory) MarkSuspect()                                { o.system.MarkSuspect() }

// withRefusedReloads reports every successful reload as refused.
func withRefusedReloads(c Clients) Clients {
	c.System = refusingSystem{c.System}
	return c
}

type refusingSystem struct{ observe.System }

func (d refusingSystem) Reload(ctx context.Context, id string) error {
	if err := d.System.Reload(ctx, id); err != nil {
		return err
	}
	return sysapi.ErrRefused
}

// withAssumedConfig reports the ConfigMap's digest as loaded, whatever the server runs.
func withAssumedConfig(c Clients) Clients {
	c.System = assumingSystem{c.System, c.Live}
	return c
}

type assumingSystem struct {
	observe.System
	live client.Reader
}

func (b assumingSystem) Varz(ctx context.Context, server string) (monitorapi.Varz, error) {
	varz, err := b.System.Varz(ctx, server)
	if err != nil {
		return varz, err
	}
	var config corev1.ConfigMap
	if b.live.Get(ctx, client.ObjectKeyFromObject(configMap(server)), &config) == nil {
		varz.ConfigDigest = reload.Digest(config.Data[render.ConfigKey])
	}
	return varz, nil
}

// withAssumedEmpty replaces a failed response with the last successful one, minus its streams.
func withAssumedEmpty(c Clients) Clients {
	with := remembered(seeded.UnknownIsOpen)(c)
	with.Monitor = streamless{with.Monitor, c.Monitor}
	with.System = overMemory{
		streamless{with.System, c.System}, c.System,
	}
	return with
}

type streamless struct{ remembers, asks settled.MonitorAPI }

func (s streamless) Varz(ctx context.Context, at string) (monitorapi.Varz, error) {
	return s.remembers.Varz(ctx, at)
}

func (s streamless) Jsz(ctx context.Context, at string, offset, limit int) (monitorapi.Jsz, error) {
	before, known := s.remembers.Jsz(ctx, at, offset, limit)
	jsz, err := s.asks.Jsz(ctx, at, offset, limit)
	if err != nil && known == nil {
		return monitorapi.Jsz{ServerID: before.ServerID, Meta: before.Meta}, nil
	}
	return jsz, err
}
