package status

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/removal"
)

func describeNATS(ctx context.Context, reader client.Reader, object *unstructured.Unstructured, c *Cluster) error {
	cluster := &v1beta1.NatsCluster{}
	all, err := listPods(ctx, reader, c.Namespace, client.MatchingLabels{v1beta1.LabelCluster: c.Name})
	if err := cmp.Or(err, runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, cluster)); err != nil {
		return err
	}
	conditions := cluster.Status.Conditions
	c.Object, c.Endpoint = cluster, cluster.Status.Endpoints.Client
	created := creationTimes(ctx, reader, c)
	for _, server := range natsServers(cluster.Status) {
		member := natsMember(cluster.Status, server)
		member.setPod(podWithLabel(all, v1beta1.LabelServer, server.Name))
		member.markPlannedServer(cluster.Status)
		member.markNewServer(conditions, created[server.Name])
		member.markStartingServer(conditions)
		c.Members = append(c.Members, member)
	}
	c.setNATSHealth(conditions)
	c.notePending(cluster.Status.ObservedGeneration)
	c.addNATSOperation(cluster.Status)
	if deleting := condition(conditions, v1beta1.ConditionDeleting); deleting.Status == metav1.ConditionTrue {
		c.Operations = append(c.Operations, Operation{Name: deleting.Type, Message: deleting.Message, Blocked: true})
	}
	c.warnIf(conditions, metav1.ConditionTrue, v1beta1.ConditionStoragePressure, v1beta1.ConditionReplicasColocated,
		v1beta1.ConditionCARotation, v1beta1.ConditionSettingsIgnored)
	c.warnIf(conditions, metav1.ConditionFalse,
		v1beta1.ConditionGatewaysConnected, v1beta1.ConditionLeafnodesConnected, v1beta1.ConditionPodMonitorReady)
	return c.warnOfDeletedPVCs(ctx, reader, cluster.Status.Removals)
}

// natsServers adds the removed servers whose StatefulSet is gone, because Settled names them until their Pod is too.
func natsServers(cluster v1beta1.NatsClusterStatus) []v1beta1.ServerStatus {
	servers := slices.Clone(cluster.Servers)
	for _, entry := range cluster.Removals {
		listed := slices.ContainsFunc(servers, func(server v1beta1.ServerStatus) bool { return server.Name == entry.Name })
		if entry.Phase == v1beta1.RemovalDeleting && !listed {
			servers = append(servers, v1beta1.ServerStatus{Name: entry.Name})
		}
	}
	return servers
}

// setNATSHealth requires the members. Settled covers only Raft, so its good news is omitted while a member is missing.
func (c *Cluster) setNATSHealth(conditions []metav1.Condition) {
	settled := condition(conditions, v1beta1.ConditionSettled)
	c.Summary = settled.Message
	switch {
	case condition(conditions, v1beta1.ConditionReady).Reason == v1beta1.ReasonQuorumUnavailable:
		c.Health = Unavailable
	case settled.Status == metav1.ConditionTrue:
		c.Health = Healthy
	case settled.Status != metav1.ConditionFalse:
	case c.concernsOnlyPlanned(settled.Message):
		c.Health, c.Summary = Changing, "" // not Healthy, because Settled reports only the worst finding
	default:
		c.Health = Degraded
	}
	missing := slices.ContainsFunc(c.Members, func(m Member) bool { return !m.Ready && !m.planned })
	if settled.Status == metav1.ConditionTrue && (missing || c.Health == Unavailable) {
		c.Summary = ""
	}
}

// warnOfDeletedPVCs reports PVCs that disappear with their server's Pod. It skips them if RBAC denies access.
func (c *Cluster) warnOfDeletedPVCs(ctx context.Context, reader client.Reader, removals []v1beta1.RemovalStatus) error {
	var pvcs corev1.PersistentVolumeClaimList
	err := reader.List(ctx, &pvcs, client.InNamespace(c.Namespace), client.MatchingLabels{v1beta1.LabelCluster: c.Name})
	if err != nil && !apierrors.IsForbidden(err) {
		return err
	}
	for _, pvc := range pvcs.Items {
		server := pvc.Labels[v1beta1.LabelServer]
		if pvc.DeletionTimestamp != nil && c.Member(server) != nil && removal.Find(removals, server) == nil {
			c.Warnings = append(c.Warnings, fmt.Sprintf("PVC %s is being deleted, so the next Pod of %s starts with an "+
				"empty volume. Replicated streams are then copied from the other servers.", pvc.Name, server))
		}
	}
	return nil
}

func natsMember(cluster v1beta1.NatsClusterStatus, server v1beta1.ServerStatus) Member {
	member := Member{
		Name: server.Name, Ready: ptr.Deref(server.Ready, false), Version: server.Version, Problem: server.Message,
	}
	switch server.Name {
	case cluster.SpareServer:
		member.Role = "spare"
	case ptr.Deref(cluster.JetStream, v1beta1.JetStreamStatus{}).MetaLeader:
		member.Role = "meta leader"
	}
	rollout := ptr.Deref(cluster.Rollout, v1beta1.RolloutStatus{})
	switch entry := removal.Find(cluster.Removals, server.Name); {
	case entry != nil:
		member.Activity = string(entry.Phase)
	case rollout.Current == server.Name:
		member.Activity = restarting
	case slices.Contains(rollout.Pending, server.Name):
		member.Activity = restartPending
	}
	return member
}

// markPlannedServer marks a server that has not joined yet, or that is being replaced after its streams have moved.
func (m *Member) markPlannedServer(cluster v1beta1.NatsClusterStatus) {
	if m.cannotStart() {
		return
	}
	if entry := removal.Find(cluster.Removals, m.Name); entry != nil {
		m.planned = entry.Phase != v1beta1.RemovalRequested && entry.Phase != v1beta1.RemovalEvacuating &&
			!ptr.Deref(entry.AcceptDataLoss, false)
		return
	}
	unusedSpare := m.Name == cluster.SpareServer && removal.Active(cluster.Removals) == nil
	if (unusedSpare || m.Version == "" && !m.Ready) && !isOverdue(m.Pod) {
		m.planned, m.Activity = true, joining
	}
}

// cannotStart also uses what the operator knows, such as a missing Secret or a volume that does not mount.
func (m *Member) cannotStart() bool {
	return isStuck(m.Pod) || strings.Contains(m.Problem, "cannot be created") ||
		m.Pod != nil && !isFresh(m.Pod) && strings.Contains(m.Problem, " is not Ready: ")
}

// creationTimes returns when the StatefulSet of each server was created, or its PVC if that is older. It is empty if
// they cannot be read.
func creationTimes(ctx context.Context, reader client.Reader, c *Cluster) map[string]time.Time {
	sets, pvcs, created := &appsv1.StatefulSetList{}, &corev1.PersistentVolumeClaimList{}, map[string]time.Time{}
	options := []client.ListOption{client.InNamespace(c.Namespace), client.MatchingLabels{v1beta1.LabelCluster: c.Name}}
	if reader.List(ctx, sets, options...) != nil || reader.List(ctx, pvcs, options...) != nil {
		return nil
	}
	for _, set := range sets.Items {
		created[set.Name] = set.CreationTimestamp.Time
	}
	for _, pvc := range pvcs.Items {
		if server := pvc.Labels[v1beta1.LabelServer]; pvc.CreationTimestamp.Time.Before(created[server]) {
			created[server] = pvc.CreationTimestamp.Time
		}
	}
	return created
}

// firstPodDelay is the longest time between the creation of a server and that of its first Pod.
const firstPodDelay = 15 * time.Second

// markNewServer marks a new server that answers, but has not caught up. A server with a later Pod is not new: the
// cluster already depends on it.
func (m *Member) markNewServer(conditions []metav1.Condition, created time.Time) {
	settled := condition(conditions, v1beta1.ConditionSettled)
	if m.Activity != "" || settled.Status != metav1.ConditionFalse || !isStarting(m.Pod) ||
		m.Pod.CreationTimestamp.Sub(created) > firstPodDelay {
		return
	}
	behind := notCurrent.FindStringSubmatch(settled.Message)
	if onlyUnready.MatchString(m.Problem) || m.Ready && behind != nil &&
		slices.Contains(strings.Split(behind[1], ", "), m.Name) {
		m.planned, m.Activity = true, joining
	}
}

// onlyUnready matches the problem of a server that has no other problem than the readiness of its Pod.
var onlyUnready = regexp.MustCompile(`^Pod \S+ is not Ready$`)

// markStartingServer marks a server that has caught up, and whose new Pod only waits for its first readiness probe.
func (m *Member) markStartingServer(conditions []metav1.Condition) {
	if m.Activity == "" && onlyUnready.MatchString(m.Problem) && isStarting(m.Pod) &&
		condition(conditions, v1beta1.ConditionSettled).Status == metav1.ConditionTrue {
		m.planned, m.Activity = true, "Starting"
	}
}

// concernsOnlyPlanned reports whether the message names only members that are joining or leaving.
func (c *Cluster) concernsOnlyPlanned(message string) bool {
	return slices.ContainsFunc(symptoms, func(symptom *regexp.Regexp) bool {
		members := c.affected(symptom, message)
		return len(members) > 0 && !slices.ContainsFunc(members, func(name string) bool { return !c.Member(name).planned })
	})
}

// describeAnyPod matches advice that Next replaces with the command for the failed Pod.
var describeAnyPod = regexp.MustCompile(`Run kubectl\sdescribe pod -n \S+ and fix`)

// natsNeedsUser matches the advice of an operation that is not GateBlocked yet, but cannot continue by itself.
var natsNeedsUser = regexp.MustCompile(
	`The rollout then resumes|elects its first leader only after|Restore the offline servers`)

// natsCopiesStreams matches a removal that waits for new replicas to catch up. That can take hours, but is GateBlocked
// after ten minutes. A stream that is still "moving" by then may have no destination.
var natsCopiesStreams = regexp.MustCompile(
	`^\w+ \S+ \((?:Evacuating|Rejoining)\): waiting for Settled: [^;]* that is not current(?:\. |$)`)

// natsWait reports whether the operation needs the user, and whether it has waited long enough that it may.
func natsWait(progress metav1.Condition) (blocked, overdue bool) {
	switch {
	case progress.Status == metav1.ConditionFalse, natsNeedsUser.MatchString(progress.Message):
		return true, false
	case progress.Reason == v1beta1.ReasonGateBlocked:
		return !natsCopiesStreams.MatchString(progress.Message), true
	}
	// A removal that has not begun never becomes GateBlocked.
	return false, natsAwaitsRemoval.MatchString(progress.Message) && hasLasted(&progress.LastTransitionTime)
}

var natsAwaitsRemoval = regexp.MustCompile(`^before (?:removing|replacing) \S+: `)

func (c *Cluster) addNATSOperation(cluster v1beta1.NatsClusterStatus) {
	progress := condition(cluster.Conditions, v1beta1.ConditionProgressing)
	message, _, _ := strings.Cut(progress.Message, ". No action is needed:") // Next says so
	operation := Operation{Name: progress.Reason, Message: strings.Replace(message, " No action is needed.", "", 1)}
	operation.Message = describeAnyPod.ReplaceAllString(operation.Message, "Fix")
	switch progress.Reason {
	case "", v1beta1.ReasonUpToDate:
		return
	case v1beta1.ReasonRolloutPaused:
		operation.Blocked = true
		c.suggest("To resume, run:", `kubectl patch %s -n %s --type merge -p '{"spec":{"rollout":{"paused":false}}}'`,
			c.Ref(), c.Namespace)
	case v1beta1.ReasonUnsupportedSpec, v1beta1.ReasonScaleDownBlocked, v1beta1.ReasonLimitBelowUsage,
		v1beta1.ReasonGatewayWithoutTLS, v1beta1.ReasonEncryptionKeyChanged, v1beta1.ReasonAccountInUse,
		v1beta1.ReasonOwnMetaGroup, v1beta1.ReasonExpansionBlocked:
		operation.Blocked = true
		c.suggestEdit()
	default:
		operation.Blocked, operation.overdue = natsWait(progress)
	}
	if strings.HasSuffix(progress.Reason, "CertificateNotReady") {
		c.suggest("If this lasts, check the certificate's Secret and issuer. For the events, run:",
			"kubectl describe %s -n %s", c.Ref(), c.Namespace)
	}
	c.Operations = append(c.Operations, withNATSStep(operation, cluster))
}

// withNATSStep adds the step and the progress.
func withNATSStep(operation Operation, cluster v1beta1.NatsClusterStatus) Operation {
	spare := cluster.SpareServer + " is a temporary spare for a replacement"
	if rest, found := strings.CutSuffix(operation.Message, "; "+spare); found {
		operation.Step, operation.Message = spare, rest
	} else if active := removal.Active(cluster.Removals); active != nil {
		operation.Step = active.Name + " " + string(active.Phase)
	} else if rollout := cluster.Rollout; rollout != nil {
		operation.Step = rollout.Current
		operation.Done, operation.Total = len(rollout.Updated), len(rollout.Updated)+len(rollout.Pending)
		if rollout.Current != "" {
			operation.Total++
		}
	}
	return operation
}
