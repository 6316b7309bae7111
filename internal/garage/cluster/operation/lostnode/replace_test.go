package lostnode

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// intact gives every node the status of a member that is beyond doubt.
func intact(in *Input) {
	in.Cluster.Status.Health = &v1beta2.ClusterHealth{StorageNodes: new(int32(3))}
	in.Cluster.Status.LayoutHistory = &v1beta2.LayoutHistory{
		Versions: []v1beta2.LayoutVersion{{Status: "Historical"}, {Status: "Current"}},
	}
	for _, node := range in.Nodes {
		node.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		node.GarageNode.Status.InLayout = new(true)
		node.GarageNode.Status.Replication = v1beta1.NodeReplication{State: v1beta1.ReplicationVerified, Process: "/0"}
	}
}

// generated turns n2 into g-storage-2, which the operator has created.
func generated(in *Input) {
	node := in.Nodes[2]
	node.GarageNode.Name = "g-storage-2"
	node.GarageNode.Spec.ClusterRef.Name = "g"
	node.GarageNode.Labels = map[string]string{v1beta2.LabelAutoNodeSlot: "2"}
	node.GarageNode.OwnerReferences = []metav1.OwnerReference{{UID: in.Cluster.UID, Controller: new(true)}}
	for i, name := range render.ManagedPVCNames(node.GarageNode) {
		node.PVCs[i].Name = name
	}
}

func nodeGone(i int) change {
	return func(in *Input) {
		if in.Volumes == nil {
			in.Volumes = map[string]fact.Fact[localvolume.Location]{}
		}
		location := localvolume.Location{Node: fmt.Sprint("host-", i), NodeGone: true}
		in.Volumes[in.Nodes[i].Name()] = fact.Known(location)
	}
}

func survivor(edit func(*v1beta1.GarageNodeStatus)) change {
	return func(in *Input) { edit(&in.Nodes[0].GarageNode.Status) }
}

func unready(i int) change { return func(in *Input) { in.Nodes[i].Pod.Status.Conditions = nil } }

// doubts are the states in which data may exist only on n2, by a part of their explanation.
var doubts = map[string]change{
	"factor is 1": factor(1),
	"dangerous":   func(in *Input) { in.Cluster.Spec.Replication.ConsistencyMode = v1beta2.ConsistencyDangerous },
	"factor is changing": func(in *Input) {
		in.Cluster.Status.FactorMigration = v1beta2.FactorMigration{
			Phase: v1beta2.FactorConverging, StartedAt: &metav1.Time{},
		}
	},
	"n7 are not restored": recorded(7, v1beta2.RecoveryResyncing),
	"still syncing":       func(in *Input) { in.Cluster.Status.LayoutHistory.Versions[0].Status = "Draining" },
	"not exactly those":   func(in *Input) { in.Cluster.Status.Health.StorageNodes = new(int32(4)) },
	"in the layout":       func(in *Input) { in.Cluster.Status.Health = nil },
	"n0 is external":      func(in *Input) { in.Nodes[0].GarageNode.Spec.External = &v1beta1.ExternalNode{} },
	"n1 is down":          unready(1),
	"n0 is recovering":    annotated(0, v1beta2.AnnotationAcceptDataVolumeLoss, string(id(0))),
	"after a restart":     func(in *Input) { in.Nodes[0].Pod.UID = "new" },
	"a disconnection":     survivor(func(s *v1beta1.GarageNodeStatus) { s.Replication.State = "CatchingUp" }),
	"rolled-back":         survivor(func(s *v1beta1.GarageNodeStatus) { s.Replication.Database = "Unconfirmed" }),
	"lost blocks":         survivor(func(s *v1beta1.GarageNodeStatus) { s.Replication.NeedsBlockRepair = new(true) }),
	"cannot fetch":        survivor(func(s *v1beta1.GarageNodeStatus) { s.Replication.BlockErrors = 1 }),
	"or read":             survivor(func(s *v1beta1.GarageNodeStatus) { s.Scrub.ReadError = "EIO" }),
	"are a majority":      all(deadGateway(3), deadGateway(4)),
	"n0 has blocks":       verified("n0", common.Damaged),
}

// deadGateway adds a generated gateway that has a role and is down.
func deadGateway(i int) change {
	return all(func(in *Input) {
		node := &v1beta1.GarageNode{Status: v1beta1.GarageNodeStatus{NodeID: string(id(i)), InLayout: new(true)}}
		node.Name = fmt.Sprint("gateway-", i)
		node.Spec.Gateway = new(true)
		node.UID = types.UID("uid-" + node.Name)
		node.OwnerReferences = []metav1.OwnerReference{{UID: in.Cluster.UID, Controller: new(true)}}
		in.Nodes = append(in.Nodes, observe.Node{GarageNode: node})
	}, views(func(p *observe.Process) { p.Layout.Roles = append(p.Layout.Roles, adminapi.NodeRole{ID: id(i)}) }))
}

func verified(name string, result common.VerificationResult) change {
	return func(in *Input) {
		in.Cluster.Status.Verification.Members = []common.MemberVerification{{Name: name, Result: result}}
	}
}

func TestLossIsPossibleUnlessEverySurvivorIsBeyondDoubt(t *testing.T) {
	for want, doubt := range doubts {
		in := healthy()
		all(intact, down, doubt)(in)
		why := WhyLossPossible(in.Snapshot, in.Nodes[2])
		if !strings.Contains(why, want) || len(OnlyOn(in.Snapshot, in.Nodes[2])) == 0 {
			t.Errorf("got %q, want %q and a loss", why, want)
		}
	}

	for name, harmless := range map[string]change{
		"intact":                 all(),
		"two replicas":           factor(2),
		"half of all nodes":      deadGateway(3),
		"the node itself":        all(unready(2), verified("n2", common.Damaged), recorded(2, v1beta2.RecoveryFencing)),
		"verified":               verified("n0", common.Verified),
		"earlier loss":           recorded(7, v1beta2.RecoveryCompleted),
		"fetching missed blocks": survivor(func(s *v1beta1.GarageNodeStatus) { s.Replication.State = "Resyncing" }),
	} {
		in := healthy()
		all(intact, down, harmless)(in)
		if lost := OnlyOn(in.Snapshot, in.Nodes[2]); len(lost) > 0 {
			t.Errorf("%s: len(lost) = %v, want 0: %v; WhyLossPossible(in.Snapshot, in.Nodes[2]) = %s",
				name, len(lost), lost, WhyLossPossible(in.Snapshot, in.Nodes[2]))
		}
	}
}

var vanished = all(intact, down, generated, nodeGone(2))

func TestStatusNamesTheMissingNodeAndOneCommand(t *testing.T) {
	const (
		gone    = `\[\] \[\] NodeGone: Node host-2, which has the volume of g-storage-2, no longer exists\. `
		command = "kubectl holdfast replace g-storage-2 --lost -n ns"
		empty   = gone + ".*kubectl delete -n ns --wait=false pvc/metadata-g-storage-2-0 .*garagenode/g-storage-2"
	)
	neverJoined := func(in *Input) {
		in.Nodes[2].GarageNode.Status = v1beta1.GarageNodeStatus{NodeID: string(id(2))}
	}
	seen := views(func(p *observe.Process) { p.Status.Nodes[2].Up = true })

	expectDecisions(t, map[string]decideCase{
		"nothing only there": {change: vanished, want: gone + "[^(]*" + command},
		"possible loss":      {change: all(vanished, unready(0)), want: gone + ".*can discard.*" + command},
		"PVCs deleted too": {
			change: all(intact, down, deletedPVC("metadata"), generated, nodeGone(2)),
			want:   gone + ".*" + command,
		},
		"still seen as up": {change: all(vanished, seen), want: gone + "Garage still reports it as up[^:]*"},
		"no survivor":      {change: all(vanished, silent("n0"), silent("n1")), want: gone + ".*restore a backup.*"},
		"never joined":     {change: all(vanished, neverJoined), want: empty},
		"gateway": {
			change: all(vanished, func(in *Input) { in.Nodes[2].GarageNode.Spec.Gateway = new(true) }),
			want:   empty,
		},
		"never joined, and deleted": {
			change: all(vanished, neverJoined, func(in *Input) { in.Nodes[2].GarageNode.DeletionTimestamp = &metav1.Time{} }),
			want:   `\[\] \[\]`,
		},
		"drained": {
			change: all(vanished, func(in *Input) { in.Nodes[2].GarageNode.Status.DrainProof.NodeID = "x" }),
			want:   `\[\] \[\]`,
		},
		"the replacement's Node": {
			change: all(vanished, recorded(7, v1beta2.RecoveryResyncing), func(in *Input) {
				in.Cluster.Status.LostNodes[0].GarageNodeName = "g-storage-2"
			}),
			want: `\[\] \[Resyncing\] NodeGone: Node host-2.*` + command,
		},
	})

	in := healthy()
	vanished(in)
	if waits := Decide(*in).Waits(); len(waits) != 1 {
		t.Errorf("got the waits %v, want one", wait.Names(waits))
	}
}

func enabled(in *Input) {
	in.Permitted = true
	in.Cluster.Spec.AutomaticRecovery.Enabled = true
}

// after runs the decision now and after the duration, and keeps its status each time, as two reconciles would.
func after(d time.Duration) change {
	return func(in *Input) {
		in.Cluster.Status.AutomaticRecovery = Decide(*in).Automatic.Status
		in.Now = in.Now.Add(d)
		in.Cluster.Status.AutomaticRecovery = Decide(*in).Automatic.Status
	}
}

// obstacles each keep automatic recovery from replacing g-storage-2.
func obstacles() map[string]change {
	found := map[string]change{
		"not enabled":     func(in *Input) { in.Cluster.Spec.AutomaticRecovery.Enabled = false },
		"not permitted":   func(in *Input) { in.Permitted = false },
		"Node exists":     func(in *Input) { in.Volumes = nil },
		"seen by peers":   views(func(p *observe.Process) { p.Status.Nodes[2].Up = true }),
		"two Nodes":       all(silent("n1"), nodeGone(1)),
		"all Nodes":       all(silent("n0"), silent("n1"), nodeGone(0), nodeGone(1)),
		"no majority":     deadGateway(3),
		"Node is unknown": func(in *Input) { in.Volumes["g-storage-2"] = fact.Unknown[localvolume.Location]("denied") },
		"silent survivor": silent("n0"),
		"two replicas":    factor(2),
		"user's node":     func(in *Input) { in.Nodes[2].GarageNode.OwnerReferences = nil },
		"pool member":     func(in *Input) { in.Nodes[2].GarageNode.Labels = nil },
		"manual layout":   func(in *Input) { in.Cluster.Spec.LayoutPolicy = v1beta2.LayoutPolicyManual },
		"suspended":       func(in *Input) { in.Nodes[2].GarageNode.Spec.Maintenance.Suspended = new(true) },
		"being cycled":    annotated(2, v1beta2.AnnotationCycle, "true"),
		"being deleted":   func(in *Input) { in.Nodes[2].GarageNode.DeletionTimestamp = &metav1.Time{} },
		"during a drain":  func(in *Input) { in.Cluster.Status.StorageDrain.GarageNodeName = "n0" },
		"federated": func(in *Input) {
			in.Cluster.Spec.Zone = "a"
			in.Cluster.Spec.RemoteClusters = []v1beta2.RemoteCluster{{Name: "b", Zone: "b"}}
		},
	}

	maps.Copy(found, doubts)
	return found
}

func TestReplacementIsRequestedOnlyIfItNeedsNoChoice(t *testing.T) {
	const grace = 15 * time.Minute
	cases := map[string]decideCase{
		"due": {change: all(vanished, enabled, after(grace)), want: `\[Request\] \[\] NodeGone: .*`},
		"within grace": {
			change: all(vanished, enabled, after(grace-time.Second)),
			want:   `\[\] \[\] NodeGone: .*replaces the member.*`,
		},
		"earlier loss": {change: all(vanished, enabled, recorded(7, "Completed"), after(grace)), want: `\[Request\] .*`},
		"user's drain": {
			change: all(vanished, enabled, annotated(2, v1beta2.AnnotationDrain, "true"), after(grace)),
			want:   `\[\] .*`,
		},
		"no RBAC": {
			change: all(enabled, func(in *Input) { in.Permitted = false }),
			want:   `\[\] \[\] RecoveryNotPermitted: .*`,
		},
		"healthy": {change: all(intact, enabled, after(grace)), want: `\[\] \[\]`},
	}

	for name, obstacle := range obstacles() {
		cases[name+", from the start"] = decideCase{all(vanished, enabled, obstacle, after(grace)), `\[\] .*`}
		cases[name+", at the last moment"] = decideCase{all(vanished, enabled, after(grace), obstacle), `\[\] .*`}
	}
	expectDecisions(t, cases)
}

func TestPassingProblemOfASurvivorDoesNotAskForTheUser(t *testing.T) {
	for name, problem := range map[string]change{"unready": unready(0), "block errors": doubts["cannot fetch"]} {
		in := healthy()
		all(vanished, enabled, problem)(in)
		waits := Decide(*in).Waits()
		asks := slices.ContainsFunc(waits, func(w wait.Wait) bool { return w.Gate.NeedsUser() })

		text := wait.Describe(waits...)
		if asks {
			t.Errorf("%s: asks = true, want false; wait.Names(waits) = %v", name, wait.Names(waits))
		}
		if !strings.Contains(text, "describe pod n0-0") {
			t.Errorf(`%s: text = %q, want it to contain "describe pod n0-0"; wait.Names(waits) = %v`,
				name, text, wait.Names(waits))
		}
	}
}

func TestUnreadableVolumeIsReported(t *testing.T) {
	expectDecisions(t, map[string]decideCase{
		"denied": {
			change: all(vanished, enabled, obstacles()["Node is unknown"]),
			want:   `\[\] \[\] NodeUnreachable: .*unknown.*denied.*`,
		},
	})
}

func requested(terms Terms) change {
	return func(in *Input) { maps.Copy(in.Nodes[2].GarageNode.Annotations, Replacement(in.Nodes[2], terms)) }
}

func TestRequestWithoutConsentToALossWaitsWhileOneIsPossible(t *testing.T) {
	confirmed := all(vanished, requested(NoLoss))
	cases := map[string]decideCase{"unchanged": {change: confirmed, want: `\[Accept\] \[\]`}}
	for name, doubt := range doubts {
		cases[name] = decideCase{all(confirmed, doubt), `\[\] \S+ RecoveryBlocked: .*` + name + ".*can discard.*--lost.*"}
		cases[name+", confirmed again"] = decideCase{all(confirmed, doubt, requested(AnyLoss)), `\[Accept\] .*`}
	}
	expectDecisions(t, cases)

	in := healthy()
	all(confirmed, unready(0))(in)
	if steps := Preview(*in); len(steps) != 1 || steps[0].Action != preview.Blocked {
		t.Errorf("got the preview %+v", steps)
	}
}

func TestMisspelledTermsDoNotAcceptALoss(t *testing.T) {
	const rejected = `\[\] \S+ RecoveryBlocked: .*replace-lost-node is invalid.*`
	atRisk := all(vanished, unready(0))
	expectDecisions(t, map[string]decideCase{
		"misspelled":  {change: all(atRisk, requested(",noloss")), want: rejected},
		"inner space": {change: all(atRisk, requested(", no-loss")), want: rejected},
		"final space": {change: all(atRisk, requested(NoLoss+" ")), want: `\[\] \S+ RecoveryBlocked: .*but now.*`},
	})

	in := healthy()
	all(atRisk, requested(",noloss"))(in)
	plan := Decide(*in)
	correction := v1beta2.AnnotationReplaceLostNode + "=" + string(id(2)) + string(NoLoss)
	if got := fmt.Sprint(plan.Waits()[0].Remedies); !strings.Contains(got, correction) {
		t.Errorf("remedies = %s, want one that sets %s", got, correction)
	}
	if steps := Preview(*in); len(steps) != 1 || steps[0].Action != preview.Blocked {
		t.Errorf("got the preview %+v", steps)
	}
}

func TestUserIsNotToldToWaitForACatchUpThatCannotHappen(t *testing.T) {
	behind := all(vanished, doubts["after a restart"])
	expectDecisions(t, map[string]decideCase{
		"restarted": {
			change: behind,
			want:   `.*cannot until g-storage-2 returns or is replaced\. If the Node will not return.*`,
		},
		"unconfirmed until it has caught up": {
			change: all(behind, doubts["rolled-back"]),
			want:   `.*is replaced\. If the Node will not return.*can discard.*`,
		},
		"it has lost rows": {
			change: all(behind, survivor(func(s *v1beta1.GarageNodeStatus) { s.Replication.Database = "Incomplete" })),
			want:   `.*lost metadata\. Only if that cannot be resolved.*`,
		},
		"another one is down": {change: all(behind, unready(1)), want: `.*n1 is down\. Only if that cannot be resolved.*`},
	})
}

func TestAutomaticRequestIsWithdrawnUnlessItsConditionsHold(t *testing.T) {
	pending := all(vanished, enabled, requested(automatic))
	cases := map[string]decideCase{
		"unchanged":           {change: pending, want: `\[Accept\] \[\]`},
		"the node ran":        {change: all(pending, refused), want: `\[Withdraw\] \[\]`},
		"a user's own choice": {change: all(vanished, requested(AnyLoss), unready(0)), want: `\[Accept\] \[\]`},
	}
	for name, obstacle := range obstacles() {
		cases[name] = decideCase{all(pending, obstacle), `\[Withdraw\] .*`}
	}

	expectDecisions(t, cases)
}

func pvcs(edit func(*Input, *corev1.PersistentVolumeClaim)) change {
	return func(in *Input) {
		for i := range in.Nodes[2].PVCs {
			edit(in, &in.Nodes[2].PVCs[i])
		}
	}
}

func retention(w wait.Wait) change {
	return all(func(in *Input) { in.Retention = map[types.UID]wait.Wait{} },
		pvcs(func(in *Input, pvc *corev1.PersistentVolumeClaim) { in.Retention[pvc.UID] = w }))
}

func prepared(reason string) change {
	return func(in *Input) {
		in.Nodes[2].GarageNode.Status.Conditions = []metav1.Condition{{Type: v1beta1.ConditionDrainPrepared, Reason: reason}}
	}
}

func TestReplacementDeletesOnlyRetainedPVCsOfAStoppedNode(t *testing.T) {
	var (
		marked   = pvcs(func(_ *Input, pvc *corev1.PersistentVolumeClaim) { observe.MarkOutdated(pvc, id(2)) })
		deleting = pvcs(func(_ *Input, pvc *corev1.PersistentVolumeClaim) { pvc.DeletionTimestamp = &metav1.Time{} })
		replace  = func(in *Input) { in.Cluster.Status.LostNodes[0].Replace = new(true) }
		tooFew   = func(in *Input) { in.Layout.NeedsReplacement = true }
		declared = all(fenced, generated, removal, tooFew, marked, retention(wait.Wait{}), prepared("WaitingForReplacement"))
		ready    = all(declared, replace)
		denied   = retention(localvolume.GateRetained.Closed("forbidden"))
		ejected  = func(in *Input) { in.Nodes[2].GarageNode.OwnerReferences = nil }
		// successor is a new GarageNode with the same name.
		successor = func(in *Input) {
			in.Nodes[2].GarageNode.Status = v1beta1.GarageNodeStatus{}
			in.Cluster.Status.LostNodes[0].RemoveRole = new(true)
		}
	)

	const (
		waiting  = `\[WaitingForReplacement\] `
		removing = waiting + "WaitingForReplacement: Deleting .*"
		idle     = `\[\] ` + removing
	)

	expectDecisions(t, map[string]decideCase{
		"PVCs first":    {change: ready, want: `\[DeletePVCs\] ` + removing},
		"then the node": {change: all(ready, deleting), want: `\[DeleteNode\] ` + removing},
		"PVCs are gone": {
			change: all(ready, func(in *Input) { in.Nodes[2].PVCs = nil }),
			want:   `\[DeleteNode\] ` + removing,
		},
		"one PVC is left": {
			change: all(ready, func(in *Input) { in.Nodes[2].PVCs[0].DeletionTimestamp = &metav1.Time{} }),
			want:   `\[DeletePVCs\] .*`,
		},
		"after the recovery": {
			change: all(ready, deleting, noRole, rebuilt, prepared("PreparedForDeletion")),
			want:   `\[DeleteNode\] \[Completed\] .*`,
		},

		"not requested":    {change: declared, want: `\[\] ` + waiting + ".*delete garagenode g-storage-2"},
		"not recorded yet": {change: all(declared, requested(AnyLoss)), want: `\[\] ` + waiting + ".*"},
		"Pod still exists": {
			change: all(ready, func(in *Input) { in.Nodes[2].Pod = &corev1.Pod{} }),
			want:   `\[\] \[Fencing\] .*`,
		},
		"during the resync":   {change: all(ready, noRole), want: `\[\] \[Resyncing\] .*`},
		"retention unchecked": {change: all(ready, func(in *Input) { in.Retention = nil }), want: idle},
		"cannot retain":       {change: all(ready, denied), want: `\[\] ` + waiting + "RecoveryBlocked: .*orbidden.*"},
		"deleted, unretained": {change: all(ready, deleting, denied), want: `\[\] ` + waiting + "RecoveryBlocked: .*"},
		"deleted, unchecked":  {change: all(ready, deleting, func(in *Input) { in.Retention = nil }), want: idle},
		"one PVC is unmarked": {
			change: all(ready, deleting, func(in *Input) { in.Nodes[2].PVCs[0].Annotations = nil }),
			want:   idle,
		},
		"admission would deny": {change: all(ready, deleting, prepared("ReplacingLostNode")), want: idle},
		"still connected": {
			change: all(ready, deleting, func(in *Input) { in.Nodes[2].GarageNode.Status.Connected = new(true) }),
			want:   idle,
		},
		"already deleted": {
			change: all(ready, deleting, func(in *Input) { in.Nodes[2].GarageNode.DeletionTimestamp = &metav1.Time{} }),
			want:   idle,
		},
		"the user's GarageNode": {
			change: all(ready, deleting, ejected),
			want:   `\[\] ` + waiting + ".*delete garagenode g-storage-2",
		},

		"inherited PVCs": {change: all(ready, successor), want: `\[DeletePVCs\] .*`},
		"inherited and terminating": {
			change: all(ready, successor, deleting),
			want:   `\[\] ` + waiting + "WaitingForReplacement: .*",
		},
		"inherited, cannot retain": {
			change: all(ready, successor, denied),
			want:   `\[\] ` + waiting + "RecoveryBlocked: .*orbidden.*",
		},
		"inherited, but not requested": {
			change: all(declared, successor),
			want:   `\[\] ` + waiting + "RecoveryBlocked: .*delete pvc.*",
		},
	})
}

func TestOnlyARequestForThisNodeIsRecorded(t *testing.T) {
	for value, want := range map[string]bool{
		string(id(2)): true, string(id(2)) + string(automatic): true, string(id(2)) + string(NoLoss): true,
		string(id(1)): false, "true": false, "": false, string(id(2)) + ",noloss": false,
	} {
		in := healthy()
		all(accepted, annotated(2, v1beta2.AnnotationReplaceLostNode, value))(in)
		if got := Decide(*in).Lost[0].Replace != nil; got != want {
			t.Errorf("%q: got %t", value, got)
		}
	}
}
