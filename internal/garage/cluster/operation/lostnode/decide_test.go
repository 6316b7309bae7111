package lostnode

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func id(i int) adminapi.NodeID { return adminapi.NodeID(strings.Repeat(fmt.Sprintf("a%d", i), 32)) }

// healthy returns three healthy nodes, n0 to n2. The changes below apply to n2 unless they name another node.
func healthy() *Input {
	in := &Input{Now: now, Layout: layout.Plan{Version: 1}, Snapshot: observe.Snapshot{
		Cluster:   &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "g"}},
		Processes: observe.Processes{},
	}}
	volume := v1beta1.NodeVolume{NodeVolumeShape: v1beta1.NodeVolumeShape{Size: new(resource.MustParse("1Gi"))}}

	for i := range 3 {
		name := fmt.Sprint("n", i)
		node := observe.Node{
			GarageNode: &v1beta1.GarageNode{
				ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: map[string]string{}},
				Spec:       v1beta1.GarageNodeSpec{Storage: &v1beta1.NodeStorage{Metadata: volume, Data: &volume}},
				Status:     v1beta1.GarageNodeStatus{NodeID: string(id(i)), EverInLayout: new(true)},
			},
			Workload: statefulset.Workload{}, Pod: &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name + "-0"}},
		}

		for _, pvc := range render.ManagedPVCNames(node.GarageNode) {
			node.PVCs = append(node.PVCs, corev1.PersistentVolumeClaim{
				ObjectMeta: metav1.ObjectMeta{
					Name: pvc, UID: types.UID("uid-" + pvc), Finalizers: []string{v1beta2.FinalizerClaim},
				},
			})
		}

		process := observe.Process{ID: id(i), Layout: adminapi.Layout{Version: 1}}
		for peer := range 3 {
			process.Layout.Roles = append(process.Layout.Roles, adminapi.NodeRole{ID: id(peer)})
			process.Status.Nodes = append(process.Status.Nodes, adminapi.NodeStatus{ID: id(peer), Up: true})
		}
		in.Nodes = append(in.Nodes, node)
		in.Processes[name] = fact.Known(process)
	}
	return in
}

type change = func(*Input)

func all(changes ...change) change {
	return func(in *Input) {
		for _, apply := range changes {
			apply(in)
		}
	}
}

func views(edit func(*observe.Process)) change {
	return func(in *Input) {
		for name, response := range in.Processes {
			if process, known := response.Get(); known {
				edit(&process)
				in.Processes[name] = fact.Known(process)
			}
		}
	}
}

func annotated(i int, key, value string) change {
	return func(in *Input) { in.Nodes[i].GarageNode.Annotations[key] = value }
}

func silent(name string) change { return func(in *Input) { delete(in.Processes, name) } }

func unseenFor(seconds uint64) change {
	return views(func(p *observe.Process) {
		p.Status.Nodes[2] = adminapi.NodeStatus{ID: id(2), LastSeenSecondsAgo: fact.Known(seconds)}
	})
}

func runsAs(i int) change {
	return func(in *Input) { in.Processes["n2"] = fact.Known(observe.Process{ID: id(i)}) }
}

func deletedPVC(volume string) change {
	return func(in *Input) {
		in.Nodes[2].PVC(render.PVCName(volume, "n2")).DeletionTimestamp = &metav1.Time{}
	}
}

func crashed(message string) change {
	return all(down, func(in *Input) {
		in.Nodes[2].Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
			Name:  render.ContainerGarage,
			State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: message}},
		}}
	})
}

func recorded(i int, phase v1beta2.RecoveryPhase) change {
	return func(in *Input) {
		in.Cluster.Status.LostNodes = append(in.Cluster.Status.LostNodes,
			v1beta2.LostNode{NodeID: string(id(i)), GarageNodeName: fmt.Sprint("n", i), Step: phase})
	}
}

func factor(n int32) change { return func(in *Input) { in.Cluster.Spec.Replication.Factor = n } }

var (
	down         = all(silent("n2"), unseenFor(1))
	acknowledged = all(annotated(2, v1beta2.AnnotationDrain, "true"),
		annotated(2, v1beta2.AnnotationAcknowledgeLostSource, string(id(2))))
	refused  = annotated(2, v1beta2.AnnotationLostSourceRefused, "true")
	lostData = annotated(2, v1beta2.AnnotationAcceptDataVolumeLoss, string(id(2)))
	release  = all(lostData, deletedPVC("data"))
	removal  = annotated(2, v1beta2.AnnotationRemoveLostRole, string(id(2)))
	accepted = all(down, recorded(2, v1beta2.RecoveryFencing))
	stopped  = func(in *Input) {
		in.Nodes[2].Workload = nil
		in.Nodes[2].Pod = nil
	}
	fenced  = all(accepted, stopped)
	noRole  = views(func(p *observe.Process) { p.Layout.Roles = p.Layout.Roles[:2] })
	tracked = views(func(p *observe.Process) { p.History.Trackers = map[adminapi.NodeID]adminapi.Tracker{id(2): {}} })
	copying = func(in *Input) { in.Rebuild = fact.Known(verify.GateRepairs.Closed("x")) }
	rebuilt = func(in *Input) { in.Rebuild = fact.Known(wait.Wait{}) }
	deleted = func(in *Input) { in.Nodes = in.Nodes[:2] }
)

// A decideCase has a pattern for the plan's actions, records and findings.
type decideCase struct {
	change change
	want   string
}

const blocked = `\[\] \[\] RecoveryBlocked: .*`

func TestDecide(t *testing.T) {
	expectDecisions(t, map[string]decideCase{
		"healthy":       {change: all(), want: `\[\] \[\]`},
		"briefly down":  {change: down, want: `\[\] \[\]`},
		"another crash": {change: crashed("out of memory"), want: `\[\] \[\]`},
		"long down": {
			change: all(down, unseenFor(600)),
			want:   `\[\] \[\] NodeUnreachable: .*holdfast replace n2 --lost -n ns`,
		},
		"long down, with network volumes on a dead Node": {
			change: all(down, unseenFor(600), func(in *Input) { in.Nodes[2].DeadHost = scheduling.GatePodFreed.Closed("x") }),
			want:   `\[\] \[\]`,
		},
		"new identity": {
			change: all(down, runsAs(7)),
			want:   `\[\] \[\] MetadataVolumeLost: .*holdfast replace n2 --lost -n ns`,
		},
		"empty disk": {
			change: crashed(missingMarker),
			want:   `\[\] \[\] DataVolumeLost: .*accept-data-volume-loss=(a2){32}`,
		},
		"data PVC":     {change: deletedPVC("data"), want: `\[\] \[\] DataVolumeLost: Data PVC data-n2-0 .*`},
		"metadata PVC": {change: deletedPVC("metadata"), want: `\[\] \[\] MetadataVolumeLost: .*delete Pod n2-0 .*`},
		"no other nodes": {
			change: all(silent("n0"), silent("n1"), runsAs(7)),
			want:   `\[\] \[\] MetadataVolumeLost: .*a backup.*`,
		},
		"outdated PVC": {
			change: func(in *Input) { observe.MarkOutdated(&in.Nodes[2].PVCs[0], id(7)) },
			want:   blocked + "delete pvc metadata-n2-0 -n .*",
		},

		"accept":                 {change: all(acknowledged, down), want: `\[Accept\] \[\]`},
		"accept with a new disk": {change: all(acknowledged, down, runsAs(7)), want: `\[Accept\] \[\]`},
		"only partitioned":       {change: all(acknowledged, unseenFor(600)), want: blocked + "it is running.*"},
		"already refused":        {change: all(acknowledged, refused), want: blocked + "it is running.*"},
		"down after it ran":      {change: all(acknowledged, refused, down), want: blocked + "was running after.*"},
		"refusal is cleared":     {change: refused, want: `\[ClearRefusal\] \[\]`},
		"seen by a peer":         {change: all(acknowledged, silent("n2")), want: blocked + "as up.*"},
		"no witness": {
			change: all(acknowledged, down, silent("n0"), silent("n1")),
			want:   blocked + "no other member.*",
		},
		"Pod runs a member": {change: all(acknowledged, down, runsAs(1)), want: blocked + "has a role.*"},
		"Pod has a staged role": {
			change: all(acknowledged, down, views(func(p *observe.Process) {
				p.Layout.Staged = []adminapi.RoleChange{adminapi.Assign(id(7), adminapi.Role{})}
			}), runsAs(7)),
			want: blocked + "has a role.*",
		},
		"without drain": {
			change: all(acknowledged, down, annotated(2, v1beta2.AnnotationDrain, "")),
			want:   blocked + "drain=true.*",
		},
		"another ID": {
			change: all(acknowledged, down, annotated(2, v1beta2.AnnotationAcknowledgeLostSource, string(id(1)))),
			want:   blocked + "not its node ID.*",
		},

		"fence": {change: accepted, want: `\[Fence\] \[Fencing\] .*`},
		"Pod on a dead host": {
			change: all(accepted, func(in *Input) {
				in.Nodes[2].Workload = nil
				in.Nodes[2].Pod.DeletionTimestamp = &metav1.Time{Time: now.Add(-time.Minute)}
			}),
			want: `\[\] \[Fencing\] .*powered off.*delete pod n2-0 --force`,
		},
		"Pod whose volumes do not unmount": {
			change: all(accepted, func(in *Input) {
				in.Nodes[2].Workload = nil
				in.Nodes[2].Pod.DeletionTimestamp = &metav1.Time{Time: now.Add(-time.Minute)}
				in.Nodes[2].Pod.Status.Phase = corev1.PodFailed
			}),
			want: `\[\] \[Fencing\] .*has stopped, .*delete pod n2-0 --force`,
		},
		"Pod that has just been killed": {
			change: all(accepted, func(in *Input) {
				in.Nodes[2].Workload = nil
				in.Nodes[2].Pod.DeletionTimestamp = &metav1.Time{Time: now.Add(-time.Second)}
			}),
			want: `\[\] \[Fencing\] .*Waiting for Pod n2-0 .*`,
		},
		"Pod that has just terminated": {
			change: all(accepted, func(in *Input) {
				in.Nodes[2].Workload = nil
				in.Nodes[2].Pod.DeletionTimestamp = &metav1.Time{Time: now.Add(-time.Minute)}
				in.Nodes[2].Pod.DeletionGracePeriodSeconds = new(int64)
			}),
			want: `\[\] \[Fencing\] .*Waiting for Pod n2-0 .*`,
		},
		"release in dangerous mode": {
			change: all(release, func(in *Input) { in.Cluster.Spec.Replication.ConsistencyMode = v1beta2.ConsistencyDangerous }),
			want:   `\[\] \[\] RecoveryBlocked: .*mode is dangerous.*`,
		},
		"metadata PVC of a running node": {
			change: deletedPVC("metadata"),
			want:   `\[\] \[\] MetadataVolumeLost: .*Back up.*`,
		},
		"role remains": {
			change: all(fenced, rebuilt),
			want:   `\[\] \[WaitingForRoleRemoval\] .*remove-lost-role=.*`,
		},
		"remove": {change: all(fenced, removal, rebuilt), want: `\[\] \[RemovingRole\] .*`},
		"too few nodes": {
			change: all(fenced, removal, func(in *Input) { in.Layout.NeedsReplacement = true }),
			want:   `\[\] \[WaitingForReplacement\] .*delete garagenode n2`,
		},
		"settling": {change: all(fenced, noRole, tracked, rebuilt), want: `\[\] \[SettlingLayout\] .*lost node n2`},
		"no quorum": {
			change: all(fenced, noRole, tracked, factor(2)),
			want:   `\[\] \[SettlingLayout\] .*allow-missing-data=1`,
		},
		"not verified":    {change: all(fenced, noRole), want: `\[\] \[Resyncing\] .*`},
		"still verifying": {change: all(fenced, noRole, copying), want: `\[\] \[Resyncing\] .*`},
		"layout unknown":  {change: all(fenced, rebuilt, silent("n0"), silent("n1")), want: `\[\] \[Fencing\] .*`},
		"complete":        {change: all(fenced, noRole, rebuilt), want: `\[\] \[Completed\] .*delete garagenode n2`},
		"only a record": {
			change: all(down, recorded(2, v1beta2.RecoveryCompleted), deleted),
			want:   `\[\] \[Completed\]`,
		},
		"returns too soon": {
			change: all(recorded(2, "Resyncing"), noRole, rebuilt, deleted),
			want:   `\[\] \[Fencing\] .*erase its disks.*`,
		},
		"returns later": {change: all(recorded(2, "Completed"), noRole), want: `\[Fence\] \[Completed\] Fencing: .*`},

		"rows for the lost node": {
			change: all(fenced, noRole, tracked, func(in *Input) { in.BlockedOffloads = []string{"n0"} }),
			want:   `\[\] \[SettlingLayout\] .*n0 must send metadata.*allow-missing-data=1`,
		},

		"release":                 {change: release, want: `\[ReleasePVCs\] \[\]`},
		"release the only copy":   {change: all(release, factor(1)), want: blocked + "factor is 1.*"},
		"release while unhealthy": {change: all(release, silent("n0")), want: blocked + "n0 did not report.*"},
		"release during a loss": {
			change: all(release, recorded(7, "Resyncing")),
			want:   `\[\] \[Resyncing\] RecoveryBlocked: .*`,
		},
		"release during a rebuild": {
			change: all(release, annotated(1, v1beta2.AnnotationAcceptDataVolumeLoss, string(id(1)))),
			want:   blocked + "n1 is still.*",
		},
		"release with data loss accepted": {
			change: all(release, factor(1), annotated(2, v1beta2.AnnotationAllowMissingData, "uid-data-n2-0")),
			want:   `\[ReleasePVCs\] \[\]`,
		},
		"release with the loss of another PVC accepted": {
			change: all(release, factor(1), annotated(2, v1beta2.AnnotationAllowMissingData, "uid-earlier")),
			want:   blocked + "allow-missing-data=uid-data-n2-0",
		},
		"release with any loss accepted": {
			change: all(release, factor(1), annotated(2, v1beta2.AnnotationAllowMissingData, "true")),
			want:   blocked,
		},
		"release with an EmptyDir": {
			change: all(release, func(in *Input) {
				in.Nodes[2].Pod.Spec.Volumes = []corev1.Volume{
					{Name: "metadata", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
				}
			}),
			want: blocked + "EmptyDir.*as a lost node.*",
		},
		"release without metadata": {
			change: all(release, deletedPVC("metadata")),
			want:   `\[\] \[\] MetadataVolumeLost: .*`,
		},
		"release for another ID": {
			change: all(release, annotated(2, v1beta2.AnnotationAcceptDataVolumeLoss, "true")),
			want:   blocked + "not its node ID.*",
		},
		"starting": {change: all(lostData, down, rebuilt), want: `\[\] \[\] ReplacingDataVolume: .*`},
		"reset": {
			change: all(lostData, crashed(missingMarker)),
			want:   `\[ResetDataLayout\] \[\] ReplacingDataVolume: .*`,
		},
		"resyncing": {change: lostData, want: `\[\] \[\] Resyncing: .*`},
		"finish":    {change: all(lostData, rebuilt), want: `\[Finish\] \[\]`},
	})
}

func TestLostNodeAdvancesOnlyOnEvidence(t *testing.T) {
	alone := all(acknowledged, down, silent("n0"), silent("n1"))
	endpoint := func(version uint64) change {
		return func(in *Input) {
			in.Processes[observe.EndpointName] = fact.Known(observe.Process{Layout: adminapi.Layout{Version: version}})
		}
	}
	noRoles := views(func(p *observe.Process) { p.Layout.Roles = nil })
	noPod := func(in *Input) { in.Nodes[2].Pod = nil }
	tooFew := func(in *Input) { in.Layout.NeedsReplacement = true }

	expectDecisions(t, map[string]decideCase{
		"witnesses have no role": {change: all(acknowledged, down, noRoles), want: blocked + "no other member.*"},
		"endpoint has no layout": {change: all(alone, endpoint(0)), want: blocked + "no other member.*"},
		"endpoint is a witness":  {change: all(alone, endpoint(1)), want: `\[Accept\] \[\]`},
		"workload without a Pod": {change: all(accepted, removal, noPod), want: `\[Fence\] \[Fencing\] .*`},
		"role already removed":   {change: all(fenced, noRole, tooFew), want: `\[\] \[Resyncing\] .*`},
	})
}

// A declaration that finds the node up is refused for good, so the command must not be offered before it would work.
func TestLossCommandIsNotOfferedWhileItWouldBeRefused(t *testing.T) {
	const lost = `\[\] \[\] MetadataVolumeLost: `
	const waits = lost + "[^=]*as up[^=]*"
	expectDecisions(t, map[string]decideCase{
		"Pod is shutting down": {change: all(deletedPVC("metadata"), silent("n2")), want: waits},
		"old ID is still up":   {change: runsAs(7), want: waits},
		"Pod has stopped": {
			change: all(deletedPVC("metadata"), down),
			want:   lost + ".*holdfast replace n2 --lost -n ns",
		},
	})
}

func TestDataVolumeStepsDoNotRepeat(t *testing.T) {
	const waits = `\[\] \[\] ReplacingDataVolume: .*`
	terminating := func(in *Input) { in.Nodes[2].Pod.DeletionTimestamp = &metav1.Time{} }
	finalized := func(in *Input) { in.Nodes[2].PVC("data-n2-0").Finalizers = nil }
	resetting := func(in *Input) { in.Nodes[2].TaskPods = []corev1.Pod{{}} }
	ready := func(in *Input) { in.Nodes[2].Pod.Status.ContainerStatuses[0].Ready = true }

	expectDecisions(t, map[string]decideCase{
		"already released":       {change: all(release, finalized, down), want: waits},
		"old Pod still responds": {change: all(lostData, rebuilt, terminating), want: waits},
		"old Pod crashed":        {change: all(lostData, crashed(missingMarker), terminating), want: waits},
		"reset in progress":      {change: all(lostData, crashed(missingMarker), resetting), want: waits},
		"ready after a crash":    {change: all(lostData, crashed(missingMarker), ready), want: waits},
	})
}

func TestDataVolumeOfAnExternalNodeIsNotReplaced(t *testing.T) {
	external := all(lostData, stopped, func(in *Input) {
		in.Nodes[2].GarageNode.Spec = v1beta1.GarageNodeSpec{NodeID: string(id(2)), External: &v1beta1.ExternalNode{}}
		in.Nodes[2].PVCs = nil
	})
	expectDecisions(t, map[string]decideCase{
		"responds through a handle": {change: external, want: blocked + "accept-data-volume-loss-.*"},
		"is never queried":          {change: all(external, silent("n2")), want: blocked + "accept-data-volume-loss-.*"},
	})
}

func expectDecisions(t *testing.T, cases map[string]decideCase) {
	t.Helper()
	for name, c := range cases {
		in := healthy()
		c.change(in)
		if got := summarize(Decide(*in)); !regexp.MustCompile("^" + c.want + "$").MatchString(got) {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func summarize(plan Plan) string {
	var actions, phases []string
	for _, action := range plan.Actions {
		actions = append(actions, string(action.Kind))
	}
	for _, lost := range plan.Lost {
		phases = append(phases, string(lost.Step))
	}
	summary := fmt.Sprint(actions, phases)
	if len(plan.Findings) > 0 {
		summary += " " + plan.Findings[0].Gate.Reason + ": " + wait.Describe(plan.Findings[0].Wait)
	}
	return summary
}

func TestFullListDropsOnlyACompletedRecord(t *testing.T) {
	in := healthy()
	for i := range maxLostNodes {
		recorded(i+10, v1beta2.RecoveryResyncing)(in)
	}

	all(acknowledged, down)(in)
	if actions := Decide(*in).Actions; len(actions) > 0 {
		t.Errorf("got %v without room for the record", actions)
	}

	records := in.Cluster.Status.LostNodes
	records[0].Step = v1beta2.RecoveryCompleted
	if !slices.Equal(withRoom(records, nil), records[1:]) || len(withRoom(records[:2], nil)) != 2 {
		t.Error("the completed record must be dropped if and only if the list is full")
	}

	records[0].NodeID = string(id(2))
	if !slices.Equal(withRoom(records, in.Nodes), records) {
		t.Error("a record must be kept while its GarageNode exists, or the lost node would start again")
	}
}

func TestLacksBucketQuorum(t *testing.T) {
	for _, c := range []struct {
		sizes []uint64
		want  bool
	}{
		{sizes: []uint64{3}, want: false},
		{sizes: []uint64{3, 3}, want: false},
		{sizes: []uint64{3, 4}, want: false},
		{sizes: []uint64{3, 4, 9}, want: false},
		{sizes: []uint64{3, 4, 3}, want: true},
		{sizes: []uint64{4, 3}, want: true},
	} {
		var history adminapi.LayoutHistory
		for _, size := range c.sizes {
			history.Versions = append(history.Versions, adminapi.LayoutVersion{StorageNodes: size - 1, GatewayNodes: 1})
		}

		history.Versions = append(history.Versions, adminapi.LayoutVersion{StorageNodes: 1, Status: adminapi.Historical})
		if got := lacksBucketQuorum(history, 1); got != c.want {
			t.Errorf("active versions of %v nodes: got %t", c.sizes, got)
		}
	}
}

func TestPreview(t *testing.T) {
	const node = "Discard an unknown number of object replicas of node n2"
	for name, c := range map[string]decideCase{
		"healthy":          {change: all(), want: ""},
		"lost":             {change: all(acknowledged, down), want: node},
		"not yet down":     {change: all(acknowledged, silent("n2")), want: "Blocked"},
		"no witness":       {change: all(acknowledged, down, silent("n0"), silent("n1")), want: node + ", Wait"},
		"running":          {change: acknowledged, want: "Blocked"},
		"already accepted": {change: all(acknowledged, accepted), want: ""},
		"data PVC":         {change: release, want: "Discard an unknown number of block replicas of PVC data-n2-0"},
	} {
		in := healthy()
		c.change(in)
		var got []string
		for _, step := range Preview(*in) {
			got = append(got, strings.TrimSpace(string(step.Action)+" "+strings.Join(step.Loss.Phrases(), ", ")))
		}

		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestDeclarationForANodeThatIsUpIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		change change
		want   bool
	}{
		"not declared":       {change: all(), want: false},
		"running":            {change: acknowledged, want: true},
		"only partitioned":   {change: all(acknowledged, unseenFor(600)), want: true},
		"only seen by peers": {change: all(acknowledged, silent("n2")), want: true},
		"down":               {change: all(acknowledged, down), want: false},
		"new disk":           {change: all(acknowledged, down, runsAs(7)), want: false},
		"already refused":    {change: all(acknowledged, refused), want: false},
		"already accepted":   {change: all(acknowledged, recorded(2, v1beta2.RecoveryFencing)), want: false},
	} {
		in := healthy()
		c.change(in)
		if got := mustRefuse(in.Snapshot, in.Nodes[2]); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

func TestKeptPVCIsOfferedUpOnlyIfTheOtherRecoveryIsStuck(t *testing.T) {
	for _, stuck := range []bool{false, true} {
		in := healthy()
		all(release, copying, annotated(1, v1beta2.AnnotationAcceptDataVolumeLoss, string(id(1))))(in)
		in.Cluster.Status.Waits = common.Waits{{Gate: "RepairsSucceed", NeedsUser: stuck}}
		plan := Decide(*in)
		if waits := plan.Waits(); wait.Has(waits, gateOtherReplicas) != stuck || wait.Has(waits, gateOthersCopied) == stuck {
			t.Errorf("stuck=%t: %v", stuck, wait.Names(waits))
		}
	}
}

func TestNoRepairIsOfferedForAnLMDBMapThatDoesNotFit(t *testing.T) {
	for log, want := range map[string]bool{"panic": true, "OutOfMemory error while trying to open LMDB database": false} {
		in := healthy()
		all(crashed(log), unseenFor(3600))(in)
		plan := Decide(*in)
		if waits := plan.Waits(); wait.Has(waits, gateReachable) != want {
			t.Errorf("%s: the waits are %v, want %s: %t", log, wait.Names(waits), gateReachable.Name, want)
		}
	}
}

func TestAdviceForACrashAfterARepair(t *testing.T) {
	repairedFrom := func(snapshot string) change {
		return all(crashed("panic"), annotated(2, v1beta2.AnnotationRepairMetadata, "token"), func(in *Input) {
			journal := &in.Nodes[2].GarageNode.Status.Repair
			journal.Step = v1beta1.RepairCatchingUp
			journal.Snapshot = snapshot
		})
	}

	restored := repairedFrom("2029-12-31T23:00:00Z")
	outOfMemory := func(in *Input) { in.Nodes[2].LastCrash().Reason = "OOMKilled" }

	for name, c := range map[string]struct {
		change change
		// want has a part of each remedy that follows the one to inspect the Pod.
		want []string
	}{
		"refilled":       {change: repairedFrom(""), want: []string{"replace it"}},
		"restored":       {change: restored, want: []string{"an older snapshot", "request another", "replace it"}},
		"no other nodes": {change: all(repairedFrom(""), silent("n0"), silent("n1")), want: []string{"restore a backup"}},
		"out of memory":  {change: all(restored, outOfMemory), want: nil},
	} {
		in := healthy()
		c.change(in)
		plan := Decide(*in)
		got := plan.Waits()[0].Remedies[1:]
		if !slices.EqualFunc(got, c.want, func(r wait.Remedy, part string) bool { return strings.Contains(r.Text, part) }) {
			t.Errorf("%s: the remedies are %v, want %q", name, got, c.want)
		}
	}
}
