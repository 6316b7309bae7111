//go:build linux && e2e

package rook_test

import (
	"context"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/rookenv"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func startRookWithOwnFlow(t *testing.T) fixture {
	t.Helper()
	tier.FullOnly(t)
	tier.Needs(t, rookenv.HasOwnFlow(), "a Rook in ROOK_DIR that replaces OSDs itself")
	return startRook(t, rookenv.Up)
}

func startRook(t *testing.T, up func(context.Context, string, io.Writer) (*rookenv.Env, error)) fixture {
	t.Helper()
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	t.Cleanup(stop)
	f := fixture{T: t, ctx: ctx}
	t.Cleanup(func() { must.Succeed(f, framework.Down(clusterName)) })
	env, err := up(ctx, clusterName, t.Output())
	must.Succeed(f, err)
	f.env = env
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(env.Diagnostics(ctx))
		}
	})
	t.Log(f.ceph("version"))
	if env.RookDir != "" {
		t.Log(f.kubectl("exec deployment/rook-ceph-operator -- rook version"))
	}
	return f
}

// Rook marks the OSD out and waits for a drain that cannot end. The controller stops and destroys the OSD, and Rook
// refills the slot.
func TestDegradedReplacementBesideRooksOwnFlow(t *testing.T) {
	f := startRookWithOwnFlow(t)
	f.spreadOverThreeHosts()
	finish := f.env.StartLoad(f.ctx)

	const id = 1
	before := f.state(id)
	siblings := f.siblings(id)
	f.allowDegraded(id)

	replacement := f.replace(id, "OSDReplaceReadyForSwap")
	f.expectIntact(id, before, "stopped, but not destroyed", 0)

	must.Succeed(f, f.env.Swap(before.Bay, false))
	must.Succeed(f, replacement.WaitFor(f.ctx, "OSDReplaceProvisioning"))
	f.expectReplaced(replacement, id, before)

	f.waitForThreeReplicas()
	f.expectUndisturbed(id, siblings, finish)
}

// Rook runs without its discovery daemon, so it notices the new disk only through the controller.
func TestAssistRooksOwnFlow(t *testing.T) {
	f := startRookWithOwnFlow(t)
	finish := f.env.StartLoad(f.ctx)

	const id = 1
	before := f.state(id)
	siblings := f.siblings(id)
	replacement := f.replace(id, "OSDReplaceReadyForSwap")
	f.expectReserved(id)

	f.wipeAndSwap(id, before.Bay)
	must.Succeed(f, replacement.WaitFor(f.ctx, "OSDReplaceProvisioning"))
	f.expectReplaced(replacement, id, before)
	f.expectUndisturbed(id, siblings, finish)
}

func (f fixture) expectUndisturbed(id int, siblings string, finish func() (int, error)) {
	f.expectIdle(id)
	if now := f.siblings(id); now != siblings {
		f.Errorf("the other OSDs restarted:\n%s\nbefore:\n%s", now, siblings)
	}
	objects, err := finish()
	must.Succeed(f, err)
	f.Logf("verified %d objects", objects)
}

// wipeAndSwap first checks that wipefs is not enough for the old disk, and that the command in the status is.
func (f fixture) wipeAndSwap(id, bay int) {
	job := strings.TrimSpace(f.kubectl("get jobs -o=name -l osd.rook.io/replace-component=host"))
	onNode := "exec " + job + " -c agent -- "
	device := f.env.Disks[bay].Path
	showLabel := strings.Fields(onNode + "ceph-bluestore-tool show-label --dev " + device)
	f.kubectl(onNode + "wipefs --all " + device)
	if err := f.env.Run(f.ctx, showLabel...); err != nil {
		f.Errorf("Ceph finds no label after wipefs: %v", err)
	}
	f.waitForStatus(id, "still has copies of its BlueStore label")
	d, err := f.env.Deployment(f.ctx, id)
	must.Succeed(f, err)

	_, command, found := strings.Cut(d.Annotations[rookapi.AnnotationStatus], "): kubectl ")
	if !found {
		f.Fatalf("no wipe command in %q", d.Annotations[rookapi.AnnotationStatus])
	}

	// A running controller would offer the wiped disk to Rook.
	f.kubectl("scale deployments --all --replicas=0 -n " + framework.Namespace)
	f.kubectl("wait pods --all --for=delete --timeout=5m -n " + framework.Namespace)
	f.kubectl(command)
	if err := f.env.Run(f.ctx, showLabel...); err == nil || !strings.Contains(err.Error(), "unable to read label") {
		f.Errorf("Ceph still finds a label after the wipe: %v", err)
	}

	must.Succeed(f, f.env.Swap(bay, false))
	f.kubectl("scale deployments --all --replicas=1 -n " + framework.Namespace)
}
