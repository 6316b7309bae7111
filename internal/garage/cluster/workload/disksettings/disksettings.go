// Package disksettings records with a node's disks the settings that Garage needs to read them again, and
// the History that a recreated GarageCluster or GarageNode needs to continue safely.
//
// Admission cannot compare a recreated GarageCluster or GarageNode with its predecessor. With another database engine
// or metadata volume, Garage would silently start empty. Without one of its data volumes, it would lack those blocks,
// and with another replication factor it would not start. The record is therefore an annotation that outlives both: on
// each PVC, including those of the user, and on the Kubernetes Node of a pool member.
//
// A record is written once the node may have a role, and removed once it is drained or lost. It is only overwritten
// after Check has passed, so a crash or a stale leader cannot erase a mismatch.
package disksettings

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/recordformat"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// GateMatch waits for the user to restore the settings with which the existing disks were written.
	GateMatch = wait.Gate{Name: "DiskSettingsMatch", Reason: v1beta2.ReasonReconcileFailed}
	// gateMembers waits for the GarageNodes with which an inherited replication factor migration began.
	gateMembers = wait.Gate{
		Name: "MigrationMembersPresent", Patience: wait.Brief, Reason: v1beta2.ReasonReconcileFailed,
	}
	// gateHistory waits for the user to check disks that were used before, but have no record of their history.
	// A restore that waits for the cluster has time to finish first.
	gateHistory = wait.Gate{Name: "LostHistoryDismissed", Patience: 15 * time.Minute, Reason: v1beta2.ReasonRecordsMissing}
)

// Settings describe how Garage uses the disks of one node.
type Settings struct {
	// Format is the version of the record. See package recordformat.
	Format int `json:"format"`
	// ClusterUID identifies the GarageCluster that last ran the node.
	ClusterUID types.UID              `json:"clusterUID"`
	Engine     v1beta2.DatabaseEngine `json:"engine"`
	Factor     int32                  `json:"factor"`
	// Metadata and Data are host paths, or PVC names followed by any subPath. An EmptyDir is omitted.
	Metadata string   `json:"metadata,omitempty"`
	Data     []string `json:"data,omitempty"`

	History
}

// Of returns the settings of a cluster's node with the given disks.
func Of(cluster *v1beta2.GarageCluster, metadata string, data []string) Settings {
	return Settings{
		Format:     recordformat.Current,
		ClusterUID: cluster.UID,
		Engine:     render.Engine(cluster),
		Factor:     render.Factor(cluster),
		Metadata:   metadata,
		Data:       data,
		History:    historyOf(cluster),
	}
}

func parse(text string) (settings Settings, valid bool) {
	if common.CheckDecodingCost[Settings]([]byte(text)) != nil || recordformat.IsNewer(text) {
		return settings, false
	}
	err := json.Unmarshal([]byte(text), &settings)
	return settings, err == nil
}

func (s Settings) sharesDiskWith(other Settings) bool {
	return slices.ContainsFunc(append([]string{s.Metadata}, s.Data...), func(disk string) bool {
		return disk != "" && (disk == other.Metadata || slices.Contains(other.Data, disk))
	})
}

// mismatch explains why disks that were written with s cannot be used with next, or returns "". Garage accepts
// additional data disks, and finds the blocks of a disk that is mounted at another path.
func (s Settings) mismatch(next Settings) string {
	missing := slices.IndexFunc(s.Data, func(disk string) bool { return !slices.Contains(next.Data, disk) })
	sameMigration := s.Migration.Running() && s.Migration.PurgeID == next.Migration.PurgeID
	switch {
	case s.Engine != next.Engine:
		return fmt.Sprintf("was written with spec.database.engine %s, and %s cannot read it", s.Engine, next.Engine)
	case s.Factor != next.Factor && !sameMigration:
		return fmt.Sprintf("was written with spec.replication.factor %d, and Garage does not start with %d",
			s.Factor, next.Factor)
	case s.Metadata != "" && s.Metadata != next.Metadata:
		return "needs the metadata on " + s.Metadata + ", which is not the node's metadata volume"
	case missing >= 0:
		return "needs the blocks on " + s.Data[missing] + ", which is not one of the node's data volumes"
	}
	return ""
}

// whyImageTooOld explains why the image is too old for disks that were written with s, or returns "".
func (s Settings) whyImageTooOld(image string) string {
	if ran, known := adminapi.ParseVersion(s.Version).Get(); known && render.IsOlder(image, ran) {
		return fmt.Sprintf("was written by Garage %d.%d, and the image %s is older", ran.Major, ran.Minor, image)
	}
	return ""
}

// A Holder is a PVC or Kubernetes Node that has, or may get, the record of one Garage node.
type Holder struct {
	// Object may be shared with the cache.
	Object client.Object
	// Kind is PVC or Node, and Key is the annotation for this GarageCluster.
	Kind, Key string
	// Next are the settings in the spec.
	Next Settings
	// Unused are the added disks with which Garage has never started. Next omits them.
	Unused []render.PVC
	// Image is the Garage image in the spec.
	Image string
	// Node is the GarageNode, or nil if it does not exist yet.
	Node *v1beta1.GarageNode
	// Conversion is the state of a change of the node's database to the engine in the spec.
	Conversion Conversion
	// MetadataPVC is the name of the node's metadata PVC, or "".
	MetadataPVC string
}

// A Conversion is the state of a change of the database engine, which the user makes with garage convert-db.
type Conversion int

const (
	// NotConverted means that the user has not confirmed a conversion, or that the node still runs another engine.
	NotConverted Conversion = iota
	// Confirmed means that the node is stopped, and its metadata PVC is annotated with the engine in the spec.
	Confirmed
	// Started means that the node has a workload with that engine, which it gets only after a check of its files.
	Started
)

// ConfirmConversion returns the remedy of confirming that the databases on the PVCs have been converted to the engine.
func ConfirmConversion(engine v1beta2.DatabaseEngine, namespace string, pvcs ...string) wait.Remedy {
	return annotateEngine("Or, if garage convert-db has succeeded, confirm the conversion", engine, namespace, pvcs)
}

// WithdrawConversion returns the remedy of using the original databases on the PVCs again, which have the engine.
func WithdrawConversion(engine v1beta2.DatabaseEngine, namespace string, pvcs ...string) wait.Remedy {
	return annotateEngine("Or return to "+string(engine), engine, namespace, pvcs)
}

func annotateEngine(text string, engine v1beta2.DatabaseEngine, namespace string, pvcs []string) wait.Remedy {
	objects := lists.Map(pvcs, func(name string) client.Object { return consent.Object("pvc", namespace, name, nil) })
	return consent.Consent{Key: v1beta2.AnnotationDatabaseEngine, Token: string(engine)}.RemedyFor(text, objects...)
}

// LastEngine returns the engine with which Garage has last started on the PVC, or "" if that has no record.
func LastEngine(pvc client.Object) v1beta2.DatabaseEngine {
	recorded, _ := parse(pvc.GetAnnotations()[v1beta2.AnnotationDiskSettings])
	return recorded.Engine
}

// hasOtherEngine reports whether an earlier GarageCluster or GarageNode has recorded another engine than the spec has.
func (h Holder) hasOtherEngine() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(h.records())), func(recorded Settings) bool {
		return !h.wrote(recorded) && recorded.Engine != h.Next.Engine
	})
}

// AwaitsCheck reports whether the node must not start until a check has found its converted database. The record keeps
// the former engine until then.
func (h Holder) AwaitsCheck() bool { return h.Conversion == Confirmed && h.hasOtherEngine() }

// records returns the annotations that concern the node: its own, and those of other clusters for the same disks.
func (h Holder) records() map[string]Settings {
	found := map[string]Settings{}
	for key, text := range h.Object.GetAnnotations() {
		if !strings.HasPrefix(key, v1beta2.AnnotationDiskSettings) {
			continue
		}
		if recorded, valid := parse(text); valid && (key == h.Key || recorded.sharesDiskWith(h.Next)) {
			found[key] = recorded
		}
	}
	return found
}

// Lacks reports whether the holders of one node have a record, and none of the records names the data disk.
func Lacks(holders []Holder, disk string) bool {
	hasRecord := false
	for _, h := range holders {
		for _, recorded := range h.records() {
			if slices.Contains(recorded.Data, disk) {
				return false
			}
			hasRecord = true
		}
	}
	return hasRecord
}

// hadRole reports whether the holder's GarageNode exists and has ever had a layout role.
func (h Holder) hadRole() bool {
	return h.Node != nil && !observe.NeverInLayout(h.Node.Status)
}

// wrote reports whether the record is from this incarnation of the cluster and of the node, which is a member.
// Admission and the migration then control the changes. A pool member has no settings of its own.
func (h Holder) wrote(recorded Settings) bool {
	if !h.hadRole() || recorded.ClusterUID != h.Next.ClusterUID {
		return false
	}
	return h.Node.InPool() || recorded.NodeUID == "" || recorded.NodeUID == h.Node.UID
}

// mismatch returns the key of a record that rules out the spec, and the reason.
func (h Holder) mismatch() (key, why string) {
	records := h.records()
	for _, key := range slices.Sorted(maps.Keys(records)) {
		recorded := records[key]
		if h.wrote(recorded) {
			continue
		}
		if h.Conversion != NotConverted {
			recorded.Engine = h.Next.Engine
		}
		if why := recorded.mismatch(h.Next); why != "" {
			return key, why
		}
		if why := recorded.whyImageTooOld(h.Image); why != "" {
			return key, why
		}
	}
	return "", ""
}

// CheckFormat blocks if a holder has a record in a newer format. That includes the records of other clusters on a Node,
// because they may concern the same disks. It must pass before any record is written.
func CheckFormat(holders []Holder) wait.Wait {
	for _, h := range holders {
		annotations := h.Object.GetAnnotations()
		for _, key := range slices.Sorted(maps.Keys(annotations)) {
			if !strings.HasPrefix(key, v1beta2.AnnotationDiskSettings) {
				continue
			}
			if newer := recordformat.Check(h.Kind+" "+h.Object.GetName(), annotations[key]); newer.Blocks() {
				return newer
			}
		}
	}
	return wait.Wait{}
}

// Check explains why a node must not start on the data that its disks already have, if that is so.
func Check(holders []Holder) wait.Wait {
	for _, h := range holders {
		key, why := h.mismatch()
		deleting := h.Node != nil && h.Node.DeletionTimestamp != nil
		if why == "" || deleting {
			continue
		}

		closed := GateMatch.Closedf("The data on %s %s %s", h.Kind, h.Object.GetName(), why).
			With(wait.Do("Restore the previous setting, and recreate the object if the field is immutable"))
		changed := "erased or converted"
		if h.MetadataPVC != "" && h.Conversion == NotConverted && h.hasOtherEngine() {
			closed = closed.With(ConfirmConversion(h.Next.Engine, h.Object.GetNamespace(), h.MetadataPVC))
			changed = "erased"
		}

		forget := consent.Consent{On: h.Object, Key: key}.Withdraw(
			"If you have " + changed + " the node's disks, remove the record")
		return closed.With(forget.Discarding(loss.Whole("the data on "+h.Kind, h.Object.GetName())))
	}
	return wait.Wait{}
}

// changes returns the annotations to write, with nil for those to remove.
func (h Holder) changes(cluster *v1beta2.GarageCluster) map[string]any {
	if _, why := h.mismatch(); why != "" || !h.hadRole() || h.AwaitsCheck() {
		return nil
	}

	changes := map[string]any{}
	for key := range h.records() {
		changes[key] = nil
	}

	_, lost := observe.LostRecord(cluster, observe.RecordedID(h.Node))
	drained := h.Node.Status.DrainProof.NodeID != ""
	if lost || drained {
		return changes
	}

	h.Next.Node = h.Node.Name
	h.Next.NodeID = h.Node.Status.NodeID
	h.Next.NodeUID = h.Node.UID
	h.Next.Version = h.Node.Status.NewestVersion
	h.Next.MinBlockReferences = h.own().MinBlockReferences
	h.Next.UnknownBlock = h.own().UnknownBlock
	h.Next.UncheckedOutages = h.own().UncheckedOutages
	if current := h.Node.Status.Replication; current.Process != "" {
		h.Next.MinBlockReferences = current.MinBlockReferences
		h.Next.UnknownBlock = current.UnknownBlock
		h.Next.UncheckedOutages = current.UncheckedOutages
	}

	if _, requested := h.Object.GetAnnotations()[owner.AnnotationAdopt]; requested {
		changes[owner.AnnotationAdopt] = nil
	}
	text, _ := json.Marshal(h.Next) // cannot fail for strings and numbers
	if h.Object.GetAnnotations()[h.Key] == string(text) {
		delete(changes, h.Key)
	} else {
		changes[h.Key] = string(text)
	}
	return changes
}

// Record writes the records that changed. It ends the reconcile if there were any, because later steps would write
// the same objects with an outdated resourceVersion. incomplete is the result of HistoryLost.
func Record(
	ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, holders []Holder, incomplete bool,
) outcome.Outcome {
	var result outcome.Outcome
	joined := members(holders)
	inUse := ordinals(holders)
	for _, h := range holders {
		h.Next.OwnerID = env.Applier.Identity(cluster).ID
		h.Next.Incomplete = incomplete
		if h.Next.Migration.Running() {
			h.Next.Members = joined
		}

		isGeneratedMember := ordinals([]Holder{h}) > 0
		if isGeneratedMember {
			h.Next.Ordinals = inUse
		}

		changes := h.changes(cluster)
		if len(changes) == 0 {
			continue
		}

		// The UID is the only precondition for a Node, because the kubelet updates that all the time.
		target := h.Object.DeepCopyObject().(client.Object)
		metadata := map[string]any{"uid": target.GetUID(), "annotations": changes}
		if h.Kind == "PVC" {
			metadata["resourceVersion"] = target.GetResourceVersion()
		}
		patch, _ := json.Marshal(map[string]any{"metadata": metadata})
		if err := env.Client.Patch(ctx, target, client.RawPatch(types.MergePatchType, patch)); err != nil {
			return step.Fail(cluster, fmt.Errorf("recording the disk settings on %s %s: %w", h.Kind, target.GetName(), err))
		}
		result = outcome.Retry(step.WhenActed, "disk settings were recorded")
	}
	return result
}
