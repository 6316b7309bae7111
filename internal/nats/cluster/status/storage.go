package status

import (
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// ephemeralStorage returns the EphemeralStorage condition, if the servers stay on emptyDirs that the spec omits.
func ephemeralStorage(r Report) []metav1.Condition {
	if !render.OmitsStorage(r.Cluster.Spec) { // observe.ResolveStorage has filled in the template of every other cluster
		return nil
	}
	previous := meta.FindStatusCondition(r.Cluster.Status.Conditions, v1beta1.ConditionEphemeralStorage)
	if r.Rendered == nil && previous != nil {
		return []metav1.Condition{*previous}
	}

	obstacle := render.WhyNotRemovable(r.Cluster, render.ServerName(r.Cluster.Name, 0))
	if r.Rendered != nil {
		obstacle = render.WhyNotReplaceable(r.Cluster, *r.Rendered)
	}
	move := "To move the streams to PVCs, set spec.jetstream.ephemeral to false, or set a volumeClaimTemplate."
	if obstacle != "" {
		move = "They cannot move to PVCs in place, because " + obstacle + `. See "Move from emptyDirs to PVCs" in the ` +
			"NATS replacement guide."
	}

	message := "Each server stores its streams in an emptyDir, and loses them with its Pod. " + move
	return []metav1.Condition{
		condition(v1beta1.ConditionEphemeralStorage, metav1.ConditionTrue, v1beta1.ReasonEmptyDirsKept, message),
	}
}

// describeKeptEmptyDirs warns of an edit that removes spec.jetstream.ephemeral, and so leaves the servers as they are.
// It returns "" for any other edit.
func describeKeptEmptyDirs(r Report) string {
	kept := ephemeralStorage(r)
	if len(kept) == 0 || meta.IsStatusConditionTrue(r.Cluster.Status.Conditions, v1beta1.ConditionEphemeralStorage) {
		return ""
	}
	return kept[0].Message
}

// storageClassRemedies returns the ways out for a server whose PVC waits for a default StorageClass.
func storageClassRemedies(r Report) []wait.Remedy {
	remedies := []wait.Remedy{
		wait.EditSpec("Set storageClassName and a size in spec.jetstream.volumeClaimTemplate"),
		wait.Do("Or mark a StorageClass as the default. Before Kubernetes 1.28, then delete the unbound PVCs and their Pods",
			"kubectl", "get", "storageclass"),
	}
	if r.snapshot().NeverReady() {
		remedies = append(remedies,
			wait.EditSpec("For data that may be lost with a Pod, set spec.jetstream.ephemeral to true instead of a template"))
	}
	return remedies
}

// describeNewStorage says what the servers of a new cluster store their streams on, or returns "" without JetStream.
func describeNewStorage(cluster *v1beta1.NatsCluster) string {
	switch jetStream := cluster.Spec.JetStream; {
	case jetStream == nil:
		return ""
	case jetStream.VolumeClaimTemplate == nil:
		return "each with ephemeral storage"
	default:
		return fmt.Sprintf("each with a PVC of %s", jetStream.VolumeClaimTemplate.Spec.Resources.Requests.Storage())
	}
}
