package disksettings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// History is the part of the statuses that keeps data safe and cannot be observed again. Every disk has a copy, which
// is written before the operator acts on a change. A record that was edited by hand may have none.
type History struct {
	// OwnerID and Cluster identify the GarageCluster.
	OwnerID owner.ID `json:"ownerID,omitempty"`
	Cluster string   `json:"cluster,omitempty"`
	// Node and NodeID identify the Garage node that wrote the disks.
	Node   string `json:"node,omitempty"`
	NodeID string `json:"nodeID,omitempty"`
	// NodeUID identifies the GarageNode whose changes admission has checked.
	NodeUID types.UID `json:"nodeUID,omitempty"`
	// Version is the newest Garage version that the node has run.
	Version string `json:"version,omitempty"`
	// DefaultImage is the image of the nodes for which the spec sets none.
	DefaultImage string `json:"defaultImage,omitempty"`
	// PodDefaults decide the size of the nodes, and who owns their files.
	PodDefaults *v1beta2.PodDefaults `json:"podDefaults,omitempty"`
	// MinBlockReferences and UnknownBlock show whether the node of a recreated cluster has lost its metadata.
	MinBlockReferences int64  `json:"minBlockReferences,omitempty"`
	UnknownBlock       string `json:"unknownBlock,omitempty"`
	// UncheckedOutages are the restarts at which it may have done so unnoticed.
	UncheckedOutages []string `json:"uncheckedOutages,omitempty"`
	// Incomplete is true while the loss of an earlier history is not acknowledged.
	Incomplete bool `json:"incomplete,omitempty"`
	// Activation is the UID from which the activation labels of the pools are derived.
	Activation types.UID `json:"activation,omitempty"`
	// Ordinals counts the ordinals up to the highest that a member has, on the PVCs of generated nodes. It exceeds
	// spec.storage.replicas during a scale-down.
	Ordinals int `json:"ordinals,omitempty"`
	// Lost are the nodes that must never run again.
	Lost []v1beta2.LostNode `json:"lost,omitempty"`
	// Migration is a running change of the replication factor, and Members are the nodes that take part in it.
	Migration v1beta2.FactorMigration `json:"migration,omitzero"`
	Members   []string                `json:"members,omitempty"`
}

// historyOf returns the cluster's part of the History. It omits the details that change often and that the steps derive
// again.
func historyOf(cluster *v1beta2.GarageCluster) History {
	history := History{Cluster: cluster.Name, Lost: slices.Clone(cluster.Status.LostNodes)}
	for i := range history.Lost {
		if history.Lost[i].Step != v1beta2.RecoveryCompleted {
			history.Lost[i].Step = v1beta2.RecoveryFencing
		}
	}

	if cluster.Status.FactorMigration.Running() {
		history.Migration = cluster.Status.FactorMigration
		history.Migration.Message = ""
	}
	if len(cluster.Spec.Storage.NodeLocalPools) > 0 {
		history.Activation = cmp.Or(cluster.Status.PoolActivationUID, cluster.UID)
	}
	return history
}

// members returns the names of the holders' nodes that have had a role.
func members(holders []Holder) (names []string) {
	for _, h := range holders {
		if h.hadRole() {
			names = append(names, h.Node.Name)
		}
	}
	return lists.Unique(names)
}

// Replication returns the recorded evidence of lost metadata, by GarageNode name.
func Replication(holders []Holder) map[string]v1beta1.NodeReplication {
	found := map[string]v1beta1.NodeReplication{}
	for _, h := range holders {
		recorded := h.own()
		outages := found[recorded.Node].UncheckedOutages
		if len(recorded.UncheckedOutages) > len(outages) {
			outages = recorded.UncheckedOutages
		}
		found[recorded.Node] = v1beta1.NodeReplication{
			MinBlockReferences: max(found[recorded.Node].MinBlockReferences, recorded.MinBlockReferences),
			UnknownBlock:       cmp.Or(found[recorded.Node].UnknownBlock, recorded.UnknownBlock),
			UncheckedOutages:   outages,
		}
	}
	return found
}

// own returns the record that a GarageCluster of this name wrote, or the zero value.
func (h Holder) own() Settings {
	if recorded := h.records()[h.Key]; recorded.Cluster == h.Next.Cluster {
		return recorded
	}
	return Settings{}
}

// Foreign returns an *apply.ForeignError for each holder that an installation with another owner ID wrote, and that a
// user has not handed over.
func Foreign(holders []Holder, identity owner.Identity) error {
	var errs []error
	for _, h := range holders {
		recorded := h.records()[h.Key]
		annotations := h.Object.GetAnnotations()
		sameInstallation := recorded.OwnerID == "" || recorded.OwnerID == identity.ID
		sameCluster := recorded.ClusterUID == h.Next.ClusterUID
		marked := annotations[owner.Annotation] == identity.String()
		handedOver := consent.Value(h.Object, owner.AnnotationAdopt) == identity.Kind+"/"+identity.Name
		if sameInstallation || sameCluster || marked || handedOver {
			continue
		}
		errs = append(errs, &apply.ForeignError{Kind: h.Kind, Namespace: identity.Namespace, Name: h.Object.GetName()})
	}
	return errors.Join(errs...)
}

// inherited returns the holders with the history of an earlier GarageCluster. It returns nil once this one has written
// a record, so that a disk which is added later cannot change a running cluster.
func inherited(cluster *v1beta2.GarageCluster, holders []Holder) (found []Holder) {
	for _, h := range holders {
		switch h.own().ClusterUID {
		case cluster.UID:
			return nil
		case "": // the holder has no record
		default:
			found = append(found, h)
		}
	}
	return found
}

// ordinals returns the highest ordinal of the holders' generated nodes that have had a role, plus one.
func ordinals(holders []Holder) (count int) {
	for _, h := range holders {
		if h.hadRole() {
			if ordinal, generated := render.Ordinal(h.Node); generated {
				count = max(count, ordinal+1)
			}
		}
	}
	return count
}

// WasMember reports whether the generated node with the ordinal and the PVC was still a member beside the holders'
// nodes when an earlier GarageCluster was deleted. It is false for a lost node, and for a PVC from an earlier time.
func WasMember(cluster *v1beta2.GarageCluster, holders []Holder, ordinal int, pvc *corev1.PersistentVolumeClaim) bool {
	recorded, _ := parse(pvc.Annotations[v1beta2.AnnotationDiskSettings])
	_, lost := observe.LostRecord(cluster, adminapi.NodeID(recorded.NodeID))
	if recorded.NodeID == "" || lost || recorded.Migration.Running() {
		return false
	}
	return slices.ContainsFunc(inherited(cluster, holders), func(h Holder) bool { return ordinal < h.own().Ordinals })
}

// latestMigration returns the record with the most advanced phase of a migration, or the zero value unless all records
// have that migration. The operator does not act until all records are written, so a migration that some records lack
// has either not begun or already ended.
func latestMigration(holders []Holder) (latest Settings) {
	for i, h := range holders {
		recorded := h.own()
		switch {
		case !recorded.Migration.Running():
			return Settings{}
		case i == 0:
			latest = recorded
		case recorded.Migration.PurgeID != latest.Migration.PurgeID:
			return Settings{}
		case latest.Migration.PhaseStartedAt.Before(recorded.Migration.PhaseStartedAt):
			latest = recorded
		}
	}
	return latest
}

// maxLostNodes is the CRD's limit for status.lostNodes.
const maxLostNodes = 128

// addLost adds the recorded nodes that the cluster's status lacks.
func addLost(cluster *v1beta2.GarageCluster, recorded []v1beta2.LostNode) {
	for _, lost := range recorded {
		_, known := observe.LostRecord(cluster, adminapi.NodeID(lost.NodeID))
		if !known && len(cluster.Status.LostNodes) < maxLostNodes {
			cluster.Status.LostNodes = append(cluster.Status.LostNodes, lost)
		}
	}
}

// Inherit returns the cluster's status, completed with the history that an earlier GarageCluster left on its disks.
func Inherit(cluster *v1beta2.GarageCluster, holders []Holder) v1beta2.GarageClusterStatus {
	next := cluster.DeepCopy()
	image := ""
	holders = inherited(cluster, holders)
	for _, h := range holders {
		recorded := h.own()
		addLost(next, recorded.Lost)
		image = render.NewerImage(image, recorded.DefaultImage)
		next.Status.PodDefaults = cmp.Or(next.Status.PodDefaults, recorded.PodDefaults)
		if next.Status.PoolActivationUID == "" && hostpath.IsActivated(h.Object, cluster, recorded.Activation) {
			next.Status.PoolActivationUID = recorded.Activation
		}
	}
	next.Status.DefaultImage = cmp.Or(image, next.Status.DefaultImage)

	latest := latestMigration(holders)
	if latest.Migration.Running() && latest.Migration.PurgeID != next.Status.FactorMigration.PurgeID {
		next.Status.FactorMigration = latest.Migration
		next.Status.ReplicationFactor = latest.Factor
		next.Status.LayoutVersion = cmp.Or(next.Status.LayoutVersion, new(int64(1)))
	}
	return next.Status
}

// RestoreCluster writes the result of Inherit, and ends the reconcile if it differs from the status.
func RestoreCluster(
	ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, holders []Holder,
) outcome.Outcome {
	next := cluster.DeepCopy()
	next.Status = Inherit(cluster, holders)
	if equality.Semantic.DeepEqual(next.Status, cluster.Status) {
		return outcome.Continue()
	}
	if err := env.Client.Status().Update(ctx, next); err != nil {
		return step.Fail(cluster, fmt.Errorf("restoring the status from the disks: %w", err))
	}

	next.DeepCopyInto(cluster)
	env.Events.Action(cluster, nil, "HistoryRestored", "Restore",
		"Restored the records that an earlier GarageCluster left with the disks")
	return outcome.Retry(step.WhenActed, "the status was restored")
}

// MissingMembers names the nodes without which an inherited migration must not continue. It would not purge their
// layouts or wait for their data.
func MissingMembers(snap observe.Snapshot, holders []Holder) []string {
	latest := latestMigration(inherited(snap.Cluster, holders))
	if consent.Value(snap.Cluster, v1beta2.AnnotationPurgeClusterLayoutAbort) == latest.Migration.PurgeID {
		return nil
	}
	return slices.DeleteFunc(latest.Members, func(name string) bool {
		_, exists := snap.Nodes.Get(name)
		return exists
	})
}

// AwaitMembers returns the wait for the result of MissingMembers.
func AwaitMembers(cluster *v1beta2.GarageCluster, missing []string) wait.Wait {
	abort := consent.Consent{
		On:    cluster,
		Key:   v1beta2.AnnotationPurgeClusterLayoutAbort,
		Token: cluster.Status.FactorMigration.PurgeID,
		Loss:  observe.ReplicasOf(msgfmt.Names(missing)),
	}
	return gateMembers.Closed("The replication factor migration needs GarageNode "+msgfmt.Names(missing)).On(missing...).
		With(wait.Do("Restore the nodes that it began with"), abort.Remedy("Or abandon it and leave the replicas unverified"))
}

// formerID returns the ID that a node without one had on the same disks, or "". Pools keep their own record of IDs.
func (h Holder) formerID(snap observe.Snapshot) string {
	if h.Node == nil || h.Node.Status.NodeID != "" || h.Node.InPool() {
		return ""
	}

	recorded := h.own()
	ephemeralMetadata := recorded.Metadata == ""
	lost := h.Object.GetAnnotations()[v1beta2.AnnotationLostNodeID] != ""
	if recorded.Node != h.Node.Name || ephemeralMetadata || lost {
		return ""
	}
	if _, taken := snap.Nodes.WithID(adminapi.NodeID(recorded.NodeID)); taken {
		return ""
	}
	return recorded.NodeID
}

// formerVersion returns the recorded Garage version if a recreated node has not run one that is as new, or "".
func (h Holder) formerVersion() string {
	recorded, known := adminapi.ParseVersion(h.own().Version).Get()
	if !known || h.Node == nil || h.Node.UID == h.own().NodeUID {
		return ""
	}
	if ran, known := adminapi.ParseVersion(h.Node.Status.NewestVersion).Get(); known && ran.Compare(recorded) >= 0 {
		return ""
	}
	return recorded.String()
}

// RestoreNodes gives recreated GarageNodes their former IDs, so that a node on an empty or wrong volume is not taken
// for a new one, and their newest versions. Call it after Check, because an ID makes a node's volumes immutable.
func RestoreNodes(ctx context.Context, env step.Env, snap observe.Snapshot, holders []Holder) outcome.Outcome {
	var result outcome.Outcome
	for _, h := range holders {
		id := h.formerID(snap)
		version := h.formerVersion()
		if id == "" && version == "" {
			continue
		}

		next := h.Node.DeepCopy()
		if version != "" {
			next.Status.NewestVersion = version
		}
		if id != "" {
			next.Status = withID(next.Status, id)
		}
		if err := env.Client.Status().Update(ctx, next); err != nil {
			return step.Fail(snap.Cluster, fmt.Errorf("restoring the status of %s: %w", next.Name, err))
		}

		next.DeepCopyInto(h.Node)
		env.Events.Action(h.Node, h.Object, "HistoryRestored", "Restore", "Restored the node's records from its disks")
		result = outcome.Retry(step.WhenActed, "node statuses were restored")
	}
	return result
}

// withID returns the status of a node that had the ID and a role. An unknown role version is enough to detect a role
// that a drain has removed.
func withID(status v1beta1.GarageNodeStatus, id string) v1beta1.GarageNodeStatus {
	status.NodeID = id
	status.EverInLayout = new(true)
	status.RoleVersion = cmp.Or(status.RoleVersion, observe.UnknownRoleVersion)
	return status
}

// HistoryLost reports whether the nodes ran under an earlier GarageCluster that left no record on their disks. It stays
// true until the user acknowledges it.
func HistoryLost(snap observe.Snapshot, holders []Holder) bool {
	cluster := snap.Cluster
	switch {
	case acknowledgement(cluster).Given():
		return false
	case meta.IsStatusConditionTrue(cluster.Status.Conditions, v1beta2.ConditionHistoryLost):
		return true
	case slices.ContainsFunc(holders, func(h Holder) bool { return h.own().Cluster != "" }):
		return slices.ContainsFunc(holders, func(h Holder) bool { return h.own().Incomplete })
	}
	return slices.ContainsFunc(holders, func(h Holder) bool { return h.ranEarlier(snap) })
}

func acknowledgement(cluster *v1beta2.GarageCluster) consent.Consent {
	return consent.Consent{On: cluster, Key: v1beta2.AnnotationDismissLostHistory, Token: string(cluster.UID)}
}

// AwaitAcknowledgement returns the wait of a cluster whose history is lost.
func AwaitAcknowledgement(cluster *v1beta2.GarageCluster) wait.Wait {
	return gateHistory.Closed("The disks were used before, but have no record of lost nodes, Garage versions or an " +
		"unfinished factor migration").With(acknowledgement(cluster).Remedy(
		"Check that none is from a lost node and that the image is not older, then dismiss this report"))
}

// ranEarlier reports whether the holder, or the role of its node, names another GarageCluster.
func (h Holder) ranEarlier(snap observe.Snapshot) bool {
	uid := string(snap.Cluster.UID)
	annotations := h.Object.GetAnnotations()
	takenOver := annotations[v1beta2.AnnotationPredecessor] != "" // from an installation that had no GarageCluster
	writer := annotations[v1beta2.AnnotationClusterUID]
	if writer != "" && writer != uid && !takenOver {
		return true
	}
	if h.Node == nil {
		return false
	}

	process, _ := snap.Processes.Of(h.Node.Name).Get()
	namesOtherCluster := func(tag string) bool {
		return strings.HasPrefix(tag, v1beta2.TagClusterUID) && tag != v1beta2.TagClusterUID+uid
	}
	return slices.ContainsFunc(process.Layout.Roles, func(role adminapi.NodeRole) bool {
		return role.ID == process.ID && slices.ContainsFunc(role.Tags, namesOtherCluster)
	})
}
