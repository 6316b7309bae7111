package reload

import (
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// Input is the observed state that Decide uses.
type Input struct {
	// Rendered holds the desired objects.
	Rendered render.Output
	// Servers holds the Kubernetes objects of each server.
	Servers observe.Servers
	// Pods and Configs mark the servers whose StatefulSet and ConfigMap, respectively, match the rendered ones. The
	// StatefulSet comparison ignores API server defaults, the revision and the certificate digests.
	Pods, Configs map[string]bool
	// Processes holds the state reported by each responding server, by name.
	Processes map[string]settled.ServerFacts
	// Credentials is true if the controller has a system user.
	Credentials bool
}

// NewInput compares each server with its rendered objects, without API requests. A failed comparison counts as a
// difference; the following write reports the error.
func NewInput(env step.Env, snap observe.Snapshot, rendered render.Output) Input {
	in := Input{
		Rendered:    rendered,
		Servers:     snap.Known(),
		Processes:   snap.Settled.Servers,
		Credentials: rendered.NoSystemUser == "",
		Pods:        map[string]bool{},
		Configs:     map[string]bool{},
	}

	for _, wanted := range rendered.Servers {
		server := in.Servers.Get(wanted.Name)
		if set := server.StatefulSet; set != nil {
			same, err := env.Applier.Matches(snap.Cluster, wanted.StatefulSetLike(set), set)
			in.Pods[server.Name] = same && err == nil
		}
		if config := server.ConfigMap; config != nil {
			same, err := env.Applier.Matches(snap.Cluster, WithApplyState(wanted.ConfigMap, config), config)
			in.Configs[server.Name] = same && err == nil
		}
	}
	return in
}

// Need is the kind of update that a server requires.
type Need string

const (
	// Nothing means that the server is up to date, or will be after its next start.
	Nothing Need = "Nothing"
	// Rewrite updates the ConfigMap in a way that does not affect the running process.
	Rewrite Need = "Rewrite"
	// Reload updates the ConfigMap and marks it as awaiting a reload.
	Reload Need = "Reload"
	// Confirm requests the reload, repeatedly, until the server reports the new configuration.
	Confirm Need = "Confirm"
	// Restart leaves the update to the rollout.
	Restart Need = "Restart"
)

// Change is the update that one server requires.
type Change struct {
	Server string
	Need   Need
	// Reason is why it needs a restart, for status.config.restartReason.
	Reason string
	// Renew requests a reload of a renewed certificate while the server waits for its restart.
	Renew bool
}

// Plan has one Change for each planned server that exists, lowest ordinal first.
type Plan struct {
	Changes []Change
	// Silent has the servers that need Confirm and do not respond. They may have reloaded long ago.
	Silent []string
}

// Of returns the change for the named server. Its Need is Nothing if the server is not in the plan.
func (p Plan) Of(server string) Change {
	for _, change := range p.Changes {
		if change.Server == server {
			return change
		}
	}
	return Change{Server: server, Need: Nothing}
}

// Restarts maps each server that needs a restart to the reason.
func (p Plan) Restarts() map[string]string {
	found := map[string]string{}
	for _, change := range p.Changes {
		if change.Need == Restart {
			found[change.Server] = change.Reason
		}
	}
	return found
}

// Pending returns the servers with a reload that is planned or not yet confirmed.
func (p Plan) Pending() []string {
	var names []string
	for _, change := range p.Changes {
		if change.Need == Reload || change.Need == Confirm {
			names = append(names, change.Server)
		}
	}
	return names
}

// gateReloaded waits for servers to load a new configuration. One that responds is restarted after three minutes
// instead.
var gateReloaded = wait.Gate{Name: "ConfigReloaded", Patience: wait.Startup, Reason: v1beta1.ReasonReloadPending}

// Wait blocks while a reload is pending.
func (p Plan) Wait(namespace string) wait.Wait {
	pending := p.Pending()
	if len(pending) == 0 {
		return wait.Wait{}
	}

	reloading := gateReloaded.Closedf("Waiting for %s to reload the configuration, which the kubelet can take two "+
		"minutes to update", msgfmt.Names(pending))
	if len(p.Silent) == len(pending) {
		reloading.Cause = "Waiting for " + msgfmt.Names(pending) + " to respond and confirm the configuration"
	}
	return reloading.On(pending...).With(wait.InspectPod(namespace, render.PodName(pending[0])))
}

// Requested reports whether the server's ConfigMap marks revision as applied by reload.
func Requested(server observe.Server, revision string) bool {
	if server.ConfigMap == nil {
		return false
	}
	has := applyStateOf(server)
	return has.apply == v1beta1.ApplyReload && has.revision == revision
}

// TrustsRemovedCAs reports whether the process has yet to load the client CAs that were replaced in its ConfigMap.
func TrustsRemovedCAs(server observe.Server, process settled.ServerFacts) bool {
	if server.ConfigMap == nil {
		return false
	}
	revision := server.ConfigMap.Annotations[v1beta1.AnnotationConfigRevision]
	return process.ConfigRevision != revision && Requested(server, revision) &&
		render.HasReplacedClientCAs(server.ConfigMap)
}
