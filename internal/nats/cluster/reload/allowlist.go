package reload

import (
	"bytes"
	"encoding/json"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// rule reports whether a change from old to next can be reloaded. nil means that the key is unset.
type rule func(old, next any) bool

func always(any, any) bool { return true }

// kept allows a change to a setting that is neither added nor removed.
func kept(old, next any) bool { return old != nil && next != nil }

// sameMapping allows a change to the tls block of an optional listener, unless it changes how users log in.
func sameMapping(old, next any) bool {
	before, _ := old.(map[string]any)
	after, _ := next.(map[string]any)
	return kept(old, next) && (before["verify_and_map"] == nil) == (after["verify_and_map"] == nil)
}

// raised allows a limit that stays set and does not shrink, so existing data still fits.
func raised(old, next any) bool {
	before, ok := old.(json.Number)
	after, alsoOK := next.(json.Number)
	if !ok || !alsoOK {
		return false
	}
	from, errFrom := before.Int64()
	to, errTo := after.Int64()
	return errFrom == nil && errTo == nil && to >= from
}

// allowed lists the reloadable configuration keys by nats-server minor version. It follows the server's reload code,
// and an integration test checks each key against real servers.
var allowed = map[string]map[string]rule{
	"2.15": {
		"server_tags":                always,
		"server_metadata":            always,
		"cluster.routes":             always,
		"jetstream.max_memory_store": raised,
		"jetstream.max_file_store":   raised,
		"max_payload":                always,
		"max_control_line":           always,
		"leafnodes.remotes":          always,
		"tls.verify":                 always,
		"tls.ca_file":                always,
		"leafnodes.tls":              sameMapping,
		"websocket.tls":              sameMapping,
		"mqtt.tls":                   sameMapping,
		"accounts.$SYS":              kept,
		ListenerCertificate:          always,
		ClientCertificate:            always,
		RouteCertificate:             always,
	},
}

// ClientCertificate and RouteCertificate are pseudo-keys in the allowlist for the content of the certificate files. The
// real configuration keys hold only file paths.
const (
	ClientCertificate = "tls, the files' content"
	RouteCertificate  = "cluster.tls, the files' content"
	// ListenerCertificate stands for the certificates of all optional listeners.
	ListenerCertificate = "a listener's tls, the files' content"
)

// startupOnly lists the keys that a server reads only at startup and that need neither a reload nor a restart.
var startupOnly = []string{"resolver_preload"}

// CanReload reports whether the given server version can reload a change to path, a key at most two levels deep. Values
// are decoded JSON with numbers as json.Number; nil means unset.
func CanReload(version, path string, old, next any) bool {
	allows, listed := allowed[observe.Minor(version)][path]
	return listed && allows(old, next)
}

type difference struct {
	path      string
	old, next any // nil where the key is not set
}

// differences returns the changed keys, sorted and at most two levels deep, ignoring startupOnly keys. Invalid JSON
// counts as a single difference.
func differences(running, rendered string) []difference {
	old, errOld := parse(running)
	next, errNext := parse(rendered)
	if errOld != nil || errNext != nil {
		return []difference{{path: "the configuration file"}}
	}

	var found []difference
	for _, key := range keysOf(old, next) {
		if slices.Contains(startupOnly, key) {
			continue
		}

		// The keys inside server_metadata are not settings, so compare it as one value.
		oldBlock, oldIsBlock := old[key].(map[string]any)
		nextBlock, nextIsBlock := next[key].(map[string]any)
		if key == "server_metadata" || !oldIsBlock || !nextIsBlock {
			found = appendIfDiffers(found, key, old[key], next[key])
			continue
		}

		for _, inner := range keysOf(oldBlock, nextBlock) {
			found = appendIfDiffers(found, key+"."+inner, oldBlock[inner], nextBlock[inner])
		}
	}
	return found
}

func appendIfDiffers(found []difference, path string, old, next any) []difference {
	if equality.Semantic.DeepEqual(old, next) {
		return found
	}
	return append(found, difference{path: path, old: old, next: next})
}

func parse(text string) (map[string]any, error) {
	var out map[string]any
	decoder := json.NewDecoder(bytes.NewReader(natsconf.JSON(text)))
	decoder.UseNumber() // float64 would round large byte counts
	err := decoder.Decode(&out)
	return out, err
}

func keysOf(a, b map[string]any) []string {
	return sets.List(sets.KeySet(a).Union(sets.KeySet(b)))
}
