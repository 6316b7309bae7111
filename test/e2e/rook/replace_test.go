//go:build linux && e2e

// Package rook_test replaces OSDs of a real Ceph cluster. It needs root and HOLDFAST_FULL=1.
package rook_test

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/rook/jobs"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/rookenv"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const clusterName = "e2e-rook"

type fixture struct {
	*testing.T
	env *rookenv.Env
	ctx context.Context
}

// The scenarios share one Ceph cluster and one load, and each uses its own OSD.
func TestReplaceRawOSDsUnderLoad(t *testing.T) {
	tier.FullOnly(t)
	tier.Needs(t, !rookenv.HasOwnFlow(), "an older Rook in ROOK_DIR, or none")

	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	f := fixture{T: t, ctx: ctx}
	t.Cleanup(func() { must.Succeed(f, framework.Down(clusterName)) })
	env, err := rookenv.Up(ctx, clusterName, t.Output())
	must.Succeed(f, err)
	f.env = env
	t.Log(f.ceph("version"))
	finish := env.StartLoad(ctx)

	for id, scenario := range []struct {
		name string
		run  func(fixture, int)
	}{
		{name: "cancel", run: fixture.cancelDuringDrain},
		{name: "healthy", run: fixture.replaceHealthy},
		{name: "dead", run: fixture.replaceDeadWithFaultyDiskFirst},
	} {
		if !t.Run(scenario.name, func(t *testing.T) {
			f := fixture{T: t, env: env, ctx: ctx}
			siblings := f.siblings(id)
			scenario.run(f, id)
			f.expectIdle(id)
			if now := f.siblings(id); now != siblings {
				t.Errorf("the other OSDs restarted:\n%s\nbefore:\n%s", now, siblings)
			}
		}) {
			t.Fatalf("t.Run(...) = false, want true; env.Diagnostics(ctx) = %v", env.Diagnostics(ctx))
		}
	}

	objects, err := finish()
	must.Succeed(f, err)
	t.Logf("verified %d objects", objects)
}

func (f fixture) cancelDuringDrain(id int) {
	before := f.state(id)
	// These flags keep the drain from finishing.
	f.ceph("osd", "set", "norecover")
	f.ceph("osd", "set", "nobackfill")
	replacement := f.replace(id, "OSDReplaceDraining")
	f.kubectl("annotate deployment " + rookapi.DeploymentName(id) + " osd.rook.io/replace-")
	must.Succeed(f, replacement.WaitFor(f.ctx, "OSDReplaceCancelled"))
	f.ceph("osd", "unset", "norecover")

	f.ceph("osd", "unset", "nobackfill")
	if after := f.state(id); after != before {
		f.Errorf("the OSD changed from %+v to %+v", before, after)
	}
}

func (f fixture) replaceHealthy(id int) {
	before := f.state(id)
	f.kubectl("label pod client app=rook-ceph-tools") // the plugin queries Ceph through the toolbox
	planned := f.env.NewTerminal(f.ctx, f.T, rookenv.Namespace).Run(fmt.Sprint("kubectl holdfast plan osd.", id))
	if after := f.state(id); after != before || !strings.Contains(planned, "Drain") {
		f.Errorf("plan printed %q and left %+v, want a drain and %+v", planned, after, before)
	}

	follow := f.openGuide(id)
	follow("Replace a disk", "Swap the disk now")

	// Without the controller, only the taint keeps Rook away from the blank disk.
	f.kubectl("scale deployments --all --replicas=0 -n " + framework.Namespace)
	f.kubectl("wait pods --all --for=delete --timeout=5m -n " + framework.Namespace)
	must.Succeed(f, f.env.Swap(before.Bay, false))

	f.reconcileRook()
	f.expectReserved(id)

	f.kubectl("scale deployments --all --replicas=1 -n " + framework.Namespace)
	f.expectReplaced(f.env.Watch(id, f.Logf), id, before)
	follow("Check the result", "OSDReplaceCompleted")

	f.reconcileRook() // Rook must accept the rewritten Deployment
}

func (f fixture) replaceDeadWithFaultyDiskFirst(id int) {
	before := f.state(id)
	must.Succeed(f, f.env.FailDisk(f.ctx, id, before.Bay))
	replacement := f.replace(id, "OSDReplaceReadyForSwap")
	must.Succeed(f, f.env.Swap(before.Bay, true))
	must.Succeed(f, replacement.WaitFor(f.ctx, "OSDReplaceProvisionFailed"))

	must.Succeed(f, replacement.WaitFor(f.ctx, "OSDReplaceDiskRefused"))
	f.expectReserved(id)

	must.Succeed(f, f.env.Swap(before.Bay, false))
	f.expectReplaced(replacement, id, before)
}

func (f fixture) replace(id int, until string) *rookenv.Replacement {
	started := time.Now()
	replacement, err := f.env.Replace(f.ctx, id, func(format string, args ...any) {
		f.Logf("%3.0fs %s", time.Since(started).Seconds(), fmt.Sprintf(format, args...))
	})
	must.Succeed(f, err)
	must.Succeed(f, replacement.WaitFor(f.ctx, until))
	return replacement
}

// openGuide returns a function that runs the commands of a section of the guide for an OSD. Their output must have the
// text, wherever its lines are wrapped.
func (f fixture) openGuide(id int) func(heading, text string) {
	page := framework.ReadPage(f.T, "how-to/rook-replace-osd.md")
	terminal := f.env.NewTerminal(f.ctx, f.T, rookenv.Namespace)
	terminal.Input = fmt.Sprint("osd.", id)

	return func(heading, text string) {
		f.Helper()
		output := terminal.Follow(page.Section(heading), "ID", fmt.Sprint(id), "deployment/rook-ceph-tools", "client")
		if !strings.Contains(strings.Join(strings.Fields(output), " "), text) {
			f.Errorf("the output of %q lacks %q", heading, text)
		}
	}
}

func (f fixture) reconcileRook() {
	if f.env.RookDir != "" {
		must.Succeed(f, f.env.ReconcileRook(f.ctx))
		f.Log("Rook completed a reconcile")
	}
}

func (f fixture) expectReserved(id int) {
	osdMap, err := f.env.Ceph().OSDMap(f.ctx)
	must.Succeed(f, err)
	osd := f.describe(id)
	count := rookenv.OSDs + f.env.ExtraOSDs
	if !osdMap.Slots[id].Destroyed {
		f.Fatal("osdMap.Slots[id].Destroyed = false, want true")
	}
	if len(osdMap.Slots) != count {
		f.Fatalf("len(osdMap.Slots) = %v, want %v: %+v", len(osdMap.Slots), count, osdMap.Slots)
	}
	if !osd.ReadyForSwap {
		f.Fatal("osd.ReadyForSwap = false, want true")
	}
	if osd.Replicas != 0 {
		f.Fatalf("osd.Replicas = %v, want 0", osd.Replicas)
	}
}

func (f fixture) expectReplaced(replacement *rookenv.Replacement, id int, before rookenv.State) {
	must.Succeed(f, replacement.WaitFor(f.ctx, "OSDReplaceCompleted"))
	after := f.state(id)
	want := before
	want.UUID = after.UUID
	if after != want || after.UUID == before.UUID {
		f.Errorf("the OSD changed from %+v to %+v, want only a new UUID", before, after)
	}
}

// expectIdle checks that Ceph is healthy and that the controller has left nothing behind. Without its Pods, the
// controller cannot run Ceph commands.
func (f fixture) expectIdle(id int) {
	must.Succeed(f, f.env.WaitHealthy(f.ctx))
	must.Succeed(f, framework.Until(f.ctx, 3*time.Minute, "the cleanup", func(context.Context) (bool, string) {
		left := f.kubectl("get jobs,pods,configmaps -o=name -l "+jobs.LabelComponent) +
			f.kubectl("get nodes -o=jsonpath={.items[*].spec.taints}")
		return left == "", left
	}))
	want := rookapi.OSD{Exists: true, Replicas: 1, UUID: f.state(id).UUID, Mode: "raw", Rewritable: true}
	if id >= rookenv.OSDs {
		want.Mode = "lvm"
		want.Encrypted = f.encryptsLVM()
	}

	got := f.describe(id)
	want.CephVersion = got.CephVersion // only a real Rook sets it
	if got != want {
		f.Errorf("the Deployment is %+v, want %+v", got, want)
	}
}

func (f fixture) describe(id int) rookapi.OSD {
	d, err := f.env.Deployment(f.ctx, id)
	must.Succeed(f, err)
	return rookapi.Describe(d)
}

// siblings returns the container IDs of the other OSDs.
func (f fixture) siblings(id int) string {
	return f.kubectl(fmt.Sprintf(
		"get pods -l app=rook-ceph-osd,ceph-osd-id!=%d -o=jsonpath={.items[*].status.containerStatuses[*].containerID}", id))
}

func (f fixture) state(id int) rookenv.State {
	state, err := f.env.State(f.ctx, id)
	must.Succeed(f, err)
	return state
}

func (f fixture) ceph(args ...string) string {
	out, err := f.env.Ceph()(f.ctx, args...)
	must.Succeed(f, err)
	return string(out)
}

func (f fixture) kubectl(args string) string {
	out, err := f.env.Kubectl(f.ctx, strings.Fields("-n "+rookenv.Namespace+" "+args)...)
	must.Succeed(f, err)
	return out
}
