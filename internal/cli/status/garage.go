package status

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/factor"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func describeGarage(ctx context.Context, reader client.Reader, object *unstructured.Unstructured, c *Cluster) error {
	cluster, nodes := &v1beta2.GarageCluster{}, &v1beta1.GarageNodeList{}
	all, err := listPods(ctx, reader, c.Namespace, client.MatchingLabels{v1beta2.LabelCluster: c.Name})
	if err := cmp.Or(err, reader.List(ctx, nodes, client.InNamespace(c.Namespace)),
		runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, cluster)); err != nil {
		return err
	}
	c.Object, c.Endpoint = cluster, cluster.Status.Endpoints.S3
	c.notePending(cluster.Status.ObservedGeneration)
	for _, node := range nodes.Items {
		if node.Spec.ClusterRef.Name != c.Name {
			continue
		}
		member := garageMember(cluster.Status, &node)
		if node.Spec.External == nil {
			member.setPod(podWithLabel(all, v1beta2.LabelNode, node.Name))
		}
		if member.Activity == "" && isJoining(&node, member) {
			member.planned, member.Activity = true, joining
		}
		c.Members = append(c.Members, member)
		c.addNodeOperation(cluster, &node)
	}
	c.setGarageHealth(cluster)
	c.addGarageOperations(cluster.Status)
	if c.Summary != "" && c.hasOperationWith(c.Summary) {
		c.Summary = "not ready"
	}
	c.addReadyWarnings(cluster.Status)
	c.warnIf(cluster.Status.Conditions, metav1.ConditionTrue, v1beta2.ConditionQuorumAtRisk,
		v1beta2.ConditionPeerUnreachable, v1beta2.ConditionDiskPressure, v1beta2.ConditionReplicasColocated,
		v1beta2.ConditionGatewayTombstones, v1beta2.ConditionHistoryLost)
	if !c.gatewaysAreJoining() {
		c.warnIf(cluster.Status.Conditions, metav1.ConditionTrue, v1beta2.ConditionGatewayLayoutDegraded)
	}
	c.warnIf(cluster.Status.Conditions, metav1.ConditionFalse, v1beta2.ConditionGatewayConnected,
		v1beta2.ConditionRemoteClustersHealthy, v1beta2.ConditionFederationConfigured, v1beta2.ConditionPublicEndpointReady)
	return nil
}

func (c *Cluster) hasOperationWith(message string) bool {
	return slices.ContainsFunc(c.Operations, func(o Operation) bool { return o.Message == message })
}

// strandedPVCs matches the warning about the PVCs of nodes that left the spec without a drain.
var strandedPVCs = regexp.MustCompile(`Unused PVCs of undrained nodes .*? original volumes\.`)

// addReadyWarnings shows the warnings that the operator appends to Ready, and to no other condition.
func (c *Cluster) addReadyWarnings(cluster v1beta2.GarageClusterStatus) {
	ready := condition(cluster.Conditions, v1beta2.ConditionReady)
	stranded := strandedPVCs.FindString(ready.Message)
	if stranded != "" && !c.hasOperationWith(ready.Message) {
		c.Warnings = append(c.Warnings, stranded)
		if c.layoutHasAbsentNodes(cluster.Health) {
			c.suggest("If the layout still has those nodes, this waits for you. To raise spec.storage.replicas, run:",
				"kubectl edit %s -n %s", c.Ref(), c.Namespace)
		}
	}
	if _, rest, _ := strings.Cut(ready.Message, " have their roles. "); ready.Status == metav1.ConditionTrue {
		loss := condition(cluster.Conditions, v1beta2.ConditionStorageRecoveryReady).Message // is shown as an operation
		rest = strings.Replace(strings.TrimSuffix(rest, loss), stranded, "", 1)
		if rest = strings.TrimSpace(rest); rest != "" {
			c.Warnings = append(c.Warnings, rest)
		}
	}
}

// layoutHasAbsentNodes reports whether the layout has more storage nodes than the cluster, and more of them are down.
// The first alone is true of every federation, and the second while the cluster's status lags behind a restart.
func (c *Cluster) layoutHasAbsentNodes(health *v1beta2.ClusterHealth) bool {
	if health == nil {
		return false
	}
	var members, down int32
	for _, m := range c.Members {
		if m.Role != v1beta2.TierStorage {
			continue
		}
		members++
		if !m.Ready && !ptr.Deref(m.Object.(*v1beta1.GarageNode).Status.Connected, false) {
			down++
		}
	}
	inLayout := ptr.Deref(health.StorageNodes, 0)
	return inLayout > members && inLayout-ptr.Deref(health.StorageNodesOK, 0) > down
}

// isJoining reports whether a new node is starting, or is connected and waits for its first layout role.
func isJoining(node *v1beta1.GarageNode, m Member) bool {
	ready := condition(node.Status.Conditions, v1beta1.ConditionReady)
	// status.everInLayout is set before the first role is applied.
	isNew := observe.NeverInLayout(node.Status) ||
		ready.Reason == v1beta1.ReasonNotInLayout && strings.HasSuffix(ready.Message, "no layout role yet.")
	return !m.Ready && isNew && !isStuck(m.Pod) &&
		ready.Reason != v1beta1.ReasonReconcileFailed && ready.Reason != v1beta1.ReasonDiskFull &&
		(ptr.Deref(node.Status.Connected, false) || time.Since(node.CreationTimestamp.Time) < startPeriod)
}

// gatewaysAreJoining reports whether some gateways are not ready, and all of those are new.
func (c *Cluster) gatewaysAreJoining() bool {
	unready := slices.DeleteFunc(slices.Clone(c.Members), func(m Member) bool {
		return m.Ready || m.Role != v1beta2.TierGateway
	})
	return len(unready) > 0 && !slices.ContainsFunc(unready, func(m Member) bool { return !m.planned })
}

func (c *Cluster) setGarageHealth(cluster *v1beta2.GarageCluster) {
	health, ready := cluster.Status.Health, condition(cluster.Status.Conditions, v1beta2.ConditionReady)
	if len(c.Members) == 0 { // otherwise each member has its own explanation
		c.Summary = ready.Message
	}
	switch {
	case cluster.IsHandle() && !meta.IsStatusConditionTrue(cluster.Status.Conditions,
		v1beta2.ConditionManagementHandleReady), health == nil:
		return
	case len(c.Members) > 0 && !slices.ContainsFunc(c.Members, func(m Member) bool { return m.Ready }):
		c.Health = Unavailable // status.health is the last one that a node reported
		return
	case !ptr.Deref(health.Available, false):
		c.Health = Unavailable
	case ptr.Deref(health.Healthy, false):
		c.Health = Healthy
	case c.restartsToDrain(cluster.Status):
		c.Health = Changing
	default:
		c.Health = Degraded
	}
	c.Summary = fmt.Sprintf("%d of %d partitions have quorum",
		ptr.Deref(health.PartitionsQuorum, 0), ptr.Deref(health.Partitions, 0))
	if !cluster.IsHandle() {
		c.Summary += fmt.Sprintf("; replication factor %d", render.Factor(cluster))
	}
}

// restartsToDrain reports whether the only node that is down has just begun a drain, which restarts it.
func (c *Cluster) restartsToDrain(cluster v1beta2.GarageClusterStatus) bool {
	m, started := c.Member(cluster.StorageDrain.GarageNodeName), cluster.StorageDrain.StartedAt
	if m == nil || started == nil || time.Since(started.Time) >= startPeriod ||
		cluster.StorageDrain.Step != string(drain.PhaseRemovingRole) {
		return false
	}
	down := ptr.Deref(cluster.Health.StorageNodes, 0) - ptr.Deref(cluster.Health.StorageNodesOK, 0)
	return down == 1 && !ptr.Deref(m.Object.(*v1beta1.GarageNode).Status.Connected, false)
}

func garageMember(cluster v1beta2.GarageClusterStatus, node *v1beta1.GarageNode) Member {
	ready := condition(node.Status.Conditions, v1beta1.ConditionReady)
	member := Member{
		Name: node.Name, Object: node, Ready: ready.Status == metav1.ConditionTrue, Role: v1beta2.TierStorage,
		Version: cmp.Or(versionNumber.FindString(node.Status.Version), node.Status.Version),
		Zone:    cmp.Or(node.Status.Zone, node.Spec.Zone),
	}
	if !member.Ready {
		member.Problem = ready.Message
	}
	if node.IsGateway() {
		member.Role = v1beta2.TierGateway
	} else if node.Spec.Capacity != nil {
		member.Capacity = node.Spec.Capacity.String()
	}
	if used := ptr.Deref(node.Status.DataPartition, v1beta1.Partition{}).UsedPercent; used != nil {
		member.Used = fmt.Sprintf("%d%%", *used)
	}
	switch {
	case meta.IsStatusConditionTrue(node.Status.Conditions, v1beta1.ConditionDrainPrepared):
		member.Activity, member.planned = Drained, true
	case cluster.StorageDrain.GarageNodeName == node.Name:
		member.Activity, member.planned = Draining, true
	case cluster.StorageRollout.GarageNodeName == node.Name:
		member.Activity = restarting
	case ptr.Deref(node.Spec.Maintenance.Suspended, false):
		member.Activity = "Suspended"
	}
	return member
}

// Activities of a Garage node that leaves the layout. A drained node can be deleted.
const (
	Draining = "Draining"
	Drained  = "Drained"
)

var versionNumber = regexp.MustCompile(`\d+\.\d+\.\d+\S*`)

func (c *Cluster) addNodeOperation(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) {
	prepared := condition(node.Status.Conditions, v1beta1.ConditionDrainPrepared)
	if cycling := condition(node.Status.Conditions, v1beta1.ConditionCycling); cycling.Reason != "" {
		c.Operations = append(c.Operations, Operation{
			Name: "Replacing " + node.Name, Step: cycling.Reason, Message: cycling.Message,
			Blocked: cycling.Reason == v1beta1.ReasonCycleBlocked,
		})
	} else if node.Annotations[v1beta2.AnnotationDrain] != "" && !observe.IsSurplus(cluster, node) &&
		(prepared.Status == metav1.ConditionTrue || prepared.Reason == v1beta1.ReasonWaitingForReplacement) {
		c.suggest("The operator does not remove "+node.Name+" by itself. To remove it, run:",
			"kubectl delete garagenode %s -n %s", node.Name, c.Namespace)
	}
}

// garageOperations lists the conditions that are False during an operation, with the reasons that need no action. An
// operation comes before those that wait for it.
var garageOperations = []struct {
	condition, name string
	running         []string
}{
	{v1beta2.ConditionStorageRecoveryReady, "Recovery", []string{
		v1beta2.ReasonReplacingDataVolume, string(v1beta2.RecoveryFencing), string(v1beta2.RecoveryRemovingRole),
		string(v1beta2.RecoverySettlingLayout), string(v1beta2.RecoveryResyncing),
	}},
	{v1beta2.ConditionStorageDrainReady, "Drain", []string{
		v1beta2.ReasonDraining, v1beta2.ReasonWaitingForStorageRollout, v1beta2.ReasonWaitingForClusterHealth,
		v1beta2.ReasonCompleted,
	}},
	{v1beta2.ConditionStorageRolloutReady, "RollingRestart", []string{v1beta2.ReasonRollingOut, v1beta2.ReasonWaiting}},
	{v1beta2.ConditionStorageTopologyReady, "LayoutChange", []string{
		v1beta2.ReasonDrainingMember, v1beta2.ReasonAddingMembers, v1beta2.ReasonWaitingForLayoutSync,
	}},
	{v1beta2.ConditionNodeLocalPoolsReady, "PoolChange", []string{
		v1beta2.ReasonWaitingForMembers, v1beta2.ReasonWaitingForLayoutSync, v1beta2.ReasonWaitingForDrainSafety,
		v1beta2.ReasonDraining, v1beta2.ReasonWaitingForPreviousNodeLocalPoolPod, v1beta2.ReasonSchedulingGateProbePending,
	}},
}

// garageNeedsUser matches the causes that do not pass by themselves, but share their reason with those that do.
var garageNeedsUser = regexp.MustCompile(
	`(?:LimitsFit|PVCsRetained|NotSuspended|MinNodesHealthy|RemovalAccepted) \(|The Pod cannot start|Garage rejected|` +
		`that the operator did not make|but Garage supports at most|` + regexp.QuoteMeta(layout.ReadOnlyReason))

var (
	// drainNeedsUser matches further gates of a drain. They can also be closed because a member does not answer.
	drainNeedsUser = regexp.MustCompile(`(?:ConsistentMode|PeersVerified|RoomForData) \(`)
	minNodes       = regexp.MustCompile(`minNodesHealthy is (\d+)`)
)

// waitsForUser reports whether the message has a cause that does not pass by itself. minNodesHealthy passes if there
// are enough nodes, and some are still starting.
func (c *Cluster) waitsForUser(message string) bool {
	if match := minNodes.FindStringSubmatch(message); match != nil {
		if minimum, _ := strconv.Atoi(match[1]); len(c.Members) < minimum {
			return true
		}
	}
	return garageNeedsUser.MatchString(message) ||
		drainNeedsUser.MatchString(message) && !strings.Contains(message, layout.GateAnswers.Name+" (")
}

// garageWaitReasons are the reasons of an operation whose next step waits for something else.
var garageWaitReasons = []string{
	v1beta2.ReasonWaiting, v1beta2.ReasonWaitingForClusterHealth, v1beta2.ReasonWaitingForStorageRollout,
	v1beta2.ReasonWaitingForLayoutSync, v1beta2.ReasonWaitingForMembers, v1beta2.ReasonWaitingForDrainSafety,
	v1beta2.ReasonWaitingForPreviousNodeLocalPoolPod, v1beta2.ReasonSchedulingGateProbePending,
	v1beta2.ReasonAddingMembers,
}

// garageSpecReasons are the reasons that an edit of the GarageCluster resolves.
var garageSpecReasons = []string{
	v1beta2.ReasonWouldDropBelowReplicationFactor, v1beta2.ReasonUnsupportedConsistencyMode,
	v1beta2.ReasonInsufficientCapacity,
}

func (c *Cluster) addGarageOperations(cluster v1beta2.GarageClusterStatus) {
	ready := condition(cluster.Conditions, v1beta2.ConditionReady)
	switch suspended := condition(cluster.Conditions, v1beta2.ConditionSuspended); {
	case suspended.Status == metav1.ConditionTrue:
		c.Operations = append(c.Operations, Operation{Name: suspended.Type, Message: suspended.Message, Blocked: true})
		c.suggest("To resume, run:",
			`kubectl patch %s -n %s --type merge -p '{"spec":{"maintenance":{"suspended":false}}}'`, c.Ref(), c.Namespace)
	case ready.Reason == v1beta2.ReasonReconcileFailed || ready.Reason == v1beta2.ReasonDeleting:
		c.Operations = append(c.Operations,
			Operation{Name: ready.Reason, Message: ready.Message, Blocked: cluster.Phase == v1beta2.PhaseFailed})
	case ready.Reason == v1beta2.ReasonFactorMigration || cluster.FactorMigration.Running():
		migration := cluster.FactorMigration
		c.Operations = append(c.Operations, Operation{
			Name: v1beta2.ReasonFactorMigration, Message: factor.Summary(migration), Blocked: wait.NeedsUser(cluster.Waits),
			overdue: hasLasted(migration.PhaseStartedAt),
		})
	default:
		c.addTopologyOperations(cluster)
	}
}

func (c *Cluster) addTopologyOperations(cluster v1beta2.GarageClusterStatus) {
	for _, kind := range garageOperations {
		found := condition(cluster.Conditions, kind.condition)
		// During a drain, the later conditions only repeat that they wait for it.
		draining := kind.condition == v1beta2.ConditionStorageDrainReady && cluster.StorageDrain.GarageNodeName != ""
		if !draining && (found.Status != metav1.ConditionFalse || found.Reason == v1beta2.ReasonInitializing) {
			continue
		}
		operation := garageProgress(cluster, found)
		operation.Name = kind.name
		operation.Blocked = !slices.Contains(kind.running, found.Reason) || c.waitsForUser(found.Message)
		if kind.condition == v1beta2.ConditionStorageRecoveryReady {
			operation = c.reviseRecovery(cluster, operation)
		}
		c.Operations = append(c.Operations, operation)
		if slices.Contains(garageSpecReasons, found.Reason) {
			c.suggestEdit()
		}
		if draining {
			return
		}
	}
}

var drainPhases = []drain.Phase{
	drain.PhaseRemovingRole, drain.PhaseSettlingLayout, drain.PhaseMovingMetadata, drain.PhaseCopyingBlocks,
	drain.PhaseWaitingForBlockGC, drain.PhaseFlushingSource, drain.PhaseVerifyingSourceEmpty,
	drain.PhaseVerifyingDestinations, drain.PhaseFinalCheck,
}

// describeStuckPod matches advice whose command Next already has.
var describeStuckPod = regexp.MustCompile(`The Pod cannot start: check kubectl\sdescribe pod .*? -n \S+, and fix`)

// garageProgress returns the step and progress of the operation that the condition reports.
func garageProgress(cluster v1beta2.GarageClusterStatus, found metav1.Condition) Operation {
	o := Operation{Step: found.Reason, Message: found.Message}
	o.overdue = hasLasted(&found.LastTransitionTime) &&
		(slices.Contains(garageWaitReasons, found.Reason) || strings.Contains(found.Message, layout.GateErrors.Name+" ("))
	switch {
	case found.Type == v1beta2.ConditionStorageDrainReady && found.Reason == v1beta2.ReasonDraining:
		o.Step = strings.TrimSpace(cluster.StorageDrain.GarageNodeName + " " + cluster.StorageDrain.Step)
		if i := slices.Index(drainPhases, drain.Phase(cluster.StorageDrain.Step)); i >= 0 {
			o.Done, o.Total = i, len(drainPhases)
		}
	case found.Reason == v1beta2.ReasonRollingOut: // only the message has the count
		if _, err := fmt.Sscanf(found.Message, "%s is restarting (%d of %d", &o.Step, &o.Done, &o.Total); err == nil {
			o.Done--
		}
		o.Message = strings.Replace(o.Message, "), from ", "). The image changes from ", 1)
		o.Message = describeStuckPod.ReplaceAllString(o.Message, "The Pod cannot start: fix")
	}
	return o
}
