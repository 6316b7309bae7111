//go:build linux && e2e

package nats_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestDiskThatChangesUnderAPodIsChecked exchanges a server's disk under load, and kills only its container. The server
// is refilled in a new Pod. It does not start on its earlier disk, neither in that Pod nor in the next.
func TestDiskThatChangesUnderAPodIsChecked(t *testing.T) {
	tier.FullOnly(t)
	f := faults.Start(t, framework.NATS())
	load := f.StartLoad(f.Create("cluster.yaml"))
	processes := f.Running()
	server := slices.Min(slices.Collect(maps.Keys(f.AwayFromLedger())))

	f.Must(load.Mark(f.Context(), "an empty disk"))
	swapDiskAndCrash(f, server)
	untilStatus(f, "changedAt")
	untilOutput(f, "get events", server+" once, because its disk has changed")
	f.UpToDate(3 * time.Minute)
	f.Must(load.EndAfterMinimumWrites(f.Context()))
	untilOutput(f, "get configmap "+server+"-config -o jsonpath={.binaryData}", "retired-disks")

	f.Must(load.Mark(f.Context(), "the earlier disk"))
	swapDiskAndCrash(f, server)
	untilStatus(f, "copy any streams that you need from this disk")

	f.Log("The server gets a third disk")
	swapDisk(f, server)
	kubectl(f, "delete pod "+server+"-0")
	f.UpToDate(3 * time.Minute)

	f.Must(load.EndAfterMinimumWrites(f.Context()))
	f.ExpectRestarted(processes, server)
	f.ExpectLoadIntact(load)
}

// untilStatus allows the two minutes in which a change of disk must be noticed.
func untilStatus(f *framework.Test, text string) {
	f.Helper()
	f.Must(framework.Until(f.Context(), 2*time.Minute, "the status to show "+text, func(context.Context) (bool, string) {
		status := kubectl(f, "get natscluster demo -o jsonpath={.status}")
		return strings.Contains(status, text), status
	}))
}

// swapDisk mounts an empty disk for the server's next container, or the earlier one again. It returns the Pod.
func swapDisk(f *framework.Test, server string) *corev1.Pod {
	f.Helper()
	var pod corev1.Pod
	f.Must(f.Client.Get(f.Context(), client.ObjectKey{Namespace: f.Namespace, Name: server + "-0"}, &pod))

	volume := kubectl(f, "get pvc data-"+pod.Name+" -o jsonpath={.spec.volumeName}")
	f.Must(f.Cluster.SwapVolume(pod.Spec.NodeName, volume))
	return &pod
}

func swapDiskAndCrash(f *framework.Test, server string) {
	f.Helper()
	if cluster.SignalContainer(swapDisk(f, server), "nats", unix.SIGKILL) == 0 {
		f.Fatalf("%s has no process", server)
	}
}
