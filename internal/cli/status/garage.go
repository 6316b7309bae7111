package status

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/risks"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/serving"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func describeGarage(ctx context.Context, reader client.Reader, object *unstructured.Unstructured, c *Cluster) error {
	cluster := &v1beta2.GarageCluster{}
	nodes := &v1beta1.GarageNodeList{}
	all, err := listPods(ctx, reader, c.Namespace, client.MatchingLabels{v1beta2.LabelCluster: c.Name})
	nodesErr := reader.List(ctx, nodes, client.InNamespace(c.Namespace))
	convertErr := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, cluster)
	if err := cmp.Or(err, nodesErr, convertErr); err != nil {
		return err
	}

	c.Object = cluster
	c.Endpoint = cluster.Status.Endpoints.S3
	c.Waits = cluster.Status.Waits
	c.Warnings = cluster.Status.Warnings
	c.Colocated = condition(cluster.Status.Conditions, v1beta2.ConditionReplicasColocated).Message
	c.Progress = describeProgress(cluster.Status.Progress, time.Now())
	c.setRecovery(cluster.Spec.AutomaticRecovery, cluster.Status.AutomaticRecovery)
	c.notePending(cluster.Status.ObservedGeneration)
	if cluster.Spec.ConnectTo == nil {
		c.setVerification(cluster.Spec.Verification.VerificationSpec, cluster.Status.Verification,
			v1beta2.DefaultVerificationInterval(cluster.Spec.Replication.Factor))
		c.Verification.lastStep = "waiting until Garage has checked the most recent blocks"
		c.Verification.Effect = "The operator checks the data of one member at a time, which adds load to its disks. " +
			"Garage deletes the block files that its metadata does not refer to."
	}

	for _, node := range nodes.Items {
		if node.Spec.ClusterRef.Name != c.Name {
			continue
		}
		member := garageMember(cluster.Status, &node)
		if node.Spec.External == nil {
			member.setPod(podWithLabel(all, v1beta2.LabelNode, node.Name))
		}
		if member.Activity == "" && !member.Ready && ptr.Deref(node.Status.Joining, false) {
			member.planned = true
			member.Activity = joining
		}
		c.describeReplicas(&member, node.Status)
		c.Members = append(c.Members, member)
	}

	c.setGarageHealth(cluster)
	c.noteEmptyServices()
	factor := render.Factor(cluster)
	c.setGarageRoom(factor)
	if c.Health == Healthy && len(c.Waits) == 0 && factor > 1 { // otherwise the cause is shown, or there are no replicas
		c.warnIf(cluster.Status.Conditions, metav1.ConditionFalse, v1beta2.ConditionFullyReplicated)
		c.warnIf(cluster.Status.Conditions, metav1.ConditionUnknown, v1beta2.ConditionFullyReplicated)
	}

	if c.Health == Healthy && len(c.Waits) == 0 { // otherwise an upgrade would wait, or is in progress
		c.adviseGarageUpgrade()
	}

	c.warnOfPressure(condition(cluster.Status.Conditions, v1beta2.ConditionStoragePressure))
	c.warnIf(cluster.Status.Conditions, metav1.ConditionTrue, v1beta2.ConditionQuorumAtRisk,
		v1beta2.ConditionPeerUnreachable, v1beta2.ConditionReplicasColocated, v1beta2.ConditionGatewayTombstones)
	if !c.gatewaysAreJoining() {
		c.warnIf(cluster.Status.Conditions, metav1.ConditionTrue, v1beta2.ConditionGatewayLayoutDegraded)
	}

	c.warnIf(cluster.Status.Conditions, metav1.ConditionFalse, v1beta2.ConditionGatewayConnected,
		v1beta2.ConditionRemoteClustersHealthy, v1beta2.ConditionFederationConfigured, v1beta2.ConditionPublicEndpointReady)
	return nil
}

// adviseGarageUpgrade says why to upgrade the nodes that run in Pods of this cluster.
func (c *Cluster) adviseGarageUpgrade() {
	for _, member := range c.Members {
		if reasons := risks.OfGarageVersion(member.Version); member.Pod != nil && len(reasons) > 0 {
			c.Warnings = append(c.Warnings, strings.Join(append(reasons, risks.UpgradeGarage), " "))
			return
		}
	}
}

// describeProgress returns the remaining work and an outlook, or "" if none remains. It omits an estimated end that
// has passed, which a stopped operator leaves behind.
func describeProgress(p v1beta2.Progress, now time.Time) string {
	switch {
	case p.RemainingRows > 0:
		return fmt.Sprintf("%d metadata rows left, and %d blocks queued so far", p.RemainingRows, p.RemainingBlocks)
	case p.RemainingBlocks == 0:
		return ""
	case p.State == v1beta2.ProgressNone:
		return fmt.Sprintf("%d blocks queued; the queue of at least one node is not shrinking", p.RemainingBlocks)
	case p.State == v1beta2.ProgressDelayed:
		return fmt.Sprintf("Garage checks the remaining %d blocks by itself after a delay", p.RemainingBlocks)
	case p.State != v1beta2.ProgressProgressing: // the count includes what clients write, so it is no share of a total
		return fmt.Sprintf("%d blocks queued; no estimate", p.RemainingBlocks)
	}

	outlook := "no estimate"
	if p.EstimatedEnd != nil && p.EstimatedEnd.After(now) {
		outlook = "done at about " + p.EstimatedEnd.In(now.Location()).Format("Jan 2 15:04 MST")
	}
	if p.BlocksPerMinute > 0 {
		outlook = fmt.Sprintf("%d per minute; %s", p.BlocksPerMinute, outlook)
	}
	return view.Bar(int(p.DoneBlocks), int(p.DoneBlocks+p.RemainingBlocks)) + " blocks; " + outlook
}

// describeReplicas adds a node's backlog and its last scrub.
func (c *Cluster) describeReplicas(m *Member, node v1beta1.GarageNodeStatus) {
	switch record := node.Replication; {
	case record.BlockErrors > 0:
		m.Backlog = fmt.Sprintf("up to %d failed blocks", record.BlockErrors)
	case record.State == v1beta1.ReplicationCatchingUp:
		m.Backlog = "metadata"
	case record.Backlog == 1:
		m.Backlog = "1 block"
	case record.Backlog > 0:
		m.Backlog = fmt.Sprintf("up to %d blocks", record.Backlog)
	}

	m.Snapshot = view.Age(ptr.Deref(node.LastSnapshotAt, metav1.Time{}).Time)
	m.Scrubbed = view.Age(ptr.Deref(node.Scrub.CompletedAt, metav1.Time{}).Time)
	if found := ptr.Deref(node.Scrub.CorruptBlocks, 0); found > 0 {
		c.Warnings = append(c.Warnings,
			fmt.Sprintf("The last scrub of %s found corrupt blocks (%d). Check its disk.", m.Name, found))
	}
}

// gatewaysAreJoining reports whether some gateways are not ready, and all of those are new.
func (c *Cluster) gatewaysAreJoining() bool {
	unready := lists.Filter(c.Members, func(m Member) bool { return !m.Ready && m.Role == v1beta2.TierGateway })
	return len(unready) > 0 && lists.All(unready, func(m Member) bool { return m.planned })
}

func (c *Cluster) setGarageHealth(cluster *v1beta2.GarageCluster) {
	health := cluster.Status.Health
	ready := condition(cluster.Status.Conditions, v1beta2.ConditionReady)
	if len(c.Members) == 0 && len(c.Waits) > 0 {
		c.Summary = "not ready"
	} else if len(c.Members) == 0 { // otherwise each member has its own explanation
		c.Summary = ready.Message
	}

	isUnreadyHandle := cluster.IsHandle() &&
		!meta.IsStatusConditionTrue(cluster.Status.Conditions, v1beta2.ConditionManagementHandleReady)
	switch {
	case cluster.IsRetiring():
		c.setRetirement(cluster.Status.SiteRetirement)
		return
	case cluster.Status.FactorMigration.Offline(): // the nodes can be healthy, but are kept out of the S3 Service
		c.Health = Unavailable
		c.Summary = "S3 is offline while the replication factor changes"
		return
	case isUnreadyHandle || health == nil:
		return
	case len(c.Members) > 0 && !slices.ContainsFunc(c.Members, servesReads):
		// status.health is the last one that a node reported. A busy Garage can serve S3 while its Admin API times out.
		if ptr.Deref(health.Available, false) && slices.ContainsFunc(c.Members, mayServe) {
			c.Summary = "the operator cannot tell whether clients can work"
		} else {
			c.Health = Unavailable
		}
		return
	case !ptr.Deref(health.Available, false):
		c.Health = Unavailable
	case ptr.Deref(health.Healthy, false) && cluster.Status.FactorMigration.Running(): // the Pods may not serve yet
		c.Health = Changing
	case ptr.Deref(health.Healthy, false) && !slices.ContainsFunc(cluster.Status.LostNodes, isRecovering):
		c.Health = Healthy
	case c.restartsToDrain(cluster.Status):
		c.Health = Changing
	default:
		c.Health = Degraded
	}

	c.setGarageService(cluster)
}

// setRetirement describes a site that leaves its federation. Its nodes leave the S3 Service at the start.
func (c *Cluster) setRetirement(retirement *v1beta2.SiteRetirement) {
	for i, m := range c.Members {
		isRunning := m.Pod != nil && !isStuck(m.Pod)
		ready := condition(m.Object.(*v1beta1.GarageNode).Status.Conditions, v1beta1.ConditionReady)
		responds := ready.Status == metav1.ConditionTrue || ready.Reason == v1beta1.ReasonNotInLayout
		c.Members[i].mayFail = m.mayFail || isRunning
		if isRunning && responds && m.Activity == "" && retirement.CompletedAt == nil {
			c.Members[i].planned = true
			c.Members[i].Activity = "Retiring"
		}
	}

	if retirement.CompletedAt == nil {
		c.Health = Changing
		c.Summary = "the site is retiring, so clients must use another site"
		return
	}
	c.Health = Retired
	c.Summary = "the site has left its federation and stores no data, so it can be deleted"
}

// setGarageService says whether clients can work, and how well the data is replicated. status.health must be set.
func (c *Cluster) setGarageService(cluster *v1beta2.GarageCluster) {
	all := ptr.Deref(cluster.Status.Health.Partitions, 0)
	quorate := ptr.Deref(cluster.Status.Health.PartitionsQuorum, 0)
	if quorate < all || c.Health == Unavailable {
		c.Summary = fmt.Sprintf("S3 requests fail, because only %d of %d partitions have quorum", quorate, all)
		return
	}

	c.service = clientsWork
	switch condition(cluster.Status.Conditions, v1beta2.ConditionS3Exposed).Reason {
	case v1beta2.ReasonExposureFailed:
		c.service = "spec.s3Exposure is not applied, so its clients may not connect"
	case v1beta2.ReasonRouteNotAccepted:
		c.service = "the route of spec.s3Exposure is not served, so its clients may not connect"
	}

	replicated := condition(cluster.Status.Conditions, v1beta2.ConditionFullyReplicated)
	switch replicated.Reason {
	case v1beta2.ReasonBlockErrors:
		c.finding = "some blocks could not be read or copied"
		if failing := c.memberNames(hasBlockErrors); len(failing) > 0 {
			c.finding += " on " + msgfmt.Names(failing)
		}
	case v1beta2.ReasonMetadataUnconfirmed:
		c.finding = "a node's metadata may be incomplete"
	}

	switch factor := render.Factor(cluster); {
	case cluster.Spec.ConnectTo != nil:
		c.Summary = ""
	case factor == 1:
		c.Summary = oneReplica
	case slices.ContainsFunc(cluster.Status.LostNodes, isRecovering):
		c.Summary = "some data lacks a replica until the lost node is replaced"
	case replicated.Reason == v1beta2.ReasonRestoringReplicas:
		c.Summary = "replicas are being synchronized"
	case replicated.Status == metav1.ConditionFalse:
		c.Summary = "not fully replicated"
	case replicated.Status != metav1.ConditionUnknown:
		c.Summary = fmt.Sprintf("replication factor %d", factor)
	}
}

// servesReads includes a node with a full disk, which is not ready although it responds.
func servesReads(m Member) bool { return m.Ready || m.Full }

// mayServe reports whether nothing but the operator's own requests suggests that the node is down.
func mayServe(m Member) bool {
	if m.Pod == nil {
		return m.Object.(*v1beta1.GarageNode).Spec.External != nil
	}
	return m.Pod.DeletionTimestamp == nil && pods.Ready(m.Pod)
}

func hasBlockErrors(m Member) bool {
	return m.Object.(*v1beta1.GarageNode).Status.Replication.BlockErrors > 0
}

// setGarageRoom says whether the storage nodes that are full or down leave a write quorum.
func (c *Cluster) setGarageRoom(factor int32) {
	full := c.fullMembers()
	down := lists.Count(c.Members, func(m Member) bool { return m.isDown() && m.Role != v1beta2.TierGateway })
	switch {
	case len(full) == 0:
	case len(full)+down > int(factor-1)/2:
		c.room = "writes are refused by " + msgfmt.Names(full)
	case c.service == clientsWork:
		c.room = clientsWork + ", but new data gets no replica on " + msgfmt.Names(full)
	default:
		c.room = "new data gets no replica on " + msgfmt.Names(full)
	}
}

// noteEmptyServices lowers the health while a client Service has no endpoint, which Garage's own health ignores.
func (c *Cluster) noteEmptyServices() {
	gateways := c.waitAt(serving.GateGatewayEndpoint)
	if gateways != nil && c.service != "" {
		c.service = "clients cannot connect through the gateways"
	}

	switch {
	case c.waitAt(serving.GateEndpoint) != nil:
		if c.service != "" {
			c.Summary = "clients cannot connect"
		}
		c.Health = Unavailable
	case gateways == nil || c.Health != Healthy:
	case gateways.NeedsUser:
		c.Health = Degraded
	default: // the first gateway passes through this state whenever it starts
		c.Health = Changing
	}
}

// isRecovering reports whether the replicas of a lost node have yet to be restored. Garage's own health ignores that.
func isRecovering(lost v1beta2.LostNode) bool { return lost.Step != v1beta2.RecoveryCompleted }

// restartsToDrain reports whether the only node that is down has just begun a drain, which restarts it.
func (c *Cluster) restartsToDrain(cluster v1beta2.GarageClusterStatus) bool {
	m := c.Member(cluster.StorageDrain.GarageNodeName)
	started := cluster.StorageDrain.StartedAt
	isRecent := started != nil && time.Since(started.Time) < wait.Startup
	isRemovingRole := cluster.StorageDrain.Step == string(drain.PhaseRemovingRole)
	if m == nil || !isRecent || !isRemovingRole {
		return false
	}
	down := ptr.Deref(cluster.Health.StorageNodes, 0) - ptr.Deref(cluster.Health.StorageNodesOK, 0)
	return down == 1 && !ptr.Deref(m.Object.(*v1beta1.GarageNode).Status.Connected, false)
}

func garageMember(cluster v1beta2.GarageClusterStatus, node *v1beta1.GarageNode) Member {
	ready := condition(node.Status.Conditions, v1beta1.ConditionReady)
	member := Member{
		Name:    node.Name,
		Object:  node,
		Ready:   ready.Status == metav1.ConditionTrue,
		Role:    v1beta2.TierStorage,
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
	member.UsedPercent = ptr.Deref(node.Status.DataPartition, v1beta1.Partition{}).UsedPercent
	member.Full = slices.ContainsFunc(cluster.Waits, func(w common.Wait) bool {
		return w.Reason == v1beta2.ReasonDiskFull && slices.Contains(w.Members, node.Name)
	})

	switch {
	case meta.IsStatusConditionTrue(node.Status.Conditions, v1beta1.ConditionDrainPrepared):
		member.Activity = Drained
		member.planned = true
	case cluster.StorageDrain.GarageNodeName == node.Name:
		member.Activity = Draining
		member.planned = true
	case meta.IsStatusConditionTrue(node.Status.Conditions, v1beta1.ConditionOutOfService):
		member.Activity = v1beta1.ConditionOutOfService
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
