package natsmodel

import (
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/sim/apimodel"
	"github.com/holdfast-dev/holdfast/test/sim/fault"
)

// reloadTimeout is how long a reload may take before a restart is justified.
const reloadTimeout = 3 * time.Minute

// configTrack follows one process from its loaded configuration to the desired one.
type configTrack struct {
	id, runs string
	// past has every ConfigMap content since the last load. "" stands for a missing ConfigMap.
	past map[string]bool
	// since is when the last reload was requested.
	since time.Time
	// begun is true if a configuration was written for a restart that is still pending. justified is true if that
	// restart was necessary. superseded is true if the configuration changed again, which hides the original cause.
	begun, justified, superseded bool
	// edited is true if the user wrote the StatefulSet. Known exception: its template may predate a reload, so
	// reverting the edit restarts the server.
	edited bool
	// markedWithoutUser is true if the Pod was marked for a restart while no reload could be requested.
	markedWithoutUser bool
	// shared is true if two instances requested the reload.
	shared bool
}

// observeConfigs records each server's loaded and desired configuration.
func (c *Checker) observeConfigs() {
	if !c.model.hasSystemUser() {
		c.noSystemUserAt = c.model.Tick
	}
	for _, server := range c.model.Planned() {
		p := c.model.running(server)
		if p == nil {
			continue
		}
		at := c.trackOf(server, p.process)
		if len(p.process.requesters) > 1 && !at.shared {
			at.shared = true
			c.Shared++
		}
		config, exists := peek(c.model, server+"-config", &corev1.ConfigMap{})
		if !exists {
			at.past[""] = true
			continue
		}
		at.past[config.Data[render.ConfigKey]] = true
		if applies(config) == v1beta1.ApplyRestart {
			// an earlier reload failed
			at.begun = true
			at.justified = true
		}
		if since, err := time.Parse(time.RFC3339, config.Annotations[v1beta1.AnnotationReloadSince]); err == nil {
			at.since = since
		}
	}
}

// trackOf returns the process's track, starting a new one after each load. A pending restart carries over to a new
// process.
func (c *Checker) trackOf(server string, p *process) *configTrack {
	before := c.configs[server]
	if before != nil && before.id == p.id && before.runs == p.config {
		return before
	}

	next := &configTrack{id: p.id, runs: p.config, past: map[string]bool{p.config: true}}
	switch {
	case before == nil:
	case before.id == p.id:
		c.Reloaded++
		next.markedWithoutUser = before.markedWithoutUser
	default:
		next.begun = before.begun
		next.justified = before.justified
		next.superseded = before.superseded
	}

	next.edited = before != nil && before.edited
	c.configs[server] = next
	return next
}

// failed reports whether the server's reload was rejected or timed out.
func (c *Checker) failed(server string) bool {
	p := c.model.running(server)
	at := c.configs[server]
	return p.process.refused || !at.since.IsZero() && c.model.now().Sub(at.since) > reloadTimeout
}

// cause returns why config justifies restarting a running server, or "" if a reload is enough.
func (c *Checker) cause(server, config string, known issued) string {
	for before := range c.configs[server].past {
		if !reloadable(before, config) {
			return "restart-only"
		}
	}
	switch {
	case c.noSystemUserAt >= known.observation.start:
		return "no system user"
	case c.failed(server):
		return "failed"
	}
	return ""
}

// wroteConfig checks a ConfigMap write.
func (c *Checker) wroteConfig(write apimodel.Write, call *fault.Call, known issued) {
	after, _ := write.After.(*corev1.ConfigMap)
	before, _ := write.Before.(*corev1.ConfigMap)
	server := serverOfConfig(write.Key.Name)
	at := c.configs[server]
	if after == nil || at == nil {
		return
	}
	if before == nil { // the apply method was lost with the deleted ConfigMap
		at.begun = true
		at.justified = true
		return
	}
	if applies(after) == v1beta1.ApplyRestart && applies(before) != v1beta1.ApplyRestart {
		c.checkFallback(server, call)
	}
	from := before.Data[render.ConfigKey]
	to := after.Data[render.ConfigKey]
	if from == to {
		c.recordFallback(server, applies(before), applies(after))
		return
	}

	if applies(after) == v1beta1.ApplyReload {
		c.Given++
		if !reloadable(from, to) {
			c.report("%s requests that %s reload a restart-only change", call, server)
		}
		return
	}

	if runs(at.runs, to) {
		return
	}
	at.superseded = at.begun
	at.begun = true
	at.justified = c.model.running(server) == nil || c.cause(server, to, known) != ""
}

// recordFallback records the first write of a restart that follows a failed reload.
func (c *Checker) recordFallback(server string, before, after v1beta1.ApplyMethod) {
	if before == v1beta1.ApplyReload && after == "" {
		c.configs[server].begun, c.configs[server].justified = true, c.model.running(server) == nil || c.failed(server)
	}
}

// checkFallback checks that the controller abandons a reload only after the server rejected one.
func (c *Checker) checkFallback(server string, call *fault.Call) {
	if p := c.model.running(server); p != nil && !p.process.everRefused {
		c.report("%s gives up the reload of %s, which has not refused", call, server)
	}
}

func applies(config *corev1.ConfigMap) v1beta1.ApplyMethod {
	return v1beta1.ApplyMethod(config.Annotations[v1beta1.AnnotationConfigApply])
}

func serverOfConfig(name string) string { return name[:len(name)-len("-config")] }

// markedRestart records a restart that begins for want of a system user. The mark precedes the new configuration, and
// commits the controller to the restart even if it crashes and the user is back afterwards.
func (c *Checker) markedRestart(server string, write apimodel.Write, known issued) {
	if at := c.configs[server]; at != nil && markOf(write.After) != "" && c.noSystemUserAt >= known.observation.start {
		at.markedWithoutUser = true
	}
}

// wroteTemplate checks that a running server is not restarted while a reload would be enough.
func (c *Checker) wroteTemplate(server string, write apimodel.Write, call *fault.Call, known issued) {
	at := c.configs[server]
	after, _ := write.After.(*appsv1.StatefulSet)
	before, _ := write.Before.(*appsv1.StatefulSet)
	if at == nil || before == nil || after == nil {
		return
	}
	decided := at.justified || at.superseded || at.edited || at.markedWithoutUser
	at.markedWithoutUser = false
	at.begun = false
	at.justified = false
	at.superseded = false
	at.edited = false
	if c.model.running(server) == nil || !sameButRevision(before, after) {
		return
	}
	config, exists := peek(c.model, server+"-config", &corev1.ConfigMap{})
	if !exists {
		return
	}
	why := c.cause(server, config.Data[render.ConfigKey], known)
	if why == "failed" {
		c.Fallbacks++
	}
	if why == "" && !decided {
		c.report("%s restarts %s for a reloadable change", call, server)
	}
}

// sameButRevision reports whether two templates differ only in their revision and fence annotations.
func sameButRevision(a, b *appsv1.StatefulSet) bool {
	bare := func(set *appsv1.StatefulSet) string {
		set = set.DeepCopy()
		delete(set.Spec.Template.Annotations, v1beta1.AnnotationConfigRevision)
		delete(set.Spec.Template.Annotations, v1beta1.AnnotationFence)
		return sumOf(set.Spec.Template)
	}
	return bare(a) == bare(b)
}
