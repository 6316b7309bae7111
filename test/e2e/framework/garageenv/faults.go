//go:build linux

package garageenv

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

// Pods returns the server Pods by GarageNode name. It omits disk-scan Pods.
func (f *Test) Pods() map[string]corev1.Pod {
	f.Helper()
	pods, err := f.PodsWith(f.Context(), f.Namespace, v1beta2.LabelCluster, Name)
	f.Must(err)
	found := map[string]corev1.Pod{}
	for _, pod := range pods {
		if node := pod.Labels[v1beta2.LabelNode]; node != "" {
			found[node] = pod
		}
	}
	return found
}

// UIDs returns the Pod UIDs by GarageNode name.
func (f *Test) UIDs() map[string]types.UID {
	f.Helper()
	found := map[string]types.UID{}
	for node, pod := range f.Pods() {
		found[node] = pod.UID
	}
	return found
}

// AwayFromLedger returns the sorted GarageNodes that do not share a Kubernetes node with the load generator, minus the
// named ones.
func (f *Test) AwayFromLedger(except ...string) []string {
	f.Helper()
	candidates := slices.DeleteFunc(slices.Sorted(maps.Keys(f.Test.AwayFromLedger())),
		func(node string) bool { return slices.Contains(except, node) })
	if len(candidates) == 0 {
		f.Fatalf("every GarageNode except %v shares a Kubernetes node with the ledger", except)
	}
	return candidates
}

// PowerOff kills the Kubernetes node of a GarageNode. The returned function starts it and waits until it is Ready.
func (f *Test) PowerOff(node string) (powerOn func()) {
	f.Helper()
	on := f.Pods()[node].Spec.NodeName
	f.Must(f.Cluster.KillNode(f.Context(), on))
	return func() {
		f.Helper()
		f.Must(f.Cluster.StartNode(f.Context(), on))
		f.Must(framework.Until(f.Context(), 2*time.Minute, on+" to be ready", func(ctx context.Context) (bool, string) {
			found := &corev1.Node{}
			err := f.Client.Get(ctx, client.ObjectKey{Name: on}, found)
			return err == nil && framework.NodeReady(found), fmt.Sprint(err)
		}))
	}
}

// Kill force-deletes a GarageNode's Pod and waits until the replacement is ready.
func (f *Test) Kill(node string) {
	f.Helper()
	pod := f.Pods()[node]
	f.Must(f.Client.Delete(f.Context(), &pod, client.GracePeriodSeconds(0), client.Preconditions{UID: &pod.UID}))
	f.Must(framework.Until(f.Context(), 2*time.Minute, "a replacement Pod for "+node,
		func(context.Context) (bool, string) {
			now, exists := f.Pods()[node]
			return exists && now.UID != pod.UID && framework.PodReady(&now), string(now.Status.Phase)
		}))
}

// UntilWritesProgress waits until 100 more writes are acknowledged.
func (f *Test) UntilWritesProgress(load *ledger.Client) {
	f.Helper()
	before, err := load.Report(f.Context())
	f.Must(err)
	f.Must(framework.Until(f.Context(), 2*time.Minute, "writes to be acknowledged",
		func(ctx context.Context) (bool, string) {
			now, err := load.Report(ctx)
			return err == nil && now.Acknowledged >= before.Acknowledged+100,
				fmt.Sprintf("%d more, %v", now.Acknowledged-before.Acknowledged, err)
		}))
}

// ExpectScaleDown applies the manifest initial and then, under load, a manifest with one node fewer. It checks that
// every object is readable through each of the remaining nodes.
func (f *Test) ExpectScaleDown(initial, change, manifest string, left uint64) {
	f.Helper()
	ctx := f.Context()
	load := f.StartLoad(f.Apply(initial, 3*time.Minute))
	f.UntilWritesProgress(load)
	f.Must(load.Mark(ctx, change))
	f.drain(load, manifest, TableSyncTimeout+5*time.Minute)
	f.Must(load.EndAfterMinimumWrites(ctx))
	f.ExpectReadThrough(f.ExpectLoadIntact(load), left)
}

// drain applies a manifest with one node fewer and waits until the drained node and its PVCs are deleted.
func (f *Test) drain(load *ledger.Client, manifest string, within time.Duration) {
	f.Helper()
	before := f.Nodes()
	seen := f.WatchDrain(load)
	f.Apply(manifest, within)
	drain := seen()
	for _, phase := range drain.Phases {
		f.Logf("phase %s: %.1f s, %d writes acknowledged", phase.Step, phase.End.Sub(phase.Begin).Seconds(),
			phase.Acknowledged)
	}

	if drain.Last.CompletedAt == nil {
		f.Errorf("the drain did not complete: %+v", drain.Last)
	}
	f.UntilDeleted(drain.Last.GarageNodeName)
	if after := f.Nodes(); len(after) != len(before)-1 {
		f.Errorf("nodes changed from %v to %v, want one fewer", slices.Sorted(maps.Keys(before)),
			slices.Sorted(maps.Keys(after)))
	}
}

// UntilDeleted waits until a GarageNode, its Pod and its PVCs are deleted. It requires whenScaled: Delete.
func (f *Test) UntilDeleted(node string) {
	f.Helper()
	f.Must(framework.Until(f.Context(), 2*time.Minute, "the resources of "+node+" to be gone",
		func(context.Context) (bool, string) {
			_, exists := f.Nodes()[node]
			_, runs := f.Pods()[node]
			pvcs := f.Volumes(node)
			return !exists && !runs && len(pvcs) == 0, fmt.Sprintf("GarageNode %t, Pod %t, volumes %v", exists, runs, pvcs)
		}))
}

// RepairTables runs a table repair on every node and waits for it, as a user would after an outage. It runs twice:
// nodes can miss writes until all have reconnected, and the Merkle trees of the first repair may not include those.
func (f *Test) RepairTables() {
	f.Helper()
	f.repairTablesOnce()
	f.repairTablesOnce()
}

func (f *Test) repairTablesOnce() {
	f.Helper()
	cluster, err := f.Garage().Get(f.Context(), f.Namespace)
	f.Must(err)
	before := cluster.DeepCopy()
	metav1.SetMetaDataAnnotation(&cluster.ObjectMeta, v1beta2.AnnotationTriggerRepair, "Tables")
	f.Must(f.Client.Patch(f.Context(), cluster, client.MergeFrom(before), client.FieldOwner(framework.FieldOwner)))

	f.Until(time.Minute, "repairing tables", func(cluster *v1beta2.GarageCluster) (bool, string) {
		_, requested := cluster.Annotations[v1beta2.AnnotationTriggerRepair]
		last := cluster.Status.LastOperation
		fresh := last != nil && (before.Status.LastOperation == nil ||
			!last.TriggeredAt.Equal(&before.Status.LastOperation.TriggeredAt))
		return !requested && fresh && last.Succeeded != nil && *last.Succeeded, fmt.Sprintf("%+v", last)
	})

	busyAt := time.Now() // workers may still report idle just after the request
	f.Must(framework.Until(f.Context(), 3*time.Minute, "table sync to finish on every node",
		func(ctx context.Context) (bool, string) {
			for node := range f.Pods() {
				if busy, err := f.Garage().busySyncWorker(ctx, f.Namespace, node); err != nil || busy != "" {
					busyAt = time.Now()
					return false, fmt.Sprintf("%s: %s, %v", node, busy, err)
				}
			}
			return time.Since(busyAt) > 5*time.Second, "all sync workers are idle"
		}))
}

// busySyncWorker describes a busy table sync worker of the node. It returns "" if all are idle.
func (e Env) busySyncWorker(ctx context.Context, namespace, node string) (string, error) {
	var reported struct {
		Success map[string][]struct {
			Name  string `json:"name"`
			State any    `json:"state"`
			Queue int    `json:"queueLength"`
			Error any    `json:"lastError"`
		} `json:"success"`
	}

	if err := e.callAdmin(ctx, namespace, node, "ListWorkers", `{"node":"self","body":{}}`, &reported); err != nil {
		return "", err
	}

	for _, workers := range reported.Success {
		for _, w := range workers {
			if strings.HasSuffix(w.Name, adminapi.SyncWorker) && (w.State != string(adminapi.WorkerIdle) || w.Queue > 0) {
				return fmt.Sprintf("%s, %v, %d in its queue, last error %v", w.Name, w.State, w.Queue, w.Error), nil
			}
		}
	}

	if len(reported.Success) == 0 {
		return "", fmt.Errorf("%s reported no workers", node)
	}
	return "", nil
}
