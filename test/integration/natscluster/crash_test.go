//go:build integration

package natscluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// newInjector returns a crash injector. ends selects the crash points for each call.
func newInjector(
	change string, ends func(c crashinject.Call, server string) []crashinject.Ending,
) *crashinject.Injector {
	return crashinject.New(crashinject.Options{Change: change, Ends: ends, Part: currentServer})
}

// currentServer extracts the removal phase or status.rollout.current from a request body.
func currentServer(_ string, body []byte) (string, bool) {
	var cluster v1beta1.NatsCluster
	if json.Unmarshal(body, &cluster) != nil {
		return "", false
	}
	if removals := cluster.Status.Removals; len(removals) > 0 {
		return string(removals[0].Phase), true
	}
	if cluster.Status.Rollout == nil {
		return "", true
	}
	return cluster.Status.Rollout.Current, true
}

// victim is a controller instance under crash injection.
type victim struct {
	*crashinject.Victim
	mu  sync.Mutex
	ids map[string]string // server names by process ID
}

func victimOf(v *crashinject.Victim) *victim { return &victim{Victim: v, ids: map[string]string{}} }

// crashingSystem passes system account requests through the crash injector.
type crashingSystem struct {
	observe.System
	*victim
}

func (a crashingSystem) Varz(ctx context.Context, server string) (reply monitorapi.Varz, err error) {
	err = a.Do("VARZ", server, func() (err error) {
		reply, err = a.System.Varz(ctx, server)
		return err
	})
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ids[reply.ID] = server
	return reply, err
}

func (a crashingSystem) Jsz(ctx context.Context, server string, offset, limit int) (reply monitorapi.Jsz, err error) {
	err = a.Do("JSZ", server, func() (err error) {
		reply, err = a.System.Jsz(ctx, server, offset, limit)
		return err
	})
	return reply, err
}

func (a crashingSystem) Reload(ctx context.Context, id string) error {
	a.mu.Lock()
	server := a.ids[id]
	a.mu.Unlock()
	return a.Do("RELOAD", server, func() error { return a.System.Reload(ctx, id) })
}

func (a crashingSystem) Evacuate(ctx context.Context, server string) error {
	return a.Do("EVACUATE", server, func() error { return a.System.(observe.Membership).Evacuate(ctx, server) })
}

func (a crashingSystem) Remove(ctx context.Context, server string) error {
	return a.Do("REMOVE", server, func() error { return a.System.(observe.Membership).Remove(ctx, server) })
}

func (a crashingSystem) StepDown(ctx context.Context) error {
	return a.Do("STEPDOWN", "meta", func() error { return a.System.(observe.Membership).StepDown(ctx) })
}

// The census only reads, so it has no crash points.

func (a crashingSystem) AssignedNames(ctx context.Context, account, stream string) ([]string, error) {
	return a.System.(settled.AssignmentsAPI).AssignedNames(ctx, account, stream)
}

func (a crashingSystem) Assignments(ctx context.Context, account, stream string) ([]monitorapi.Assignment, error) {
	return a.System.(settled.AssignmentsAPI).Assignments(ctx, account, stream)
}

func (a crashingSystem) StoredAccounts(ctx context.Context) ([]string, error) {
	return a.System.(settled.AssignmentsAPI).StoredAccounts(ctx)
}

func (v *victim) system(accounts observe.SystemAccounts) observe.SystemAccounts {
	return func(ctx context.Context, key string, options sysapi.Options, trust []byte) (observe.System, error) {
		if v.IsDead() {
			return nil, crashinject.ErrDead
		}
		system, err := accounts(ctx, key, options, trust)
		return crashingSystem{system, v}, err
	}
}

// start runs the controller with an optional seeded fault.
func (v *victim) start(l *lab, with fault) (stop func()) {
	return l.startController(controllerOptions{
		monitor: closed{}, api: with.api,
		transport: v.Through,
		system: func(accounts observe.SystemAccounts) observe.SystemAccounts {
			return v.system(with.accounts(accounts))
		},
	})
}

// applyWithCrashes applies a spec change, crashing each controller at the first untested call until one finishes. It
// returns the number of crashes.
func applyWithCrashes(l *lab, r *crashinject.Injector, change string, how func(*v1beta1.NatsClusterSpec)) (ended int) {
	l.Helper()
	r.Begin(change)
	l.change("demo", how)
	return r.RunAll(func(v *crashinject.Victim) (stop func()) { return victimOf(v).start(l, fault{}) }, l.waitSteadyOrDead)
}

// waitSteadyOrDead waits until the cluster is in steady state or the controller has crashed.
func (l *lab) waitSteadyOrDead(dead <-chan struct{}) {
	l.Eventually(func() bool {
		select {
		case <-dead:
			return true
		default:
		}
		seen := l.cluster("demo")
		return seen.Status.ObservedGeneration == seen.Generation && steadystate.NATSReached(seen)
	}).Should(gomega.BeTrue(), func() string {
		return "the controller is running but has not converged: " + conditionsOf(l.cluster("demo"))
	})
}

// Repeats reloads and rolling restarts until the controller has crashed before and after every call.
// A new controller resumes each time. Reloads must not restart a server, and restarts must not overlap.
func TestKilledAtEveryCall(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startTrusting(t)
	l.stopControllers()

	r := newInjector("", func(c crashinject.Call, _ string) []crashinject.Ending {
		if dependsOnTiming(c) {
			return nil
		}
		return []crashinject.Ending{crashinject.Before, crashinject.After}
	})

	from := l.mark()
	violations := []string(nil)
	for round, ended := 0, 1; ended > 0 || !allInjected(r); round++ {
		if round == 20 {
			calls, _, fired := r.Count()
			t.Fatalf("after %d rounds: %d calls, %d crashes", round, calls, fired)
		}
		processes := l.processes()
		tags := map[string]string{"round": fmt.Sprint(round)}
		ended = applyWithCrashes(l, r, reloading, func(s *v1beta1.NatsClusterSpec) { s.ServerTags = tags })
		if got := l.processes(); !cmp.Equal(processes, got) {
			violations = append(violations, fmt.Sprintf("a reload restarted servers: %v before, %v after", processes, got))
		}
		memory := []string{"8Gi", "4Gi"}[round%2]
		ended += applyWithCrashes(l, r, restarting, withMemory(memory))
	}

	violations = append(violations, l.downTogether(from)...)
	for _, violation := range violations {
		t.Error(violation)
	}
	expectCoverage(t, r, servers(l.cluster("demo")))

	calls, _, fired := r.Count()
	fmt.Printf("%d calls, %d crashes, %d violations\n", calls, fired, len(violations))
}

// dependsOnTiming reports whether the controller makes the call only if it happens to observe a brief state.
func dependsOnTiming(c crashinject.Call) bool {
	return strings.HasPrefix(c.Object, "poddisruptionbudgets/") || c.Verb == http.MethodGet &&
		(c.Object == crashinject.Events || strings.HasPrefix(c.Object, "persistentvolumeclaims/"))
}

// The kinds of change under test.
const (
	reloading  = "reload"
	restarting = "restart"
)

// allInjected reports whether every planned crash has happened.
func allInjected(r *crashinject.Injector) bool {
	calls, due, fired := r.Count()
	return calls > 0 && fired == due
}

// expectCoverage checks that every planned crash happened, including in a reload and a restart of each server.
func expectCoverage(t *testing.T, r *crashinject.Injector, servers []string) {
	t.Helper()
	if calls, due, fired := r.Count(); fired != due {
		t.Errorf("%d calls and %d crashes, want %d", calls, fired, due)
	}

	for _, server := range servers {
		for _, wanted := range []crashinject.Call{
			{Step: reloading, Verb: http.MethodPatch, Object: "configmaps/" + server + "-config"},
			{Step: reloading, Verb: "RELOAD", Object: server},
			{Step: restarting + " of " + server, Verb: http.MethodPatch, Object: "configmaps/" + server + "-config"},
			{Step: restarting + " of " + server, Verb: http.MethodPatch, Object: "statefulsets/" + server},
			{Step: restarting + " of " + server, Verb: http.MethodDelete, Object: "pods/" + server + "-0"},
		} {
			if !r.Saw(wanted) {
				t.Errorf("no call was %s", wanted)
			}
		}
	}
}
