package natsmodel

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/sim/fault"
)

// TestRegressions replays minimal histories of edge cases, so that they do not depend on the random search.
func TestRegressions(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		cluster *v1beta1.NatsCluster
		play    func(context.Context, *driver)
		end     func(context.Context, *driver)
	}{
		// The Pod waits for its ConfigMap, and the next rollout step waits for the Pod. The ConfigMap must therefore be
		// restored outside the rollout's steps.
		"a ConfigMap is deleted in the middle of a rollout, and its Pod is replaced": {
			cluster: natsCluster(3, jetStreamOn),
			play: func(_ context.Context, h *driver) {
				h.inject(Edits, "edit: memory", "")
				victim := h.untilOneIsBack()
				h.inject(Tampering, "delete the ConfigMap", victim)
				h.inject(Failures, "delete the Pod", victim)
			},
			end: settle,
		},
		// The process needs a restart, although its ConfigMap is restored and its template is unchanged.
		"a process starts with a ConfigMap that a user has edited": {
			cluster: natsCluster(3, jetStreamOn),
			play: func(_ context.Context, h *driver) {
				// a configuration that still starts
				h.Model.Disturb(named(Tampering, "tamper with the ConfigMap's data"), "demo-0", 1)
				h.inject(Failures, "kill the process", "demo-0")
				for range 20 {
					h.Step(0)
				}
			},
			end: settle,
		},
		// A server without a StatefulSet or Pod still counts, because its PVC has the only replica of a stream.
		"a server is removed from a terminating cluster": {
			cluster: natsCluster(3, jetStreamOn),
			play: func(_ context.Context, h *driver) {
				h.inject(Deletions, "delete the NatsCluster", "")
				h.inject(Tampering, "delete the StatefulSet", "demo-2")
				h.happens("the owner of demo-2-0 is gone", "the server enters lame duck (demo-2-0)",
					"the Pod terminates (demo-2-0)")
				h.onlyOn("demo-2")
			},
			end: settleDeleted,
		},
		// The server responds before it has loaded the only replica of a stream.
		"a server restarts in a terminating cluster": {
			cluster: natsCluster(3, jetStreamOn),
			play: func(_ context.Context, h *driver) {
				h.onlyOn("demo-2")
				h.deletedWhileItReads("demo-2")
			},
			end: settleDeleted,
		},
		// A standalone server has no meta group that shows whether it has finished loading.
		"a standalone server restarts in a terminating cluster": {
			cluster: natsCluster(1, jetStreamOn),
			play: func(_ context.Context, h *driver) {
				h.Model.groups = append(h.Model.groups, &group{
					name: "ONE", members: []string{"demo-0"}, since: h.Model.Tick, leader: "demo-0",
					current: map[string]bool{"demo-0": true},
				})
				h.deletedWhileItReads("demo-0")
			},
			end: settleDeleted,
		},
		// The template has the intermediate version, which the server has not run yet.
		"two minor versions down, the second before the server has followed": {
			cluster: natsCluster(1, jetStreamOn),
			play: func(_ context.Context, h *driver) {
				h.oneMinorUp()
				h.oneMinorUp()
				h.twoMinorsDown()
			},
			end: settle,
		},
		// As above, but the server has also not reported its previous version.
		"an unobserved minor upgrade is followed by two downgrades": {
			cluster: natsCluster(3, jetStreamOn),
			play: func(_ context.Context, h *driver) {
				h.oneMinorUp()
				h.runReconcile(h.Instances[0], 150) // one may still be in progress
				h.inject(Minors, "edit: a minor version up", "")
				h.runReconcile(h.Instances[0], 150)
				h.inject(Failures, "freeze the process", h.untilOneRunsIt())
				h.twoMinorsDown()
			},
			end: settle,
		},
		// The StatefulSet is missing from label-selected lists, so the cluster appears to have no servers.
		"a StatefulSet in a terminating cluster loses its labels and its Pod": {
			cluster: natsCluster(1, jetStreamOn),
			play: func(_ context.Context, h *driver) {
				h.inject(Deletions, "delete the NatsCluster", "")
				h.inject(Tampering, "tamper with the StatefulSet's labels", "demo-0")
				h.inject(Failures, "delete the Pod", "demo-0")
				h.happens("the server enters lame duck (demo-0-0)", "the Pod terminates (demo-0-0)")
			},
			end: settleDeleted,
		},
		// A leader's cache has the deletion but not the new server.
		"a stale cache misses a server of a terminating cluster": {
			cluster: Trusting(natsCluster(3, jetStreamOn)),
			play: func(ctx context.Context, h *driver) {
				second := h.Start(ctx)
				h.runReconcile(second, 150)
				second.SetLag(fault.Lag{Frozen: true, Except: v1beta1.KindNatsCluster})
				h.inject(Edits, "edit: more replicas", "")

				for range 20 { // the new server comes up, and has a stream
					h.runReconcile(h.Instances[0], 150)
					for i := range 15 {
						h.Step(i * 7)
					}
				}

				for _, stream := range h.Model.streams() {
					h.Model.drop(stream)
				}
				h.Model.groups = append(h.Model.groups, &group{
					name: "LATE", members: []string{"demo-3"}, since: h.Model.Tick, leader: "demo-3",
					current: map[string]bool{"demo-3": true},
				})
				h.inject(Deletions, "delete the NatsCluster", "")
				for range 3 {
					h.runReconcile(second, 150)
					h.check()
				}
			},
			end: settleDeleted,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := fault.InBubble(t, func(ctx context.Context) {
				history, err := NewHistory(tc.cluster, true, nil)
				if err != nil {
					panic(err)
				}
				defer history.Stop()
				h := &driver{History: history, counts: counts{}}
				h.Start(ctx)
				if !h.converge(60) {
					h.abort(notConverged, errors.New(h.Model.describe()))
				}
				tc.play(ctx, h)
				h.check()
				tc.end(ctx, h)
			})

			if found != nil {
				t.Fatalf("%s: %v\n%s", found.Kind, found.Err, strings.Join(found.Trace, "\n"))
			}
		})
	}
}

func named(of []Disturbance, name string) Disturbance {
	i := slices.IndexFunc(of, func(d Disturbance) bool { return d.Name == name })
	return of[i]
}

func (h *driver) inject(of []Disturbance, name, server string) {
	if !h.Model.Disturb(named(of, name), server, 1) {
		h.abort(unsafe, errors.New("disturbance "+name+" had no effect on "+server))
	}
	h.Checker.Observe()
}

// happens runs the named transitions in order.
func (h *driver) happens(names ...string) {
	for _, name := range names {
		number := slices.IndexFunc(h.Model.Transitions(), func(t Transition) bool { return t.Name == name })
		if number < 0 {
			h.abort(unsafe, errors.New("transition is not possible: "+name))
		}
		h.Step(number)
	}
}

// deletedWhileItReads reconciles a terminating cluster while the restarted server has not loaded its streams yet.
func (h *driver) deletedWhileItReads(server string) {
	h.inject(Failures, "kill the process", server)
	h.inject(Deletions, "delete the NatsCluster", "")
	h.happens("the container is started ("+server+"-0)", server+" connects its routes")
	h.runReconcile(h.Instances[0], 150)
}

// onlyOn keeps only the streams whose single replica is on server.
func (h *driver) onlyOn(server string) {
	for _, stream := range h.Model.streams() {
		if !slices.Equal(stream.members, []string{server}) {
			h.Model.drop(stream)
		}
	}
}

// oneMinorUp upgrades by one minor version and waits for the rollout.
func (h *driver) oneMinorUp() {
	h.inject(Minors, "edit: a minor version up", "")
	if !h.converge(60) {
		h.abort(notConverged, errors.New(h.Model.describe()))
	}
}

func (h *driver) twoMinorsDown() {
	for range 2 {
		h.inject(Minors, "edit: a minor version down", "")
		h.runReconcile(h.Instances[0], 150)
	}
}

// untilOneRunsIt waits until the restarting server runs the new version, and returns its name.
func (h *driver) untilOneRunsIt() string {
	cluster := h.Model.Cluster()
	server := cluster.Status.Rollout.Current
	for i := 0; ; i++ {
		if p := h.Model.running(server); p != nil && p.process.version == cluster.Spec.Version {
			return server
		}
		h.Step(i)
	}
}

// untilOneIsBack runs a rollout until its first server has recovered, and returns a pending server.
func (h *driver) untilOneIsBack() (pending string) {
	for range 40 {
		h.runReconcile(h.Alive()[0], 150)
		for i := range 3 {
			h.Step(i)
		}
		if r := h.Model.Cluster().Status.Rollout; r != nil && r.Current != "" && len(r.Pending) > 0 &&
			!h.Checker.down[r.Current] {
			return r.Pending[len(r.Pending)-1]
		}
	}

	h.abort(notConverged, errors.New("no server has come back: "+h.Model.describe()))
	return ""
}
