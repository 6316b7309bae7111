// Package scanner starts and observes the scans of a node's data directories. They run in a second Pod, or in a sidecar
// that it adds to the node's running Pod as an ephemeral container.
//
// The second Pod comes first, because a Pod with an ephemeral container cannot be restored from a backup as it is. If
// that Pod is refused the volumes while an operation waits, the node's Pod gets the sidecar, which then runs all of
// its scans.
//
// # Crash safety
//
// A scan only reads, and starting it twice is harmless. Its Pod or the sidecar keeps the result. A sidecar is added
// with a resourceVersion precondition, so a stale cache or a second leader adds no other.
package scanner

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	// probePatience is how long a scan's Pod may fail its readiness probe.
	probePatience = 5 * time.Minute
	// maxTerminating limits the Pods that the repeated scans of a hung disk leave behind.
	maxTerminating = 3
	// maxProblem is the length limit of State.Problem, in bytes.
	maxProblem = 400
)

// ToleratedFailures is the number of failed scans after which a running one still counts as progress. Without a limit,
// a scan that always hangs would never need the user.
const ToleratedFailures = 1

// Vanished is the failure of a scan that was running, and is NotStarted again.
const Vanished = "its Pod was deleted or its sidecar ended"

// kindNames are the names of the kinds of scans in messages.
var kindNames = map[string]string{
	diskscan.Count: "disk scan", diskscan.Trial: "trial scan", diskscan.Sample: "block file check",
}

// State returns the state of a scan, and changes nothing.
func State(
	ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, node observe.Node, scan render.Scan,
) diskscan.State {
	switch secondMountOf(ctx, env, cluster, node, scan) {
	case mountRefused:
		return diskscan.State{Phase: diskscan.NotStarted}
	case mountFailing: // this needs no user, so it is no problem
		return diskscan.State{Phase: diskscan.Pending}
	case mountUnremarkable:
	}

	observeScan := podState
	if UsesSidecar(cluster, node) {
		observeScan = sidecarState
	}

	state := observeScan(ctx, env, node, scan)
	state.Problem = msgfmt.Truncate(state.Problem, maxProblem)
	return state
}

// Measure returns the progress of a running scan. If its count cannot be read, as under a NetworkPolicy, running counts
// as advancing, because a scan fails by itself after ten minutes without a read.
func Measure(node string, state diskscan.State) wait.Measure {
	if state.Reads <= 0 {
		return wait.Measure{Active: true}
	}

	position := fmt.Sprintf("directory entry %d of its disk scan", state.Reads)
	return wait.Measure{Item: node, Position: position, Left: []int64{-state.Reads}}
}

// CheckRetry counts the replacement of a failed scan's Pod, and blocks the third for one spec. The caller must then
// keep the Pod, so that the user can inspect it, and delete it to try again.
func CheckRetry(
	env step.Env, cluster *v1beta2.GarageCluster, node observe.Node, scan render.Scan, problem string,
) wait.Wait {
	failed := podOf(node, scan)
	if failed == nil || UsesSidecar(cluster, node) {
		return wait.Wait{}
	}

	target := []any{env.OperatorImage, node.Pod.UID}
	deletion := recreate.Of(failed, target, msgfmt.Because("it failed", problem))
	deletion.Object = "the Pod for the " + kindNames[scan.Request.Kind] + " of " + node.Name() // its own name can change
	deletion.Fixes = Remedies(cluster, node)
	return recreate.WaitOf(env.Recreations.Count(deletion)).On(node.Name())
}

// Start starts a scan that has not started or has failed. It may only delete the Pod of a failed scan, or add the
// sidecar, after which the scan is NotStarted again. Call CheckRetry before repeating a scan.
func Start(
	ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, node observe.Node, scan render.Scan,
) error {
	if UsesSidecar(cluster, node) || secondMountOf(ctx, env, cluster, node, scan) == mountRefused {
		return startInSidecar(ctx, env, node, scan)
	}
	if failed := podOf(node, scan); failed != nil {
		return env.Applier.Delete(ctx, failed, apply.At(failed))
	}

	_, err := env.Applier.Apply(ctx, node.GarageNode, scan.Pod)
	return err
}

// DeleteSuperseded deletes the scan Pods of the nodes that use the sidecar. One that waits for a volume could get it
// when Garage restarts.
func DeleteSuperseded(ctx context.Context, env step.Env, snap observe.Snapshot) error {
	var errs []error
	for _, node := range snap.Nodes {
		if UsesSidecar(snap.Cluster, node) {
			errs = append(errs, env.DeletePodsExcept(ctx, node.ScanPods, nil))
		}
	}
	return errors.Join(errs...)
}

// Remedies returns what the user can do about a scan of the node that does not succeed.
func Remedies(cluster *v1beta2.GarageCluster, node observe.Node) []wait.Remedy {
	if UsesSidecar(cluster, node) {
		return []wait.Remedy{sidecarRemedy(node.Pod)}
	}

	inspect := wait.Do("Check the disks, and why the Pod that lists the block files cannot run",
		"kubectl", "get", "events", "-n", cluster.Namespace, "--field-selector=type=Warning")
	if node.GarageNode.InPool() {
		return []wait.Remedy{inspect}
	}
	return []wait.Remedy{inspect, UseSidecar}
}

// UseSidecar is the remedy for volumes that only one Pod can mount, where the operator does not fall back by itself.
var UseSidecar = wait.EditSpec("If only one Pod can mount the volumes, set spec.storage.diskScan to Sidecar, " +
	"which restarts nothing")

func podOf(node observe.Node, scan render.Scan) *corev1.Pod {
	return lists.Find(slices.Concat(node.ScanPods, node.SamplePods), func(pod corev1.Pod) bool {
		return pod.Name == scan.Pod.Name
	})
}

// podState uses the real time, as the timestamps of a Pod do.
func podState(ctx context.Context, env step.Env, node observe.Node, scan render.Scan) diskscan.State {
	pod := podOf(node, scan)
	if pod == nil {
		return stateWithoutPod(node)
	}

	name := scan.Pod.Spec.Containers[0].Name
	container := ptr.Deref(pods.Container(pod, name), corev1.ContainerStatus{})
	exit := container.State.Terminated
	state := diskscan.State{Age: time.Since(pod.CreationTimestamp.Time)}
	switch {
	case exit != nil && exit.ExitCode == 0:
		state.Phase = diskscan.Succeeded
		state.Output = exit.Message
	case pod.DeletionTimestamp != nil:
		state.Phase = diskscan.Pending
	case pods.TaskEnded(pod, name):
		state.Phase = diskscan.Failed
		state.Problem = pods.TaskProblem(pod, name)
	case container.State.Running == nil:
		state.Phase = diskscan.Pending
		state.Problem = pods.Explain(ctx, env.Live, pod)
	case hasStoppedResponding(pod, container, time.Now()):
		state.Phase = diskscan.Failed
		state.Problem = "its process has stopped responding"
	case !container.Ready && time.Since(container.State.Running.StartedAt.Time) > probePatience:
		state.Phase = diskscan.Running
		state.Problem = "its Pod fails the readiness probe, so the scan may be hung"
	default:
		state.Phase = diskscan.Running
		if state.Age >= wait.MeasureInterval && scan.Request.Kind == diskscan.Count {
			state.Reads = readsOf(ctx, env, pod)
		}
	}
	return state
}

// readsOf asks a scan's Pod for State.Reads. It waits only briefly, because a scan needs no network.
func readsOf(ctx context.Context, env step.Env, pod *corev1.Pod) int64 {
	if pod.Status.PodIP == "" {
		return 0
	}

	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	state, _ := clientAt(env, pod.Status.PodIP).State(ctx, diskscan.Request{}) // zero after an error
	return state.Reads
}

func clientAt(env step.Env, address string) diskscan.Client {
	return diskscan.Client{
		Transport: env.Admin.Transport,
		URL:       "http://" + net.JoinHostPort(address, strconv.Itoa(diskscan.Port)),
	}
}

func stateWithoutPod(node observe.Node) diskscan.State {
	terminating := lists.Filter(slices.Concat(node.ScanPods, node.SamplePods), func(pod corev1.Pod) bool {
		return pod.DeletionTimestamp != nil
	})
	if len(terminating) >= maxTerminating {
		return diskscan.State{Phase: diskscan.Pending, Problem: "the Pods of earlier scans have not stopped"}
	}
	return diskscan.State{Phase: diskscan.NotStarted}
}

// hasStoppedResponding reports whether a running container has passed its readiness probe, and then failed it for too
// long. A probe that has never passed says nothing about the scan, because a service mesh may block it.
func hasStoppedResponding(pod *corev1.Pod, container corev1.ContainerStatus, now time.Time) bool {
	changed := lists.FirstOrZero(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.ContainersReady
	}).LastTransitionTime.Time
	wasReady := changed.After(container.State.Running.StartedAt.Time)
	return wasReady && !container.Ready && now.Sub(changed) > probePatience
}
