package controller

import (
	"strings"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// admittedClusters lists the Kubernetes clusters that a site admits, its own first, or returns nil for all.
func admittedClusters(site owner.Site) []string {
	if site.RunsServers {
		return nil
	}
	clusters := []string{string(site.Cluster)}
	list := strings.ReplaceAll(consent.Value(site.Via, owner.AnnotationPreviousCluster), ",", " ")
	for previous := range strings.FieldsSeq(list) {
		clusters = append(clusters, string(owner.ParseCluster(previous)))
	}
	return clusters
}

// checkHolder asks for consent if an operation was refused because of a cluster that the schedule does not name.
func checkHolder(
	own owner.Cluster, schedule *v1alpha1.HoldfastBackupSchedule, status *v1alpha1.OperationStatus,
) wait.Wait {
	site := owner.Site{Cluster: own, Via: schedule}
	holder := owner.ParseCluster(status.OwnerCluster)
	if status.Failure.Reason != owner.ReasonOwnedByOtherCluster || site.Admits(holder) {
		return wait.Wait{}
	}
	return site.Refusal("the schedule's folder at the destination", holder)
}

// failIfRefused records the folder's holder. If the Job refused to run because of that holder, it fails the
// operation and returns true.
func (o *operation) failIfRefused(result *task.Result, schedule *v1alpha1.HoldfastBackupSchedule) bool {
	o.Status.OwnerCluster = string(owner.ParseCluster(result.OwnerCluster))
	if result.Failure == nil || result.Failure.Reason != task.OwnedByOtherCluster {
		return false
	}
	o.Status.Run = ""
	o.Status.Failure = describe(result.Failure)
	if refusal := checkHolder(o.ClusterID, schedule, o.Status); refusal.Blocks() {
		o.Status.Failure.Message = msgfmt.Truncate(wait.Describe(refusal), maxFailureBytes)
	}
	o.finish(false /* hasData */)
	return true
}
