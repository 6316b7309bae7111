package observe

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/recordformat"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// History is the value of v1beta1.AnnotationHistory. Package reclaim maintains it.
type History struct {
	// Format is the version of all records on the object. See package recordformat.
	Format int `json:"format,omitempty"`
	// Writer is the UID of the NatsCluster that wrote Removal, Spare and Lost.
	Writer types.UID `json:"writer,omitempty"`
	// Version is the nats-server version that the server last reported. Minors are those that it may have run since.
	Version string   `json:"version,omitempty"`
	Minors  []string `json:"minors,omitempty"`
	// PodDefaults is the value of podspec.AnnotationRuntime with which the server ran.
	PodDefaults string `json:"podDefaults,omitempty"`
	// Adopted is true if the PVC came with unknown content, and no server has reported a version since.
	Adopted bool `json:"adopted,omitempty"`
	// Copied is true if the PVC has taken the place of another, and may have come with its files. It must be verified.
	Copied bool `json:"copied,omitempty"`
	// Accounts lists the accounts that had file streams on the PVC when the server last reported. It is empty with
	// spec.auth.
	Accounts []string `json:"accounts,omitempty"`
	// Disk is the ID of the disk that the server last ran on.
	Disk string `json:"disk,omitempty"`
	// Lost is the server's entry in status.messageLoss.disks.
	Lost *v1beta1.LostDisk `json:"lost,omitempty"`
	// Removal is the server's entry in status.removals. Spare is true if it is status.spareServer.
	Removal *v1beta1.RemovalStatus `json:"removal,omitempty"`
	Spare   bool                   `json:"spare,omitempty"`
}

// HasData reports whether a server is known to have written to the storage.
func (h History) HasData() bool { return h.Version != "" || h.Adopted }

// HistoryHolder returns the object that lives as long as the server's data, or nil.
func (s Server) HistoryHolder() client.Object {
	switch {
	case s.StatefulSet != nil && len(s.StatefulSet.Spec.VolumeClaimTemplates) == 0:
		return s.StatefulSet
	case s.PVC != nil:
		return s.PVC
	}
	return nil
}

// historyText returns the server's records as JSON, or "" if it has none.
func (s Server) historyText() string {
	if object := s.HistoryHolder(); object != nil {
		return object.GetAnnotations()[v1beta1.AnnotationHistory]
	}
	return ""
}

// History returns the server's records. They are empty if the annotation is missing or invalid. If it has a newer
// format, the storage counts as having unknown content.
func (s Server) History() History {
	text := s.historyText()
	if recordformat.IsNewer(text) {
		return History{Adopted: true}
	}

	var history History
	if err := json.Unmarshal([]byte(text), &history); err != nil {
		return History{}
	}
	return history
}

// CheckRecordFormat blocks if a server, or a PVC that it could adopt, has records in a newer format.
func (s Servers) CheckRecordFormat() wait.Wait {
	for _, server := range s {
		text := server.historyText()
		if server.OtherPVC != nil {
			text = server.OtherPVC.Annotations[v1beta1.AnnotationHistory]
		}
		if newer := recordformat.Check("server "+server.Name, text); newer.Blocks() {
			return newer
		}
	}
	return wait.Wait{}
}

// Retained reports whether the PVC may have data from before the given creation time of a NatsCluster that has never
// been ready.
func (s Server) Retained(created time.Time) bool {
	return s.PVC != nil && (s.History().HasData() || s.PVC.CreationTimestamp.Time.Before(created))
}

// Removed reports whether the PVC is all that is left of a server that was taken out of the meta group.
func (s Server) Removed() bool {
	entry := s.History().Removal
	return s.StatefulSet == nil && entry != nil && entry.Phase == v1beta1.RemovalDeleting
}

// HasPredecessor reports whether the server is part of an unfinished takeover from the Helm chart.
func (s Server) HasPredecessor() bool {
	return s.PVC != nil && s.PVC.Annotations[v1beta1.AnnotationPredecessor] != ""
}

// PVCLabelled reports whether the PVC has the server's labels, without which the controller never deletes it.
func (s Server) PVCLabelled(cluster string) bool {
	return s.PVC != nil && s.PVC.Labels[v1beta1.LabelCluster] == cluster && s.PVC.Labels[v1beta1.LabelServer] == s.Name
}

// HasRecordedPVC reports whether the server's PVC is the one of its disk in Disks, and is not being deleted.
func (s Snapshot) HasRecordedPVC(server Server) bool {
	return server.PVC != nil && !server.PVCTerminating() && string(server.PVC.UID) == s.Disks[server.Name].VolumeUID
}

// gateProvided waits for the user to recreate, fill and adopt the PVC of a server that is scaled to zero.
var gateProvided = wait.Gate{Name: "PVCsProvided", Reason: v1beta1.ReasonWaitingForPVCs}

// CheckPVCProvided blocks the start of a server that is scaled to zero, from the deletion of its PVC until the adoption
// of the next. Only the user knows when a copy has ended.
func (s Snapshot) CheckPVCProvided(server Server) wait.Wait {
	if !server.ScaledToZero() || len(server.StatefulSet.Spec.VolumeClaimTemplates) == 0 {
		return wait.Wait{}
	}

	cluster := s.Cluster
	hadData := LastSeen(cluster, server.Name).Version != "" && s.Disks[server.Name].VolumeUID != ""
	isAdopted := server.PVCLabelled(cluster.Name) && !server.PVCTerminating()
	if !hadData || isAdopted || s.HasRecordedPVC(server) {
		return wait.Wait{}
	}

	name := render.PVCName(server.Name)
	adopt := consent.Consent{
		On:    consent.Object("PersistentVolumeClaim", cluster.Namespace, name, nil),
		Key:   owner.AnnotationAdopt,
		Token: v1beta1.KindNatsCluster + "/" + cluster.Name,
	}
	return gateProvided.Closed("PVC "+name+" is deleted or not adopted").On(server.Name).With(
		adopt.Remedy("Create "+name+" and finish copying the old volume. Then adopt it"),
		wait.Do("If the old volume is lost, start "+server.Name+" without it",
			"kubectl", "scale", "statefulset", server.Name, "-n", cluster.Namespace, "--replicas=1").
			Discarding(loss.Whole("the single-replica streams of server", server.Name)))
}

// Leftover reports whether the PVC of a removed server stays because it lacks the labels.
func (s Server) Leftover(cluster string) bool {
	return s.Removed() && !s.PVCLabelled(cluster) && !s.PVCTerminating()
}

// Described reports whether the PVC has an annotation that the controller derives from a server's settings.
func Described(pvc *corev1.PersistentVolumeClaim) bool {
	return pvc.Annotations[v1beta1.AnnotationStandalone] != "" ||
		pvc.Annotations[v1beta1.AnnotationSystemAccount] != "" ||
		pvc.Annotations[v1beta1.AnnotationEncryptionKey] != ""
}

// setPVC sets PVC if the cluster's StatefulSet mounts pvc or it has the cluster's marker, and OtherPVC otherwise. A PVC
// that has no marker yet is recognised by its label or annotations.
func (s *Server) setPVC(id owner.ID, cluster *v1beta1.NatsCluster, pvc *corev1.PersistentVolumeClaim) {
	marker, marked := pvc.Annotations[owner.Annotation]
	isMounted := s.StatefulSet != nil && len(s.StatefulSet.Spec.VolumeClaimTemplates) > 0
	hasOwnMarker := marker == id.Of(v1beta1.KindNatsCluster, cluster).String()
	isRecognised := !marked && (pvc.Labels[v1beta1.LabelCluster] == cluster.Name || Described(pvc))

	if isMounted || hasOwnMarker || isRecognised {
		s.PVC = pvc
		s.OtherPVC = nil
	} else {
		s.PVC = nil
		s.OtherPVC = pvc
	}
}

// FindPVCs adds the PVCs that lack the cluster's label, because a StatefulSet uses any PVC with the right name. It
// sends no request while every server has a labelled one.
func FindPVCs(
	ctx context.Context, live client.Reader, id owner.ID, cluster *v1beta1.NatsCluster, servers Servers,
) fact.Fact[Servers] {
	if !mayLackPVCs(cluster, servers) {
		return fact.Known(servers)
	}

	var pvcs corev1.PersistentVolumeClaimList
	if err := live.List(ctx, &pvcs, client.InNamespace(cluster.Namespace)); err != nil {
		return fact.Failed[Servers](fmt.Errorf("cannot list the PVCs: %w", err))
	}

	found := slices.Clone(servers)
	for i := range pvcs.Items {
		if ordinal, ok := ordinalOf(pvcs.Items[i].Name, render.PVCPrefix+cluster.Name+"-", render.PodSuffix); ok {
			server := found.Get(render.ServerName(cluster.Name, ordinal))
			server.Ordinal = ordinal
			server.setPVC(id, cluster, &pvcs.Items[i])
			found = slices.DeleteFunc(found, func(s Server) bool { return s.Name == server.Name })
			found = append(found, server)
		}
	}

	slices.SortFunc(found, func(a, b Server) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
	return fact.Known(found)
}

// mayLackPVCs reports whether listing by label may have missed a PVC that matters.
func mayLackPVCs(cluster *v1beta1.NatsCluster, servers Servers) bool {
	js := cluster.Spec.JetStream
	status := cluster.Status
	if js == nil {
		return false
	}

	existing := servers.Existing()
	isNew := HasNoStatus(cluster) || len(existing) == 0
	hasRemovals := len(status.LeftoverPVCs) > 0 || len(status.Removals) > 0
	existingLacksPVC := slices.ContainsFunc(existing, func(s Server) bool { return s.HistoryHolder() == nil })
	wantsPVCs := js.VolumeClaimTemplate != nil || impliedPVC(cluster, servers) != nil
	plannedLacksPVC := wantsPVCs &&
		slices.ContainsFunc(render.ServerNames(cluster), func(name string) bool { return servers.Get(name).PVC == nil })
	return isNew || hasRemovals || existingLacksPVC || plannedLacksPVC
}
