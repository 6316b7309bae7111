package rollout

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Run journals and takes at most one action on one node. rebuild builds the input for the re-read before the action.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, in Input, rebuild step.Builder[Input],
	journal step.Journal[Plan],
) (Plan, outcome.Outcome) {
	plan := Decide(in, env.Clock.Now())
	if plan.Action == nil {
		return plan, outcome.Continue()
	}
	if stopped := recreate.WaitOf(countRestart(env, snap, in, *plan.Action, env.Clock.Now())); stopped.Blocks() {
		plan.Action = nil
		plan.Journal = snap.RolloutJournal()
		plan.Gates = wait.Closed(stopped)
		return plan, outcome.Continue()
	}

	actor := Actor{Applier: env.Applier, Now: env.Clock.Now, Pause: sleep.For, Reread: step.Reread(env, snap, rebuild)}
	intend := func(ctx context.Context) error { return journal.Intend(ctx, plan) }
	if err := actor.Act(ctx, snap.Cluster, snap.Rendered[plan.Action.Node], plan, intend); err != nil {
		return plan, step.Fail(snap.Cluster, err)
	}

	if plan.EndsStep {
		plan.Journal = nil
	}

	emitAction(env.Events, snap, plan)
	return plan, outcome.Retry(step.WhenActed, "the rollout advanced")
}

// longRun is the age from which a Pod that closes its S3 port shows a new incident, and not a restart that has failed.
const longRun = 10 * time.Minute

// countRestart fails if the action replaces a Pod a third time for one template, without a request by the user.
func countRestart(env step.Env, snap observe.Snapshot, in Input, action Action, now time.Time) error {
	node, _ := snap.Nodes.Get(action.Node)
	isForDrain := slices.ContainsFunc(in.Nodes, func(n Node) bool { return n.Name == action.Node && n.Disconnect })
	if action.Kind != Replace || isForDrain || node.Pod == nil || node.Workload == nil {
		return nil
	}

	// The operator's own annotations change with its first write. The others include any request for a restart.
	requests := maps.Clone(node.Workload.Template().Annotations)
	maps.DeleteFunc(requests, func(key, _ string) bool { return strings.HasPrefix(key, v1beta2.GroupVersion.Group+"/") })
	rendered := snap.Rendered[action.Node]
	deletion := recreate.Deletion{
		Object: "the Pod of " + action.Node,
		UID:    node.Pod.UID,
		Target: fmt.Sprint(rendered.ConfigHash, rendered.PodSpecHash, requests),
		Why:    "it differs from its template",
		Retry: wait.Do("To try again, request a restart", "kubectl", "holdfast", "restart",
			"garagecluster/"+snap.Cluster.Name, action.Node, "-n", snap.Cluster.Namespace),
	}

	if node.NeedsRestart() {
		deletion.Why = "it has closed its S3 port"
		deletion.Fixes = []wait.Remedy{wait.Do("Reduce the number of client connections, or raise the limit of open files")}
		if now.Sub(node.Pod.CreationTimestamp.Time) > longRun {
			deletion.Target = node.Pod.UID // starts the count again
		}
	}
	return env.Recreations.Count(deletion)
}

// TimeNeeded estimates how long Run may take, given the duration of one observation. Replacing a Pod takes two
// more observations, and a pause while the Pod leaves the S3 Service.
func TimeNeeded(snap observe.Snapshot, observation time.Duration) time.Duration {
	const writes = 2 * time.Second
	pending := snap.RolloutJournal() != nil || slices.ContainsFunc(snap.Nodes, func(node observe.Node) bool {
		return node.Pod != nil && annotatedRevision(node.Pod.Annotations) != desiredRevision(snap.Rendered[node.Name()])
	})
	if !pending {
		return writes
	}
	return 2*observation + EndpointRemovalDelay + writes
}

func emitAction(recorder events.Recorder, snap observe.Snapshot, plan Plan) {
	name := plan.Action.Node
	node, _ := snap.Nodes.Get(name) // may no longer exist
	related := runtime.Object(node.GarageNode)
	if node.Pod != nil {
		related = node.Pod
	}

	notes := map[Kind]string{
		Replace: msgfmt.Because("Replacing the Pod of "+name, node.S3Problem()),
		Cancel:  "Cancelled the Pod replacement of " + name,
		Release: "Finished replacing the Pod of " + name,
		Correct: "Updated the Pod template of " + name + " without a restart",
	}

	note := notes[plan.Action.Kind]
	if plan.YieldsTo != "" {
		note = "Postponed " + name + ": " + plan.YieldsTo + " is not ready, so its Pod is replaced first"
	}

	recorder.Action(snap.Cluster, related, "RolloutStep", string(plan.Action.Kind), note)
}

// BuildInput returns the input of Decide, except for the arbiter's verdict and state from earlier reconciles.
func BuildInput(ctx context.Context, env step.Env, snap observe.Snapshot, identities identity.Plan) (Input, error) {
	in := Input{
		Advisor: layout.NewAdvisor(snap),
		Members: health.Members(snap),
		Journal: snap.RolloutJournal(),
		Recover: fitStatusField(consent.Value(snap.Cluster, v1beta2.AnnotationRecoverStorageRollout)),
	}
	for _, node := range snap.Nodes {
		if _, managed := snap.Rendered[node.Name()]; !managed {
			continue
		}
		if snap.IsOutOfService(node) {
			continue // a step could not end, and the pool keeps the waiting Pod up to date
		}
		built, err := buildNode(ctx, env, snap, node)
		if err != nil {
			return Input{}, err
		}
		built.IdentityConflict = identities.Conflicts[node.Name()]
		built.Current = identities.Current[node.Name()]
		in.Nodes = append(in.Nodes, built)
	}

	findUnschedulable(ctx, env.Live, snap, in.Nodes)
	return in, nil
}

// fitStatusField returns the value, or its digest if it is too long for the journal.
func fitStatusField(value string) string {
	const maxLength = 253
	if len(value) <= maxLength {
		return value
	}
	return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(value)))
}

func buildNode(ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node) (Node, error) {
	desired := snap.Rendered[node.Name()]
	process, responds := snap.Processes.Of(node.Name()).Get()
	built := Node{
		Name:           node.Name(),
		UID:            node.GarageNode.UID,
		ID:             observe.RecordedID(node.GarageNode),
		Rendered:       desiredRevision(desired),
		Reachable:      responds,
		Suspended:      node.WhySuspended(),
		Seen:           snap.Processes.SeenByPeer(node),
		Runs:           process.Info.Version,
		Ran:            adminapi.ParseVersion(node.GarageNode.Status.NewestVersion),
		Ignored:        health.Ignored(snap, node),
		RevisionProven: health.FailsLocally(snap, node),
	}

	_, auto := render.Ordinal(node.GarageNode)
	built.Recreatable = auto && snap.Cluster.Status.HasLayout() && observe.NeverInLayout(node.GarageNode.Status)
	built.AddsDisk = node.AddsDisk()
	built.Gateway = node.Gateway()
	built.Full = !built.Gateway && adminapi.HasRole(process.Layout.Roles, built.ID) && process.FullDisk() != ""
	built.PVCs, built.PVCProblem = checkVolumes(node, desired)

	unavailable := workload.CheckAddedDisks(ctx, env.Live, node, desired)
	if unavailable.Blocks() {
		built.PVCProblem = unavailable
	}

	if existing := node.Workload; existing != nil {
		matches, err := existing.Matches(env.Applier, desired)
		if err != nil {
			return built, err
		}
		revision := annotatedRevision(existing.Template().Annotations)
		built.Workload = &Workload{UID: existing.UID(), Revision: revision, Rendered: matches}
	}

	pod := node.Pod
	if pod == nil {
		return built, nil
	}

	built.Pod = &Pod{
		UID:         pod.UID,
		Revision:    annotatedRevision(pod.Annotations),
		Ready:       node.Ready(),
		Terminating: pod.DeletionTimestamp != nil,
		Why:         cmp.Or(node.HostProblem(), node.S3Problem(), pods.NotReadyReason(pod)),
	}

	if owner := metav1.GetControllerOf(pod); owner != nil {
		built.Pod.Owner = owner.UID
	}
	return withRestartState(ctx, env, snap, node, built), nil
}

func desiredRevision(desired render.Node) Revision {
	return Revision{Config: desired.ConfigHash, PodSpec: desired.PodSpecHash}
}

func annotatedRevision(annotations map[string]string) Revision {
	return Revision{
		Config:  annotations[v1beta2.AnnotationConfigHash],
		PodSpec: annotations[v1beta2.AnnotationPodSpecHash],
	}
}

func terminatingPVCWait(name string) wait.Wait {
	return GatePVCs.Closedf("PVC %s is being deleted, so replacing the Pod would lose its data", name).With(
		wait.EditSpec("Revert the change that restarts the Pod"),
		wait.Do("To keep the data, set the reclaim policy of the PersistentVolume to Retain before the Pod stops, "+
			"and then bind a new PVC with the same name to it"))
}

// CheckPVCs blocks if one of the node's volumes may not survive its Pod.
func CheckPVCs(ctx context.Context, live client.Reader, snap observe.Snapshot, node observe.Node) wait.Wait {
	desired := snap.Rendered[node.Name()]
	if _, problem := checkVolumes(node, desired); problem.Blocks() {
		return problem
	}
	return checkUserPVCs(ctx, live, snap.Cluster.Namespace, desired)
}

// checkVolumes returns the node's operator-created PVCs, and explains why a volume would not survive the Pod.
func checkVolumes(node observe.Node, desired render.Node) (pvcs []v1beta2.KeptClaim, problem wait.Wait) {
	for _, name := range node.AwaitedPVCs {
		problem = GatePVCsFound.Closedf("PVC %s is missing or not adopted", name).
			With(wait.Do("Finish copying its volume, and adopt it"))
	}

	for _, volume := range desired.PVCs {
		if volume.Existing {
			continue // see checkUserPVCs
		}

		pvc := node.PVC(volume.Name)
		switch {
		case pvc == nil:
			problem = GatePVCsFound.Closedf("PVC %s is missing or has lost its labels, so a new Pod could get an empty one",
				volume.Name).With(wait.Do("Restore the PVC or its labels, or replace the node as a lost one"))
		case pvc.DeletionTimestamp != nil:
			problem = terminatingPVCWait(volume.Name)
		case volume.IsAdditional() && pvc.Status.Phase == corev1.ClaimPending:
		// It gets no finalizer, because it may have to be recreated.
		default:
			pvcs = append(pvcs, v1beta2.KeptClaim{Name: volume.Name, UID: pvc.UID})
		}
	}

	if ephemeral := checkNoEmptyDir(node); ephemeral.Blocks() {
		return pvcs, ephemeral
	}
	return pvcs, problem
}

// checkUserPVCs blocks if an existingClaim PVC may not survive the Pod.
func checkUserPVCs(ctx context.Context, live client.Reader, namespace string, desired render.Node) wait.Wait {
	for _, volume := range desired.PVCs {
		if !volume.Existing {
			continue
		}

		var pvc corev1.PersistentVolumeClaim
		err := live.Get(ctx, client.ObjectKey{Namespace: namespace, Name: volume.Name}, &pvc)
		switch {
		case apierrors.IsNotFound(err): // it is never recreated empty
		case err != nil:
			return GatePVCsFound.Closedf("cannot check whether PVC %s is being deleted: %v", volume.Name, err).
				With(wait.Do("Check that the operator may read PVCs in namespace " + namespace))
		case pvc.DeletionTimestamp != nil:
			return terminatingPVCWait(volume.Name)
		}
	}

	return wait.Wait{}
}
