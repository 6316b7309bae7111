package controller

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/identity"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/tuning"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/rollout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

// drainWorld is what a drain is decided on; at is what the layout lacks by the same facts.
func (p *pass) drainWorld(
	ctx context.Context, nodes observe.Nodes, processes observe.Processes, who identity.Plan, at layout.Plan, journal *drain.Journal,
) drain.World {
	w := drain.World{
		Lost: p.lost(nodes, at), Mode: string(render.Consistency(p.cluster)), Factor: int(render.Factor(p.cluster)), Journal: journal,
		AssumeConsistent: ptr.Deref(p.cluster.Spec.LayoutManagement.Drain, v1beta2.DrainSpec{}).UnverifiedPeersPolicy == v1beta2.UnverifiedPeersAssumeConsistent,
	}
	for i, order := range p.drainOrders(nodes, journal) {
		if i == 0 {
			w.Order = &order
			continue
		}
		w.Others = append(w.Others, drain.Other{Order: order})
	}
	if w.Order == nil && w.Lost == nil && journal == nil {
		return w // nobody is asked for nothing
	}
	w.BlockSize = p.plan.BlockSize()
	w.Gone = gone(nodes, journal)
	w.Members = p.drainMembers(ctx, nodes, processes, w)
	w.Lacks, w.Busy = p.lacks(nodes, processes), p.drainWaitsFor(ctx, nodes, processes, who, at, journal)
	for i := range w.Others {
		node, _ := nodes.Get(w.Others[i].Name) // it is of these
		w.Others[i].Directories, w.Others[i].Busy = p.directories(ctx, node), unlessSuspended(node, journal, w.Busy)
	}
	var name string
	switch {
	case journal != nil:
		name = journal.Name
	case w.Lost != nil:
		name = w.Lost.Name
	default:
		name = w.Order.Name
	}
	w.Directories, w.Listing = fact.Unknown[[]string]("there is no node "+name), fact.Unknown[drain.Listing]("nobody has looked")
	if source, exists := nodes.Get(name); exists {
		w.Deleted = source.GarageNode.DeletionTimestamp != nil && journal != nil
		w.Busy = unlessSuspended(source, journal, w.Busy)
		w.Directories = p.directories(ctx, source)
		w.Listing, w.Looking = listing(source, journal)
	}
	return w
}

// unlessSuspended is what the drain of that node waits for. One that has begun goes on: half of it is no state to stay in.
func unlessSuspended(node observe.Node, journal *drain.Journal, busy fact.Fact[string]) fact.Fact[string] {
	if journal == nil && node.Suspended() != "" {
		return fact.Known(node.Suspended())
	}
	return busy
}

// gone says that the GarageNode that the journal speaks of is no more, whether or not there is another one of its name.
func gone(nodes observe.Nodes, journal *drain.Journal) bool {
	if journal == nil {
		return false
	}
	node, exists := nodes.Get(journal.Name)
	if !exists {
		return true
	}
	id := observe.Recorded(node.GarageNode)
	return id != "" && id != journal.ID
}

// lacks says what the store lacks to be whole, in either of two looks some seconds apart.
func (p *pass) lacks(nodes observe.Nodes, processes observe.Processes) fact.Fact[string] {
	why, now := health.Why(p.members(nodes, processes), ""), p.Clock.Now()
	since := p.Whole.Look(p.cluster.UID, lives(processes), why == "", now)
	if why == "" && now.Sub(since) < health.Apart {
		why = fmt.Sprintf("the store is whole, and has to be so for %s", health.Apart)
	}
	return fact.Known(why)
}

// drainWaitsFor names what goes before a drain. Once there is a journal, everything else waits for the drain, but for a Pod that was
// being replaced.
func (p *pass) drainWaitsFor(
	ctx context.Context, nodes observe.Nodes, processes observe.Processes, who identity.Plan, at layout.Plan, journal *drain.Journal,
) fact.Fact[string] {
	world, err := p.rolloutWorld(ctx, nodes, processes, who, at)
	if err != nil {
		return fact.Unknown[string](err.Error())
	}
	rolling := rollout.Decide(world, p.Clock.Now())
	switch {
	case rolling.Journal != nil:
		return fact.Known(rolling.Journal.GarageNodeName + " is being replaced")
	case journal != nil:
		return fact.Known("")
	case len(rolling.Behind) > 0:
		return fact.Known("nodes do not run yet what the spec asks for")
	case at.Wanted:
		return fact.Known("a change of the layout comes first")
	case len(p.report.Growth.Growing) > 0:
		return fact.Known("disks grow")
	}
	return fact.Known(at.Unmoved)
}

// directories are those of the node that can be looked at.
func (p *pass) directories(ctx context.Context, source observe.Node) fact.Fact[[]string] {
	if p.LookerImage == "" {
		return fact.Unknown[[]string]("the controller was not told its own image, in which the Pod runs that looks at disks: give it --operator-image")
	}
	brought, err := p.broughtClaims(ctx, source.GarageNode)
	if err != nil {
		return fact.Unknown[[]string](err.Error())
	}
	found, err := render.DataDirectories(source.GarageNode, source.Pod, slices.Concat(source.Claims, brought))
	if err == nil && p.draining() == "" { // later is too late to find out
		err = p.tryLooker(ctx, source)
	}
	if err != nil {
		return fact.Unknown[[]string](err.Error())
	}
	return fact.Known(found)
}

// tryLooker asks the API server whether it would take the Pod that looks at the node's disks: a quota or a policy may be against it.
func (p *pass) tryLooker(ctx context.Context, source observe.Node) error {
	looker, err := render.Listing(p.cluster.Name, source.GarageNode, source.Pod, p.LookerImage, "try")
	if err != nil {
		return err
	}
	if err := p.applier().Try(ctx, source.GarageNode, looker); err != nil {
		return fmt.Errorf("the Pod that looks at its disks would be refused: %w", err)
	}
	return nil
}

// broughtClaims are those of the node's claims that a user has made. They have no labels by which they would be in the cache.
func (p *pass) broughtClaims(ctx context.Context, node *v1beta1.GarageNode) ([]corev1.PersistentVolumeClaim, error) {
	claims, err := render.Claims(node)
	if err != nil {
		return nil, err
	}
	var found []corev1.PersistentVolumeClaim
	for _, claim := range claims {
		if !claim.Existing {
			continue
		}
		var live corev1.PersistentVolumeClaim
		if err := p.Live.Get(ctx, client.ObjectKey{Namespace: node.Namespace, Name: claim.Name}, &live); err != nil {
			return nil, fmt.Errorf("reading claim %s: %w", claim.Name, err)
		}
		found = append(found, live)
	}
	return found, nil
}

// listing is what the last look at the source's disks has found, or its token while it goes on.
func listing(source observe.Node, journal *drain.Journal) (found fact.Fact[drain.Listing], looking string) {
	found = fact.Unknown[drain.Listing]("nobody has looked")
	if journal == nil || journal.Listed == nil {
		return found, ""
	}
	token := journal.Listed.Token
	if journal.Last != nil {
		token = journal.Last.Token
	}
	for i := range source.Listings {
		pod := &source.Listings[i]
		if pod.Annotations[v1beta2.AnnotationListing] != token {
			continue
		}
		says, failed := render.Listed(pod)
		if failed == "" && says == "" {
			failed = pods.Trouble(pod)
		}
		switch {
		case failed != "":
			return fact.Known(drain.Listing{Token: token, Failed: failed}), ""
		case says != "":
			return fact.Known(drain.Told(token, says)), ""
		}
		return fact.Unknown[drain.Listing]("the look goes on"), token
	}
	return found, ""
}

// drainMembers are the nodes, and what those say that can be asked. Of those that run elsewhere that matters of a source alone.
func (p *pass) drainMembers(ctx context.Context, nodes observe.Nodes, processes observe.Processes, w drain.World) []drain.Member {
	all := make([]drain.Member, len(nodes))
	var wait sync.WaitGroup
	for i, node := range nodes {
		wait.Go(func() {
			all[i] = p.drainMember(ctx, node, processes.Of(node.Name()), w.Journal)
			if node.External() && w.Concerns(all[i].ID) {
				p.askElsewhere(ctx, &all[i], nodes, processes, w.Journal)
			}
		})
	}
	wait.Wait()
	return all
}

// askElsewhere asks a node that runs elsewhere through the first member that is connected to it. How it sees the store cannot be had.
func (p *pass) askElsewhere(ctx context.Context, one *drain.Member, nodes observe.Nodes, processes observe.Processes, journal *drain.Journal) {
	one.Life = "elsewhere" // a restart shows by the repair that it forgets
	api, status, err := p.through(ctx, nodes, processes, one.ID)
	if err != nil {
		one.Says = fact.Unknown[drain.Says](err.Error())
		return
	}
	info, err := api.GetNodeInfo(ctx)
	if err == nil && info.Node != one.ID {
		err = fmt.Errorf("node %.16s has answered in its place", info.Node)
	}
	var says drain.Says
	if err == nil {
		says, err = p.askMore(ctx, api, observe.Process{ID: one.ID, Info: info.Value, Status: status}, journal)
	}
	if err != nil {
		one.Says = fact.Unknown[drain.Says](err.Error())
		return
	}
	one.Says = fact.Known(says)
}

// through is the Admin API of a node that runs elsewhere, over the first member that is connected to it, and what that member sees.
func (p *pass) through(ctx context.Context, nodes observe.Nodes, processes observe.Processes, id adminapi.NodeID) (*adminapi.Client, adminapi.ClusterStatus, error) {
	for _, node := range nodes {
		process, known := processes.Own(node).Get()
		up := slices.ContainsFunc(process.Status.Nodes, func(n adminapi.NodeStatus) bool { return n.ID == id && n.Up })
		if !known || node.Pod == nil || !up {
			continue
		}
		api, err := p.api(ctx, node)
		if err != nil {
			return nil, adminapi.ClusterStatus{}, err
		}
		return adminapi.Through(api, id), process.Status, nil
	}
	return nil, adminapi.ClusterStatus{}, fmt.Errorf("it runs elsewhere, and no member that answers is connected to node %.16s", id)
}

func (p *pass) drainMember(ctx context.Context, node observe.Node, said fact.Fact[observe.Process], journal *drain.Journal) drain.Member {
	one := drain.Member{
		Name: node.Name(), ID: observe.Recorded(node.GarageNode), External: node.External(), Says: fact.Unknown[drain.Says](said.Why()),
		Serves: node.Pod != nil && node.Pod.Labels[v1beta2.LabelS3Member] != "",
	}
	if !node.External() {
		one.RPCTimeout = p.plan.RPCTimeout()
	}
	process, known := said.Get()
	if !known {
		return one
	}
	one.Life = life(process)
	if process.ID != one.ID {
		one.Says = fact.Unknown[drain.Says]("its process is not who is recorded")
		return one
	}
	api, err := p.api(ctx, node)
	if err != nil {
		one.Says = fact.Unknown[drain.Says](err.Error())
		return one
	}
	says, err := p.askMore(ctx, api, process, journal)
	if err != nil {
		one.Says = fact.Unknown[drain.Says](err.Error())
		return one
	}
	one.Says = fact.Known(says)
	return one
}

// askMore asks what only a drain has to know. Of its workers first: what is counted after a worker was seen idle counts what that one did.
func (p *pass) askMore(ctx context.Context, api *adminapi.Client, process observe.Process, journal *drain.Journal) (drain.Says, error) {
	says := drain.Says{Info: process.Info, Status: process.Status, Layout: process.Layout, History: process.History}
	var errs [3]error
	var who [3]adminapi.NodeID
	workers, err := calmWorkers(ctx, api.ListWorkers, func(found []adminapi.Worker) bool { return journal.Awaits(process.ID, found) })
	who[0], says.Workers, errs[0] = workers.Node, workers.Value, err
	statistics, err := api.GetNodeStatistics(ctx)
	who[1], says.Statistics, errs[1] = statistics.Node, statistics.Value, err
	blocks, err := api.ListBlockErrors(ctx)
	who[2], says.BlockErrors, errs[2] = blocks.Node, blocks.Value, err
	for i := range errs {
		switch {
		case errs[i] != nil:
			return says, errs[i]
		case who[i] != process.ID:
			return says, fmt.Errorf("node %.16s has answered in its place", who[i])
		}
	}
	says.Tranquility = p.tranquility(ctx, api, process.ID)
	return says, nil
}

// A process that answers all the questions of a pass at once is busy with them, its workers too: on a small machine one of them was seen
// idle in every second look from outside, and in none of thirty of ours.
const (
	calmLooks = 4
	calmPause = 400 * time.Millisecond
)

// calmWorkers lists a node's workers, and looks again some moments later for as long as one is at work that is to be seen idle.
func calmWorkers(ctx context.Context, list workerLister, awaits func([]adminapi.Worker) bool) (adminapi.Answer[[]adminapi.Worker], error) {
	found, err := list(ctx)
	for look := 1; look < calmLooks && err == nil && awaits(found.Value); look++ {
		if err := pause(ctx, calmPause); err != nil {
			return found, err
		}
		found, err = list(ctx)
	}
	return found, err
}

// workerLister is adminapi.Client's ListWorkers.
type workerLister func(context.Context) (adminapi.Answer[[]adminapi.Worker], error)

// tranquility is for how long a node's workers rest between checks, which matters once destinations are repaired.
func (p *pass) tranquility(ctx context.Context, api tuning.API, id adminapi.NodeID) fact.Fact[uint64] {
	if said := p.cluster.Status.StorageDrain; len(said.Copies)+len(said.Checks)+len(said.Paced) == 0 {
		return fact.Unknown[uint64]("nobody is repaired")
	}
	has := tuning.Read(ctx, api, id, map[string]string{adminapi.ResyncTranquility: ""})[adminapi.ResyncTranquility]
	value, known := has.Get()
	if !known {
		return fact.Unknown[uint64](has.Why())
	}
	rests, err := strconv.ParseUint(value, 10, 64)
	if err != nil {
		return fact.Unknown[uint64](err.Error())
	}
	return fact.Known(rests)
}
