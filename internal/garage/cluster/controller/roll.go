package controller

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/rollout/catchup"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

// roll writes the journal, then takes at most one step with one node's Pod.
func (p *pass) roll(ctx context.Context) outcome.Outcome {
	world, err := p.rolloutWorld(ctx, p.nodes, p.report.Processes, p.report.Identity, *p.report.Layout)
	if err != nil {
		return p.failed(err)
	}
	plan := rollout.Decide(world, p.Clock.Now())
	p.report.Rollout = &plan
	if plan.Action == nil {
		return outcome.Continue()
	}
	if err := p.report.Failure.Journal(ctx, p.writeStatus); err != nil {
		return outcome.Failed(err)
	}
	p.busy = true
	actor := rollout.Actor{Applier: p.applier(), Reread: p.rereadRollout, Now: p.Clock.Now, Pause: pause}
	out, err := actor.Act(ctx, p.cluster, p.objects.Rendered[plan.Action.Node], plan)
	if err != nil {
		return p.failed(err)
	}
	if out.Stops() {
		p.report.Failure.Untried()
		return out
	}
	if plan.Over {
		plan.Journal = nil
	}
	p.tellOfStep(plan)
	return outcome.Retry(whenActed, "a step of the rollout was taken")
}

// tellOfStep sends the event of a step. The node may have no Pod, or be gone.
func (p *pass) tellOfStep(plan rollout.Plan) {
	node, _ := p.nodes.Get(plan.Action.Node)
	related := runtime.Object(node.GarageNode)
	if node.Pod != nil {
		related = node.Pod
	}
	p.Events.Action(p.cluster, related, "RolloutStep", string(plan.Action.Kind), told(plan))
}

func told(plan rollout.Plan) string {
	node := plan.Action.Node
	if plan.Ahead != "" {
		return node + " waits: " + plan.Ahead + " does not serve, and gets its new Pod first"
	}
	switch plan.Action.Kind {
	case rollout.Replace:
		return node + " is to get a new Pod"
	case rollout.TakeBack:
		return node + " keeps its Pod, which is as it is to be again"
	case rollout.Release:
		return node + " is back"
	case rollout.Correct:
		return "the StatefulSet of " + node + " was written, which restarts nothing"
	}
	return ""
}

// pause waits, and no longer than the pass may.
func pause(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}

func (p *pass) rolloutWorld(ctx context.Context, nodes observe.Nodes, processes observe.Processes, who identity.Plan, at layout.Plan) (rollout.World, error) {
	w := rollout.World{
		Members: p.members(nodes, processes), Journal: p.rolling(),
		Recover: request(p.cluster.Annotations[v1beta2.AnnotationRecoverStorageRollout]),
	}
	isWhole := health.Why(w.Members, "") == ""
	w.WholeSince = p.Whole.Look(p.cluster.UID, lives(processes), isWhole, p.Clock.Now())
	w.Missed = catchup.Missing(p.Caught.Look(p.cluster.UID, lives(processes), isWhole))
	switch {
	case p.draining() != "":
		w.Drained = p.draining() + " is being taken away"
	case len(at.Foreign) > 0:
		w.Foreign = "somebody else has staged a change of the layout"
	case at.Wanted && at.Refused == "" && !at.WaitsForBlocks() && mixed(nodes, processes) == "": // which a layout would wait for
		w.Layout = "a change of the layout comes first"
	}
	for _, node := range nodes {
		rendered, here := p.objects.Rendered[node.Name()]
		if !here {
			continue
		}
		one, err := p.rolloutNode(ctx, node, rendered, processes, who)
		if err != nil {
			return rollout.World{}, err
		}
		one.Aside, one.Blameless = p.aside(node, nodes), p.blameless(node, nodes)
		w.Nodes = append(w.Nodes, one)
	}
	return w, nil
}

// request is the value of an annotation as the status can keep it: one that is longer than that by its digest.
func request(value string) string {
	const most = 253
	if len(value) <= most {
		return value
	}
	return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(value)))
}

// rolling is the step that is under way; nil for none.
func (p *pass) rolling() *v1beta2.StorageRollout {
	if p.cluster.Status.StorageRollout.GarageNodeUID == "" {
		return nil
	}
	return p.cluster.Status.StorageRollout.DeepCopy()
}

func (p *pass) rolloutNode(ctx context.Context, node observe.Node, rendered render.Node, processes observe.Processes, who identity.Plan) (rollout.Node, error) {
	process, answers := processes.Of(node.Name()).Get()
	one := rollout.Node{
		Name: node.Name(), UID: node.GarageNode.UID, ID: observe.Recorded(node.GarageNode),
		Rendered: rollout.Revision{Config: rendered.ConfigHash, PodSpec: rendered.PodSpecHash},
		Held:     who.Held[node.Name()], Current: who.Current[node.Name()], Answers: answers,
		Suspended: node.Suspended(), Seen: seen(node, processes), Runs: process.Info.Version, Ran: adminapi.ParseVersion(node.GarageNode.Status.NewestVersion),
	}
	one.Kept, one.Claims = kept(node, rendered)
	if set := node.StatefulSet; set != nil {
		same, err := p.applier().Matches(node.GarageNode, render.WithClaimsOf(rendered.StatefulSet, set), set)
		if err != nil {
			return one, err
		}
		one.Workload = &rollout.Workload{UID: set.UID, Revision: revisionOf(set.Spec.Template.Annotations), Rendered: same}
	}
	if pod := node.Pod; pod != nil {
		one.Pod = &rollout.Pod{
			UID: pod.UID, Revision: revisionOf(pod.Annotations), Ready: node.Ready(), Leaving: pod.DeletionTimestamp != nil, Why: pods.Trouble(pod),
		}
		if owner := metav1.GetControllerOf(pod); owner != nil {
			one.Pod.Owner = owner.UID
		}
		if replaced := p.rolling() != nil || one.Pod.Revision != one.Rendered; replaced && one.Claims == "" {
			one.Claims = p.leaving(ctx, rendered)
		}
	}
	return one, nil
}

// leaving says which claim of a user's goes as soon as no Pod uses it.
func (p *pass) leaving(ctx context.Context, rendered render.Node) string {
	for _, claim := range rendered.Claims {
		if !claim.Existing {
			continue // it is among those with the node's label
		}
		var there corev1.PersistentVolumeClaim
		err := p.Live.Get(ctx, client.ObjectKey{Namespace: p.cluster.Namespace, Name: claim.Name}, &there)
		switch {
		case apierrors.IsNotFound(err): // nothing makes it anew
		case err != nil:
			return fmt.Sprintf("whether claim %s is to stay is not known: %v", claim.Name, err)
		case there.DeletionTimestamp != nil:
			return fmt.Sprintf("claim %s is being deleted, and would be gone with the Pod", claim.Name)
		}
	}
	return ""
}

func revisionOf(annotations map[string]string) rollout.Revision {
	return rollout.Revision{Config: annotations[v1beta2.AnnotationConfigHash], PodSpec: annotations[v1beta2.AnnotationPodSpecHash]}
}

// kept are the node's own claims, and why one of them would not outlast the Pod.
func kept(node observe.Node, rendered render.Node) (found []v1beta2.KeptClaim, why string) {
	for _, claim := range rendered.Claims {
		if claim.Existing {
			continue // a user's
		}
		at := slices.IndexFunc(node.Claims, func(c corev1.PersistentVolumeClaim) bool { return c.Name == claim.Name })
		switch {
		case at < 0:
			why = fmt.Sprintf("claim %s does not exist, and an empty one would take its place, or it has lost its labels", claim.Name)
		case node.Claims[at].DeletionTimestamp != nil:
			why = fmt.Sprintf("claim %s is being deleted, and would be gone with the Pod", claim.Name)
		default:
			found = append(found, v1beta2.KeptClaim{Name: claim.Name, UID: node.Claims[at].UID})
		}
	}
	if node.Pod != nil {
		if volume := render.Ephemeral(node.Pod.Spec); volume != "" {
			why = fmt.Sprintf("volume %s of Pod %s is an EmptyDir, and what is on it would be gone with the Pod: delete the Pod yourself if it may be", volume, node.Pod.Name)
		}
	}
	return found, why
}

// seen says that another process calls the node up.
func seen(node observe.Node, processes observe.Processes) bool {
	id := observe.Recorded(node.GarageNode)
	for name, said := range processes {
		process, known := said.Get()
		if name != node.Name() && known && slices.ContainsFunc(process.Status.Nodes, func(n adminapi.NodeStatus) bool { return n.ID == id && n.Up }) {
			return true
		}
	}
	return false
}

// aside says that nobody waits for the node: it was never anybody, and either no machine has taken its Pod, or it does not start where it is
// although another node runs the same, or is to get another one.
func (p *pass) aside(node observe.Node, nodes observe.Nodes) bool {
	return node.Unplaced() || p.blameless(node, nodes) || isStuck(node) && p.objects.Rendered != nil && !p.isCurrent(node)
}

// isStuck says that a node which never was anybody does not start on its machine.
func isStuck(node observe.Node) bool {
	return observe.Recorded(node.GarageNode) == "" && node.Pod != nil && node.Pod.Spec.NodeName != "" && pods.Stuck(node.Pod)
}

// blameless says that what such a node does not start with runs on another one: the same image, with the same configuration, or with that which
// each of them is to have.
func (p *pass) blameless(node observe.Node, nodes observe.Nodes) bool {
	return isStuck(node) && slices.ContainsFunc(nodes, func(other observe.Node) bool {
		return other.Ready() && render.Image(other.Pod.Spec) == render.Image(node.Pod.Spec) &&
			(other.Pod.Annotations[v1beta2.AnnotationConfigHash] == node.Pod.Annotations[v1beta2.AnnotationConfigHash] || p.isCurrent(other) == p.isCurrent(node))
	})
}

// isCurrent says that the node's Pod has the configuration that is rendered for it.
func (p *pass) isCurrent(node observe.Node) bool {
	return node.Pod.Annotations[v1beta2.AnnotationConfigHash] == p.objects.Rendered[node.Name()].ConfigHash
}

// members are the nodes as the verdict on the whole store sees them.
func (p *pass) members(nodes observe.Nodes, processes observe.Processes) []health.Member {
	var all []health.Member
	for _, node := range nodes {
		if p.aside(node, nodes) {
			continue
		}
		said := processes.Own(node)
		one := health.Member{Name: node.Name(), ID: observe.Recorded(node.GarageNode), External: node.External(), Says: fact.Unknown[health.Says](said.Why())}
		if process, known := said.Get(); known {
			one.Says = fact.Known(health.Says{Health: process.Health, Status: process.Status, Layout: process.Layout, History: process.History})
		}
		all = append(all, one)
	}
	return all
}

// life names one life of a process.
func life(process observe.Process) string {
	return fmt.Sprintf("%s/%d", process.PodUID, process.Restarts)
}

// lives name the processes that were asked.
func lives(processes observe.Processes) string {
	var all []string
	for name, said := range processes {
		if process, known := said.Get(); known {
			all = append(all, fmt.Sprintf("%s %s %d", name, process.PodUID, process.Restarts))
		}
	}
	slices.Sort(all)
	return strings.Join(all, ",")
}

// rereadRollout makes the World that a step is taken on: objects from the API server, and new answers.
func (p *pass) rereadRollout(ctx context.Context) (rollout.World, observe.Nodes) {
	asked, _ := observe.Read(ctx, p.Live, p.cluster).Get()
	processes := observe.Observe(ctx, p.asker, asked)
	nodes, known := observe.Read(ctx, p.Live, p.cluster).Get() // again: the slowest answer says how old the others are
	if !known {
		return rollout.World{}, nil // in which there is nothing to do
	}
	processes = processes.Still(nodes)
	who := p.decideIdentity(nodes, processes)
	at := layout.Decide(p.layoutWorld(ctx, nodes, processes, who, p.cluster.Status.LayoutChange))
	world, err := p.rolloutWorld(ctx, nodes, processes, who, at)
	if err != nil || !p.unchanged(ctx) {
		return rollout.World{}, nil
	}
	return world, nodes
}

// unchanged says that the GarageCluster is the one that was decided on: then nobody else has begun a change.
func (p *pass) unchanged(ctx context.Context) bool {
	var live v1beta2.GarageCluster
	err := p.Live.Get(ctx, client.ObjectKeyFromObject(p.cluster), &live)
	return err == nil && live.UID == p.cluster.UID && live.ResourceVersion == p.cluster.ResourceVersion
}
