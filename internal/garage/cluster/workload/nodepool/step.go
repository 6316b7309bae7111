package nodepool

import (
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/hostpath"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/nodepool/membership"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Used reports whether the cluster declares a pool, or has not finished removing one.
func Used(cluster *v1beta2.GarageCluster, nodes observe.Nodes) bool {
	return len(cluster.Spec.Storage.NodeLocalPools) > 0 || hasCondition(cluster) || HasMembers(cluster, nodes)
}

func hasCondition(cluster *v1beta2.GarageCluster) bool {
	return meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionNodeLocalPoolsReady) != nil
}

// HasMembers reports whether any of the nodes is a member of one of the cluster's pools.
func HasMembers(cluster *v1beta2.GarageCluster, nodes observe.Nodes) bool {
	return slices.ContainsFunc(nodes, func(node observe.Node) bool {
		return render.IsPoolMember(cluster, node.GarageNode)
	})
}

// Read returns the cached state of the cluster's pools, or nil if it has none.
func Read(ctx context.Context, env step.Env, snap observe.Snapshot) (*State, error) {
	if !Used(snap.Cluster, snap.Nodes) {
		return nil, nil
	}
	return readCached(ctx, env, snap)
}

// AdmitPods removes the scheduling gates of the Pods that may start. It needs neither a valid spec nor Garage, and
// must run even while the cluster is suspended or blocked: an evicted Pod would otherwise never return.
func (s *State) AdmitPods(ctx context.Context, env step.Env) outcome.Outcome {
	if s == nil {
		return outcome.Continue()
	}

	planned := membership.AdmitPods(s.input())
	if len(planned) == 0 {
		return outcome.Continue()
	}

	live, err := readLive(ctx, env, s.cluster)
	if err == nil {
		actions := confirmedActions(planned, membership.AdmitPods(live.input()))
		err = actor{State: live, env: env}.takeAll(ctx, actions)
	}
	if err != nil { // the other steps can still run
		return outcome.Outcome{Incomplete: true, Waits: step.Fail(s.cluster, err).Waits}
	}
	return outcome.Outcome{Incomplete: true}
}

// confirmedActions returns the actions that both the cached and the live state call for.
func confirmedActions(planned, live []membership.Action) []membership.Action {
	return slices.DeleteFunc(live, func(action membership.Action) bool { return !slices.Contains(planned, action) })
}

// Memory remembers a successful probe of scheduling gates. Losing it only repeats the probe.
type Memory struct{ probedAt time.Time }

// Others are the results of the steps that precede a membership change.
type Others struct {
	// Layout is the layout plan, and Conflicts are the failures of the identity check by GarageNode name.
	Layout    layout.Plan
	Conflicts map[string]string
	// Unschedulable has the pools whose rendered template would harm a running member. The rollout reports them.
	Unschedulable map[string]wait.Wait
	// checked has the result of probeDirectories.
	checked map[slotKey]wait.Wait
}

// Run takes the next membership actions. The plan is the zero value if nothing of any pool remains, and nil if it could
// not be evaluated.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, state *State, others Others, memory *Memory,
) (*membership.Plan, outcome.Outcome) {
	if state == nil || len(state.pools) == 0 {
		return &membership.Plan{}, outcome.Continue()
	}

	state.explain(ctx, env)
	checked, err := probeDirectories(ctx, env, snap, state)
	if err != nil {
		return nil, step.Fail(snap.Cluster, err)
	}
	others.checked = checked

	plan, err := decide(env, snap, state, others)
	if err != nil {
		return nil, step.Fail(snap.Cluster, err)
	}
	if err := state.updateMembers(ctx, env.Applier, snap.Plan); err != nil {
		return nil, step.Fail(snap.Cluster, err)
	}
	if len(plan.Actions) == 0 {
		return &plan, outcome.Continue()
	}

	if !hasCondition(snap.Cluster) { // without it, a pool that is removed again at once would never be cleaned up
		return &plan, outcome.Retry(step.WhenActed, "the first node-local pool was added")
	}
	if failure := memory.probe(ctx, env, snap, plan.Actions); failure.Blocks() {
		// A probe that expires is repeated, so its gate stays closed in between.
		repeated := gatePending.If(failure.Gate != gatePending, "no Node joins until the probe passes")
		plan.Waits = append(wait.Closed(failure, repeated), plan.Waits...)
		plan.Actions = slices.DeleteFunc(plan.Actions, needsGates)
		if len(plan.Actions) == 0 {
			return &plan, outcome.Outcome{Incomplete: failure.Gate == gatePending}
		}
	}

	if err := act(ctx, env, snap, others, plan.Actions); err != nil {
		return &plan, step.Fail(snap.Cluster, err)
	}
	return &plan, outcome.Retry(step.WhenActed, "a node-local pool changed")
}

// decide completes the state with the rendering and Garage's responses. Call it once per State.
func decide(env step.Env, snap observe.Snapshot, state *State, others Others) (membership.Plan, error) {
	for name, pool := range state.pools {
		pool.KeepsTemplate = others.Unschedulable[name].Blocks()
		desired, rendered := snap.Plan.Pool(name)
		if !rendered || pool.set == nil {
			continue
		}
		i := slices.IndexFunc(pool.configs, func(c corev1.ConfigMap) bool { return c.Name == desired.ConfigMap.Name })
		if i < 0 {
			continue
		}
		set, setErr := env.Applier.Matches(snap.Cluster, desired.DaemonSet, pool.set)
		config, configErr := env.Applier.Matches(snap.Cluster, desired.ConfigMap, &pool.configs[i])
		if err := errors.Join(setErr, configErr); err != nil {
			return membership.Plan{}, err
		}
		pool.Published = set && config
	}

	for key, problem := range others.checked {
		if slot := state.slot(key); !slot.Conflict.Blocks() {
			slot.Conflict = problem
		}
	}

	view := newestView(snap)
	state.addRoles(view.Layout.Roles)
	state.addProcesses(snap, others.Conflicts)
	in := state.input()
	in.Layout = state.summarizeLayout(snap, view, others.Layout)
	return membership.Decide(in), nil
}

// act decides again on live objects, and takes the planned actions that still apply. It cannot use
// transaction.Run, which takes all of an action or nothing: a pool has actions for hundreds of Nodes, and a change on
// one Node must not delay the others.
func act(ctx context.Context, env step.Env, snap observe.Snapshot, others Others, planned []membership.Action) error {
	live, err := readLive(ctx, env, snap.Cluster)
	if err != nil {
		return err
	}
	if !equality.Semantic.DeepEqual(live.Summary().Specs, snap.Pools.Specs) {
		return nil // the rendering is stale
	}
	err = apply.CheckUnchanged(ctx, env.Live, snap.Cluster)
	if errors.Is(err, transaction.ErrStale) {
		return nil
	}
	if err != nil {
		return err
	}

	plan, err := decide(env, snap, live, others)
	if err != nil {
		return err
	}
	return actor{State: live, env: env, plan: snap.Plan}.takeAll(ctx, confirmedActions(planned, plan.Actions))
}

func needsGates(action membership.Action) bool {
	return action.Kind == membership.Activate || action.Kind == membership.Publish
}

// probe tests scheduling gates only if an action depends on them, so that a steady state writes nothing.
func (m *Memory) probe(
	ctx context.Context, env step.Env, snap observe.Snapshot, actions []membership.Action,
) wait.Wait {
	i := slices.IndexFunc(actions, needsGates)
	now := env.Clock.Now()
	if i < 0 || now.Sub(m.probedAt) < probeMaxAge {
		return wait.Wait{}
	}

	desired, _ := snap.Plan.Pool(actions[i].Pool)
	pod := &desired.DaemonSet.Spec.Template.Spec
	probe := schedulingProbe{
		Client:   env.Client,
		Live:     env.Live,
		Version:  env.Version,
		Image:    render.Image(*pod),
		HostPath: hostpath.OfPod(pod).HostPaths()[0],
		Metadata: desired.PodMetadata,
	}

	failure := probe.run(ctx, snap.Cluster, now)
	if !failure.Blocks() {
		m.probedAt = now
	}
	return failure
}

// explain adds the causes that Kubernetes reports only as events, such as a Pod Security violation or a missing marker
// file. It explains one Pod per pool, which bounds the number of requests.
func (s *State) explain(ctx context.Context, env step.Env) {
	lacksPod := func(slot *membership.Slot) bool { return slot.Active && len(slot.Pods) == 0 }
	isPending := func(slot *membership.Slot) bool {
		return len(slot.Pods) == 1 && slot.Pods[0].Scheduled && s.pods[slot.Pods[0].Name].Status.Phase == corev1.PodPending
	}
	for _, pool := range s.pools {
		if pool.set != nil && slices.ContainsFunc(pool.Slots, lacksPod) {
			pool.CreateFailure = pods.CreateFailure(ctx, env.Live, pool.set)
		}
		if i := slices.IndexFunc(pool.Slots, isPending); i >= 0 {
			pod := &pool.Slots[i].Pods[0]
			pod.Problem = pods.Explain(ctx, env.Live, s.pods[pod.Name])
		}
	}
}

// TearDown stops the pools of a GarageCluster that is being deleted, and removes its labels and annotations from all
// Nodes. It returns what it is waiting for, or "" when it has finished.
func TearDown(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) (waitingFor string, err error) {
	live, err := readLive(ctx, env, cluster)
	if err != nil {
		return "", err
	}

	const stopping = "its node-local pools are stopping"
	actions, remaining := membership.TearDown(live.input())
	if len(actions) > 0 {
		err := apply.CheckUnchanged(ctx, env.Live, cluster) // a successor with the same name would share the claims
		if errors.Is(err, transaction.ErrStale) {
			return stopping, nil
		}
		if err != nil {
			return "", err
		}
		return stopping, actor{State: live, env: env}.takeAll(ctx, actions)
	}
	if len(remaining) > 0 {
		return "pool Pods are terminating: " + msgfmt.Names(remaining), nil
	}
	return "", nil
}
