//go:build integration

package natscluster

import (
	"context"
	"net/http"
	"slices"
	"testing"

	"github.com/onsi/gomega"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/test/sim/seeded"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// fault replaces a controller dependency with a buggy one. The zero value changes nothing.
type fault struct {
	api    func(client.Client, client.Reader) (client.Client, client.Reader)
	memory *seeded.Memory
}

// accounts wraps the system account connections with the fault.
func (f fault) accounts(original observe.SystemAccounts) observe.SystemAccounts {
	if f.memory == nil {
		return original
	}
	return func(ctx context.Context, key string, options sysapi.Options, trust []byte) (observe.System, error) {
		system, err := original(ctx, key, options, trust)
		return remembered{f.memory.Of(system), system}, err
	}
}

type remembered struct {
	settled.MonitorAPI
	system observe.System
}

func (r remembered) Reload(ctx context.Context, id string) error { return r.system.Reload(ctx, id) }
func (r remembered) LastDenial() string                          { return r.system.LastDenial() }
func (r remembered) MarkSuspect()                                { r.system.MarkSuspect() }

// Checks that crash injection detects seeded bugs. Each scenario passes with the real controller and must stop a second
// server with the buggy one.
func TestCrashRunFindsSeededBugs(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for name, bug := range map[string]struct {
		run   func(*lab, fault) []string
		fault fault
	}{
		"none, a late write":             {run: lateWrite, fault: fault{}},
		"none, a server that is silent":  {run: silentServer, fault: fault{}},
		"nothing is fenced":              {run: lateWrite, fault: fault{api: seeded.Unfenced[*v1beta1.NatsCluster]}},
		"the gate answers from a cache":  {run: silentServer, fault: fault{memory: seeded.GateFromCache()}},
		"unresponsive counts as healthy": {run: silentServer, fault: fault{memory: seeded.UnknownIsOpen()}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, _ := startTrusting(t)
			l.stopControllers()
			found := bug.run(l, bug.fault)
			seeded.ExpectFound(t, name, bug.fault.api != nil || bug.fault.memory != nil, found)
		})
	}
}

// lateWrite crashes a controller with a Pod deletion in flight. The request arrives while the next controller is
// restarting another server.
func lateWrite(l *lab, with fault) []string {
	l.Helper()
	from := l.mark()

	r := newInjector(restarting, func(c crashinject.Call, server string) []crashinject.Ending {
		if server != "" && c.Verb == http.MethodDelete && c.Object == "pods/"+server+"-0" {
			return []crashinject.Ending{crashinject.Sending}
		}
		return nil
	})

	crashOne(l, r, with)
	l.change("demo", withMemory("16Gi"))
	l.startController(controllerOptions{monitor: closed{}, api: with.api})
	l.Eventually(func() bool {
		return slices.ContainsFunc(l.stops(from), func(server string) bool { return server != r.Part() })
	}).Should(gomega.BeTrue(), "another server than %s is stopped", r.Part())

	close(r.Release)
	if code := <-r.Arrived; code == http.StatusConflict {
		return l.downTogether(from)
	}
	l.Eventually(func() []string { return l.downTogether(from) }).ShouldNot(gomega.BeEmpty())
	return l.downTogether(from)
}

// unresponsive is a system account connection on which one server never replies.
type unresponsive struct {
	observe.System
	silent string
}

func (d unresponsive) Varz(ctx context.Context, id string) (monitorapi.Varz, error) {
	if id == d.silent {
		return monitorapi.Varz{}, context.DeadlineExceeded
	}
	return d.System.Varz(ctx, id)
}

func (d unresponsive) Jsz(ctx context.Context, id string, offset, limit int) (monitorapi.Jsz, error) {
	if id == d.silent {
		return monitorapi.Jsz{}, context.DeadlineExceeded
	}
	return d.System.Jsz(ctx, id, offset, limit)
}

// silentServer crashes a controller after it journals a step, then hides another server from its successor. That server
// keeps running, because otherwise its peers would report it and block the step anyway.
func silentServer(l *lab, with fault) []string {
	l.Helper()
	from := l.mark()

	r := newInjector(restarting, func(c crashinject.Call, server string) []crashinject.Ending {
		if server != "" && c.Verb == http.MethodPut {
			return []crashinject.Ending{crashinject.After}
		}
		return nil
	})

	crashOne(l, r, with)
	cluster := l.cluster("demo")

	silent := slices.DeleteFunc(servers(cluster), func(server string) bool {
		return server == r.Part() || server == cluster.Status.JetStream.MetaLeader
	})[0]
	l.startController(controllerOptions{
		monitor: closed{}, system: func(original observe.SystemAccounts) observe.SystemAccounts {
			return with.accounts(func(
				ctx context.Context, key string, options sysapi.Options, trust []byte,
			) (observe.System, error) {
				system, err := original(ctx, key, options, trust)
				return unresponsive{system, silent}, err
			})
		},
	})

	var found []string
	l.Eventually(func() bool {
		for _, server := range l.stops(from) {
			found = append(found, server+" is stopped while "+silent+" does not answer")
		}
		return len(found) > 0 || rolloutAwaits(l.cluster("demo"), silent)
	}).Should(gomega.BeTrue(), "the step is taken, or %s holds it", silent)
	return found
}

// crashOne starts a rolling restart and waits for the controller to crash.
func crashOne(l *lab, r *crashinject.Injector, with fault) {
	l.Helper()
	r.RunOne(func(v *crashinject.Victim) (stop func()) { return victimOf(v).start(l, with) }, func(dead <-chan struct{}) {
		l.change("demo", withMemory("8Gi"))
		l.Eventually(dead).Should(gomega.BeClosed())
	})
}
