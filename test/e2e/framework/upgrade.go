//go:build linux

package framework

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// nextVersion is the version of the chart and the images that Upgrade installs.
const nextVersion = "99.0.0"

// LoadRetagged loads an image into every node under another tag.
func (f *Test) LoadRetagged(ref, tag string) {
	f.Helper()
	archive, err := images.Retag(f.Context(), f.Box, f.TempDir(), ref, tag)
	f.Must(err)
	f.Must(f.Cluster.LoadImage(f.Context(), archive))
}

// InstallFrom builds the systems' operators from a commit of this repository, and installs that commit's charts.
// It returns the directory in which the commit is checked out.
func (f *Test) InstallFrom(commit string, systems ...System) string {
	f.Helper()
	ctx := f.Context()
	root := f.TempDir()
	for _, args := range [][]string{
		{"clone", "--shared", "--no-checkout", f.Box.Root, root}, {"-C", root, "checkout", commit},
	} {
		_, err := f.run(ctx, "git", args...)
		f.Must(err)
	}

	box, err := toolbox.New(root, f.Box.Progress)
	f.Must(err)
	for _, system := range systems {
		for _, ref := range system.Images(f.Box) {
			if !strings.HasSuffix(ref, ":"+system.tag) {
				f.Must(f.LoadImages(ctx, ref))
				continue
			}
			archive, err := images.Retag(ctx, box, f.TempDir(), ref, "earlier")
			f.Must(err)
			f.Must(f.Cluster.LoadImage(ctx, archive))
		}
		system.tag = "earlier"
		f.Must(f.installChart(ctx, system, filepath.Join(root, "charts", system.chart)))
	}
	return root
}

// Upgrade installs the current code as a release with a higher chart version and new operator image tags. values are
// extra "key=value" chart settings. It returns when an upgraded replica is the leader.
func (f *Test) Upgrade(values ...string) {
	f.Helper()
	next := f.System
	next.tag = nextVersion
	for _, ref := range f.System.Images(f.Box) {
		if strings.HasSuffix(ref, ":"+f.System.tag) {
			f.LoadRetagged(ref, nextVersion)
		}
	}
	// The shard's next test must install the regular chart again.
	f.installMu.Lock()
	delete(f.installed, next.Name)
	f.installMu.Unlock()

	dir := f.TempDir()
	_, err := f.Helm(f.Context(), "package", f.chartDir(next), "--destination", dir,
		"--version", nextVersion, "--app-version", nextVersion)
	f.Must(err)
	f.Must(f.installChart(f.Context(), next, filepath.Join(dir, next.chart+"-"+nextVersion+".tgz"), values...))
	f.Must(Until(f.Context(), time.Minute, "an upgraded leader", func(ctx context.Context) (bool, string) {
		leader, err := f.LeaderOf(ctx, next)
		if err != nil {
			return false, err.Error()
		}
		image := leader.Spec.Containers[0].Image
		return PodReady(leader) && strings.HasSuffix(image, ":"+nextVersion), leader.Name + " runs " + image
	}))
}

// ExpectServersUntouched runs change and waits for one resync period. It fails the test if a server container
// restarted, a Pod or PVC was deleted, or any object that the operator manages was written. Only during
// change, the objects in written may be written. They have the form "Kind name".
func (f *Test) ExpectServersUntouched(change func(), written ...string) {
	f.Helper()
	before := f.serverState()
	for _, name := range written {
		delete(before, name)
	}
	change()
	f.ExpectSteadyState()
	after := f.serverState()
	for name, was := range before {
		if after[name] != was {
			f.Errorf("%s changed from %q to %q", name, was, after[name])
		}
	}
}

func (f *Test) serverState() map[string]string {
	f.Helper()
	state := map[string]string{}
	var pods corev1.PodList
	f.Must(f.Client.List(f.Context(), &pods, client.InNamespace(f.Namespace), client.HasLabels{f.System.label}))
	for _, pod := range pods.Items {
		for _, container := range pod.Status.ContainerStatuses {
			state["container "+pod.Name+"/"+container.Name] = fmt.Sprint(container.ContainerID, pod.DeletionTimestamp)
		}
	}
	var pvcs corev1.PersistentVolumeClaimList
	f.Must(f.Client.List(f.Context(), &pvcs, client.InNamespace(f.Namespace)))

	for _, pvc := range pvcs.Items {
		state["PVC "+pvc.Name] = fmt.Sprint(pvc.UID, pvc.DeletionTimestamp)
	}
	if len(pods.Items) == 0 || len(pvcs.Items) == 0 {
		f.Fatalf("found %d server Pods and %d PVCs", len(pods.Items), len(pvcs.Items))
	}

	maps.Copy(state, f.Versions())
	return state
}

// ExpectRolledOnce runs change, waits until each of the servers has a ready Pod with the image, and fails the test
// unless each Pod was replaced once and one at a time.
func (f *Test) ExpectRolledOnce(cluster, image string, servers int, change func()) {
	f.Helper()
	watch := f.WatchPods(f.Namespace, client.MatchingLabels{f.System.label: cluster}, f.System.server)
	change()

	f.Must(Until(f.Context(), 8*time.Minute, "every Pod to run "+image, func(ctx context.Context) (bool, string) {
		pods, err := f.PodsWith(ctx, f.Namespace, f.System.label, cluster)
		updated := 0
		for _, pod := range pods {
			for _, container := range pod.Spec.Containers {
				if container.Image == image && PodReady(&pod) {
					updated++
				}
			}
		}
		return updated == servers, fmt.Sprintf("%d of %d, %v", updated, servers, err)
	}))

	seen := watch()
	if seen.MostDown != 1 || len(seen.Times) != servers {
		f.Errorf("at most %d Pods were down at a time; replacements per server: %v", seen.MostDown, seen.Times)
	}
	for server, times := range seen.Times {
		if times != 1 {
			f.Errorf("%s was replaced %d times, want once", server, times)
		}
	}
}
