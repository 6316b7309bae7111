package workload

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/storage"
)

var (
	// gateRemovable waits for a spec.replicas that leaves out no server whose streams cannot be moved.
	gateRemovable = wait.Gate{Name: "ScaleDownSafe", Reason: v1beta1.ReasonScaleDownBlocked}
	// gateReplaceable waits for a volumeClaimTemplate that matches the PVCs that cannot be replaced.
	gateReplaceable = wait.Gate{Name: "VolumeChangePossible", Reason: v1beta1.ReasonReplacementBlocked}
	// gateOldPVC waits for Kubernetes to delete a terminating PVC that has the name of a new server's.
	gateOldPVC = wait.Gate{Name: "OldPVCDeleted", Patience: wait.Startup, Reason: v1beta1.ReasonClaimTerminating}
)

// Plan lists the servers to create.
type Plan struct {
	// Blocker, if set, forbids all writes. The other fields are then empty.
	Blocker wait.Wait
	// Unknown explains why the servers could not be read. Nothing is created if it is set.
	Unknown string
	// Create lists the missing and partially created servers, sorted by ordinal.
	Create []string
	// Terminating lists the servers whose creation waits for their old PVC to be deleted.
	Terminating []string
	// ForeignPVCs lists the PVCs that must be adopted before any server is created.
	ForeignPVCs []string
	// Held blocks while further servers wait for the other members of the supercluster.
	Held wait.Wait
	// Discard lists objects without data that must be deleted before any server is created.
	Discard []client.Object
}

// Wait returns what keeps the missing servers from being created.
func (p Plan) Wait(namespace string) wait.Wait {
	switch {
	case len(p.Discard) > 0:
		return wait.GateProgress.Closed("Recreating servers that have no data with the new spec.")
	case p.Held.Blocks() || len(p.Terminating) == 0:
		return p.Held
	}
	return gateOldPVC.Closedf("Waiting for the PVC of %s to be deleted", msgfmt.Names(p.Terminating)).
		On(p.Terminating...).With(wait.Do("Find the Pod that still uses it, and stop that Pod",
		"kubectl", "describe", "pvc", render.PVCName(p.Terminating[0]), "-n", namespace))
}

// Decide returns the servers to create, or a Blocker if the spec change is unsafe.
func Decide(in Input) Plan {
	servers, known := in.Servers.Get()
	if !known {
		return Plan{Unknown: in.Servers.Why()}
	}
	if discard := in.discardable(servers); len(discard) > 0 {
		return Plan{Discard: discard}
	}
	if foreign := foreignPVCs(in.Rendered, servers); len(foreign) > 0 && len(servers.Existing()) == 0 {
		return Plan{ForeignPVCs: foreign} // the checks need all of them
	}
	if blocker := checkSpecChange(in, servers); blocker.Blocks() {
		return Plan{Blocker: blocker}
	}
	return in.holdBack(in.planMissing(servers), servers)
}

// planMissing returns the plan that creates every server that can be created.
func (in Input) planMissing(servers observe.Servers) Plan {
	plan := Plan{ForeignPVCs: foreignPVCs(in.Rendered, servers)}
	if in.CertificateMissing {
		return plan
	}

	for _, wanted := range in.Rendered.Servers {
		server := servers.Get(wanted.Name)
		isComplete := server.StatefulSet != nil && !in.Unfinished[wanted.Name]
		if isComplete || wanted.Name == in.Deleting {
			continue
		}

		switch {
		case server.Orphaned(in.Rendered.Revision): // the rollout decides when it gets the new revision
		case server.PVCTerminating():
			plan.Terminating = append(plan.Terminating, wanted.Name)
		case !server.Removed():
			plan.Create = append(plan.Create, wanted.Name)
		}
	}
	return plan
}

// checkSpecChange returns the first check that rejects the spec for the existing servers and volumes.
func checkSpecChange(in Input, servers observe.Servers) wait.Wait {
	if skew := checkVersionSkew(in, servers); skew.Blocks() {
		return skew // validation accepts the way back, one minor version at a time
	}

	checks := []func(Input, observe.Servers) wait.Wait{checkJetStreamToggle, checkAuthToggle}
	if in.JetStream {
		checks = append(checks, checkClusterMode, checkSystemAccount, checkRefusedStores, checkSurplusPVCs, checkScaleDown,
			checkPVCTemplate, checkRetainedPVCs, checkDomain)
	}
	checks = append(checks, checkRouteTLS)

	for _, check := range checks {
		blocker := check(in, servers)
		if in.Inherited && blocker.Gate == step.GateSupported {
			return byRecreation(blocker)
		}
		if blocker.Blocks() {
			return blocker
		}
	}
	return checkMetaGroup(in, servers) // validation accepts every edit that it asks for
}

// checkVersionSkew blocks skipping a minor version, since Raft logs may be incompatible across two minors. It also
// checks reported and journalled versions, because the spec and templates can change before a server has run them.
func checkVersionSkew(in Input, servers observe.Servers) wait.Wait {
	wanted := observe.ImageTag(in.Rendered.Servers[0].StatefulSet)
	for _, rendered := range in.Rendered.Servers {
		server := servers.Get(rendered.Name)
		tag := server.ImageTag()
		if observe.Minor(tag) == observe.Minor(wanted) {
			continue
		}

		ran := cmp.Or(in.LastVersion[server.Name], server.History().Version)
		// A tag such as "latest" counts only if the server has never reported a version.
		tagCounts := tag != "" && (ran == "" || !unparsable(tag))
		if tagCounts && !withinOneMinor(tag, wanted) {
			return versionSkewWait(wanted, server.Name+" runs "+tag+manualEditHint(ran, wanted))
		}
		if ran != "" && !withinOneMinor(ran, wanted) {
			return versionSkewWait(wanted, fmt.Sprintf("%s last ran %s", server.Name, ran))
		}

		for _, minor := range in.unobservedMinors(server) {
			if !withinOneMinor(minor, wanted) {
				return versionSkewWait(wanted,
					fmt.Sprintf("the current rollout restarted a server with %s, which may have written data", minor))
			}
		}
	}
	return wait.Wait{}
}

// unobservedMinors returns the versions of a rollout that the server may have run without reporting them.
func (in Input) unobservedMinors(server observe.Server) []string {
	switch {
	case in.VersionConfirmed[server.Name]:
		return nil
	case server.StatefulSet == nil && in.NeverReady:
		return server.History().Minors
	}
	return slices.Concat(in.RolloutMinors, server.History().Minors)
}

// byRecreation rewrites the first remedy for a NatsCluster that was recreated with a wrong setting. Validation compares
// an edit with that setting, and so would refuse the correction.
func byRecreation(blocker wait.Wait) wait.Wait {
	if len(blocker.Remedies) == 0 {
		return blocker
	}
	edit := blocker.Remedies[0]
	recreate := wait.Do(strings.TrimSuffix(edit.Text, ".") + ". To apply the corrected manifest, first delete the " +
		"NatsCluster with --cascade=orphan, which keeps the servers running").Discarding(edit.Loss...)
	blocker.Remedies = append([]wait.Remedy{recreate}, blocker.Remedies[1:]...)
	return blocker
}

// manualEditHint suggests reverting the StatefulSet's image if the version that the server last ran is compatible.
func manualEditHint(ran, wanted string) string {
	if !withinOneMinor(ran, wanted) {
		return ""
	}
	return fmt.Sprintf(" according to its StatefulSet (revert it to %s if it was edited manually)", ran)
}

func versionSkewWait(wanted, from string) wait.Wait {
	return step.GateSupported.Closedf("spec.version is %s, but %s. Upgrades and downgrades cannot skip a minor version",
		wanted, from).With(wait.EditSpec("Set spec.version to an intermediate version and wait until every server runs it"))
}

// unparsable reports whether the tag is not a version, such as "latest".
func unparsable(tag string) bool {
	_, err := version.ParseGeneric(tag)
	return err != nil
}

// withinOneMinor reports whether a and b share a major version and differ by at most one minor. Unparsable versions
// must be equal.
func withinOneMinor(a, b string) bool {
	from, errFrom := version.ParseGeneric(a) // accepts major.minor without a patch
	to, errTo := version.ParseGeneric(b)
	if errFrom != nil || errTo != nil {
		return a == b
	}
	low := min(from.Minor(), to.Minor())
	high := max(from.Minor(), to.Minor())
	return from.Major() == to.Major() && high-low <= 1
}

// checkJetStreamToggle blocks enabling or disabling JetStream on existing servers. Disabling it drops the streams.
// After enabling it, the first restarted server could not elect a meta leader and would block the rollout.
func checkJetStreamToggle(in Input, servers observe.Servers) wait.Wait {
	for _, server := range servers.Existing() {
		config, ok := in.runningMode(server)
		if on := config.JetStream != nil; ok && on != in.JetStream {
			return step.GateSupported.Closedf(
				"spec.jetstream cannot be turned on or off: %s was created with the opposite setting", server.Name).With(
				wait.EditSpec("Revert the change, or create a second NatsCluster and migrate the clients"))
		}
	}
	return wait.Wait{}
}

// checkAuthToggle blocks adding or removing spec.auth on existing servers, which would delete their streams. The CRD
// does not check a recreated NatsCluster, and its status can be out of date. Package trust checks the other changes.
func checkAuthToggle(in Input, servers observe.Servers) wait.Wait {
	wanted := in.wantedMode().SystemAccount != ""
	for _, server := range servers.Existing() {
		config, known := in.runningMode(server)
		hasAuth := config.SystemAccount != ""
		if !known || hasAuth == wanted {
			continue
		}

		change := "removed, but " + server.Name + " has already started with it"
		if wanted {
			change = "added, but " + server.Name + " has already started without it"
		}

		remedy := wait.Do("Delete and recreate the NatsCluster, which keeps its PVCs").
			Discarding(loss.Whole("the streams without a PVC of", "every server"))
		if in.Inherited {
			remedy = wait.EditSpec("Restore the setting")
		}
		return step.GateSupported.Closed("spec.auth was " + change).With(remedy)
	}
	return wait.Wait{}
}

// checkRouteTLS blocks changing the route Secret of clustered servers, which would isolate each restarted one. The CRD
// allows the change when spec.replicas is 1, but surplus servers may still be running then.
func checkRouteTLS(in Input, servers observe.Servers) wait.Wait {
	for _, server := range servers.Existing() {
		config, _ := in.runningMode(server)
		if len(in.Rendered.Servers) == 1 || config.Cluster == nil || in.usesRouteSecret(server) {
			continue
		}
		advice := "First set spec.replicas to 1 and wait until one server is left."
		if in.JetStream {
			advice = "Restore the setting."
		}
		return step.GateSupported.Closedf("spec.routes.tls differs from the setting of %s, so a rolling restart would "+
			"partition the cluster", server.Name).With(wait.EditSpec(advice),
			wait.Do("If the volume routes-tls of that StatefulSet was edited manually, revert that edit instead"))
	}
	return wait.Wait{}
}

// usesRouteSecret reports whether the server's template or its Pod mounts the desired route Secret. If only the Pod
// does, another client edited the template, and the rollout reverts that.
func (in Input) usesRouteSecret(server observe.Server) bool {
	podMounts := server.Pod != nil && render.RouteCertificate(server.Pod) == in.Routes
	return podMounts || render.RoutesSecretOf(server.StatefulSet) == in.Routes
}

// checkClusterMode blocks switching between standalone and clustered JetStream. A standalone server silently deletes
// its streams when it joins a cluster, and a clustered server cannot serve them alone.
func checkClusterMode(in Input, servers observe.Servers) wait.Wait {
	alone := len(in.Rendered.Servers) == 1
	var standalone, clustered []string
	for _, server := range servers {
		if !planned(in.Rendered, server.Name) {
			continue // a surplus server does not start in the new mode
		}
		switch in.storeOf(server) {
		case storeStandalone:
			standalone = append(standalone, server.Name)
		case storeClustered:
			clustered = append(clustered, server.Name)
		case storeNone: // it has no data, so it can start in either mode
		}
	}

	if blocker := checkMixedVolumes(in, standalone, clustered); blocker.Blocks() {
		return blocker
	}

	// The CRD allows this change only while no server has been ready, so the user can still edit spec.replicas.
	switch {
	case !alone && len(standalone) > 0:
		return step.GateSupported.Closedf("spec.replicas is %d, but %s has data from a standalone server and would "+
			"delete its streams on joining a cluster", len(in.Rendered.Servers), msgfmt.Names(standalone)).With(
			wait.EditSpec("Set spec.replicas to 1"), step.StartEmpty)
	case alone && len(clustered) > 0:
		return step.GateSupported.Closedf("spec.replicas is 1, but %s has data from a clustered server and cannot serve "+
			"its streams alone", msgfmt.Names(clustered)).With(
			wait.EditSpec("Restore the previous spec.replicas"), step.StartEmpty)
	}
	return wait.Wait{}
}

// checkMixedVolumes is checkClusterMode for a cluster that has been ready, whose spec.replicas cannot be set to 1.
func checkMixedVolumes(in Input, standalone, clustered []string) wait.Wait {
	if len(standalone) == 0 || len(clustered) == 0 || in.NeverReady {
		return wait.Wait{}
	}

	advice := "If the server is new, restore the previous spec.replicas."
	if standalone[0] == in.Rendered.Servers[0].Name {
		advice = "To serve that data, recreate the NatsCluster with spec.replicas 1; its PVCs are kept."
	}

	return step.GateSupported.Closedf("%s has data from a standalone server and would delete its streams on joining "+
		"the cluster", msgfmt.Names(standalone)).With(wait.Do(advice), wait.Do("Otherwise, move the data off the volume "+
		"and restore the server's own, if any. The server then starts by itself"))
}

// checkScaleDown blocks removing a JetStream server that may have data, unless it can be evacuated.
func checkScaleDown(in Input, servers observe.Servers) wait.Wait {
	var surplus []string
	neededReplicas := 0
	for _, server := range servers.Existing() {
		mayHaveData := in.LastVersion[server.Name] != "" || !server.NeverStarted()
		if !planned(in.Rendered, server.Name) && mayHaveData {
			surplus = append(surplus, server.Name)
			neededReplicas = server.Ordinal + 1 // servers are sorted by ordinal
		}
	}

	if len(surplus) == 0 || in.CannotRemove == "" {
		return wait.Wait{}
	}

	return gateRemovable.Closedf("%s cannot be removed: %s", msgfmt.Names(surplus), in.CannotRemove).With(
		wait.EditSpec(fmt.Sprintf("Set spec.replicas to %d to cancel", neededReplicas)))
}

// checkPVCTemplate blocks changes to the PVC template unless the servers can be replaced.
func checkPVCTemplate(in Input, servers observe.Servers) wait.Wait {
	var differ []string
	for _, server := range servers {
		if storage.PVCTemplateChanged(in.Rendered, server) {
			differ = append(differ, server.Name)
		}
	}

	if len(differ) == 0 || in.CannotReplace == "" {
		return wait.Wait{}
	}

	return gateReplaceable.Closedf("The storage in spec.jetstream differs from that of %s, but %s",
		msgfmt.Names(differ), in.CannotReplace).With(wait.EditSpec("Revert volumeClaimTemplate or ephemeral to cancel"),
		wait.Do(`To change only the StorageClass, follow the guide "Move a volume to another StorageClass"`))
}

func planned(out render.Output, name string) bool {
	_, found := out.Server(name)
	return found
}
