package natsmodel

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/test/sim/fault"
)

// System simulates one controller instance's access to the system account.
type System struct {
	Model    *Model
	Instance *fault.Instance
}

// Varz implements settled.MonitorAPI.
func (s System) Varz(_ context.Context, server string) (monitorapi.Varz, error) {
	return query(s.Instance, "varz", server, func() *pod { return s.Model.onSystem(server) }, s.Model.varz)
}

// Jsz implements settled.MonitorAPI. There is one account, and so one page.
func (s System) Jsz(_ context.Context, server string, _, _ int) (monitorapi.Jsz, error) {
	return query(s.Instance, "jsz", server, func() *pod { return s.Model.onSystem(server) }, s.Model.jsz)
}

// Reloading is the verb of a reload call. The call's Kind is the process ID.
const Reloading = "reload"

// Reload implements reload.Reloader.
func (s System) Reload(_ context.Context, id string) error {
	call := fault.Call{Verb: Reloading, Kind: id, Name: s.Model.names[id], Class: fault.Service}
	return s.Instance.Do(call, func() (func(), error) { return nil, s.Model.reload(s.Instance.Name, id) })
}

// LastDenial implements observe.System.
func (s System) LastDenial() string { return "" }

// MarkSuspect implements observe.System: there is one connection for all.
func (s System) MarkSuspect() {}

// onSystem returns the server's Pod if it is reachable over the system account. A clustered server needs its routes for
// that.
func (w *Model) onSystem(server string) *pod {
	p := w.running(server)
	if p == nil || p.process.frozen || p.process.phase == begun && p.process.routes > 0 {
		return nil
	}
	return p
}

// withProcess returns the Pod that runs process id, or nil.
func (w *Model) withProcess(id string) *pod {
	for _, p := range w.pods {
		if p.process != nil && p.process.id == id {
			return p
		}
	}
	return nil
}

// reload makes process id apply the configuration mounted in its container, completely or not at all.
func (w *Model) reload(by, id string) error {
	p := w.withProcess(id)
	if p == nil || w.onSystem(p.server) != p {
		return fmt.Errorf("%s does not answer: %w", id, context.DeadlineExceeded)
	}
	process := p.process
	process.requesters[by] = true

	switch {
	case process.refuses || !reloadable(process.config, p.config):
		process.refused = true
		process.everRefused = true
		return fmt.Errorf("%w: injected failure or restart-only change", sysapi.ErrRefused)
	case process.config == p.config:
		process.loaded = w.now()
	default:
		process.load(p.config, w.now())
	}
	return nil
}

// reloadable reports whether nats-server can reload from one configuration to the other. It is deliberately independent
// of the controller's implementation.
func reloadable(from, to string) bool {
	old := parse(from)
	next := parse(to)
	if old == nil || next == nil {
		return false
	}
	for _, conf := range []map[string]any{old, next} {
		for _, key := range []string{"server_tags", "server_metadata", "resolver_preload"} {
			delete(conf, key)
		}
		if cluster, clustered := conf["cluster"].(map[string]any); clustered {
			delete(cluster, "routes")
		}
	}
	return raised(old, next) && reflect.DeepEqual(old, next)
}

// raised reports whether no JetStream limit was added, removed or lowered. It deletes the limits from both maps.
func raised(old, next map[string]any) bool {
	from, _ := old["jetstream"].(map[string]any)
	to, _ := next["jetstream"].(map[string]any)
	for _, limit := range []string{"max_memory_store", "max_file_store"} {
		before, had := from[limit].(float64)
		after, has := to[limit].(float64)
		if had != has || after < before {
			return false
		}
		delete(from, limit)
		delete(to, limit)
	}
	return true
}

// parse decodes a configuration, or returns nil if it is invalid.
func parse(config string) map[string]any {
	var out map[string]any
	if json.Unmarshal([]byte(config), &out) != nil {
		return nil
	}
	return out
}

// runs reports whether loaded is equivalent to config. It ignores resolver_preload, which a server reads only at
// startup.
func runs(loaded, config string) bool {
	a := parse(loaded)
	b := parse(config)
	for _, conf := range []map[string]any{a, b} {
		maps.DeleteFunc(conf, func(key string, _ any) bool { return key == "resolver_preload" })
	}
	return reflect.DeepEqual(a, b)
}

// digest returns the digest of the loaded configuration.
func (p *process) digest() string { return reload.Digest(p.config) }
