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

// A Hold is why nothing at all is written.
type Hold struct {
	// Reason is a reason of the condition Progressing.
	Reason string
	// Message says what is in the way and what to do.
	Message string
}

// A Plan is what to bring into being.
type Plan struct {
	// Hold, when set, is all there is: nothing is written.
	Hold *Hold
	// Unknown says which fact is missing; then nothing is created.
	Unknown string
	// Create are the servers to create, or whose creation is to be completed, lowest ordinal first.
	Create []string
	// Terminating are servers that are not created because a claim of theirs is still being deleted: a Pod that
	// bound it would lose it.
	Terminating []string
}

// Decide says what to create, or why nothing may be written.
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
		case server.Orphaned(w.Rendered.Revision): // the rollout's: its Pod would be restarted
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

// farVersion refuses a step over a minor version: a server may not be able to read the Raft log of one that is two minors
// newer (nats-operator v1 design, 4.1 Workload). The spec alone cannot tell, since it may have moved on before every
// server had followed; nor can a server's template, which may have been written and not been started.
func farVersion(w World, servers observe.Servers) *Hold {
	wanted := observe.ImageTag(w.Rendered.Servers[0].StatefulSet)
	for _, one := range w.Rendered.Servers {
		given, ran := servers.Get(one.Name).ImageTag(), w.Ran[one.Name]
		switch {
		case observe.Minor(given) == observe.Minor(wanted): // it gets no other minor version
		case given != "" && !neighbours(given, wanted) && (ran == "" || !unreadable(given)):
			return far(wanted, one.Name+" runs "+given+byHand(ran, wanted))
		case ran != "" && !neighbours(ran, wanted):
			return far(wanted, fmt.Sprintf("%s last ran %s, by which its store was written", one.Name, ran))
		case !w.Proved[one.Name]:
			if i := slices.IndexFunc(w.Given, func(minor string) bool { return !neighbours(minor, wanted) }); i >= 0 {
				return far(wanted, fmt.Sprintf("the rollout that is under way has restarted a server to %s, which may have written its store", w.Given[i]))
			}
		}
	}
	return nil
}

// byHand is what to do about a version that somebody may have set on the StatefulSet, where the server itself ran one that would do.
func byHand(ran, wanted string) string {
	if !neighbours(ran, wanted) { // nor is given one: then it ran something else
		return ""
	}
	return fmt.Sprintf(", by its StatefulSet (set that back to %s if somebody has changed it)", ran)
}

func far(wanted, from string) *Hold {
	return &Hold{v1beta1.ReasonUnsupportedSpec, fmt.Sprintf("spec.version is %s, and %s: the minor version moves by one at a time, up or down; "+
		"set spec.version to one that is a neighbour of both, and wait until every server runs it", wanted, from)}
}

// unreadable says that the tag is a word, such as latest: what it stands for only the process can say.
func unreadable(tag string) bool {
	_, err := version.ParseGeneric(tag)
	return err != nil
}

// neighbours says whether two versions are of the same major version and at most one minor apart. A version that cannot
// be read is no neighbour of anything but itself.
func neighbours(a, b string) bool {
	from, errFrom := version.ParseGeneric(a) // one may be a minor version alone
	to, errTo := version.ParseGeneric(b)
	if errFrom != nil || errTo != nil {
		return a == b
	}
	low, high := min(from.Minor(), to.Minor()), max(from.Minor(), to.Minor())
	return from.Major() == to.Major() && high-low <= 1
}

// switching refuses to turn JetStream on or off under servers that run. Off, they forget their streams. On, the first
// to be restarted is one of three in the meta group and has no leader, so the gate never opens for the second.
func switching(w World, servers observe.Servers) *Hold {
	for _, server := range servers.Existing() {
		config, ok := w.running(server)
		if on := config.JetStream != nil; ok && on != w.JetStream {
			return &Hold{v1beta1.ReasonUnsupportedSpec, fmt.Sprintf("spec.jetstream cannot be turned on or off: %s was made for the other; set it back, "+
				"or make a second NatsCluster and move the clients over", server.Name)}
		}
	}
	return nil
}

// rerouting refuses other certificates for the routes of servers that have some already: each that is restarted would be cut off from the rest.
// The API server refuses it, too, but for a NatsCluster of one server, and the others may still run.
func rerouting(w World, servers observe.Servers) *Hold {
	for _, server := range servers.Existing() {
		config, _ := w.running(server)
		if len(w.Rendered.Servers) == 1 || config.Cluster == nil || render.RoutesSecretOf(server.StatefulSet) == w.Routes {
			continue
		}
		return &Hold{v1beta1.ReasonUnsupportedSpec, fmt.Sprintf("spec.routes.tls is another than %s runs with, and would cut each restarted server off from the others: "+
			"set spec.replicas to 1, and wait until one server is left", server.Name)}
	}
	return nil
}

// crossing refuses the step between one server and more. A server that ran alone and starts as one of several
// deletes the streams in its store, without a word in its log, and one that was a member cannot run alone.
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
	// The NatsCluster was made anew over the claims of another one: the API server refuses this step to one that is there.
	const wayOut = "make a second NatsCluster of the wanted size and bring the data over with a stream mirror, or a stream backup and restore"
	switch {
	case !alone && len(standalone) > 0:
		return &Hold{v1beta1.ReasonUnsupportedSpec, fmt.Sprintf("spec.replicas is %d, and the store of %s was written by a server that ran alone: "+
			"as one of several it would delete its streams; delete this NatsCluster and make it with spec.replicas 1, and %s", len(w.Rendered.Servers), msgfmt.Names(standalone), wayOut)}
	case alone && len(clustered) > 0:
		return &Hold{v1beta1.ReasonUnsupportedSpec, fmt.Sprintf("spec.replicas is 1, and the store of %s was written by one of several servers: "+
			"alone it cannot serve its streams; delete this NatsCluster and make it with as many as before, and %s", msgfmt.Names(clustered), wayOut)}
	}
	return nil
}

// otherAccount refuses to start a NatsCluster on stores that were written under another system account: the meta group keeps its records there,
// and without them every stream is deleted. A server alone has no meta group. Servers that run are compared by package trust.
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
			return &Hold{v1beta1.ReasonUnsupportedSpec, fmt.Sprintf("claim %s, which was kept, does not say that it was written under system account %s, and under any other the servers would delete "+
				"every stream: if it was, say so by kubectl annotate pvc %s -n %s %s=%s, and the same of the others; if it was written without spec.auth, leave that out; or delete the claims if nothing on them is needed",
				claim.Name, wants, claim.Name, claim.Namespace, v1beta1.AnnotationSystemAccount, wants)}
		default:
			return &Hold{v1beta1.ReasonUnsupportedSpec, fmt.Sprintf("claim %s, which was kept, was written under system account %s, and under any other the servers would delete every stream: "+
				"name a NatsOperatorTrust with that one in spec.auth, or delete the claims if nothing on them is needed", claim.Name, has)}
		}
	}
	return nil
}

// AsMade has the StatefulSets that are there keep claim templates that were made before those carried the system account: a claim template cannot
// be changed.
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

// shrinking refuses fewer servers: what a server holds has to be moved off it first.
func shrinking(w World, servers observe.Servers) *Hold {
	var surplus []string
	most := 0
	for _, server := range servers.Existing() {
		if !planned(w.Rendered, server.Name) && !w.neverRan(server) {
			surplus = append(surplus, server.Name)
			most = server.Ordinal + 1 // they come by ordinal
		}
	}
	if len(surplus) == 0 {
		return nil
	}
	return &Hold{v1beta1.ReasonScaleDownBlocked, fmt.Sprintf("%s cannot be removed: with JetStream its copies of streams have to be moved to other servers first, "+
		"which this version does not do; set spec.replicas to %d", msgfmt.Names(surplus), most)}
}

// fewerDisks refuses to make a NatsCluster anew with fewer servers than have left claims: the others may have the only copy of a stream, and the
// meta group still counts them.
func fewerDisks(w World, servers observe.Servers) *Hold {
	if len(servers.Existing()) > 0 || len(w.Rendered.Servers) == 1 || len(w.Rendered.Servers[0].StatefulSet.Spec.VolumeClaimTemplates) == 0 {
		return nil
	}
	var kept []string
	most := 0
	for _, server := range servers {
		if !planned(w.Rendered, server.Name) && server.Claim != nil && !server.ClaimGoes() {
			kept = append(kept, server.Claim.Name)
			most = server.Ordinal + 1 // they come by ordinal
		}
	}
	if len(kept) == 0 {
		return nil
	}
	return &Hold{v1beta1.ReasonScaleDownBlocked, fmt.Sprintf("spec.replicas is %d, and %s of servers beyond that were kept, with what may be the only copy of a stream: "+
		"set spec.replicas to %d, or delete these claims if nothing on them is needed", len(w.Rendered.Servers), msgfmt.Names(kept), most)}
}

// neverRan says that nothing has ever been on the server: its Pod is there and was never started, for want of a machine or of an image, and nobody
// has heard of it, nor was its claim there before it. The way back from there is to ask for fewer.
func (w World) neverRan(server observe.Server) bool {
	kept := server.Claim != nil && server.StatefulSet != nil && server.Claim.CreationTimestamp.Before(&server.StatefulSet.CreationTimestamp)
	return w.Ran[server.Name] == "" && server.Pod != nil && !server.HasRun() && !kept
}

// otherDisks refuses a changed claim template: a StatefulSet keeps the one it was made with, and other disks
// mean that every copy on the old ones has to be made again.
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
		return &Hold{v1beta1.ReasonReplacementBlocked, fmt.Sprintf("spec.jetstream.volumeClaimTemplate differs from what %s was made with, on which nothing has run yet: "+
			"delete the NatsCluster and those claims, and make it anew", msgfmt.Names(differ))}
	}
	return &Hold{v1beta1.ReasonReplacementBlocked, fmt.Sprintf("spec.jetstream.volumeClaimTemplate differs from what %s was made with: other disks need their copies of streams "+
		"moved off first, which this version does not do; set the template back", msgfmt.Names(differ))}
}

// smallerDisks refuses to take up a claim that is smaller than the template asks for: the server would believe in a store that its disk has
// no room for, and all of them would be full at about the same time. Nor does one of another class pass for what was asked for.
func smallerDisks(w World, servers observe.Servers) *Hold {
	for _, wanted := range w.Rendered.Servers {
		server := servers.Get(wanted.Name)
		templates := wanted.StatefulSet.Spec.VolumeClaimTemplates
		if server.StatefulSet != nil || server.Claim == nil || server.ClaimGoes() || len(templates) == 0 {
			continue
		}
		if is, class := server.Claim.Spec.StorageClassName, templates[0].Spec.StorageClassName; len(servers.Existing()) == 0 && is != nil && class != nil && *is != *class {
			return &Hold{v1beta1.ReasonReplacementBlocked, fmt.Sprintf("claim %s, which was kept, is of StorageClass %q, and spec.jetstream.volumeClaimTemplate asks for %q: "+
				"set the template back, or delete the claim if nothing on it is needed", server.Claim.Name, *is, *class)}
		}
		has, asks := server.Claim.Spec.Resources.Requests.Storage(), templates[0].Spec.Resources.Requests.Storage()
		if has.Cmp(*asks) < 0 {
			way := "have the template ask for what it has"
			if len(servers.Existing()) > 0 { // whose template is another, and stays
				way = "delete the claim, if other servers have copies of all that is on it"
			}
			return &Hold{v1beta1.ReasonReplacementBlocked, fmt.Sprintf("claim %s, which was kept, is of %s, and spec.jetstream.volumeClaimTemplate asks for %s: "+
				"give the claim that much (spec.resources.requests.storage), where its StorageClass lets it grow, or %s", server.Claim.Name, has, asks, way)}
		}
	}
	return nil
}

// sameClaims compares claim templates with what the API server makes of them.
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
