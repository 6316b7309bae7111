package replicationfactor

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/replication/blocksync"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

type change = func(*Input)

// inputIn returns a healthy cluster of the nodes a, b and c in a phase of the migration from factor 1 to 3.
func inputIn(phase v1beta2.FactorMigrationPhase, changes ...change) Input {
	ok := fact.Known(wait.Wait{})
	in := Input{Now: time.Unix(1e9, 0), Image: "operator", Unhealthy: fact.Known(""), Unsynced: ok, Snapshots: ok}
	in.Cluster = &v1beta2.GarageCluster{}
	in.Rendered = map[string]render.Node{}
	in.Processes = observe.Processes{}
	in.Cluster.Annotations = map[string]string{v1beta2.AnnotationPurgeClusterLayout: "factor=3"}
	in.Cluster.Spec.Storage.Replicas = new(int32(0))
	status := &in.Cluster.Status
	status.ReplicationFactor = 1
	status.FactorMigration = v1beta2.FactorMigration{Phase: phase, FromFactor: 1, ToFactor: 3}
	if phase != v1beta2.FactorValidating {
		status.FactorMigration.StartedAt = &metav1.Time{}
		status.FactorMigration.PurgeID = "id"
	}

	roles := make([]adminapi.NodeRole, 3)
	for i, name := range []string{"a", "b", "c"} {
		roles[i] = adminapi.NodeRole{ID: adminapi.NodeID(name), Role: adminapi.Role{Capacity: adminapi.Bytes(900)}}
		node := observe.Node{
			GarageNode: &v1beta1.GarageNode{}, Pod: &corev1.Pod{}, Workload: statefulset.Workload{Set: &appsv1.StatefulSet{}},
		}
		node.GarageNode.Name = name
		node.GarageNode.Status = v1beta1.GarageNodeStatus{NodeID: name, EverInLayout: new(true)}
		node.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		in.Nodes = append(in.Nodes, node)
		in.Rendered[name] = render.Node{StatefulSet: &appsv1.StatefulSet{}}
		in.Processes[name] = fact.Known(observe.Process{ID: roles[i].ID, Layout: adminapi.Layout{Version: 1, Roles: roles}})
	}

	all(changes...)(&in)
	return in
}

func all(changes ...change) change {
	return func(in *Input) {
		for _, apply := range changes {
			apply(in)
		}
	}
}

func request(value string) change {
	return func(in *Input) { in.Cluster.Annotations[v1beta2.AnnotationPurgeClusterLayout] = value }
}

func abort(value string) change {
	return func(in *Input) { in.Cluster.Annotations[v1beta2.AnnotationPurgeClusterLayoutAbort] = value }
}

func specFactor(n int32) change { return func(in *Input) { in.Cluster.Spec.Replication.Factor = n } }

// reports changes the response of node a.
func reports(edit func(*observe.Process)) change {
	return func(in *Input) {
		process, _ := in.Processes["a"].Get()
		edit(&process)
		in.Processes["a"] = fact.Known(process)
	}
}

func space(available, total uint64) change {
	return reports(func(p *observe.Process) {
		p.Info.Data = fact.Known(adminapi.Space{Available: available, Total: total})
	})
}

func emptyDir(volume string) change {
	return func(in *Input) {
		in.Rendered["a"].StatefulSet.Spec.Template.Spec.Volumes = []corev1.Volume{
			{Name: volume, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
		}
	}
}

func outdated(in *Input) {
	in.Rendered["a"] = render.Node{StatefulSet: &appsv1.StatefulSet{}, ConfigHash: "new"}
}
func noPod(in *Input)     { in.Nodes[0].Pod = nil }
func unhealthy(in *Input) { in.Unhealthy = fact.Known("b is down") }

func suspended(in *Input) { in.Nodes[0].GarageNode.Spec.Maintenance.Suspended = new(true) }
func gateway(in *Input)   { in.Nodes[0].GarageNode.Spec.Gateway = new(true) }

func annotated(key string) change {
	return func(in *Input) { in.Nodes[0].GarageNode.Annotations = map[string]string{key: "true"} }
}

var noRole = reports(func(p *observe.Process) { p.Layout.Roles = p.Layout.Roles[1:] })

func stopped(in *Input) {
	for i := range in.Nodes {
		in.Nodes[i].Workload = nil
		in.Nodes[i].Pod = nil
	}
}

// ran stops the nodes and gives each a task Pod. That of node a is in the given phase, and the others have succeeded.
func ran(task, purgeID string, phase corev1.PodPhase) change {
	return all(stopped, func(in *Input) {
		for i, node := range in.Nodes {
			pod := corev1.Pod{Status: withSidecar(task, corev1.PodSucceeded)}
			pod.Name = render.MetadataTaskName(node.Name(), task, purgeID)
			pod.CreationTimestamp = metav1.NewTime(in.Now)
			in.Nodes[i].TaskPods = []corev1.Pod{pod}
		}
		in.Nodes[0].TaskPods[0].Status = withSidecar(task, phase)
	})
}

// withSidecar returns the status of a Pod whose task is in the phase, and whose sidecar never ends.
func withSidecar(task string, phase corev1.PodPhase) corev1.PodStatus {
	code, ended := map[corev1.PodPhase]int32{corev1.PodSucceeded: 0, corev1.PodFailed: 1}[phase]
	if !ended {
		return corev1.PodStatus{Phase: phase}
	}
	return corev1.PodStatus{Phase: corev1.PodRunning, ContainerStatuses: []corev1.ContainerStatus{
		{Name: "proxy"},
		{Name: task, State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: code}}},
	}}
}

func TestGatesBlockTheStart(t *testing.T) {
	force := request("factor=3,force")
	dangerous := func(in *Input) { in.Cluster.Spec.Replication.ConsistencyMode = v1beta2.ConsistencyDangerous }
	foreignRole := reports(func(p *observe.Process) {
		p.Layout.Roles = append(p.Layout.Roles, adminapi.NodeRole{ID: "x"})
	})
	tombstone := all(foreignRole, func(in *Input) { in.Layout.Tombstones = []string{"x"} })
	const (
		peerUp   = true
		peerDown = false
	)
	peer := func(up bool) change {
		return reports(func(p *observe.Process) { p.Status.Nodes = []adminapi.NodeStatus{{ID: "x", Up: up}} })
	}

	for gate, cases := range map[string]map[string]change{
		"": {
			"healthy": all(), "forced": all(force, dangerous, tombstone, space(0, 900)), "former peer": peer(peerDown),
			"exact fit": space(600, 900), "abort is false": abort("false"),
			"shared disk":         all(space(100, 1801), contents(150, 0)),
			"gateway on EmptyDir": all(gateway, emptyDir("data"), specFactor(2), request("factor=2")),
			"just enough zones":   func(in *Input) { in.Cluster.Spec.Replication.ZoneRedundancyMinZones = 1 },
		},
		"FactorConfirmed": {"no request": request(""), "other factor": request("factor=2"), "aborted": abort("true")},
		"FactorSupported": {
			"dangerous": dangerous, "data EmptyDir": all(force, emptyDir("data")), "metadata EmptyDir": emptyDir("metadata"),
			"pool":      func(in *Input) { in.Pools.Specs = make([]v1beta2.NodeLocalPoolSpec, 1) },
			"federated": func(in *Input) { in.Sites = make([]observe.Site, 1) },
			"no image":  func(in *Input) { in.Image = "" },
			"external":  func(in *Input) { delete(in.Rendered, "a") },
		},
		"NodeResumed": {"suspended": suspended},
		"EnoughNodes": {
			"factor 4": all(specFactor(4), request("factor=4,force")),
			"gateway":  gateway,
			"zones":    func(in *Input) { in.Cluster.Spec.Replication.ZoneRedundancyMinZones = 2 },
		},
		"ClusterHealthy": {"down": all(force, unhealthy), "unknown": func(in *Input) { in.Unhealthy = fact.Fact[string]{} }},
		"PodsReady": {
			"outdated": outdated, "no Pod": noPod,
			"Pod spec": func(in *Input) { in.Nodes[0].Pod.Annotations = map[string]string{v1beta2.AnnotationPodSpecHash: "x"} },
		},
		"NoOtherOperation": {
			"rollout": all(outdated, func(in *Input) {
				in.Cluster.Status.Waits = common.Waits{{Operation: "RollingRestart"}}
			}),
			"drain request": annotated(v1beta2.AnnotationDrain), "cycle": annotated(v1beta2.AnnotationCycle),
			"deleted": func(in *Input) { in.Nodes[0].GarageNode.DeletionTimestamp = &metav1.Time{} },
			"drain":   func(in *Input) { in.Cluster.Status.StorageDrain.GarageNodeName = "a" },
			"layout":  func(in *Input) { in.Layout.Wanted = true },
			"staged":  func(in *Input) { in.Layout.Foreign = []string{"x"} },
		},
		"RolesAssigned": {
			"no role":  noRole,
			"scale-up": func(in *Input) { in.Cluster.Spec.Storage.Replicas = new(int32(1)) },
		},
		"NoForeignNodes": {"role": all(force, foreignRole), "peer": peer(peerUp), "tombstone": tombstone},
		"EnoughSpace": {
			"too small": space(599, 900), "full shared disk": space(0, 9000),
			"shared disk": all(space(100, 1801), contents(153, 0)),
		},
		"PVCsRetained": {"deleted": func(in *Input) {
			in.PVCProblems = map[string]wait.Wait{"a": rollout.GatePVCs.Closed("its PVC is gone")}
		}},
		"TaskPodsAdmitted": {
			"policy": func(in *Input) { in.Rejected = "the API server would reject the task Pod of a: denied" },
		},
		"BlocksMoved": {"moving": func(in *Input) { in.Unsynced = fact.Known(layout.GateBlocks.Closed("moving")) }},
	} {
		for name, edit := range cases {
			plan := Decide(inputIn(v1beta2.FactorValidating, edit))
			got := fmt.Sprint(wait.Names(plan.Gates))
			if got != "["+gate+"]" {
				t.Errorf("%s: got %q, want %q", name, got, "["+gate+"]")
			}
			if got := plan.Record.Running(); got != (gate == "") {
				t.Errorf("%s: plan.Record.Running() = %t, want %t; plan = %+v", name, got, gate == "", plan)
			}
			if plan.Factor != 1 {
				t.Errorf("%s: plan.Factor = %v, want 1", name, plan.Factor)
			}
			if plan.TakeSnapshots {
				t.Errorf("%s: plan.TakeSnapshots = true, want false", name)
			}
			if len(plan.Actions) > 0 {
				t.Errorf("%s: len(plan.Actions) = %v, want 0: %+v", name, len(plan.Actions), plan.Actions)
			}

			canPass := slices.Contains(
				[]string{"", "PodsReady", "ClusterHealthy", "NoOtherOperation", "RolesAssigned", "BlocksMoved"}, gate)
			waits := wait.Publish(nil, nil, time.Unix(0, 0), plan.Waits(), nil)
			waits = wait.Publish(nil, waits, time.Unix(60, 0), plan.Waits(), nil)
			if len(waits) == 0 || (len(wait.Remedies(waits)) > 0) == canPass {
				t.Errorf("%s: NeedsUser is %t for %q", name, canPass, plan.Record.Message)
			}
		}
	}
}

func TestPhasesAdvanceOnlyOnEvidence(t *testing.T) {
	const (
		probe = render.TaskProbeMetadata
		purge = render.TaskPurgeLayout
		done  = corev1.PodSucceeded
	)
	probed := ran(probe, "id", done)

	purged := ran(purge, "id", done)
	terminating := func(in *Input) { in.Nodes[0].Pod = &corev1.Pod{} }
	later := func(in *Input) { in.Now = in.Now.Add(taskRetry) }
	verified := func(in *Input) { in.Rebuild = fact.Known(wait.Wait{}) }

	for name, c := range map[string]struct {
		from, to v1beta2.FactorMigrationPhase
		edit     change
		actions  string
	}{
		"no snapshots": {
			from: "Validating",
			to:   "Validating",
			edit: func(in *Input) { in.Snapshots = fact.Known(GateSnapshots.Closed("writing")) },
		},
		"reverted":    {from: "Validating", edit: specFactor(1)},
		"running":     {from: "ScalingDown", to: "ScalingDown", edit: all(), actions: "Stop a;Stop b;Stop c;"},
		"terminating": {from: "ScalingDown", to: "ScalingDown", edit: all(probed, terminating)},
		"earlier probe": {
			from:    "ScalingDown",
			to:      "ScalingDown",
			edit:    ran(probe, "old", done),
			actions: "DeleteTask a;DeleteTask b;DeleteTask c;",
		},
		"probe pending": {from: "ScalingDown", to: "ScalingDown", edit: all(ran(probe, "id", corev1.PodPending), later)},
		"probed":        {from: "ScalingDown", to: "Purging", edit: probed},
		"cancelled":     {from: "ScalingDown", edit: all(probed, abort("true"))},
		"new request":   {from: "ScalingDown", edit: all(probed, specFactor(2), request("factor=2"))},
		"too late": {
			from:    "Purging",
			to:      "Purging",
			edit:    all(stopped, abort("true")),
			actions: "StartTask a;StartTask b;StartTask c;",
		},
		"probes remain": {
			from:    "Purging",
			to:      "Purging",
			edit:    probed,
			actions: "DeleteTask a;DeleteTask b;DeleteTask c;",
		},
		"EmptyDir": {
			from:    "Purging",
			to:      "Purging",
			edit:    all(stopped, emptyDir("metadata")),
			actions: "StartTask b;StartTask c;",
		},
		"Pod returned": {from: "Purging", to: "Purging", edit: all(probed, terminating)},
		"purge failed": {from: "Purging", to: "Purging", edit: ran(purge, "id", corev1.PodFailed)},
		"purge retried": {
			from:    "Purging",
			to:      "Purging",
			edit:    all(ran(purge, "id", corev1.PodFailed), later),
			actions: "DeleteTask a;",
		},
		"not rendered":   {from: "Purging", to: "Purging", edit: all(purged, func(in *Input) { delete(in.Rendered, "a") })},
		"purged":         {from: "Purging", to: "Verifying", edit: purged},
		"abandoned":      {from: "Purging", to: "Failed", edit: abort("id")},
		"other node ID":  {from: "Verifying", to: "Verifying", edit: reports(func(p *observe.Process) { p.ID = "x" })},
		"same node IDs":  {from: "Verifying", to: "RebuildingLayout", edit: all()},
		"role missing":   {from: "RebuildingLayout", to: "RebuildingLayout", edit: noRole},
		"disconnected":   {from: "RebuildingLayout", to: "RebuildingLayout", edit: unhealthy},
		"layout applied": {from: "RebuildingLayout", to: "Converging", edit: all()},
		"later change":   {from: "RebuildingLayout", to: "Converging", edit: func(in *Input) { in.Layout.Refused = "x" }},
		"task Pods left": {
			from:    "Converging",
			to:      "Converging",
			edit:    purged,
			actions: "DeleteTask a;DeleteTask b;DeleteTask c;",
		},
		"spec changed":   {from: "Converging", to: "Converging", edit: outdated},
		"node restarts":  {from: "Converging", to: "Converging", edit: noPod},
		"spec corrected": {from: "Converging", to: "Converging", edit: all(outdated, noPod), actions: "Stop a;"},
		"node suspended": {from: "Converging", to: "Converging", edit: all(outdated, noPod, suspended)},
		"node down":      {from: "Converging", to: "Converging", edit: all(verified, unhealthy)},
		"verified":       {from: "Converging", to: "Completed", edit: verified},
	} {
		plan := Decide(inputIn(c.from, c.edit))
		actions := ""
		for _, action := range plan.Actions {
			actions += fmt.Sprintf("%s %s;", action.Kind, action.Node)
		}

		if plan.Record.Phase != c.to || actions != c.actions || (plan.Factor == 3) != (name == "probed") ||
			(plan.Record.CompletedAt != nil) != (c.to == v1beta2.FactorCompleted || c.to == v1beta2.FactorFailed) {
			t.Errorf("%s: want phase %q and actions %q, got %+v", name, c.to, c.actions, plan)
		}
	}
}

func TestUnavailableNodeIsRepaired(t *testing.T) {
	silent := func(in *Input) { in.Processes["a"] = fact.Unknown[observe.Process]("no answer") }
	unready := func(in *Input) { in.Nodes[0].Pod.Status.Conditions = nil }

	edited := func(in *Input) { in.Drifted = map[string]bool{"a": true} }
	oldPod := func(in *Input) { in.Nodes[0].Workload.(statefulset.Workload).Set.Status.UpdateRevision = "new" }
	resumed := func(in *Input) { in.Cluster.Status.FactorMigration.ResumedAt = &metav1.Time{} }
	noPVC := func(in *Input) {
		in.PVCProblems = map[string]wait.Wait{"a": rollout.GatePVCs.Closed("PVC data is missing")}
	}

	for name, c := range map[string]struct {
		edit    change
		actions string
		hint    bool
	}{
		"starting":                {edit: all(unready, silent), actions: "[]", hint: false},
		"scaled to zero":          {edit: all(noPod, silent, edited), actions: "[{Correct a }]", hint: false},
		"scaled to zero, no PVC":  {edit: all(noPod, silent, edited, noPVC), actions: "[]", hint: false},
		"edited and suspended":    {edit: all(noPod, silent, edited, suspended), actions: "[]", hint: false},
		"edited but working":      {edit: all(edited, oldPod), actions: "[]", hint: false},
		"edited template":         {edit: all(unready, silent, edited, oldPod), actions: "[{Correct a }]", hint: false},
		"Pod of edited template":  {edit: all(unready, silent, oldPod, resumed), actions: "[{Stop a }]", hint: false},
		"silent":                  {edit: silent, actions: "[]", hint: false},
		"silent with new spec":    {edit: all(silent, outdated, edited), actions: "[{Stop a }]", hint: false},
		"silent, no PVC":          {edit: all(silent, outdated, edited, noPVC), actions: "[]", hint: false},
		"silent, may have client": {edit: all(silent, outdated, edited, resumed), actions: "[]", hint: true},
		"has client, no PVC":      {edit: all(silent, outdated, edited, resumed, noPVC), actions: "[]", hint: false},
		"new spec, no Pod or PVC": {edit: all(noPod, silent, outdated, noPVC), actions: "[]", hint: false},
		"unready, no PVC":         {edit: all(unready, outdated, noPVC), actions: "[]", hint: false},
	} {
		plan := Decide(inputIn(v1beta2.FactorConverging, c.edit))
		if hint := strings.Contains(wait.Describe(plan.Waits()...), "kubectl delete statefulset a"); hint != c.hint ||
			fmt.Sprint(plan.Actions) != c.actions {
			t.Errorf("%s: want actions %s and hint %t, got %+v", name, c.actions, c.hint, plan)
		}
	}
}

func TestPVCProblemsIncludeExistingClaims(t *testing.T) {
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{
		Name: "data", DeletionTimestamp: new(metav1.Now()), Finalizers: []string{"kubernetes.io/pvc-protection"},
	}}

	live := fake.NewClientBuilder().WithObjects(claim).Build()
	neverRan := func(in *Input) { in.Nodes[0].GarageNode.Status.NodeID = "" }
	for name, c := range map[string]struct {
		volume           render.PVC
		edit             change
		actions, message string
	}{
		"terminating existingClaim": {
			volume:  render.PVC{Name: "data", Existing: true},
			edit:    all(),
			actions: "[]",
			message: "PVC data is being deleted",
		},
		"missing PVC": {
			volume:  render.PVC{Name: "own"},
			edit:    noPod,
			actions: "[]",
			message: "PVC own is missing",
		},
		"never ran": {volume: render.PVC{Name: "own"}, edit: all(noPod, neverRan), actions: "[{Stop a }]"},
	} {
		in := inputIn(v1beta2.FactorVerifying, c.edit)
		in.Processes["a"] = fact.Unknown[observe.Process]("no answer")
		in.Rendered["a"] = render.Node{ConfigHash: "new", PVCs: []render.PVC{c.volume}}
		in.PVCProblems = pvcProblems(t.Context(), live, in.Snapshot)
		if plan := Decide(in); fmt.Sprint(plan.Actions) != c.actions || !strings.Contains(plan.Record.Message, c.message) {
			t.Errorf("%s: want actions %s and %q, got %+v", name, c.actions, c.message, plan)
		}
	}

	in := inputIn(v1beta2.FactorValidating)
	in.Rendered["a"] = render.Node{StatefulSet: &appsv1.StatefulSet{}, PVCs: []render.PVC{{Name: "data", Existing: true}}}
	in.PVCProblems = pvcProblems(t.Context(), live, in.Snapshot)
	if plan := Decide(in); len(plan.Gates) != 1 || plan.Gates[0].Gate.Name != "PVCsRetained" {
		t.Errorf("before the start: got %+v", plan)
	}
}

func TestServingNodesRestartOneAtATime(t *testing.T) {
	on := func(edit func(*Input, *observe.Node)) func(...int) change {
		return func(nodes ...int) change {
			return func(in *Input) {
				for _, i := range nodes {
					edit(in, &in.Nodes[i])
				}
			}
		}
	}

	silent := on(func(in *Input, n *observe.Node) { in.Processes[n.Name()] = fact.Unknown[observe.Process]("no answer") })
	unready := on(func(_ *Input, n *observe.Node) { n.Pod.Status.Conditions = nil })
	newSpec := on(func(in *Input, n *observe.Node) { in.Rendered[n.Name()] = render.Node{ConfigHash: "new"} })

	deleted := on(func(_ *Input, n *observe.Node) { n.Workload = nil })
	offline := func(in *Input) { in.Cluster.Status.FactorMigration.ResumedAt = nil }
	sidecars := all(unready(0, 1), newSpec(0, 1))
	cutOff := all(silent(0, 1, 2), newSpec(0, 1, 2))

	for name, c := range map[string]struct {
		edit     change
		actions  string
		commands int
	}{
		"two sidecars fail":     {edit: sidecars, actions: "[{Stop a }]", commands: 0},
		"first is stopping":     {edit: all(sidecars, deleted(0)), actions: "[]", commands: 0},
		"first is not ready":    {edit: all(unready(0, 1), newSpec(1)), actions: "[]", commands: 0},
		"first is ready":        {edit: all(unready(1), newSpec(1)), actions: "[{Stop b }]", commands: 0},
		"one of them is down":   {edit: all(sidecars, silent(1)), actions: "[{Stop b }]", commands: 0},
		"both are down":         {edit: all(sidecars, silent(0, 1)), actions: "[{Stop a } {Stop b }]", commands: 0},
		"S3 is down":            {edit: all(sidecars, offline), actions: "[{Stop a } {Stop b }]", commands: 0},
		"operator is cut off":   {edit: cutOff, actions: "[]", commands: 1},
		"user stopped the last": {edit: all(cutOff, deleted(2)), actions: "[]", commands: 0},
		"another is not ready":  {edit: all(silent(0), newSpec(0), unready(1)), actions: "[]", commands: 0},
	} {
		resumed := func(in *Input) { in.Cluster.Status.FactorMigration.ResumedAt = &metav1.Time{} }
		plan := Decide(inputIn(v1beta2.FactorConverging, resumed, c.edit))
		commands := strings.Count(wait.Describe(plan.Waits()...), "kubectl delete")
		if fmt.Sprint(plan.Actions) != c.actions || commands != c.commands {
			t.Errorf("%s: want actions %s and %d commands, got %+v", name, c.actions, c.commands, plan)
		}
	}
}

func TestSurplusNodeBlocksTheStart(t *testing.T) {
	in := inputIn(v1beta2.FactorValidating)
	node := in.Nodes[0].GarageNode
	node.Spec.ClusterRef.Name = "g"
	node.Name = render.NodeName("g", 0)
	node.Labels = map[string]string{v1beta2.LabelAutoNodeSlot: "0"}
	node.OwnerReferences = []metav1.OwnerReference{{UID: in.Cluster.UID, Controller: new(true)}}
	in.Rendered[node.Name] = in.Rendered["a"]

	in.Processes[node.Name] = in.Processes["a"]
	gomega.NewWithT(t).Expect(Decide(in).Record.Message).To(gomega.ContainSubstring("is being removed"))
}

func TestNewRequestReplacesTheRecord(t *testing.T) {
	finished := func(in *Input) { in.Cluster.Status.FactorMigration.CompletedAt = &metav1.Time{} }
	for to, in := range map[int32]Input{
		2: inputIn(v1beta2.FactorValidating, specFactor(2), request("factor=2")),
		3: inputIn(v1beta2.FactorFailed, finished),
	} {
		if record := Decide(in).Record; record.ToFactor != to || record.CompletedAt != nil || !record.Offline() {
			t.Errorf("factor %d: got %+v", to, record)
		}
	}
}

func TestNodesStayStoppedUntilThePurgeEnds(t *testing.T) {
	for phase, want := range map[v1beta2.FactorMigrationPhase]bool{
		"Validating": false, "ScalingDown": true, "Purging": true, "Verifying": false, "Failed": false,
	} {
		if KeepsNodesStopped(phase) != want {
			t.Errorf("%s: want %t", phase, want)
		}
	}
}

func TestPhaseChangesAndResumptionAreJournalled(t *testing.T) {
	g := gomega.NewWithT(t)
	before := inputIn(v1beta2.FactorVerifying).Cluster.Status.FactorMigration
	next := before
	resumed := before
	reworded := before
	next.Phase = v1beta2.FactorRebuildingLayout
	resumed.ResumedAt = &metav1.Time{}

	reworded.Message = "waiting"
	g.Expect(advances(before, next)).To(gomega.BeTrue())
	g.Expect(advances(before, resumed)).To(gomega.BeTrue())
	g.Expect(advances(before, reworded)).To(gomega.BeFalse())
}

func TestOnlyKnownEmptyQueuesPass(t *testing.T) {
	// The node lists one failed handover.
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"error": {}, "success": {"%064d": [{"blockHash": "a", "refcount": 0, "errorCount": 1,
			"lastTrySecsAgo": 0, "nextTryInSecs": 60}]}}`, 1)
	}))
	defer node.Close()
	api, err := adminapi.New(node.URL, "token", nil)
	if err != nil {
		t.Fatal(err)
	}

	statistics := func(failed, queued uint64) adminapi.NodeStatistics {
		return adminapi.NodeStatistics{
			Blocks: fact.Known(adminapi.BlockStatistics{ResyncErrors: failed}),
			Tables: fact.Known(map[string]adminapi.TableStatistics{"object": {MerkleQueue: queued}}),
		}
	}

	for name, c := range map[string]struct {
		in                   adminapi.NodeStatistics
		blocksPass, rowsPass bool
	}{
		"unknown":      {in: adminapi.NodeStatistics{}, blocksPass: false, rowsPass: false},
		"idle":         {in: statistics(0, 0), blocksPass: true, rowsPass: true},
		"resync error": {in: statistics(1, 0), blocksPass: false, rowsPass: true},
		"queued row":   {in: statistics(0, 1), blocksPass: true, rowsPass: false},
	} {
		memory := Memory{Resync: &blocksync.Memory{}}
		blocks := memory.checkBlockErrors(t.Context(), api, c.in)
		rows := checkRowsIndexed(t.Context(), api, c.in)
		if !blocks.Blocks() != c.blocksPass || !rows.Blocks() != c.rowsPass ||
			strings.Contains(blocks.Cause, "did not report") {
			t.Errorf("%s: got %v and %v", name, blocks, rows)
		}
	}
}

func TestServiceResumesWhenObjectsAreReadable(t *testing.T) {
	for _, c := range []struct {
		to                      int32
		tables, blocks, resumes bool
	}{
		{to: 3, tables: false, blocks: false, resumes: false},
		{to: 3, tables: true, blocks: false, resumes: true},
		{to: 2, tables: true, blocks: false, resumes: false},
		{to: 2, tables: true, blocks: true, resumes: true},
	} {
		in := inputIn(v1beta2.FactorConverging)
		in.Cluster.Status.FactorMigration.ToFactor = c.to
		in.TablesSynced = c.tables
		in.BlocksFetched = c.blocks
		if record := Decide(in).Record; record.Offline() == c.resumes {
			t.Errorf("%+v: got %+v", c, record)
		}
	}
}

func TestLayoutChangesMoveDataOnlyOnce(t *testing.T) {
	assign := func(version uint64, ids ...adminapi.NodeID) layout.Action {
		action := layout.Action{Kind: layout.Apply, Version: version}
		for _, id := range ids {
			action.Change.Roles = append(action.Change.Roles, adminapi.Assign(id, adminapi.Role{}))
		}
		return action
	}

	redundancy := assign(2)
	redundancy.Change.Redundancy = &adminapi.ZoneRedundancy{}

	for name, c := range map[string]struct {
		phase   v1beta2.FactorMigrationPhase
		action  layout.Action
		allowed bool
	}{
		"too early":    {phase: "Verifying", action: assign(1, "a", "b", "c"), allowed: false},
		"all nodes":    {phase: "RebuildingLayout", action: assign(1, "a", "b", "c"), allowed: true},
		"some nodes":   {phase: "RebuildingLayout", action: assign(1, "a", "b"), allowed: false},
		"withdrawal":   {phase: "RebuildingLayout", action: layout.Action{Kind: layout.Withdraw}, allowed: true},
		"gateway":      {phase: "Converging", action: assign(2, "gateway"), allowed: true},
		"capacity":     {phase: "Converging", action: assign(2, "gateway", "a"), allowed: false},
		"redundancy":   {phase: "Converging", action: redundancy, allowed: false},
		"missing data": {phase: "Converging", action: layout.Action{Kind: layout.Skip, AllowMissing: true}, allowed: false},
	} {
		if AllowsLayout(inputIn(c.phase).Snapshot, c.action) != c.allowed {
			t.Errorf("%s: want allowed to be %t", name, c.allowed)
		}
	}
}

func TestOnlyRecentSuccessfulSnapshotsCount(t *testing.T) {
	now := time.Unix(1e9, 0)
	done := make(chan struct{})
	failure := errors.New("disk full")
	close(done)

	for name, c := range map[string]struct {
		snapshot    *snapshot
		usable, due bool
	}{
		"none":    {snapshot: nil, usable: false, due: true},
		"running": {snapshot: &snapshot{startedAt: now, took: 0}, usable: false, due: false},
		"written": {snapshot: &snapshot{startedAt: now, done: done, took: 0}, usable: true, due: false},
		"expired": {
			snapshot: &snapshot{startedAt: now.Add(-2 * snapshotLifetime), done: done, took: 0},
			usable:   false,
			due:      true,
		},
		"still running": {snapshot: &snapshot{startedAt: now.Add(-5 * time.Hour), took: 0}, usable: false, due: false},
		"written slowly": {
			snapshot: &snapshot{startedAt: now.Add(-5 * time.Hour), done: done, took: 5 * time.Hour},
			usable:   true,
			due:      false,
		},
		"just failed": {snapshot: &snapshot{startedAt: now, done: done, err: failure, took: 0}, usable: false, due: false},
		"failed earlier": {
			snapshot: &snapshot{
				startedAt: now.Add(-2 * snapshotRetry),
				done:      done,
				err:       failure,
				took:      0,
			},
			usable: false,
			due:    true,
		},
	} {
		var m Memory
		if c.snapshot != nil {
			m.snapshots = map[string]*snapshot{"a": c.snapshot}
		}
		if why, due := c.snapshot.state(now, m.lifetime(now)); (why == "") != c.usable || due != c.due {
			t.Errorf("%s: got %q, due: %t", name, why, due)
		}
	}
}

func TestRepeatedPurgeKeepsTheNewLayout(t *testing.T) {
	g := gomega.NewWithT(t)
	metadata := t.TempDir()
	file := filepath.Join(metadata, layoutFile)
	g.Expect(probeMetadata(t.Context(), metadata, "id")).NotTo(gomega.Succeed())
	g.Expect(purgeLayout(t.Context(), metadata, "id")).NotTo(gomega.Succeed())

	for _, content := range []string{"old", "new"} {
		g.Expect(os.WriteFile(file, []byte(content), 0o600)).To(gomega.Succeed())
		g.Expect(probeMetadata(t.Context(), metadata, "id")).To(gomega.Succeed())
		g.Expect(purgeLayout(t.Context(), metadata, "id")).To(gomega.Succeed())
	}

	g.Expect(os.ReadFile(file)).To(gomega.BeEquivalentTo("new"))
	g.Expect(os.ReadFile(file + ".purged-id")).To(gomega.BeEquivalentTo("old"))
	g.Expect(os.ReadDir(metadata)).To(gomega.HaveLen(2))
}

func TestOnlyALowerFactorDiscards(t *testing.T) {
	cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Name: "g"}}
	if lost, _ := Discards(cluster, 3, 1); lost.String() != "2 data replicas of cluster g" {
		t.Errorf("3 to 1 discards %q", lost)
	}
	if lost, _ := Discards(cluster, 1, 3); len(lost) > 0 {
		t.Errorf("1 to 3 discards %q", lost)
	}
}

func TestNodesKeepRunningIfATaskPodWouldBeRejected(t *testing.T) {
	for answer, want := range map[error]v1beta2.FactorMigrationPhase{
		nil:                                v1beta2.FactorScalingDown,
		errors.New("exceeded quota: pods"): v1beta2.FactorScalingDown,
		errors.New("image is not allowed"): v1beta2.FactorValidating,
	} {
		in := inputIn(v1beta2.FactorValidating)
		in.Rejected = whyTaskRejected(in, func(observe.Node, *corev1.Pod) error { return answer })
		if got := Decide(in).Record; got.Phase != want {
			t.Errorf("%v: got %+v, want %s", answer, got, want)
		}
	}
}

func TestGarageBefore23MigratesToAnyFactorButOne(t *testing.T) {
	for name, tc := range map[string]struct {
		version string
		factor  int32
		refused bool
	}{
		"2.2 to factor 1": {version: "2.2.0", factor: 1, refused: true},
		"2.2 to factor 2": {version: "2.2.0", factor: 2, refused: false},
		"2.3 to factor 1": {version: "2.3.0", factor: 1, refused: false},
	} {
		runs := reports(func(p *observe.Process) { p.Info.Version = adminapi.ParseVersion(tc.version) })
		in := inputIn(v1beta2.FactorValidating, specFactor(tc.factor), runs)

		closed := wait.Check(in, specChecks...)

		if refused := wait.Has(closed, GateSupported); refused != tc.refused {
			t.Errorf("%s: gates = %v, want a refusal: %t", name, closed, tc.refused)
		}
	}
}

func TestGarage20IsNotMigrated(t *testing.T) {
	in := inputIn(v1beta2.FactorValidating, specFactor(2), reports(func(p *observe.Process) { p.Health.IsFrom20 = true }))

	if closed := wait.Check(in, specChecks...); !wait.Has(closed, GateSupported) {
		t.Errorf("gates = %v, want a refusal", closed)
	}
}
