package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/removal"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// letGo puts the finalizers on, and takes a step with a node that may go.
func (p *pass) letGo(ctx context.Context) outcome.Outcome {
	nodes, err := p.withUnlabelled(ctx, p.nodes)
	if err != nil {
		return p.failed(err)
	}
	objects := removal.Objects{Cluster: p.cluster, Nodes: nodes}
	world := removalWorld(objects, p.report.Processes, p.Clock.Now())
	plan := removal.Decide(world)
	actor := p.removalActor(client.ObjectKeyFromObject(p.cluster), p.asker)
	if err := actor.Guard(ctx, objects, plan.Guards); err != nil {
		return p.failed(err)
	}
	p.report.Removal, p.stay = plan, world.Stay()
	if plan.Action == nil {
		return outcome.Continue()
	}
	if err := p.take(ctx, actor, objects, *plan.Action); err != nil {
		return p.failed(err)
	}
	// Its status, if it still has one, is for the next pass.
	p.nodes = slices.DeleteFunc(slices.Clone(p.nodes), func(node observe.Node) bool { return node.Name() == plan.Action.Node })
	return outcome.Retry(whenActed, "a node is going")
}

// forget looks at the nodes of a name of which there is no GarageCluster.
func (r *Reconciler) forget(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	r.Metrics.Forget(v1beta2.KindGarageCluster, request.NamespacedName)
	_, out := r.takeDown(ctx, request.NamespacedName)
	return outcome.Result(out)
}

// tearDown takes a step of the end of a GarageCluster, and says what it waits for.
func (r *Reconciler) tearDown(ctx context.Context, cluster *v1beta2.GarageCluster) (reconcile.Result, error) {
	waits, out := r.takeDown(ctx, client.ObjectKeyFromObject(cluster))
	next := status.Deleting(cluster, waits, r.Clock.Now())
	if waits == "" {
		return outcome.Result(out)
	}
	if err := clusterKind.Write(ctx, r.Client, r.Events, cluster, &cluster.Status, next); err != nil {
		return outcome.Result(outcome.Failed(err))
	}
	key := client.ObjectKeyFromObject(cluster)
	r.Metrics.Forget(v1beta2.KindGarageCluster, key) // gates, which nothing waits for any more
	r.Metrics.Conditions(v1beta2.KindGarageCluster, key, cluster.Status.Conditions)
	return outcome.Result(out)
}

// mostSteps bounds the actions of one pass: the rest is for the next one.
const mostSteps = 64

// takeDown takes what steps it can towards the end of the nodes of that name, and says what it waits for then. It asks no process.
func (r *Reconciler) takeDown(ctx context.Context, key client.ObjectKey) (waits string, out outcome.Outcome) {
	actor := r.removalActor(key, nil)
	for range mostSteps {
		world, objects, err := actor.Reread(ctx)
		if err != nil {
			return "", outcome.Failed(err)
		}
		if world.Cluster != nil && !world.Cluster.Deleting {
			return "", outcome.Retry(whenBusy, "the GarageCluster is there")
		}
		plan := removal.Decide(world)
		switch {
		case plan.Action == nil && world.Cluster == nil && len(plan.Waits) == 0:
			return "", outcome.Continue() // nobody waits for the end, and whatever changes of the nodes is told of
		case plan.Action == nil:
			return plan.Waiting(), outcome.Retry(whenUnsettled, plan.Waiting())
		}
		if err := r.take(ctx, actor, objects, *plan.Action); err != nil {
			return "", outcome.Failed(err)
		}
		if plan.Action.Kind == removal.FreeCluster {
			return "", outcome.Continue()
		}
	}
	return "", outcome.Retry(whenActed, "the store is going")
}

// take takes the action, if it is still what is to be done, and tells of it.
func (r *Reconciler) take(ctx context.Context, actor *removal.Actor, objects removal.Objects, action removal.Action) error {
	done, err := actor.Act(ctx, action)
	if err != nil || !done {
		return err
	}
	note := map[removal.Kind]string{
		removal.Stop: "its process is stopped", removal.DropClaim: "claim " + action.Claim + " is deleted, as spec.storage.pvcRetentionPolicy says",
		removal.FreeClaim: "claim " + action.Claim + " is held no more", removal.FreeNode: "it may go",
	}[action.Kind]
	if node, is := objects.Nodes.Get(action.Node); is && note != "" {
		r.Events.Action(node.GarageNode, node.Claim(action.Claim), "NodeRemoval", string(action.Kind), note)
	}
	return nil
}

// removalActor carries out what is decided about the GarageCluster of that name and its nodes. Without ask nobody is asked.
func (r *Reconciler) removalActor(key client.ObjectKey, ask observe.Ask) *removal.Actor {
	return &removal.Actor{Applier: r.applier(), Now: metav1.NewTime(r.Clock.Now()), Reread: func(ctx context.Context) (removal.World, removal.Objects, error) {
		var (
			objects   removal.Objects
			cluster   v1beta2.GarageCluster
			processes observe.Processes
		)
		err := r.Live.Get(ctx, key, &cluster)
		switch {
		case err == nil:
			objects.Cluster = &cluster
		case !apierrors.IsNotFound(err):
			return removal.World{}, objects, fmt.Errorf("reading GarageCluster %s: %w", key, err)
		}
		cluster.Namespace, cluster.Name = key.Namespace, key.Name
		read := observe.Read(ctx, r.Live, &cluster)
		nodes, known := read.Get()
		if !known {
			return removal.World{}, objects, errors.New(read.Why())
		}
		if objects.Nodes, err = r.withUnlabelled(ctx, nodes); err != nil {
			return removal.World{}, objects, err
		}
		if ask != nil {
			processes = observe.Observe(ctx, ask, nodes)
		}
		return removalWorld(objects, processes, r.Clock.Now()), objects, nil
	}}
}

// withUnlabelled adds the StatefulSets and claims of the nodes' that have lost their labels: nobody else stops those, or takes off the
// finalizer that tells whose they are.
func (r *Reconciler) withUnlabelled(ctx context.Context, nodes observe.Nodes) (observe.Nodes, error) {
	found := slices.Clone(nodes)
	for i := range found {
		if err := errors.Join(r.findStatefulSet(ctx, &found[i]), r.findClaims(ctx, &found[i])); err != nil {
			return nil, err
		}
	}
	return found, nil
}

func (r *Reconciler) findStatefulSet(ctx context.Context, node *observe.Node) error {
	if node.StatefulSet != nil || node.External() {
		return nil
	}
	var set appsv1.StatefulSet
	err := r.Live.Get(ctx, client.ObjectKeyFromObject(node.GarageNode), &set)
	switch {
	case client.IgnoreNotFound(err) != nil:
		return fmt.Errorf("reading StatefulSet %s: %w", node.Name(), err)
	case metav1.IsControlledBy(&set, node.GarageNode):
		node.StatefulSet = &set
	}
	return nil
}

func (r *Reconciler) findClaims(ctx context.Context, node *observe.Node) error {
	for _, name := range render.OwnClaims(node.GarageNode) {
		if node.Claim(name) != nil {
			continue
		}
		var claim corev1.PersistentVolumeClaim
		err := r.Live.Get(ctx, client.ObjectKey{Namespace: node.GarageNode.Namespace, Name: name}, &claim)
		switch {
		case client.IgnoreNotFound(err) != nil:
			return fmt.Errorf("reading claim %s: %w", name, err)
		case slices.Contains(claim.Finalizers, v1beta2.FinalizerClaim):
			node.Claims = append(slices.Clip(node.Claims), claim)
		}
	}
	return nil
}

func removalWorld(objects removal.Objects, processes observe.Processes, now time.Time) removal.World {
	w := removal.World{}
	if cluster := objects.Cluster; cluster != nil {
		w.Cluster = &removal.Cluster{
			UID: string(cluster.UID), Engine: string(render.Engine(cluster)), Guarded: controllerutil.ContainsFinalizer(cluster, v1beta2.FinalizerGarageCluster), Deleting: cluster.DeletionTimestamp != nil,
		}
	}
	for _, node := range objects.Nodes {
		one := removalNode(objects.Cluster, node, processes.Own(node))
		one.Away = processes.Away(one.ID, now)
		w.Nodes = append(w.Nodes, one)
	}
	return w
}

func removalNode(cluster *v1beta2.GarageCluster, node observe.Node, said fact.Fact[observe.Process]) removal.Node {
	one := removal.Node{
		Name: node.Name(), Namespace: node.GarageNode.Namespace, External: node.External(), ID: observe.Recorded(node.GarageNode),
		Guarded:  controllerutil.ContainsFinalizer(node.GarageNode, v1beta2.FinalizerGarageNode),
		Deleting: node.GarageNode.DeletionTimestamp != nil, Marked: node.GarageNode.Status.TeardownSince != nil,
		EverInLayout: node.GarageNode.Status.EverInLayout != nil || node.GarageNode.Status.InLayout != nil && *node.GarageNode.Status.InLayout,
		HasPod:       node.Pod != nil, HasStatefulSet: node.StatefulSet != nil,
		Proof: drain.ProvedNodeID(cluster, node.GarageNode.Status), Brought: brought(node.GarageNode), Says: fact.Unknown[adminapi.Layout](said.Why()),
	}
	if owner := metav1.GetControllerOf(node.GarageNode); owner != nil && owner.Kind == v1beta2.KindGarageCluster {
		one.Ours = cluster != nil && owner.UID == cluster.UID
		one.Left = !one.Ours
	}
	one.GivenUp = node.GarageNode.Annotations[v1beta2.AnnotationAllowMissingData] == "true"
	if cluster != nil && (one.Proved() || !one.GivenUp) { // what is left of one that is lost stays
		one.DropClaims = render.DropsClaims(cluster, scaledAway(cluster, node.GarageNode, one.Proved()))
	}
	if process, known := said.Get(); known {
		one.Says = fact.Known(process.Layout)
	}
	for _, claim := range node.OwnClaims() {
		one.Claims = append(one.Claims, removal.Claim{
			Name: claim.Name, Deleting: claim.DeletionTimestamp != nil, Store: claim.Annotations[v1beta2.AnnotationClusterUID],
			Engine:   claim.Annotations[v1beta2.AnnotationDatabaseEngine],
			Guarded:  slices.Contains(claim.Finalizers, v1beta2.FinalizerClaim),
			Recorded: slices.Contains(node.GarageNode.Status.ManagedPVCs, v1beta1.ManagedPVC{Name: claim.Name, UID: claim.UID}),
			Older:    claim.CreationTimestamp.Before(&node.GarageNode.CreationTimestamp),
		})
	}
	return one
}

// findKept looks for claims that may have what is nowhere else. Where no GarageNode has them they are of a node that was not drained when
// its GarageCluster went: a node that is asked for takes them up, and others are told of.
func (p *pass) findKept(ctx context.Context) error {
	var claims corev1.PersistentVolumeClaimList
	if err := p.Client.List(ctx, &claims, client.InNamespace(p.cluster.Namespace), client.MatchingLabels{v1beta2.LabelCluster: p.cluster.Name}); err != nil {
		return fmt.Errorf("listing claims: %w", err)
	}
	p.kept = map[string]bool{}
	p.marked = slices.DeleteFunc(claims.Items, func(claim corev1.PersistentVolumeClaim) bool {
		return claim.Annotations[v1beta2.AnnotationClusterUID] == ""
	})
	for _, claim := range p.marked {
		name := claim.Labels[v1beta2.LabelNode]
		_, exists := p.nodes.Get(name)
		switch {
		case exists:
		case slices.Contains(p.report.Wanted, name):
			p.kept[name] = true
		default:
			p.report.Stranded = append(p.report.Stranded, claim.Name)
		}
	}
	slices.Sort(p.report.Stranded)
	return nil
}

// isSurplus says that the controller has made the node and that storage.replicas does not ask for it any more.
func isSurplus(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode) bool {
	ordinal, auto := render.Ordinal(node)
	return auto && metav1.IsControlledBy(node, cluster) && render.Policy(cluster) != v1beta2.LayoutPolicyManual && ordinal >= int(render.Replicas(cluster))
}

// scaledAway says that a node that goes does so because of storage.replicas. With a GarageCluster that goes only one does that was proved
// and going before: nobody asks for a proof then, and the disks of one whose drain was under way have what is nowhere else.
func scaledAway(cluster *v1beta2.GarageCluster, node *v1beta1.GarageNode, proved bool) bool {
	before := proved && node.DeletionTimestamp.Before(cluster.DeletionTimestamp)
	return isSurplus(cluster, node) && (cluster.DeletionTimestamp == nil || before)
}

// brought says that the node runs from a claim of a user's.
func brought(node *v1beta1.GarageNode) bool {
	storage := node.Spec.Storage
	if storage == nil {
		return false
	}
	return storage.Metadata.ExistingClaim != ""
}
