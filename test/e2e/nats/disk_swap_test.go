//go:build linux && e2e

package nats_test

import (
	"context"
	"maps"
	"os"
	"path/filepath"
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
	volume := f.VolumeDir("data-" + server + "-0")
	spare := volume + ".spare"
	f.Must(os.Mkdir(spare, 0o700))

	f.Must(load.Mark(f.Context(), "an empty disk"))
	swapDiskAndCrash(f, server, spare)
	untilStatus(f, "changedAt")
	untilOutput(f, "get events", server+" once, because its disk has changed")
	f.UpToDate(3 * time.Minute)
	f.Must(load.EndAfterMinimumWrites(f.Context()))
	untilOutput(f, "get configmap "+server+"-config -o jsonpath={.binaryData}", "retired-disks")

	f.Must(load.Mark(f.Context(), "the earlier disk"))
	swapDiskAndCrash(f, server, spare)
	untilStatus(f, "copy any streams that you need from this disk")

	f.Log("The user erases that disk, as the status suggests")
	f.Must(os.RemoveAll(filepath.Join(volume, "jetstream")))
	kubectl(f, "delete pod "+server+"-0")
	f.UpToDate(3 * time.Minute)

	f.Must(load.EndAfterMinimumWrites(f.Context()))
	f.ExpectRestarted(processes, server)
	f.ExpectLoadIntact(load)
}

// untilStatus waits until the status contains the text, and logs how long that took.
func untilStatus(f *framework.Test, text string) {
	f.Helper()
	begin := time.Now()
	f.Must(framework.Until(f.Context(), 2*time.Minute, "the status to show "+text, func(context.Context) (bool, string) {
		status := kubectl(f, "get natscluster demo -o jsonpath={.status}")
		return strings.Contains(status, text), status
	}))
	f.Logf("the status shows %q after %s", text, time.Since(begin).Round(time.Second))
}

// swapDiskAndCrash exchanges the contents of the server's volume with those of a directory, and kills its container.
func swapDiskAndCrash(f *framework.Test, server, disk string) {
	f.Helper()
	var pod corev1.Pod
	f.Must(f.Client.Get(f.Context(), client.ObjectKey{Namespace: f.Namespace, Name: server + "-0"}, &pod))
	if cluster.SignalContainer(&pod, "nats", unix.SIGSTOP) == 0 {
		f.Fatalf("%s has no process", server)
	}

	volume := f.VolumeDir("data-" + pod.Name)
	previous := disk + ".previous"
	f.Must(os.Mkdir(previous, 0o700))
	moveContents(f, volume, previous)
	moveContents(f, disk, volume)
	moveContents(f, previous, disk)
	f.Must(os.Remove(previous))

	cluster.SignalContainer(&pod, "nats", unix.SIGKILL)
}

func moveContents(f *framework.Test, from, to string) {
	f.Helper()
	entries, err := os.ReadDir(from)
	f.Must(err)
	for _, entry := range entries {
		f.Must(os.Rename(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name())))
	}
}
