package identity

import (
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/garage/agent/metadatadir"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/backing"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/scanner"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
)

// writeBack is the time after which Linux has flushed a file by default. It applies if no Pod can flush the key, for
// example because of a quota or a volume that only one Pod can mount.
const writeBack = 45 * time.Second

// noTask is the task of a node whose key needs no work.
const noTask = ""

// FlushNewKeys flushes the keys of new nodes to disk, which Garage does not do. While a key may not be on disk, it
// replaces the node's response with an unknown one, so that the ID is neither recorded nor given a role.
//
// Flushing twice is harmless. A key is discarded only if the file is empty and its ID was never recorded.
func FlushNewKeys(ctx context.Context, env step.Env, snap observe.Snapshot) {
	for _, node := range snap.Nodes {
		task := keyTask(snap, node)
		done, err := runKeyTask(ctx, env, snap, node, task)
		if task == metadatadir.TaskFlush && !done {
			snap.Processes[node.Name()] = fact.Unknown[observe.Process]("its new node key is being flushed to disk")
		}
		if task == metadatadir.TaskDiscardKey && done {
			err = restartWithNewKey(ctx, env, node)
		} else if task == metadatadir.TaskDiscardKey && err == nil {
			err = freeVolumes(ctx, env, node)
		}
		if err != nil {
			log.FromContext(ctx).Error(err, "The task for a new node key failed", "node", node.Name())
		}
	}
}

// restartWithNewKey deletes the Pod of a node whose corrupt key was discarded. If that keeps repeating, it emits a
// warning instead, and the node's own wait names its Pod. The deletion needs no transaction.Run, because the node has
// never run, and no gate depends on the node.
func restartWithNewKey(ctx context.Context, env step.Env, node observe.Node) error {
	if stopped := env.Recreations.Count(recreate.Of(node.Pod, nil, "its new node key is corrupt")); stopped != nil {
		env.Events.Warning(node.GarageNode, node.Pod, "NodeKeyCorrupt", "Restart",
			stopped.Error()+". Check that its metadata volume has room, and delete the Pod")
		return nil //nolint:nilerr // a stop is no failure, and the other nodes must continue
	}

	env.Events.Action(node.GarageNode, node.Pod, "NodeKeyDiscarded", "Restart",
		"The node lost power before its key was on disk, and starts again with a new one")
	return backing.DeletePod(ctx, env.Applier, node.Pod)
}

// freeVolumes stops a node whose Pod keeps the task that discards its key from mounting the volumes. The node starts
// again when the task has ended. Like restartWithNewKey, it needs no transaction.Run.
func freeVolumes(ctx context.Context, env step.Env, node observe.Node) error {
	task, _ := node.ExclusiveTask(metadatadir.TaskDiscardKey)
	if task == nil || node.Workload == nil || node.Pod == nil {
		return nil
	}
	if fails, _ := pods.MountFailure(ctx, env.Live, task); !fails {
		return nil
	}
	if err := env.Recreations.Count(recreate.Of(node.Pod, nil, "its new node key is corrupt")); err != nil {
		return err
	}

	env.Events.Action(node.GarageNode, node.Pod, "NodeKeyDiscarded", "Stop",
		"The node lost power before its key was on disk, and is stopped so that another Pod can discard the key")
	return node.Workload.Stop(ctx, env.Applier)
}

// mountsOnce reports whether a second Pod is known to be refused one of the node's volumes.
func mountsOnce(snap observe.Snapshot, node observe.Node) bool {
	isExclusive := func(pvc corev1.PersistentVolumeClaim) bool {
		return slices.Contains(pvc.Spec.AccessModes, corev1.ReadWriteOncePod)
	}
	return scanner.UsesSidecar(snap.Cluster, node) || slices.ContainsFunc(node.PVCs, isExclusive)
}

// keyTask returns the task that the node's key needs, or noTask.
func keyTask(snap observe.Snapshot, node observe.Node) string {
	if node.Pod == nil || observe.RecordedID(node.GarageNode) != "" || render.EphemeralMetadata(node.Pod.Spec) {
		return noTask
	}

	process, responds := snap.Processes.Of(node.Name()).Get()
	mayBeUnflushed := process.Uptime < writeBack // also if the uptime is unknown
	crash := node.LastCrash()
	keyIsCorrupt := crash != nil && strings.Contains(crash.Message, "Corrupt node_key")
	switch {
	case responds && mayBeUnflushed:
		return metadatadir.TaskFlush
	case !responds && keyIsCorrupt:
		return metadatadir.TaskDiscardKey
	}
	return noTask
}

// runKeyTask deletes the node's other task Pods, starts this one, and reports whether it has succeeded.
func runKeyTask(
	ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node, task string,
) (bool, error) {
	if node.Workload == nil && node.AwaitsTask(metadatadir.TaskDiscardKey) {
		return false, nil // freeVolumes has stopped the node for it
	}

	awaitsWriteBack := task == metadatadir.TaskFlush && mountsOnce(snap, node)
	if task == noTask || awaitsWriteBack || env.OperatorImage == "" {
		return false, env.DeletePodsExcept(ctx, node.KeyPods, nil)
	}
	pod := render.NodeKeyPod(node.GarageNode, node.Pod, snap.Rendered[node.Name()].PodMetadata, env.OperatorImage, task)
	if i := slices.IndexFunc(node.KeyPods, func(other corev1.Pod) bool { return other.Name == pod.Name }); i >= 0 {
		succeeded := pods.TaskPhase(&node.KeyPods[i], task) == corev1.PodSucceeded
		return succeeded, env.DeletePodsExcept(ctx, node.KeyPods, pod)
	}
	_, err := env.Applier.Apply(ctx, node.GarageNode, pod)
	return false, err
}
