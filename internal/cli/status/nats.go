package status

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/risks"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/repair"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/storage"
)

const metaLeader = "meta leader"

// minFaultTolerant is the size of the smallest cluster whose replicated streams can do without one server.
const minFaultTolerant = 3

func describeNATS(ctx context.Context, reader client.Reader, object *unstructured.Unstructured, c *Cluster) error {
	cluster := &v1beta1.NatsCluster{}
	all, err := listPods(ctx, reader, c.Namespace, client.MatchingLabels{v1beta1.LabelCluster: c.Name})
	if err != nil {
		return err
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, cluster); err != nil {
		return err
	}

	conditions := cluster.Status.Conditions
	c.Object = cluster
	c.Endpoint = cluster.Status.Endpoints.Client
	c.Waits = cluster.Status.Waits
	c.Colocated = condition(conditions, v1beta1.ConditionReplicasColocated).Message
	c.takeover = lists.Find(c.Waits, func(w common.Wait) bool { return w.Reason == v1beta1.ReasonTakingOver })
	c.setRecovery(cluster.Spec.AutomaticRecovery.AutomaticRecoverySpec, cluster.Status.AutomaticRecovery)
	if cluster.Spec.JetStream != nil {
		c.setVerification(cluster.Spec.Verification.VerificationSpec, cluster.Status.Verification,
			v1beta1.DefaultVerificationInterval)
		c.Verification.Effect = "The operator checks all servers at the same time, which adds load to their disks."
	}

	for _, server := range natsServers(cluster.Status) {
		member := natsMember(cluster.Status, server)
		member.setPod(podWithLabel(all, v1beta1.LabelServer, server.Name))
		member.markPlannedServer(cluster.Status, server)
		c.Members = append(c.Members, member)
	}

	c.setStreams(cluster.Status)
	c.setNATSHealth(conditions, natsServers(cluster.Status))
	c.setNATSService(cluster)
	c.noteLostReplicas(cluster.Status.Removals)
	c.setDamage(cluster)
	c.setNATSRoom()
	c.noteLinks(conditions)
	c.countUnreplicated(cluster)
	c.forgetLeaders()
	c.notePending(cluster.Status.ObservedGeneration)
	c.Network = condition(conditions, v1beta1.ConditionAccessRestricted).Message
	c.warnOfPressure(condition(conditions, v1beta1.ConditionStoragePressure))
	c.warnIf(conditions, metav1.ConditionTrue,
		v1beta1.ConditionReplicasColocated, v1beta1.ConditionSettingsIgnored, v1beta1.ConditionEphemeralStorage)
	c.warnIf(conditions, metav1.ConditionFalse,
		v1beta1.ConditionGatewaysConnected, v1beta1.ConditionLeafnodesConnected, v1beta1.ConditionMonitoringReady)
	c.Warnings = append(c.Warnings, risks.OfServers(cluster)...)
	return c.warnOfDeletedPVCs(ctx, reader, cluster.Status.Removals)
}

// natsServers returns the servers in the status, and the removed ones whose StatefulSet is gone. Settled names those
// until their Pod is gone too.
func natsServers(cluster v1beta1.NatsClusterStatus) []v1beta1.ServerStatus {
	servers := slices.Clone(cluster.Servers)
	for _, entry := range cluster.Removals {
		listed := slices.ContainsFunc(servers, func(server v1beta1.ServerStatus) bool { return server.Name == entry.Name })
		if entry.Phase == v1beta1.RemovalDeleting && !listed {
			servers = append(servers, v1beta1.ServerStatus{Name: entry.Name, Unsettled: new(true)})
		}
	}
	return servers
}

// setNATSHealth sets the health and the summary. c.Members must be complete. Settled covers only Raft, so the
// message of a true Settled condition is omitted while a member is missing.
func (c *Cluster) setNATSHealth(conditions []metav1.Condition, servers []v1beta1.ServerStatus) {
	settled := condition(conditions, v1beta1.ConditionSettled)
	c.Summary = settled.Message
	switch {
	case condition(conditions, v1beta1.ConditionReady).Reason == v1beta1.ReasonQuorumUnavailable:
		c.Health = Unavailable
	case condition(conditions, v1beta1.ConditionReady).Reason == v1beta1.ReasonObservationFailed:
		c.Health = Unknown
	case c.waitAt(observe.GateQuorum) != nil:
		c.Health = Degraded
	case settled.Status == metav1.ConditionTrue:
		c.Health = Healthy
	case settled.Status != metav1.ConditionFalse:
		// The condition is missing or Unknown, so the health stays Unknown.
	case c.concernsOnlyPlanned(servers):
		c.Health = Changing // not Healthy, because Settled reports only the worst finding
		c.Summary = ""
	default:
		c.Health = Degraded
	}

	missing := slices.ContainsFunc(c.Members, func(m Member) bool { return !m.Ready && !m.planned })
	if settled.Status == metav1.ConditionTrue && (missing || c.Health == Unavailable) {
		c.Summary = ""
	}
	if c.repeatsAWait(settled, servers) {
		c.Summary = ""
	}
}

// setNATSService says whether clients can work, and replaces the message of a true Settled condition with plain words.
// In a supercluster, that message also covers the other members, and stays.
func (c *Cluster) setNATSService(cluster *v1beta1.NatsCluster) {
	settled := condition(cluster.Status.Conditions, v1beta1.ConditionSettled)
	isSettled := settled.Status == metav1.ConditionTrue
	hasMetaLeader := ptr.Deref(cluster.Status.JetStream, v1beta1.JetStreamStatus{}).MetaLeader != ""
	canFail := settled.Reason == v1beta1.ReasonGroupsLeaderless || settled.Reason == v1beta1.ReasonWriteFailed
	data := allCurrent
	if cluster.Spec.Replicas == 1 {
		data = oneReplica
	}

	switch {
	case c.Health == Unavailable:
		c.service = clientsFail
	case cluster.Spec.JetStream == nil && !hasMetaLeader:
		c.service = "clients can connect"
		data = ""
	case slices.ContainsFunc(c.Streams, func(s Stream) bool { return s.Unavailable }):
		c.service = "some streams are unavailable"
	case isSettled || (hasMetaLeader && !canFail):
		c.service = clientsWork
	}
	if isSettled && c.Summary != "" && cluster.Spec.Gateway == nil {
		c.Summary = data
	}
}

// noteLinks says in the headline that messages do not reach another cluster. A restart of the cluster's own servers
// explains a missing connection.
func (c *Cluster) noteLinks(conditions []metav1.Condition) {
	var down []string
	if meta.IsStatusConditionFalse(conditions, v1beta1.ConditionLeafnodesConnected) {
		down = append(down, "a hub")
	}
	if meta.IsStatusConditionFalse(conditions, v1beta1.ConditionGatewaysConnected) {
		down = append(down, "another member of the supercluster")
	}

	isRestarting := c.Health == Changing || slices.ContainsFunc(c.Members, func(m Member) bool { return m.planned })
	if len(down) > 0 && !isRestarting {
		c.disconnected = "not connected to " + strings.Join(down, " and ")
	}
}

// setNATSRoom says which writes the full servers refuse. The leader of a replicated stream steps down when it is full.
func (c *Cluster) setNATSRoom() {
	full := c.fullMembers()
	if len(full) == 0 {
		return
	}

	writes := "writes"
	if c.waitAt(storage.GateMemory) != nil {
		writes = "writes to memory streams"
	}
	c.room = writes + " are refused by " + msgfmt.Names(full)

	othersServe := len(c.Members) >= minFaultTolerant && !slices.ContainsFunc(c.Members, Member.isDown)
	if len(full) == 1 && othersServe && c.service == clientsWork {
		c.room += ", but replicated streams continue on the other servers"
	}
}

// countUnreplicated counts the streams that the loss of one server would lose, although the cluster has several.
func (c *Cluster) countUnreplicated(cluster *v1beta1.NatsCluster) {
	servers := cluster.Status.Servers
	streams := lists.Unique(lists.FlatMap(servers, func(s v1beta1.ServerStatus) []string { return s.UnreplicatedStreams }))
	mayHaveMore := func(s v1beta1.ServerStatus) bool { return observe.MayBeCut(s.UnreplicatedStreams) }
	switch {
	case cluster.Spec.Replicas == 1 || len(streams) == 0:
	case len(streams) == 1:
		c.unreplicated = "1 stream has only one replica"
	case slices.ContainsFunc(servers, mayHaveMore):
		c.unreplicated = fmt.Sprintf("at least %d streams have only one replica", len(streams))
	default:
		c.unreplicated = fmt.Sprintf("%d streams have only one replica", len(streams))
	}
}

// forgetLeaders hides the leaders of a cluster without a quorum, which the status can have from before the outage.
func (c *Cluster) forgetLeaders() {
	if c.Health != Unavailable {
		return
	}

	for i := range c.Streams {
		c.Streams[i].Leader = ""
	}
	if leader := lists.Find(c.Members, func(m Member) bool { return m.Role == metaLeader }); leader != nil {
		leader.Role = ""
	}
}

// noteLostReplicas keeps a cluster Degraded until a lost server's successor has its replicas. Settled ignores that,
// because the groups have dropped the lost member.
func (c *Cluster) noteLostReplicas(removals []v1beta1.RemovalStatus) {
	lost := lists.Find(removals, func(entry v1beta1.RemovalStatus) bool {
		return ptr.Deref(entry.AcceptServerLoss, false)
	})
	if lost != nil && (c.Health == Healthy || c.Health == Changing) {
		c.Health = Degraded
		c.Summary = "the replicas that " + lost.Name + " lost are not restored yet"
	}
}

// repeatsAWait reports whether a false Settled condition says nothing that the waits do not: either one of them quotes
// it, or it is only about servers that are away or behind, and they name each of those.
func (c *Cluster) repeatsAWait(settled metav1.Condition, servers []v1beta1.ServerStatus) bool {
	if settled.Status != metav1.ConditionFalse {
		return false
	}

	reasons := []string{v1beta1.ReasonServersSilent, v1beta1.ReasonMembersOffline, v1beta1.ReasonGroupsCatchingUp}
	unsettled := lists.Filter(servers, isUnsettled)
	isNamed := func(server v1beta1.ServerStatus) bool { return namesMember(c.Waits, server.Name) }
	isAboutNamed := slices.Contains(reasons, settled.Reason) && len(unsettled) > 0 && lists.All(unsettled, isNamed)
	return isAboutNamed || mentions(operationsOf(c.Waits), settled.Message)
}

func isUnsettled(server v1beta1.ServerStatus) bool { return ptr.Deref(server.Unsettled, false) }

// warnOfDeletedPVCs reports PVCs that disappear with their server's Pod. It skips them if RBAC denies access.
func (c *Cluster) warnOfDeletedPVCs(ctx context.Context, reader client.Reader, removals []v1beta1.RemovalStatus) error {
	var pvcs corev1.PersistentVolumeClaimList
	err := reader.List(ctx, &pvcs, client.InNamespace(c.Namespace), client.MatchingLabels{v1beta1.LabelCluster: c.Name})
	if err != nil && !apierrors.IsForbidden(err) {
		return err
	}

	for _, pvc := range pvcs.Items {
		server := pvc.Labels[v1beta1.LabelServer]
		if pvc.DeletionTimestamp != nil && c.Member(server) != nil && observe.FindRemoval(removals, server) == nil {
			c.Warnings = append(c.Warnings, fmt.Sprintf("PVC %s is being deleted, so the next Pod of %s starts with an "+
				"empty volume. Replicated streams are then copied from the other servers.", pvc.Name, server))
		}
	}
	return nil
}

func natsMember(cluster v1beta1.NatsClusterStatus, server v1beta1.ServerStatus) Member {
	member := Member{
		Name:    server.Name,
		Ready:   ptr.Deref(server.Ready, false),
		Version: server.Version,
		Problem: server.Message,
		Zone:    server.Zone,
		Full:    ptr.Deref(server.Storage.Full, false),
	}
	if server.Storage.LimitBytes > 0 {
		member.UsedPercent = new(server.Storage.UsedPercent)
		member.LimitBytes = server.Storage.LimitBytes
	}

	switch server.Name {
	case cluster.SpareServer:
		member.Role = "spare"
	case ptr.Deref(cluster.JetStream, v1beta1.JetStreamStatus{}).MetaLeader:
		member.Role = metaLeader
	}

	rollout := ptr.Deref(cluster.Rollout, v1beta1.RolloutStatus{})
	entry := observe.FindRemoval(cluster.Removals, server.Name)
	copies := lists.Filter(wait.Of(cluster.Waits, wait.Health), isLongWork)
	switch {
	case entry != nil:
		member.Activity = string(entry.Phase)
	case rollout.Current == server.Name:
		member.Activity = restarting
	case cluster.Repair != nil && namesMember(wait.Of(cluster.Waits, repair.Operation), server.Name):
		member.Activity = repairing
	case !member.Ready && namesMember(copies, server.Name):
		member.Activity = catchingUp
	case slices.Contains(rollout.Pending, server.Name):
		member.Activity = restartPending
	}
	return member
}

// markPlannedServer marks a server that has not joined yet, or that is being replaced after its streams have moved.
func (m *Member) markPlannedServer(cluster v1beta1.NatsClusterStatus, server v1beta1.ServerStatus) {
	if isStuck(m.Pod) {
		return
	}

	entry := observe.FindRemoval(cluster.Removals, m.Name)
	switch {
	case entry != nil:
		isPastEvacuation := entry.Phase != v1beta1.RemovalRequested && entry.Phase != v1beta1.RemovalEvacuating
		m.planned = isPastEvacuation && !ptr.Deref(entry.AcceptServerLoss, false)
	case ptr.Deref(server.Joining, false):
		m.planned = true
		m.Activity = joining
	}
}

// concernsOnlyPlanned reports whether only servers that are joining or leaving keep the cluster from being settled.
func (c *Cluster) concernsOnlyPlanned(servers []v1beta1.ServerStatus) bool {
	unsettled := lists.Filter(servers, isUnsettled)
	isPlanned := func(server v1beta1.ServerStatus) bool { return c.Member(server.Name).planned }
	return len(unsettled) > 0 && lists.All(unsettled, isPlanned)
}
