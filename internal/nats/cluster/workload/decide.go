package workload

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// Blocker explains why the controller must not write any of the cluster's objects.
type Hold struct {
	// Reason is the reason for the Progressing condition.
	Reason string
	// Message describes the problem and how to fix it.
	Message string
}

// Plan lists the servers to create.
type Plan struct {
	// Blocker, if set, forbids all writes. The other fields are then empty.
	Hold *Hold
	// Unknown explains why the servers could not be read. Nothing is created if it is set.
	Unknown string
	// Create are the servers to create, or whose creation is to be completed, lowest ordinal first.
	Create []string
	// Terminating lists the servers whose creation waits for their old PVC to be deleted.
	Terminating []string
}

// Decide returns the servers to create, or a Blocker if the spec change is unsafe.
func Decide(w World) Plan {
	servers, known := w.Servers.Get()
	if !known {
		return Plan{Unknown: w.Servers.Why()}
	}
	if hold := holdOf(w, servers); hold != nil {
		return Plan{Hold: hold}
	}
	var plan Plan
	for _, wanted := range w.Rendered.Servers {
		server := servers.Get(wanted.Name)
		switch {
		case w.CertificateMissing || server.StatefulSet != nil && !w.Unfinished[wanted.Name]:
		case server.Orphaned(w.Rendered.Revision): // a new StatefulSet would restart the Pod; leave it to the rollout
		case server.ClaimGoes():
			plan.Terminating = append(plan.Terminating, wanted.Name)
		default:
			plan.Create = append(plan.Create, wanted.Name)
		}
	}
	return plan
}

func holdOf(w World, servers observe.Servers) *Hold {
	if hold := farVersion(w, servers); hold != nil {
		return hold
	}
	if hold := switching(w, servers); hold != nil {
		return hold
	}
	if !w.JetStream {
		return rerouting(w, servers)
	}
	for _, check := range []func(World, observe.Servers) *Hold{crossing, otherAccount, fewerDisks, shrinking, otherDisks, smallerDisks} {
		if hold := check(w, servers); hold != nil {
			return hold
		}
	}
	return nil
}

// checkVersionSkew blocks skipping a minor version, since Raft logs may be incompatible across two minors. It also
// checks reported and journalled versions, because the spec and templates can change before a server has run them.
func farVersion(w World, servers observe.Servers) *Hold {
	wanted := observe.ImageTag(w.Rendered.Servers[0].StatefulSet)
	for _, one := range w.Rendered.Servers {
		given, ran := servers.Get(one.Name).ImageTag(), w.Ran[one.Name]
		switch {
		case observe.Minor(given) == observe.Minor(wanted): // the minor version does not change
		case given != "" && !neighbours(given, wanted) && (ran == "" || !unreadable(given)):
			return far(wanted, one.Name+" runs "+given+byHand(ran, wanted))
		case ran != "" && !neighbours(ran, wanted):
			return far(wanted, fmt.Sprintf("%s last ran %s", one.Name, ran))
		case !w.Proved[one.Name]:
			if i := slices.IndexFunc(w.Given, func(minor string) bool { return !neighbours(minor, wanted) }); i >= 0 {
				return far(wanted, fmt.Sprintf("the current rollout restarted a server with %s, which may have written data", w.Given[i]))
			}
		}
	}
	return nil
}

// manualEditHint suggests reverting the StatefulSet's image if the version that the server last ran is compatible.
func byHand(ran, wanted string) string {
	if !neighbours(ran, wanted) {
		return ""
	}
	return fmt.Sprintf(" according to its StatefulSet (revert it to %s if it was edited manually)", ran)
}

func far(wanted, from string) *Hold {
	return &Hold{v1beta1.ReasonUnsupportedSpec, fmt.Sprintf("spec.version is %s, but %s. Upgrades and downgrades cannot skip a minor version. "+
		"Set spec.version to an intermediate version and wait until every server runs it.", wanted, from)}
}

// unparsable reports whether the tag is not a version, such as "latest".
func unreadable(tag string) bool {
	_, err := version.ParseGeneric(tag)
	return err != nil
}

// withinOneMinor reports whether a and b share a major version and differ by at most one minor. Unparsable versions
// must be equal.
func neighbours(a, b string) bool {
	from, errFrom := version.ParseGeneric(a) // accepts major.minor without a patch
	to, errTo := version.ParseGeneric(b)
	if errFrom != nil || errTo != nil {
		return a == b
	}
	low, high := min(from.Minor(), to.Minor()), max(from.Minor(), to.Minor())
	return from.Major() == to.Major() && high-low <= 1
}

// checkJetStreamToggle blocks enabling or disabling JetStream on existing servers. Disabling it drops the streams.
// After enabling it, the first restarted server could not elect a meta leader and would block the rollout.
func switching(w World, servers observe.Servers) *Hold {
	for _, server := range servers.Existing() {
		config, ok := w.running(server)
		if on := config.JetStream != nil; ok && on != w.JetStream {
			return &Hold{v1beta1.ReasonUnsupportedSpec, fmt.Sprintf("spec.jetstream cannot be turned on or off: %s was created with the opposite setting. Revert the change, "+
				"or create a second NatsCluster and migrate the clients.", server.Name)}
		}
	}
	return nil
}

// checkRouteTLS blocks changing the route Secret of clustered servers, which would isolate each restarted one. The CRD
// allows the change when spec.replicas is 1, but surplus servers may still be running then.
func rerouting(w World, servers observe.Servers) *Hold {
	for _, server := range servers.Existing() {
		config, _ := w.running(server)
		if len(w.Rendered.Servers) == 1 || config.Cluster == nil || render.RoutesSecretOf(server.StatefulSet) == w.Routes {
			continue
		}
		return &Hold{v1beta1.ReasonUnsupportedSpec, fmt.Sprintf("spec.routes.tls differs from the setting of %s, so a rolling restart would partition the cluster. "+
			"First set spec.replicas to 1 and wait until one server is left.", server.Name)}
	}
	return nil
}

// checkClusterMode blocks switching between standalone and clustered JetStream. A standalone server silently deletes
// its streams when it joins a cluster, and a clustered server cannot serve them alone.
func crossing(w World, servers observe.Servers) *Hold {
	alone := len(w.Rendered.Servers) == 1
	var standalone, clustered []string
	for _, server := range servers {
		if !planned(w.Rendered, server.Name) {
			continue
		}
		switch w.storeOf(server) {
		case storeStandalone:
			standalone = append(standalone, server.Name)
		case storeClustered:
			clustered = append(clustered, server.Name)
		case storeNone:
		}
	}
	// The CRD rejects this change on update, so the NatsCluster must have been recreated over retained PVCs.
	const wayOut = "To resize, create a second NatsCluster and migrate with a stream mirror or a backup and restore."
	switch {
	case !alone && len(standalone) > 0:
		return &Hold{v1beta1.ReasonUnsupportedSpec, fmt.Sprintf("spec.replicas is %d, but %s has data from a standalone server "+
			"and would delete its streams on joining a cluster. Recreate this NatsCluster with spec.replicas 1. %s", len(w.Rendered.Servers), msgfmt.Names(standalone), wayOut)}
	case alone && len(clustered) > 0:
		return &Hold{v1beta1.ReasonUnsupportedSpec, fmt.Sprintf("spec.replicas is 1, but %s has data from a clustered server "+
			"and cannot serve its streams alone. Recreate this NatsCluster with its previous size. %s", msgfmt.Names(clustered), wayOut)}
	}
	return nil
}

// checkSystemAccount blocks reusing PVCs written under another system account. The meta group stores its state under
// that account and deletes every stream without it. A standalone server has no meta group, and package trust checks
// existing servers.
func otherAccount(w World, servers observe.Servers) *Hold {
	if len(servers.Existing()) > 0 || len(w.Rendered.Servers) == 1 {
		return nil
	}
	for _, wanted := range w.Rendered.Servers {
		claim, templates := servers.Get(wanted.Name).Claim, wanted.StatefulSet.Spec.VolumeClaimTemplates
		if claim == nil || claim.DeletionTimestamp != nil || len(templates) == 0 {
			continue
		}
		has, wants := claim.Annotations[v1beta1.AnnotationSystemAccount], templates[0].Annotations[v1beta1.AnnotationSystemAccount]
		switch has {
		case wants:
		case "":
			return &Hold{v1beta1.ReasonUnsupportedSpec, fmt.Sprintf("Retained PVC %s is not marked as written under system account %s, and a different account would delete "+
				"every stream. If the account is correct, mark each PVC: kubectl annotate pvc %s -n %s %s=%s. Otherwise remove spec.auth if the data was written without it, or delete the PVCs if their data is not needed.",
				claim.Name, wants, claim.Name, claim.Namespace, v1beta1.AnnotationSystemAccount, wants)}
		default:
			return &Hold{v1beta1.ReasonUnsupportedSpec, fmt.Sprintf("Retained PVC %s was written under system account %s, and a different account would delete every stream. "+
				"Reference a NatsOperatorTrust with that account in spec.auth, or delete the PVCs if their data is not needed.", claim.Name, has)}
		}
	}
	return nil
}

// PreservePVCTemplates removes the system account annotation from rendered PVC templates if the existing StatefulSet
// lacks it, because PVC templates are immutable.
func AsMade(out render.Output, servers observe.Servers) {
	for _, wanted := range out.Servers {
		live := servers.Get(wanted.Name).StatefulSet
		if live == nil || len(live.Spec.VolumeClaimTemplates) == 0 || len(wanted.StatefulSet.Spec.VolumeClaimTemplates) == 0 {
			continue
		}
		if _, has := live.Spec.VolumeClaimTemplates[0].Annotations[v1beta1.AnnotationSystemAccount]; !has {
			delete(wanted.StatefulSet.Spec.VolumeClaimTemplates[0].Annotations, v1beta1.AnnotationSystemAccount)
		}
	}
}

// checkScaleDown blocks removing a JetStream server that may have data.
func shrinking(w World, servers observe.Servers) *Hold {
	var surplus []string
	most := 0
	for _, server := range servers.Existing() {
		if !planned(w.Rendered, server.Name) && !w.neverRan(server) {
			surplus = append(surplus, server.Name)
			most = server.Ordinal + 1 // servers are sorted by ordinal
		}
	}
	if len(surplus) == 0 {
		return nil
	}
	return &Hold{v1beta1.ReasonScaleDownBlocked, fmt.Sprintf("%s cannot be removed: stream replicas must first move to other servers, "+
		"which this version does not support. Set spec.replicas to %d.", msgfmt.Names(surplus), most)}
}

// checkSurplusPVCs blocks recreating a cluster with fewer servers than retained PVCs. The surplus PVCs may have the
// only replica of a stream, and the meta group still counts their servers.
func fewerDisks(w World, servers observe.Servers) *Hold {
	if len(servers.Existing()) > 0 || len(w.Rendered.Servers) == 1 || len(w.Rendered.Servers[0].StatefulSet.Spec.VolumeClaimTemplates) == 0 {
		return nil
	}
	var kept []string
	most := 0
	for _, server := range servers {
		if !planned(w.Rendered, server.Name) && server.Claim != nil && !server.ClaimGoes() {
			kept = append(kept, server.Claim.Name)
			most = server.Ordinal + 1 // servers are sorted by ordinal
		}
	}
	if len(kept) == 0 {
		return nil
	}
	return &Hold{v1beta1.ReasonScaleDownBlocked, fmt.Sprintf("spec.replicas is %d, but retained PVCs of additional servers (%s) may have the only replica of a stream. "+
		"Set spec.replicas to %d, or delete these PVCs if their data is not needed.", len(w.Rendered.Servers), msgfmt.Names(kept), most)}
}

// neverRan reports whether the server cannot have data: its Pod exists but never started, it never reported a version,
// and its PVC is not older than its StatefulSet. This lets the user revert a failed scale-up.
func (w World) neverRan(server observe.Server) bool {
	kept := server.Claim != nil && server.StatefulSet != nil && server.Claim.CreationTimestamp.Before(&server.StatefulSet.CreationTimestamp)
	return w.Ran[server.Name] == "" && server.Pod != nil && !server.HasRun() && !kept
}

// checkPVCTemplate blocks changes to the PVC template. It is immutable in a StatefulSet, and new volumes would require
// replicating all data again.
func otherDisks(w World, servers observe.Servers) *Hold {
	var differ []string
	unused := true
	for _, wanted := range w.Rendered.Servers {
		server := servers.Get(wanted.Name)
		if server.StatefulSet != nil && !sameClaims(server.StatefulSet.Spec.VolumeClaimTemplates, wanted.StatefulSet.Spec.VolumeClaimTemplates) {
			differ, unused = append(differ, wanted.Name), unused && w.neverRan(server)
		}
	}
	switch {
	case len(differ) == 0:
		return nil
	case unused:
		return &Hold{v1beta1.ReasonReplacementBlocked, fmt.Sprintf("spec.jetstream.volumeClaimTemplate differs from the template of %s, where no server has run yet. "+
			"Delete the NatsCluster and those PVCs, then recreate it.", msgfmt.Names(differ))}
	}
	return &Hold{v1beta1.ReasonReplacementBlocked, fmt.Sprintf("spec.jetstream.volumeClaimTemplate differs from the template of %s. Replacing volumes requires moving stream "+
		"replicas, which this version does not support. Revert the template.", msgfmt.Names(differ))}
}

// checkRetainedPVCs blocks reusing a PVC that is too small or has another StorageClass. The file store limit is derived
// from the template, so undersized disks would fill up on all servers at about the same time.
func smallerDisks(w World, servers observe.Servers) *Hold {
	for _, wanted := range w.Rendered.Servers {
		server := servers.Get(wanted.Name)
		templates := wanted.StatefulSet.Spec.VolumeClaimTemplates
		if server.StatefulSet != nil || server.Claim == nil || server.ClaimGoes() || len(templates) == 0 {
			continue
		}
		if is, class := server.Claim.Spec.StorageClassName, templates[0].Spec.StorageClassName; len(servers.Existing()) == 0 && is != nil && class != nil && *is != *class {
			return &Hold{v1beta1.ReasonReplacementBlocked, fmt.Sprintf("Retained PVC %s has StorageClass %q, but spec.jetstream.volumeClaimTemplate requests %q. "+
				"Revert the template, or delete the PVC if its data is not needed.", server.Claim.Name, *is, *class)}
		}
		has, asks := server.Claim.Spec.Resources.Requests.Storage(), templates[0].Spec.Resources.Requests.Storage()
		if has.Cmp(*asks) < 0 {
			way := "request its current size in the template"
			if len(servers.Existing()) > 0 { // their template cannot change
				way = "delete the PVC if other servers have replicas of all its data"
			}
			return &Hold{v1beta1.ReasonReplacementBlocked, fmt.Sprintf("Retained PVC %s has %s, but spec.jetstream.volumeClaimTemplate requests %s. "+
				"Expand the PVC (spec.resources.requests.storage) if its StorageClass allows it, or %s.", server.Claim.Name, has, asks, way)}
		}
	}
	return nil
}

// samePVCTemplates compares PVC templates, allowing for API server defaults.
func sameClaims(live, wanted []corev1.PersistentVolumeClaim) bool {
	return slices.EqualFunc(live, wanted, func(a, b corev1.PersistentVolumeClaim) bool {
		return a.Name == b.Name && equality.Semantic.DeepEqual(a.Labels, b.Labels) && equality.Semantic.DeepEqual(a.Annotations, b.Annotations) &&
			equality.Semantic.DeepEqual(withDefaults(a.Spec), withDefaults(b.Spec))
	})
}

func withDefaults(spec corev1.PersistentVolumeClaimSpec) corev1.PersistentVolumeClaimSpec {
	spec.VolumeMode = new(ptr.Deref(spec.VolumeMode, corev1.PersistentVolumeFilesystem))
	return spec
}

func planned(out render.Output, name string) bool {
	_, is := out.Server(name)
	return is
}
