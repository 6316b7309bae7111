package garagelab

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/test/e2e/lab"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

// Pods are those of the GarageCluster by GarageNode. A Pod that looks at disks is none of them.
func (s *Story) Pods() map[string]corev1.Pod {
	s.Helper()
	pods, err := s.PodsWith(s.Context(), s.Namespace, v1beta2.LabelCluster, Name)
	s.Must(err)
	found := map[string]corev1.Pod{}
	for _, pod := range pods {
		if node := pod.Labels[v1beta2.LabelNode]; pod.Name == node+"-0" {
			found[node] = pod
		}
	}
	return found
}

// UIDs are those of the Pods.
func (s *Story) UIDs() map[string]types.UID {
	s.Helper()
	found := map[string]types.UID{}
	for node, pod := range s.Pods() {
		found[node] = pod.UID
	}
	return found
}

// AwayFromLedger are the GarageNodes that a fault may take with their Kubernetes nodes, in order, but for those named.
func (s *Story) AwayFromLedger(but ...string) []string {
	s.Helper()
	may := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Story.AwayFromLedger())), func(node string) bool { return slices.Contains(but, node) })
	if len(may) == 0 {
		s.Fatalf("every node but %v shares the ledger's", but)
	}
	return may
}

// Lose takes the power from the Kubernetes node of a GarageNode; back gives it back, and waits until Kubernetes has it again.
func (s *Story) Lose(node string) (back func()) {
	s.Helper()
	on := s.Pods()[node].Spec.NodeName
	s.Must(s.Cluster.KillNode(s.Context(), on))
	return func() {
		s.Helper()
		s.Must(s.Cluster.StartNode(s.Context(), on))
		s.Must(lab.Until(s.Context(), 2*time.Minute, on+" to be ready", func(ctx context.Context) (bool, string) {
			found := &corev1.Node{}
			err := s.Client.Get(ctx, client.ObjectKey{Name: on}, found)
			return err == nil && lab.NodeReady(found), fmt.Sprint(err)
		}))
	}
}

// Kill ends the process of a node at once, and waits until another Pod has taken its place.
func (s *Story) Kill(node string) {
	s.Helper()
	pod := s.Pods()[node]
	s.Must(s.Client.Delete(s.Context(), &pod, client.GracePeriodSeconds(0), client.Preconditions{UID: &pod.UID}))
	s.Must(lab.Until(s.Context(), 2*time.Minute, "another Pod of "+node, func(context.Context) (bool, string) {
		now, exists := s.Pods()[node]
		return exists && now.UID != pod.UID && lab.PodReady(&now), string(now.Status.Phase)
	}))
}

// GoesOn waits until a hundred more writes are acknowledged.
func (s *Story) GoesOn(book *ledger.Client) {
	s.Helper()
	before, err := book.Report(s.Context())
	s.Must(err)
	s.Must(lab.Until(s.Context(), 2*time.Minute, "writes to go on", func(ctx context.Context) (bool, string) {
		now, err := book.Report(ctx)
		return err == nil && now.Acknowledged >= before.Acknowledged+100, fmt.Sprintf("%d more, %v", now.Acknowledged-before.Acknowledged, err)
	}))
}

// DrainOne makes the GarageCluster of cluster.yaml, has a node of it drained by a manifest under load, and reads everything through
// those that are left.
func (s *Story) DrainOne(files fs.FS, change, manifest string, left uint64) {
	s.Helper()
	ctx := s.Context()
	book := s.Load(s.Apply(files, "cluster.yaml", 3*time.Minute))
	s.GoesOn(book)
	s.Must(book.Mark(ctx, change))
	s.drained(files, book, manifest, LateRows+5*time.Minute)
	s.Must(book.EndWithEnough(ctx))
	s.ReadThrough(s.Conclude(book), left)
}

// drained applies a manifest that asks for one node less, under load, and tells when the node is gone with its claims. Everything is
// read through those that are left.
func (s *Story) drained(files fs.FS, book *ledger.Client, manifest string, within time.Duration) {
	s.Helper()
	before := s.Nodes()
	seen := s.WatchDrain(book)
	s.Apply(files, manifest, within)
	drain := seen()
	for _, phase := range drain.Phases {
		s.Logf("step %s: %.1f s, %d writes acknowledged", phase.Step, phase.End.Sub(phase.Begin).Seconds(), phase.Acknowledged)
	}
	if drain.Said.CompletedAt == nil {
		s.Errorf("no proof is on record: %+v", drain.Said)
	}
	s.Gone(drain.Said.GarageNodeName)
	if after := s.Nodes(); len(after) != len(before)-1 {
		s.Errorf("nodes were %v, and are %v", slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after)))
	}
}

// Gone waits until nothing of a node is there any more: whenScaled is Delete.
func (s *Story) Gone(node string) {
	s.Helper()
	s.Must(lab.Until(s.Context(), 2*time.Minute, "everything of "+node+" to be gone", func(context.Context) (bool, string) {
		_, exists := s.Nodes()[node]
		_, runs := s.Pods()[node]
		claims := s.Volumes(node)
		return !exists && !runs && len(claims) == 0, fmt.Sprintf("GarageNode %t, Pod %t, claims of %v", exists, runs, claims)
	}))
}

// Resend has every node send the others what they missed, as a person does after a node was away by itself, and waits until each has.
// That is done twice: only once everybody has reached everybody is nothing missed any more, and what was missed until then may not
// have been in the trees of rows that the first compared.
func (s *Story) Resend() {
	s.Helper()
	s.resendOnce()
	s.resendOnce()
}

func (s *Story) resendOnce() {
	s.Helper()
	cluster, err := s.Garage().Get(s.Context(), s.Namespace)
	s.Must(err)
	before := cluster.DeepCopy()
	metav1.SetMetaDataAnnotation(&cluster.ObjectMeta, v1beta2.AnnotationTriggerRepair, "Tables")
	s.Must(s.Client.Patch(s.Context(), cluster, client.MergeFrom(before), client.FieldOwner(lab.FieldOwner)))
	s.Until(time.Minute, "told to send", func(cluster *v1beta2.GarageCluster) (bool, string) {
		_, ordered := cluster.Annotations[v1beta2.AnnotationTriggerRepair]
		last := cluster.Status.LastOperation
		fresh := last != nil && (before.Status.LastOperation == nil || !last.TriggeredAt.Equal(&before.Status.LastOperation.TriggeredAt))
		return !ordered && fresh && last.Succeeded != nil && *last.Succeeded, fmt.Sprintf("%+v", last)
	})
	busyAt := time.Now() // who has just been told may not know
	s.Must(lab.Until(s.Context(), 3*time.Minute, "every node to have sent what others missed", func(ctx context.Context) (bool, string) {
		for node := range s.Pods() {
			if busy, err := s.Garage().sends(ctx, s.Namespace, node); err != nil || busy != "" {
				busyAt = time.Now()
				return false, fmt.Sprintf("%s: %s, %v", node, busy, err)
			}
		}
		return time.Since(busyAt) > 5*time.Second, "they are idle"
	}))
}

// sends tells of a worker of a node that sends rows to others; empty for none.
func (l Lab) sends(ctx context.Context, namespace, node string) (string, error) {
	var said struct {
		Success map[string][]struct {
			Name  string `json:"name"`
			State any    `json:"state"`
			Queue int    `json:"queueLength"`
			Error any    `json:"lastError"`
		} `json:"success"`
	}
	if err := l.ask(ctx, namespace, node, "ListWorkers", `{"node":"self","body":{}}`, &said); err != nil {
		return "", err
	}
	for _, workers := range said.Success {
		for _, w := range workers {
			if strings.HasSuffix(w.Name, adminapi.SyncWorker) && (w.State != string(adminapi.WorkerIdle) || w.Queue > 0) {
				return fmt.Sprintf("%s, %v, %d in its queue, last error %v", w.Name, w.State, w.Queue, w.Error), nil
			}
		}
	}
	if len(said.Success) == 0 {
		return "", fmt.Errorf("%s names no workers", node)
	}
	return "", nil
}
