package controller

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/credentials"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/status"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
)

// A pass is one reconciliation: what it has found out so far, for the concerns that follow and for the report.
type pass struct {
	*Reconciler
	cluster *v1beta2.GarageCluster
	nodes   observe.Nodes
	// stay are the nodes that are deleted and run on, and kept those to be made for which there is a disk that was not drained.
	stay, kept map[string]bool
	// marked are the claims with data of a store on them, this one's or that of an earlier GarageCluster of the name.
	marked  []corev1.PersistentVolumeClaim
	secrets credentials.Plan
	plan    *render.Plan
	objects workload.Objects
	// classes says which StorageClasses let claims grow, as far as it matters.
	classes map[string]fact.Fact[bool]
	// refused says of claims why they were not let grow.
	refused map[string]string
	// busy says that something was done that the next look has to show, and undone that something is to be tried again.
	busy, undone bool
	// chosen says that the pass has come to who serves.
	chosen bool
	// asking is how long the processes took to answer.
	asking time.Duration
	report status.Report
}

func newPass(r *Reconciler, cluster *v1beta2.GarageCluster) *pass {
	return &pass{
		Reconciler: r, cluster: cluster,
		report: status.Report{
			Cluster: cluster, ScaleSelector: render.ScaleSelector(cluster),
			Failure: kitstatus.Failure{Before: kitstatus.Standing(cluster.Status.Conditions, cluster.Generation, v1beta2.ConditionReady, v1beta2.ReasonReconcileFailed)},
		},
	}
}

// readObjects reads the objects from the cache.
func (p *pass) readObjects(ctx context.Context) outcome.Outcome {
	for ordinal := range int(render.Replicas(p.cluster)) {
		p.report.Wanted = append(p.report.Wanted, render.NodeName(p.cluster.Name, ordinal))
	}
	read := observe.Read(ctx, p.Client, p.cluster)
	nodes, known := read.Get()
	if !known {
		return outcome.Failed(errors.New(read.Why()))
	}
	p.nodes, p.report.Nodes = nodes, &nodes
	if err := p.findKept(ctx); err != nil {
		return outcome.Failed(err)
	}
	return outcome.Continue()
}

// suspend ends the pass on a person's order.
func (p *pass) suspend(ctx context.Context) outcome.Outcome {
	if !ptr.Deref(p.cluster.Spec.Maintenance.Suspended, false) {
		return outcome.Continue()
	}
	if out := p.tend(ctx); out.Stops() {
		return out
	}
	return outcome.Retry(whenSettled, "spec.maintenance.suspended is true")
}

// tend is what is done where nothing is to be changed: how the nodes are is looked at, and a Pod that was replaced meanwhile, by an eviction,
// is found by the others at its new address, and gets requests again. Without that, machine after machine could be emptied, and at the end
// nobody would serve.
func (p *pass) tend(ctx context.Context) outcome.Outcome {
	if p.plan == nil {
		var err error
		if p.plan, err = render.Listeners(p.cluster); err != nil {
			return p.hold(err.Error())
		}
	}
	if p.report.Processes == nil {
		return outcome.InTurn(ctx, p.ask, p.identify, p.connect, p.chooseWhoServes)
	}
	return outcome.InTurn(ctx, p.connect, p.chooseWhoServes)
}

// goOnServing tends the Pods of a pass that something has ended before it came to them, and that a person has to see to. That may take days.
func (p *pass) goOnServing(ctx context.Context, out outcome.Outcome) outcome.Outcome {
	if p.report.Failure.Text == "" || p.chosen {
		return out
	}
	if tended := p.tend(ctx); tended.Kind() == outcome.KindFailed && out.Kind() != outcome.KindFailed {
		return tended
	}
	return out
}

func (p *pass) keepCredentials(ctx context.Context) outcome.Outcome {
	plan, err := credentials.Keep(ctx, p.applier(), p.cluster, p.mayRun())
	if err != nil {
		return p.failed(err)
	}
	p.secrets, p.report.Warning, p.report.Static = plan, plan.Warning, plan.Static
	if plan.Wait != "" {
		return p.hold(plan.Wait)
	}
	return outcome.Continue()
}

// mayRun says that some node may have been started already.
func (p *pass) mayRun() bool {
	for _, node := range p.nodes {
		stopped := node.GarageNode.Status.TeardownSince != nil // with the GarageCluster of the name that was before
		if node.StatefulSet != nil || node.Pod != nil || node.GarageNode.Status.NodeID != "" && !stopped {
			return true
		}
	}
	return ptr.Deref(p.cluster.Status.LayoutVersion, 0) > 0
}

// render makes the objects that the spec asks for. What cannot be carried out holds everything, and nothing is written.
func (p *pass) render(context.Context) outcome.Outcome {
	err := p.renderAll()
	var unsupported *render.UnsupportedError
	switch {
	case errors.As(err, &unsupported):
		return p.hold(unsupported.Error())
	case err != nil:
		return p.failed(err)
	}
	if why := workload.Refusal(p.cluster, p.objects.Nodes, p.nodes, p.marked); why != "" {
		return p.hold(why)
	}
	endpoints := p.plan.Endpoints()
	p.report.Endpoints = &endpoints
	return outcome.Continue()
}

func (p *pass) renderAll() error {
	in := render.Input{
		Cluster: p.cluster, DefaultImage: p.DefaultImage,
		RPC:   render.SecretKey{Name: p.secrets.RPC, Key: render.KeyRPCSecret},
		Admin: render.SecretKey{Name: p.secrets.Static, Key: render.KeyAdminToken},
	}
	if p.secrets.Metrics {
		in.Metrics = render.SecretKey{Name: p.secrets.Static, Key: render.KeyMetricsToken}
	}
	var err error
	if p.plan, err = render.NewPlan(in); err != nil {
		return err
	}
	if p.objects.Nodes, err = p.plan.AutoNodes(); err != nil {
		return err
	}
	p.objects.Rendered = map[string]render.Node{}
	here := int32(0)
	for _, node := range p.nodes {
		if node.External() {
			continue
		}
		here++
		rendered, err := p.plan.Node(node.GarageNode)
		switch {
		case err == nil:
			p.objects.Rendered[node.Name()] = rendered
		case node.GarageNode.DeletionTimestamp == nil: // what is to go is not to be in the way of its own end
			return err
		}
	}
	p.objects.Shared = p.plan.Shared(here, p.allServe())
	return nil
}

// allServe says that every node has its role and is to keep it, so that each gets requests unless its Pod is being replaced.
func (p *pass) allServe() bool {
	return p.draining() == "" && !slices.ContainsFunc(p.nodes, func(node observe.Node) bool {
		return !node.External() && !ptr.Deref(node.GarageNode.Status.InLayout, false)
	})
}

// bringIntoBeing makes what is missing.
func (p *pass) bringIntoBeing(ctx context.Context) outcome.Outcome {
	layout := p.report.Layout
	plan := workload.Decide(workload.World{
		Wanted: p.report.Wanted, Nodes: p.nodes, InLayout: p.inLayout(), Manual: render.Policy(p.cluster) == v1beta2.LayoutPolicyManual,
		Settled: !layout.Wanted && layout.Settled, Kept: p.kept, Stay: p.stay, Rendered: p.startable(),
	})
	p.report.Workload = plan
	if err := workload.Act(ctx, p.applier(), p.cluster, p.objects, p.nodes, plan); err != nil {
		return p.failed(err)
	}
	p.busy = p.busy || len(plan.Add)+len(plan.Create) > 0
	return outcome.Continue()
}

// startable are what nodes run from that may be started: a person may have stopped one that is suspended.
func (p *pass) startable() map[string]render.Node {
	found := maps.Clone(p.objects.Rendered)
	maps.DeleteFunc(found, func(name string, _ render.Node) bool {
		node, _ := p.nodes.Get(name) // it was rendered for that
		return node.Suspended() != ""
	})
	return found
}

// inLayout are the nodes with a role in the layout that is applied. It is nil before the first layout, which no member and no record
// speaks against.
func (p *pass) inLayout() map[string]bool {
	found := map[string]bool{}
	exists := ptr.Deref(p.cluster.Status.LayoutVersion, 0) > 0
	for _, node := range p.nodes {
		exists = exists || ptr.Deref(node.GarageNode.Status.InLayout, false)
		process, known := p.report.Processes.Of(node.Name()).Get()
		if !known {
			continue
		}
		exists = exists || process.Layout.Version > 0
		for _, role := range process.Layout.Roles {
			if role.ID == observe.Recorded(node.GarageNode) {
				found[node.Name()] = true
			}
		}
	}
	if !exists {
		return nil
	}
	return found
}
