package reload

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// Window is the time allowed for a reload before falling back to a restart. It includes up to two minutes for the
// kubelet to update the mounted ConfigMap.
const Window = 3 * time.Minute

// Decide returns the change that each existing, planned server needs.
func Decide(in Input, now time.Time) Plan {
	var plan Plan
	for _, wanted := range in.Rendered.Servers {
		server := in.Servers.Get(wanted.Name)
		if server.StatefulSet == nil {
			continue
		}
		need, reason := in.need(wanted, server, now)
		authorities := wanted.ConfigMap.Annotations[v1beta1.AnnotationRouteAuthorities]
		renew := need == Restart && in.canRenewEarly(server, authorities)
		plan.Changes = append(plan.Changes, Change{Server: wanted.Name, Need: need, Reason: reason, Renew: renew})
		if _, answers := in.Processes[wanted.Name]; need == Confirm && !answers {
			plan.Silent = append(plan.Silent, wanted.Name)
		}
	}
	return plan
}

// canRenewEarly reports whether a server awaiting a restart can reload a renewed certificate from its mounted Secret.
// The restart may be blocked until after the old certificate expires.
func (in Input) canRenewEarly(server observe.Server, routeAuthorities string) bool {
	process, answers := in.Processes[server.Name]
	if !in.Credentials || !answers || server.Pod == nil || server.ConfigMap == nil {
		return false
	}

	sameAuthorities := routeAuthorities == server.ConfigMap.Annotations[v1beta1.AnnotationRouteAuthorities]
	if !SafeToReload(server, process) || !sameAuthorities {
		return false
	}

	return slices.ContainsFunc(in.listeners(process), func(l listener) bool {
		return l.isRenewedIn(server.Pod) && l.reloadableIn(in.version(server))
	})
}

// SafeToReload reports whether the process runs its ConfigMap, or was already meant to reload it.
func SafeToReload(server observe.Server, process settled.ServerFacts) bool {
	state := applyStateOf(server)
	reloadPending := state.apply == v1beta1.ApplyReload && state.revision != process.ConfigRevision
	return hasLoaded(server, process, server.ConfigMap) || reloadPending
}

// hasLoaded reports whether the process runs config. Settings from a Secret are part of the reported digest, so only
// the revision can be compared then.
func hasLoaded(server observe.Server, process settled.ServerFacts, config *corev1.ConfigMap) bool {
	if server.Pod != nil && render.ReadsSecretConfig(server.Pod.Spec) {
		return process.ConfigRevision == config.Annotations[v1beta1.AnnotationConfigRevision]
	}
	return process.ConfigDigest == Digest(config.Data[render.ConfigKey])
}

// need returns the kind of update that the server needs and, for a restart, the reason.
func (in Input) need(wanted render.Server, server observe.Server, now time.Time) (Need, string) {
	if server.ConfigMap == nil {
		return in.needWithoutConfigMap(wanted, server)
	}
	if reason := in.podReason(wanted, server); reason != "" {
		return Restart, reason
	}

	state := applyStateOf(server)
	if state.apply != v1beta1.ApplyReload && !startedWith(server) {
		// An earlier reconcile chose a restart and wrote the ConfigMap, but not yet the Pod template.
		return Restart, cmp.Or(state.reason, TemplateChanged)
	}

	changed := differences(server.ConfigMap.Data[render.ConfigKey], wanted.ConfigMap.Data[render.ConfigKey])
	if reason := in.configReason(server, changed); reason != "" {
		return Restart, reason
	}
	if reason := in.certificateReason(wanted, server); reason != "" {
		return Restart, reason
	}

	switch {
	case state.revision != in.Rendered.Revision || in.edited(changed) || in.missedZone(server, state):
		return Reload, ""
	case !in.Configs[server.Name]:
		return Rewrite, ""
	case state.apply == v1beta1.ApplyReload:
		return in.confirm(server, state, now)
	case in.drifted(server, state):
		return Restart, "the process started with a manually edited configuration"
	}
	return Nothing, ""
}

// hasZone reports whether the process has the zone in its ConfigMap, which the revision does not cover.
func hasZone(server observe.Server, process settled.ServerFacts) bool {
	zone := server.ConfigMap.Annotations[v1beta1.AnnotationZone]
	return zone == "" || strings.EqualFold(zone, process.Zone)
}

// isLoaded reports whether the process runs its ConfigMap, including the zone.
func isLoaded(server observe.Server, process settled.ServerFacts) bool {
	return hasLoaded(server, process, server.ConfigMap) && hasZone(server, process)
}

// missedZone reports whether the process started before the kubelet had its zone, and no reload is pending.
func (in Input) missedZone(server observe.Server, state applyState) bool {
	process, answers := in.Processes[server.Name]
	return answers && state.apply != v1beta1.ApplyReload && process.ConfigRevision == state.revision &&
		!hasZone(server, process)
}

// edited reports whether a manual ConfigMap edit can be reverted by a reload. At the target revision, any difference is
// a manual edit, and the process may have loaded it.
func (in Input) edited(changed []difference) bool { return len(changed) > 0 && in.Credentials }

// needWithoutConfigMap handles a deleted ConfigMap. A replacement Pod could not start without it, so it is restored
// immediately if the process runs the rendered configuration. If the process reached that configuration by a reload,
// the ConfigMap must record the reload, because the Pod template has an older revision.
func (in Input) needWithoutConfigMap(wanted render.Server, server observe.Server) (Need, string) {
	if in.Pods[server.Name] {
		if templateMatches(server, wanted.ConfigMap) {
			return Rewrite, ""
		}
		process, answers := in.Processes[server.Name]
		if answers && hasLoaded(server, process, wanted.ConfigMap) && in.certificatesCurrent(process) {
			return Reload, ""
		}
	}
	return Restart, fmt.Sprintf("ConfigMap %s does not exist", wanted.ConfigMap.Name)
}

// drifted reports whether an up-to-date Pod runs a different revision than its ConfigMap has.
func (in Input) drifted(server observe.Server, state applyState) bool {
	process, answers := in.Processes[server.Name]
	return answers && process.ConfigRevision != state.revision && server.IsReady()
}

// podReason returns why the Pod template change needs a restart, or "" if it is unchanged.
func (in Input) podReason(wanted render.Server, server observe.Server) string {
	if in.Pods[server.Name] {
		return ""
	}

	from := server.ImageTag()
	to := observe.ImageTag(wanted.StatefulSet)
	if from != to {
		return fmt.Sprintf("version %s -> %s is restart-only", from, to)
	}

	next := wanted.StatefulSet.Spec.Template.Annotations
	has := server.StatefulSet.Spec.Template.Annotations
	if next[v1beta1.AnnotationStaticAuth] != has[v1beta1.AnnotationStaticAuth] {
		return "this change of staticAuth is restart-only"
	}
	if next[v1beta1.AnnotationAuthCallout] != has[v1beta1.AnnotationAuthCallout] {
		return "the auth callout and the users that it exempts are restart-only"
	}
	if next[v1beta1.AnnotationSystemUser] != has[v1beta1.AnnotationSystemUser] {
		return "the generated system user is restart-only"
	}
	return TemplateChanged
}

// startedWith reports whether the Pod template matches the server's current ConfigMap.
func startedWith(server observe.Server) bool { return templateMatches(server, server.ConfigMap) }

// templateMatches reports whether the Pod template has the ConfigMap's revision and certificate digests.
func templateMatches(server observe.Server, of *corev1.ConfigMap) bool {
	config := of.Annotations
	template := server.StatefulSet.Spec.Template.Annotations
	return !slices.ContainsFunc(render.StartedWith, func(key string) bool { return config[key] != template[key] })
}

// certificateReason returns why a certificate change needs a restart, or "". A server reports only the expiry time of
// its certificates and nothing about its CAs. Changes that cannot be verified that way need a restart.
func (in Input) certificateReason(wanted render.Server, server observe.Server) string {
	next := wanted.ConfigMap.Annotations
	has := server.ConfigMap.Annotations
	if next[v1beta1.AnnotationRouteAuthorities] != has[v1beta1.AnnotationRouteAuthorities] {
		return "the CA of the routes is restart-only"
	}

	process, answers := in.Processes[server.Name]
	for _, l := range in.listeners(process) {
		if next[l.annotation] == has[l.annotation] {
			continue
		}

		// If the expiry time has changed, a server that presents the new one has already reloaded.
		expiryChanged := has[l.expiryAnnotation] != "" && has[l.expiryAnnotation] != next[l.expiryAnnotation]
		switch {
		case !l.reloadableIn(in.version(server)):
			return "a certificate is restart-only"
		case !in.Credentials:
			return "a certificate is restart-only without a system user"
		case answers && l.isCurrent() && !expiryChanged:
			return "a certificate with an unchanged expiry time is restart-only"
		}
	}
	return ""
}

// listener describes the certificate of one TLS listener.
type listener struct {
	// path is the certificate's key in the allowlist, and annotation the ConfigMap annotation with its digest.
	path, annotation string
	// expiryAnnotation is the ConfigMap annotation that holds the expiry time.
	expiryAnnotation string
	// secret has the desired certificate, and mounted returns the Secret that a Pod uses.
	secret  string
	mounted func(*corev1.Pod) string
	// wanted and presented are the expiry times of the desired and the reported certificate.
	wanted, presented time.Time
}

// reloadableIn reports whether the server version can reload the certificate. That depends on no old or new value.
func (l listener) reloadableIn(version string) bool { return CanReload(version, l.path, nil, nil) }

func (l listener) isCurrent() bool { return l.presented.Equal(l.wanted) }

// isRenewedIn reports whether the Pod mounts the desired certificate, but its server presents another.
func (l listener) isRenewedIn(pod *corev1.Pod) bool {
	return l.secret == l.mounted(pod) && !l.presented.IsZero() && !l.isCurrent()
}

func (in Input) listeners(process settled.ServerFacts) []listener {
	var found []listener
	if cert := in.Rendered.ClientTLS; cert != nil {
		found = append(found, listener{
			path:             ClientCertificate,
			annotation:       v1beta1.AnnotationClientCertificate,
			expiryAnnotation: v1beta1.AnnotationClientCertificateEnds,
			secret:           cert.SecretName,
			mounted:          render.ClientCertificate,
			wanted:           cert.NotAfter,
			presented:        process.ClientCertNotAfter,
		})
	}

	if cert := in.Rendered.RoutesTLS; cert != nil {
		found = append(found, listener{
			path:             RouteCertificate,
			annotation:       v1beta1.AnnotationRouteCertificate,
			expiryAnnotation: v1beta1.AnnotationRouteCertificateEnds,
			secret:           cert.SecretName,
			mounted:          render.RouteCertificate,
			wanted:           cert.NotAfter,
			presented:        process.RouteCertNotAfter,
		})
	}

	for _, name := range slices.Sorted(maps.Keys(in.Rendered.ListenerTLS)) {
		cert := in.Rendered.ListenerTLS[name]
		found = append(found, listener{
			path:             ListenerCertificate,
			annotation:       render.CertificateAnnotation(name),
			expiryAnnotation: render.ExpiryAnnotation(name),
			secret:           cert.SecretName,
			mounted:          func(pod *corev1.Pod) string { return render.ListenerCertificate(pod, name) },
			wanted:           cert.NotAfter,
			presented:        process.ListenerCertNotAfter[name],
		})
	}
	return found
}

// certificatesCurrent reports whether every TLS listener presents the desired certificate.
func (in Input) certificatesCurrent(process settled.ServerFacts) bool {
	return !slices.ContainsFunc(in.listeners(process), func(l listener) bool { return !l.isCurrent() })
}

// configReason returns why the changed keys need a restart, or "".
func (in Input) configReason(server observe.Server, changed []difference) string {
	var restartOnly, all []string
	for _, change := range changed {
		if change.path == "server_metadata" || strings.HasPrefix(change.path, render.MappedVariable) {
			continue // they change only with other keys
		}
		all = append(all, change.path)
		if !CanReload(in.version(server), change.path, change.old, change.next) {
			restartOnly = append(restartOnly, change.path)
		}
	}

	switch {
	case len(restartOnly) > 0:
		return describeKeys(restartOnly, "restart-only")
	case len(all) > 0 && !in.Credentials:
		return describeKeys(all, "restart-only without a system user")
	}
	return ""
}

// describeKeys returns a phrase such as "port, debug are restart-only".
func describeKeys(keys []string, property string) string {
	verb := "is"
	if len(keys) > 1 {
		verb = "are"
	}
	return fmt.Sprintf("%s %s %s", msgfmt.Names(keys), verb, property)
}

// version returns the version that the process reports, or the image tag if it does not respond.
func (in Input) version(server observe.Server) string {
	if process, answers := in.Processes[server.Name]; answers {
		return process.Version
	}
	return server.ImageTag()
}

// confirm checks whether a pending reload has completed. An unresponsive server may be restarting and will then read
// the ConfigMap anyway. A server that reports the revision has applied every reloadable setting.
func (in Input) confirm(server observe.Server, state applyState, now time.Time) (Need, string) {
	process, answers := in.Processes[server.Name]
	current := in.certificatesCurrent(process)
	late := answers && now.Sub(state.since) > Window
	switch {
	case answers && current && isLoaded(server, process):
		return Nothing, ""
	case late && process.ConfigRevision != state.revision:
		return Restart, "reload failed: the server did not load its new configuration within three minutes"
	case late && !current:
		return Restart, "reload failed: the server did not load its new certificate within three minutes"
	case !in.Credentials:
		return Nothing, "" // a reload cannot be requested
	case in.unreachable(server) && now.Sub(state.since) > Window:
		return Restart, "reload failed: the controller cannot reach any server"
	}
	return Confirm, ""
}

// unreachable reports whether the Pod is ready but no server responds. One cause is an untrusted certificate that the
// pending change would replace.
func (in Input) unreachable(server observe.Server) bool {
	return len(in.Processes) == 0 && server.IsReady()
}

// applyState is the reload or restart progress recorded in a ConfigMap's annotations.
type applyState struct {
	revision string
	apply    v1beta1.ApplyMethod
	since    time.Time
	reason   string
}

func applyStateOf(server observe.Server) applyState {
	annotations := server.ConfigMap.Annotations
	out := applyState{
		revision: annotations[v1beta1.AnnotationConfigRevision],
		apply:    v1beta1.ApplyMethod(annotations[v1beta1.AnnotationConfigApply]),
		reason:   annotations[v1beta1.AnnotationRestartReason],
	}
	// An invalid time counts as expired, which leads to a gated restart.
	out.since, _ = time.Parse(time.RFC3339, annotations[v1beta1.AnnotationReloadSince])
	return out
}

// TemplateChanged is the restart reason of a change to the Pod template that has no more specific one.
const TemplateChanged = "the StatefulSet spec is restart-only"
