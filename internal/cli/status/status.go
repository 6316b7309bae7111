// Package status summarizes clusters from their Kubernetes objects. That needs only read access, and works while
// the servers are down. Only the access lists and the numbers of a single resource come from the servers.
package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	natscontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// Health is a one-word summary of a cluster.
type Health string

// Values of Health. Unknown means that the status is missing or may be out of date. Changing means that the only
// members that are not ready are joining or leaving as planned, and Starting that all of them are new. Full means that
// a member has no room for writes.
const (
	Healthy     Health = "Healthy"
	Starting    Health = "Starting"
	Changing    Health = "Changing"
	Degraded    Health = "Degraded"
	Full        Health = "Full"
	Unavailable Health = "Unavailable"
	Retired     Health = "Retired"
	Unknown     Health = "Unknown"
)

// A Report is the output of the status command.
type Report struct {
	Clusters  []Cluster   `json:"clusters"`
	Resources []Resources `json:"resources,omitempty"`
	// Objects has the resources that were asked for by name.
	Objects   []Object   `json:"objects,omitempty"`
	Schedules []Schedule `json:"schedules,omitempty"`
	// Transfers are the backups and restores that have not ended.
	Transfers []Transfer `json:"transfers,omitempty"`
	// Denied lists the kinds that the user may not read.
	Denied []string `json:"denied,omitempty"`
	// OnlyNamespace is set if the user has asked for all namespaces, and may read only this one.
	OnlyNamespace string `json:"onlyNamespace,omitempty"`

	// isAboutClusters is true if the user has named a cluster. A failing application then needs nothing from them.
	isAboutClusters bool
}

// A Cluster is the summary of a GarageCluster, NatsCluster or CephCluster.
type Cluster struct {
	Kind      string   `json:"kind"`
	Namespace string   `json:"namespace"`
	Name      string   `json:"name"`
	Health    Health   `json:"health"`
	Summary   string   `json:"summary"`
	Endpoint  string   `json:"endpoint,omitempty"`
	Members   []Member `json:"members"`
	// Streams has those with a problem, and then the largest. StreamCount counts all.
	Streams     []Stream `json:"streams,omitempty"`
	StreamCount int      `json:"streamCount,omitempty"`
	// Backup describes the last verified backup, or says that there is none.
	Backup Backup `json:"backup,omitzero"`
	// Waits are those of the operator. Operations groups them.
	Waits      common.Waits `json:"waits,omitempty"`
	Operations []Operation  `json:"operations,omitempty"`
	Warnings   []string     `json:"warnings,omitempty"`
	// Network describes what the NetworkPolicy of a NatsCluster means for its clients. It is only informational.
	Network string `json:"network,omitempty"`
	// Progress describes the data that has yet to move.
	Progress string `json:"progress,omitempty"`
	// Verification is nil if the cluster stores no data that its operator verifies.
	Verification *Verification `json:"verification,omitempty"`
	// Recovery is zero if the cluster has never used automatic recovery.
	Recovery Recovery `json:"automaticRecovery,omitzero"`
	// Next is the advice that belongs to no cause. Operations has the remedies.
	Next []common.Remedy `json:"next,omitempty"`
	// Help is the address of the page that helps, if the user must act.
	Help string `json:"help,omitempty"`

	Object client.Object `json:"-"`
	// Colocated describes the Nodes that can have several replicas of the same data.
	Colocated string `json:"-"`

	// service says what clients could do at the operator's last observation, or is "" if that is not known.
	service string
	// room says which writes fail because members are full, and unreplicated counts the streams with one replica in a
	// cluster of several servers. Either can be "".
	room, unreplicated string
	// disconnected names the other clusters that messages do not reach. Like finding, it changes only the wording.
	disconnected string
	// finding describes a replica that lacks data. It changes the wording, but neither an exit code nor a decision.
	finding string
	// withoutFinding is the health that the finding has replaced, or "".
	withoutFinding Health
	// damage is the damagedStreams of a NatsCluster.
	damage []natscluster.DamagedStream
	// takeover is the wait for an unfinished takeover, during which Pods are pending on purpose. It can be nil.
	takeover *common.Wait
	// healthDetails explains Degraded if the conditions do not. Its command has only the arguments of kubectl.
	healthDetails common.Remedy
	// outdated is true if the status does not describe the current state.
	outdated bool
}

// Ref returns the cluster's name as a command-line argument.
func (c *Cluster) Ref() string { return strings.ToLower(c.Kind) + "/" + c.Name }

// Operational returns the health without regard to findings that block nothing.
func (c *Cluster) Operational() Health { return cmp.Or(c.withoutFinding, c.Health) }

// Idle reports whether the cluster is operationally healthy and no operation is running.
func (c *Cluster) Idle() bool { return c.Operational() == Healthy && len(c.Operations) == 0 }

// IdleSince is like Idle, but ignores the waits for the user that the earlier state already had, and the members
// that cannot restart on their Node. Those are moved one at a time, and each move reveals the next.
func (c *Cluster) IdleSince(earlier *Cluster) bool {
	isUnschedulable := func(w common.Wait) bool {
		return w.Gate == scheduling.GateFits.Name || w.Gate == scheduling.GateNode.Name
	}
	isNew := func(w common.Wait) bool {
		return !isUnschedulable(w) && !slices.ContainsFunc(wait.Of(earlier.Waits, w.Operation), func(old common.Wait) bool {
			return w.NeedsUser && old.Gate == w.Gate && old.Step == w.Step && slices.Equal(old.Members, w.Members)
		})
	}

	isDown := func(m Member) bool { return !m.Ready }
	isKnown := c.Health == Healthy || c.Health == Degraded || c.Health == Full
	standsStill := c.Blocked() || slices.ContainsFunc(c.Waits, isUnschedulable)
	asBefore := standsStill && !slices.ContainsFunc(c.Waits, isNew) && !slices.ContainsFunc(c.Members, isDown)
	hasOnlyOldProblems := isKnown && asBefore && !c.outdated
	return c.Idle() || hasOnlyOldProblems
}

// waitAt returns the first wait at the gate, or nil.
func (c *Cluster) waitAt(gate wait.Gate) *common.Wait {
	return lists.Find(c.Waits, func(w common.Wait) bool { return w.Gate == gate.Name })
}

// Blocked reports whether an operation needs the user.
func (c *Cluster) Blocked() bool { return wait.NeedsUser(c.Waits) }

// Member returns the named member, or nil.
func (c *Cluster) Member(name string) *Member {
	return lists.Find(c.Members, func(m Member) bool { return m.Name == name })
}

// A Member is a NATS server, Garage node or Ceph OSD.
type Member struct {
	Name  string `json:"name"`
	Ready bool   `json:"ready"`
	// Activity is the member's part in an operation.
	Activity string `json:"activity,omitempty"`
	Role     string `json:"role,omitempty"`
	Version  string `json:"version,omitempty"`
	Zone     string `json:"zone,omitempty"`
	Capacity string `json:"capacity,omitempty"`
	Node     string `json:"node,omitempty"`
	// UsedPercent is the share of its disk that is in use, or nil. For NATS, it is that of LimitBytes.
	UsedPercent *int32 `json:"usedPercent,omitempty"`
	LimitBytes  int64  `json:"limitBytes,omitempty"`
	// Full is true if the member has no room for writes.
	Full bool `json:"full,omitempty"`
	// Backlog is what a Garage node may lack, and Scrubbed is the age of its last scrub.
	Backlog  string `json:"backlog,omitempty"`
	Scrubbed string `json:"scrubbed,omitempty"`
	// Snapshot is the age of its last scheduled metadata snapshot.
	Snapshot string `json:"snapshot,omitempty"`
	// Problem explains why the member is not ready.
	Problem string `json:"problem,omitempty"`

	// Object is the GarageNode or the OSD's Deployment. Either field can be nil.
	Object client.Object `json:"-"`
	Pod    *corev1.Pod   `json:"-"`

	// planned is true if the member is joining or has handed over its data, so that the cluster does not depend on it.
	planned bool
	// mayFail is true if its activity accounts even for a Pod that cannot start.
	mayFail bool
}

type system struct {
	kind     schema.GroupVersionKind
	operator string
	describe func(context.Context, client.Reader, *unstructured.Unstructured, *Cluster) error
	// reword, if set, edits the messages of the finished summary.
	reword func(context.Context, client.Reader, *Cluster)
}

var systems = []system{
	{
		kind:     v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster),
		operator: garagecontroller.Owner,
		describe: describeGarage,
	},
	{
		kind:     natscluster.GroupVersion.WithKind(natscluster.KindNatsCluster),
		operator: natscontroller.Owner,
		describe: describeNATS,
		reword:   nameClusterAccounts,
	},
	{kind: rookapi.ClusterKind, describe: describeCeph}, // Rook reports its health
}

// SplitRef splits [TYPE/]NAME, and returns the type in lower case and without a plural or API group.
func SplitRef(ref string) (kind, name string) {
	kind, name, typed := strings.Cut(ref, "/")
	if !typed {
		return "", ref
	}
	kind, _, _ = strings.Cut(strings.ToLower(kind), ".")
	if slices.Contains([]string{"garage", "nats", "ceph"}, kind) {
		return kind + "cluster", name
	}
	return strings.TrimSuffix(kind, "s"), name
}

// Read summarizes the clusters that match ref, which is [TYPE/]NAME or "" for all. It skips a system that is not
// installed or not readable, unless that leaves nothing to report.
func Read(ctx context.Context, s *kube.Session, ref string) (Report, error) {
	kind, name := SplitRef(ref)
	report := Report{Clusters: []Cluster{}}
	installed := false
	var denied, missing error
	for _, system := range systemsOf(kind) {
		clusters, err := system.read(ctx, s, name)
		switch {
		case meta.IsNoMatchError(err):
			missing = cmp.Or(missing, err)
		case apierrors.IsForbidden(err):
			denied = cmp.Or(denied, err)
			report.Denied = append(report.Denied, system.kind.Kind)
		case err != nil:
			return report, err
		default:
			report.Clusters = append(report.Clusters, clusters...)
			installed = true
		}
	}

	switch {
	case len(report.Clusters) > 0:
		return report, nil
	case denied != nil:
		return report, denied
	case !installed && missing != nil:
		return report, missing
	case !installed:
		return report, fmt.Errorf("unknown type %q: a cluster is a garagecluster, natscluster or cephcluster", kind)
	case name != "":
		return report, fmt.Errorf("cluster %q not found in %s", ref, Scope(s.Namespace))
	}
	return report, nil
}

// Scope describes a namespace selection.
func Scope(namespace string) string {
	if namespace == "" {
		return "any namespace"
	}
	return "namespace " + namespace
}

// Resolve accepts a cluster as [TYPE/]NAME, or one of its members as [CLUSTER/]MEMBER. It returns the reference of the
// cluster, and the member's name or "". It returns ref unchanged if that names neither.
func Resolve(ctx context.Context, s *kube.Session, ref string) (cluster, member string) {
	if _, err := Read(ctx, s, ref); err == nil {
		return ref, ""
	}
	if c, m, err := FindMember(ctx, s, ref); err == nil {
		return c.Ref(), m.Name
	}
	return ref, ""
}

// FindMember looks up [CLUSTER/]MEMBER.
func FindMember(ctx context.Context, s *kube.Session, ref string) (*Cluster, *Member, error) {
	cluster, name := path.Split(strings.TrimPrefix(ref, "garagenode/"))
	report, err := Read(ctx, s, strings.TrimSuffix(cluster, "/"))
	if err != nil {
		return nil, nil, err
	}

	found := slices.DeleteFunc(report.Clusters, func(c Cluster) bool { return c.Member(name) == nil })
	switch {
	case len(found) == 0:
		return nil, nil, fmt.Errorf("member %q not found; to list the members, run: kubectl holdfast status -n %s",
			name, s.Namespace)
	case len(found) > 1:
		return nil, nil, fmt.Errorf("%q is ambiguous: use %s/%[1]s or %[3]s/%[1]s", name, found[0].Ref(), found[1].Ref())
	}
	return &found[0], found[0].Member(name), nil
}

// One returns the only cluster that matches ref.
func One(ctx context.Context, s *kube.Session, ref string) (*Cluster, error) {
	if _, name := SplitRef(ref); name == "" {
		return nil, errors.New("the cluster name is empty")
	}
	report, err := Read(ctx, s, ref)
	if err != nil {
		return nil, err
	}
	if found := report.Clusters; len(found) > 1 {
		return nil, fmt.Errorf("%q is ambiguous: use %s or %s", ref, found[0].Ref(), found[1].Ref())
	}
	return &report.Clusters[0], nil
}

func systemsOf(kind string) []system {
	return slices.DeleteFunc(slices.Clone(systems), func(s system) bool {
		return kind != "" && !strings.EqualFold(s.kind.Kind, kind)
	})
}

func (sys system) read(ctx context.Context, s *kube.Session, name string) ([]Cluster, error) {
	objects, err := kube.List(ctx, s, sys.kind, client.InNamespace(s.Namespace))
	if err != nil {
		return nil, err
	}
	if len(objects) == 0 {
		return nil, nil
	}

	operators, _ := s.Operators(ctx) // optional, because most users cannot read the operators' namespace
	var clusters []Cluster
	for _, object := range objects {
		if name != "" && object.GetName() != name {
			continue
		}

		c := Cluster{
			Kind:      sys.kind.Kind,
			Namespace: object.GetNamespace(),
			Name:      object.GetName(),
			Object:    &object,
			Health:    Unknown,
			Members:   []Member{},
		}

		if err := sys.describe(ctx, s, &object, &c); err != nil {
			return nil, err
		}
		if err := c.warnOfSecondBudget(ctx, s); err != nil {
			return nil, err
		}
		if operator, found := kube.FindOperator(operators, sys.operator, c.Namespace); found && !operator.Available {
			c.Health = Unknown
			c.outdated = true
			c.Warnings = append(c.Warnings, operator.Name+" is not running, so this status may be out of date.")
			c.Next = append(c.Next, common.Remedy{
				Description: "Nothing continues until the operator runs. To check its Pod, run",
				Command:     []string{"kubectl", "get", "pods", "-n", operator.Namespace},
			})
		}

		c.finish()
		if sys.reword != nil {
			sys.reword(ctx, s, &c)
		}
		c.shortenStreamNames()
		clusters = append(clusters, c)
	}
	return clusters, nil
}

// finish adds what all systems have in common.
func (c *Cluster) finish() {
	slices.SortFunc(c.Members, func(a, b Member) int {
		return cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name)) // 2 before 10
	})
	c.Operations = append(c.Operations, c.asRequests(operationsOf(c.Waits))...)
	if !c.outdated && slices.ContainsFunc(c.Waits, isAbandoned) {
		c.Health = Unknown
		c.outdated = true
		c.Warnings = append(c.Warnings, "The operator has stopped updating this status. Check that it is running.")
	}
	c.nameLayoutChange()
	c.setHeadline()
	c.advise()
	c.Help = c.helpPage()
}

// notePending reports a spec change that the status does not describe yet.
func (c *Cluster) notePending(observedGeneration int64) {
	if observedGeneration < c.Object.GetGeneration() {
		c.outdated = true
		c.Operations = append(c.Operations,
			Operation{Name: "Pending", Causes: []string{"The operator has not processed the latest spec."}})
	}
}

// warnIf adds the messages of the conditions that have the status.
func (c *Cluster) warnIf(conditions []metav1.Condition, status metav1.ConditionStatus, kinds ...string) {
	for _, kind := range kinds {
		if found := condition(conditions, kind); found.Status == status {
			c.Warnings = append(c.Warnings, found.Message)
		}
	}
}

// warnOfPressure adds the message of a StoragePressure condition, unless a wait has the same reason.
func (c *Cluster) warnOfPressure(pressure metav1.Condition) {
	isStated := slices.ContainsFunc(c.Waits, func(w common.Wait) bool { return w.Reason == pressure.Reason })
	if pressure.Status == metav1.ConditionTrue && !isStated {
		c.Warnings = append(c.Warnings, pressure.Message)
	}
}

// setPod records the member's Pod, whose readiness is more recent than the operator's status.
func (m *Member) setPod(pod *corev1.Pod) {
	m.Pod = pod
	m.Node = pods.NodeName(pod)
	switch {
	case pod == nil:
		m.Ready = false
		m.Problem = cmp.Or(m.Problem, "the Pod does not exist")
	case pod.DeletionTimestamp != nil || !pods.Ready(pod):
		m.Ready = false
		m.Problem = cmp.Or(m.Problem, msgfmt.Because("the Pod is not ready", pods.NotReadyReason(pod)))
	}
}

func condition(conditions []metav1.Condition, kind string) metav1.Condition {
	return ptr.Deref(meta.FindStatusCondition(conditions, kind), metav1.Condition{})
}

func listPods(
	ctx context.Context, reader client.Reader, namespace string, labels client.MatchingLabels,
) ([]corev1.Pod, error) {
	var list corev1.PodList
	err := reader.List(ctx, &list, client.InNamespace(namespace), labels)
	return list.Items, err
}

// podWithLabel returns the newest server Pod with the label, or nil. It ignores short-lived Pods.
func podWithLabel(all []corev1.Pod, label, value string) (found *corev1.Pod) {
	for i, pod := range all {
		isServer := pod.Labels[label] == value && pod.Spec.RestartPolicy == corev1.RestartPolicyAlways
		isNewest := found == nil || found.CreationTimestamp.Before(&pod.CreationTimestamp)
		if isServer && isNewest {
			found = &all[i]
		}
	}
	return found
}
