package layout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// GateSites waits for every other site to respond and confirm the layout.
	GateSites = wait.Gate{Name: "SitesAgree", Patience: wait.Startup}
	// GateWritable waits for the user to allow this site to change the layout.
	GateWritable = wait.Gate{Name: "LayoutWritable"}
	// GateStaged waits for every site to stage its roles for the first layout.
	GateStaged = wait.Gate{Name: "SitesStaged", Patience: time.Hour}
)

// CheckWritable blocks a site that may not change the layout.
func CheckWritable(readOnly bool) wait.Wait {
	return GateWritable.If(readOnly, ReadOnlyReason).
		With(wait.EditSpec("Unset readOnly and siteRole once no other site is changing the layout"))
}

// ReadOnlyReason is the cause of GateWritable.
const ReadOnlyReason = "spec.layoutManagement.readOnly is true, or siteRole is Follower"

// CheckSitesAgree blocks unless the result of SiteProblem is empty.
func CheckSitesAgree(problem string) wait.Wait {
	return GateSites.If(problem != "", problem).
		With(wait.EditSpec("Restore the site, or correct or remove its entry in spec.remoteClusters or spec.connectTo"))
}

func checkNotReadOnly(v view) wait.Wait { return CheckWritable(v.ReadOnly) }

// stageChecks are the gates for staging a site's part of the first layout.
var stageChecks = []func(view) wait.Wait{checkAnswers, checkSites, checkIdentified, checkSameLayout, checkNotReadOnly}

func (in Input) federated() bool { return len(in.RemoteZones) > 0 }

// coordinates reports whether this site applies the first layout and sets the zone redundancy.
func (in Input) coordinates() bool { return in.Zone < slices.Min(in.RemoteZones) }

// addRemoteSites is addSites for a federated cluster.
func (in *Input) addRemoteSites(snap observe.Snapshot) {
	in.Zone = snap.Cluster.Spec.Zone
	in.SiteProblem = SiteProblem(snap)
	in.Retiring = snap.Cluster.IsRetiring()
	for _, remote := range snap.Cluster.Remotes() {
		in.RemoteZones = append(in.RemoteZones, remote.Zone)
	}

	local := snap.Newest().Layout
	// Sites with different settings would otherwise undo each other's changes indefinitely.
	if !in.coordinates() || snap.Cluster.Spec.Replication.ZoneRedundancyMode == "" {
		in.Redundancy = local.Redundancy
	}

	views := snap.SiteViews()
	for _, site := range snap.Sites {
		if seen, shared := views.Of(site.Name).Get(); shared {
			in.Nodes = append(in.Nodes, Node{
				Name:   site.Name,
				ID:     seen.ID,
				Remote: true,
				View:   fact.Known(View{Layout: seen.Layout, History: seen.History, Status: seen.Status}),
			})
		}
	}
}

// sharesLayout reports whether a site responds, belongs to this cluster, and is not still waiting to join it.
func sharesLayout(snap observe.Snapshot, site observe.Site) bool {
	seen, known := site.View.Get()
	waitsToJoin := seen.Layout.Version == 0 && snap.Newest().Layout.Version > 0
	return known && snap.WhyIncompatible(seen.Layout) == "" && !waitsToJoin
}

// SiteProblem explains why a remote site does not confirm the layout of the local nodes, or returns "".
func SiteProblem(snap observe.Snapshot) string {
	local := snap.Newest().Layout
	for _, site := range snap.Sites {
		seen, _ := site.View.Get()
		if why := cmp.Or(site.View.Why(), snap.WhyIncompatible(seen.Layout)); why != "" {
			return site.Name + ": " + why
		}
		if seen.Layout.Version > 0 && seen.Layout.Version != local.Version {
			return fmt.Sprintf("%s reports layout version %d, but the local nodes report version %d", site.Name,
				seen.Layout.Version, local.Version)
		}
	}

	return Divergence(snap)
}

// Divergence describes a remote site that has other roles in the same layout version, or returns "".
func Divergence(snap observe.Snapshot) string {
	local := snap.Newest().Layout
	for _, site := range snap.Sites {
		seen, _ := site.View.Get()
		if sharesLayout(snap, site) && seen.Layout.Version == local.Version && !SameRoles(seen.Layout, local) {
			return fmt.Sprintf("%s has different roles in layout version %d", site.Name, local.Version)
		}
	}
	return ""
}

// Witnesses returns the Admin APIs of the remote sites that must show a staged change before it is applied.
func Witnesses(snap observe.Snapshot) []API {
	var found []API
	for _, site := range snap.Sites {
		if snap.Cluster.IsFederated() && sharesLayout(snap, site) {
			found = append(found, site.Client)
		}
	}
	return found
}

// confirmStaged returns errLayoutChanged unless every witness has staged exactly the action's change. Garage merges
// staged changes, so a site that is about to apply the same version shows its own change too.
func confirmStaged(ctx context.Context, witnesses []API, action Action) error {
	for _, witness := range witnesses {
		current, err := witness.GetClusterLayout(ctx)
		if err != nil {
			return err
		}
		if current.Version != action.Version-1 || !same(current.StagedChange(), action.Change) {
			return errLayoutChanged
		}
	}
	return nil
}

// planJointLayout plans the first layout of a federation, in which no site may have enough nodes on its own. Every site
// stages its own roles, and the coordinating site applies them together.
func (v view) planJointLayout(plan Plan) Plan {
	staged := v.layout.StagedChange()
	plan.Wanted = true
	if v.stagedObsolete(staged) || v.requested(RequestRevert, Hash(staged)) {
		return v.planRevert(plan, Hash(staged)) // the other sites then stage their roles again
	}

	plan.Gates = wait.Check(v, stageChecks...)
	if len(plan.Gates) > 0 {
		return plan
	}

	if !within(v.change, staged) {
		plan.Action = &Action{
			Kind:    Stage,
			Writer:  v.writer.ID,
			Change:  v.change,
			Version: FirstVersion,
			Hash:    Hash(v.change),
			For:     "staged this site's part of the " + v.reason,
		}
		return plan
	}

	plan.Gates = wait.Closed(v.checkJointLayout(staged))
	if len(plan.Gates) > 0 {
		return plan
	}

	v.change = staged
	v.reason = "initial layout of all sites"
	return v.planApply(plan, checks)
}

// stagedObsolete reports whether this site has staged something for the first layout that it no longer wants.
func (v view) stagedObsolete(staged adminapi.LayoutChange) bool {
	if v.coordinates() && staged.Redundancy != nil && v.change.Redundancy == nil {
		return true
	}
	return slices.ContainsFunc(staged.Roles, func(change adminapi.RoleChange) bool {
		role, _ := change.Role()
		return v.owns(adminapi.NodeRole{Role: role}) && !v.hasOrGetsRole(change.Node())
	})
}

// checkJointLayout blocks while this site must not apply the staged first layout.
func (v view) checkJointLayout(staged adminapi.LayoutChange) wait.Wait {
	seeSite := wait.Do("Check the status of the GarageCluster at that site")
	if !v.coordinates() {
		return GateStaged.Closedf("the site with zone %s applies the first layout", slices.Min(v.RemoteZones)).With(seeSite)
	}

	zones := map[string]bool{}
	for _, change := range staged.Roles {
		role, _ := change.Role()
		zones[role.Zone] = true
		byOperator := slices.ContainsFunc(role.Tags, func(tag string) bool {
			return strings.HasPrefix(tag, v1beta2.TagClusterUID)
		})
		ofKnownSite := v.hasOrGetsRole(change.Node()) || slices.Contains(v.RemoteZones, role.Zone)
		if !byOperator || !ofKnownSite {
			return GateStaged.Closedf("no site in spec.remoteClusters staged the change to node %.16s", change.Node()).
				With(wait.EditSpec("Add the site to spec.remoteClusters"), v.Revert())
		}
	}

	for _, zone := range v.RemoteZones {
		if !zones[zone] {
			return GateStaged.Closedf("the site with zone %s has not staged its roles or is not connected", zone).With(seeSite)
		}
	}
	return wait.Wait{}
}
