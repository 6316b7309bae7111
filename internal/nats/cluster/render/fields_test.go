package render_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// These tests fail if a step of "Add a spec field" in CONTRIBUTING.md is left out.

func TestExtraConfigCannotOverrideASpecField(t *testing.T) {
	// These have their own checks: checkExtraTLS, and that of spec.zones.
	checkedElsewhere := []string{"tls.ca_file", "tls.verify", "tls.verify_and_map", "jetstream.unique_tag"}
	const onlyADefault = "max_control_line" // no spec field sets it

	for _, path := range render.ConfigKeys() {
		section, key, isNested := strings.Cut(path, ".")
		if !isNested {
			section = ""
			key = path
		}
		if !render.IsManaged(section, key) && !slices.Contains(checkedElsewhere, path) && path != onlyADefault {
			t.Errorf("spec.extraConfig can override %s: add it to managedKeys or managedSectionKeys in extra.go", path)
		}
	}
}

func TestEverySettingIsReloadedOrKnownToNeedARestart(t *testing.T) {
	notReloaded := strings.Fields(`server_name listen http pid_file lame_duck_duration lame_duck_grace_period
		tls.cert_file tls.key_file tls.verify_and_map cluster.name cluster.listen cluster.tls
		jetstream.store_dir jetstream.domain jetstream.sync_interval jetstream.unique_tag
		operator system_account resolver.type resolver.dir resolver.allow_delete resolver.interval resolver_preload`)
	version := quickstart().Cluster.Spec.Version

	for _, path := range render.ConfigKeys() {
		isReloaded := reload.CanReload(version, path, json.Number("1"), json.Number("2"))
		if isReloaded == slices.Contains(notReloaded, path) {
			t.Errorf("%s must be either in allowed in reload/allowlist.go, or in notReloaded above", path)
		}
	}
}
